//! The oracle: a simulated cloud, to which provisioners report each creation and destruction.
//!
//! An estate has `v` objects that carry its number, `who`. An apply from stale records creates an
//! object that exists, and an apply from another estate's records replaces that estate's objects.

use super::{Fault, Verdict, files, require};
use std::collections::BTreeSet;
use std::path::PathBuf;

pub(super) struct Cloud {
    /// The file to which provisioners append.
    calls: PathBuf,
    /// The estate and index of each object.
    objects: BTreeSet<(usize, usize)>,
}

pub(super) fn configuration(provisioners: &str) -> String {
    format!(
        r#"variable "who" {{}}
variable "v" {{}}
resource "terraform_data" "object" {{
  count            = var.v
  triggers_replace = var.who
{provisioners}}}
output "o" {{ value = "${{var.who}} has ${{var.v}}" }}
"#
    )
}

impl Cloud {
    pub(super) fn new(calls: PathBuf) -> Cloud {
        Cloud { calls, objects: BTreeSet::new() }
    }

    pub(super) fn provisioners(&self) -> String {
        let provisioner = |when| {
            let command = format!(
                "echo {when} ${{self.triggers_replace}} ${{count.index}} >>'{}'",
                self.calls.display()
            );
            format!("provisioner \"local-exec\" {{\nwhen = {when}\ncommand = {command:?}\n}}\n")
        };
        ["create", "destroy"].map(provisioner).concat()
    }

    pub(super) fn count(&self, estate: usize) -> usize {
        self.objects.iter().filter(|(owner, _)| *owner == estate).count()
    }

    /// The value of the estate's output in its newest state.
    pub(super) fn output(&self, estate: usize) -> String {
        format!("{estate} has {}", self.count(estate))
    }

    pub(super) fn create(&mut self, estate: usize, index: usize) -> Verdict {
        require(self.objects.insert((estate, index)), Fault::CreatedTwice)
    }

    /// Performs the calls that a command of `estate` has just made.
    pub(super) fn judge(&mut self, estate: usize) -> Verdict {
        let calls = std::fs::read_to_string(&self.calls).unwrap_or_default();
        files::remove(&self.calls);
        for call in calls.lines() {
            let words = Vec::from_iter(call.split(' '));
            require(words[1] == estate.to_string(), Fault::ChangedByAnotherEstate)?;
            let index = words[2].parse().unwrap();
            if words[0] == "create" {
                self.create(estate, index)?;
            } else {
                require(self.objects.remove(&(estate, index)), Fault::WrongObjects)?;
                require(!calls.contains("create"), Fault::CreatedTwice)?;
            }
        }
        Ok(())
    }
}
