//! Runs commands on the current estate, and decides whether they may be refused.

use super::checkouts::{Checkout, WITH_HISTORY};
use super::story::{Known, Phase, Story, Tables};
use super::{Fault, Verdict, require};
use crate::scene::{CommandOutput, flat};

/// How many different refusals one command may meet in a row.
const REFUSALS: usize = 4;

impl Story {
    /// Runs exactly these arguments in the estate's directory, and lets the cloud judge.
    pub(super) fn run_as_printed(&mut self, arguments: &[&str]) -> Verdict<CommandOutput> {
        let mut command = self.scene.command(arguments);
        if !self.backend.certificate().is_empty() {
            command.env("SSL_CERT_FILE", self.scene.path().join("roots.pem"));
        }
        let objects_in_git = self.objects_in_git();
        let output = command.current_dir(self.directory()).output().unwrap();
        let [stdout, stderr] =
            [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
        let code = output.status.code().unwrap_or(-1);
        let error = stderr
            .lines()
            .find(|line| line.starts_with("Error: "))
            .map(|line| format!("  # {line}"))
            .unwrap_or_default();
        self.record_line(format!(
            "{}$ plumb {}{error}",
            self.estate().directory,
            arguments.join(" ")
        ));
        self.last_output = format!("{stdout}{stderr}");
        self.cloud.judge(self.current)?;
        if objects_in_git.is_some() {
            require(self.objects_in_git() <= objects_in_git, Fault::SecretsInGit)?;
        }
        require(!self.is_offered_other_records(), Fault::WrongMessage)?;
        require(matches!(code, 0 | 1) && !stderr.contains("panicked"), Fault::Crash)?;
        Ok(CommandOutput { code, stdout, stderr })
    }

    /// Whether a new estate with a key of its own was just told to take another estate's records.
    fn is_offered_other_records(&self) -> bool {
        let estate = self.estate();
        let has_own_key = self.estates[..self.current].iter().all(|other| other.key != estate.key);
        estate.phase == Phase::New && has_own_key && self.said("-from-estate=")
    }

    /// Runs a command that may fail. Names the estate if estates can share a directory.
    pub(super) fn attempt(&mut self, arguments: &[&str]) -> Verdict<CommandOutput> {
        let estate = format!("-estate={}", self.estate().name);
        let mut arguments = arguments.to_vec();
        if self.tables == Tables::WithKeys && !arguments.contains(&"-all") {
            arguments.insert(0, &estate);
        }
        self.run_as_printed(&arguments)
    }

    pub(super) fn succeed(&mut self, arguments: &[&str]) -> Verdict {
        require(self.attempt(arguments)?.code == 0, Fault::OrdinaryWorkRefused)
    }

    /// Runs a command until it succeeds. If the story justifies a refusal, follows its advice.
    pub(super) fn work(&mut self, arguments: &[&str]) -> Verdict<CommandOutput> {
        let may_refuse = self.may_refuse(arguments);
        let mut refusals = Vec::new();
        loop {
            let output = self.attempt(arguments)?;
            if output.code == 0 {
                return Ok(output);
            }
            require(may_refuse, Fault::OrdinaryWorkRefused)?;
            require(
                refusals.len() < REFUSALS && !refusals.contains(&output.stderr),
                Fault::AdviceFailed,
            )?;
            self.follow_advice(&output.stderr)?;
            refusals.push(output.stderr);
        }
    }

    fn may_refuse(&self, arguments: &[&str]) -> bool {
        let estate = self.estate();
        let is_plainly_new =
            self.current == 0 && self.workspace == "default" && self.backend.has_workspaces();
        self.former.is_some()
            || estate.phase == Phase::New && !is_plainly_new
            || estate.phase == Phase::InTerraform && arguments[0] == "apply"
            || estate.outdated.contains(&self.checkout)
            || self.has_private_records() && self.checkout != Checkout::Home
    }

    pub(super) fn said(&self, words: &str) -> bool {
        flat(&self.last_output).contains(words)
    }

    /// The options with which a plan adds one object.
    pub(super) fn variables(&self) -> [String; 2] {
        [
            format!("-var=who={}", self.current),
            format!("-var=v={}", self.cloud.count(self.current) + 1),
        ]
    }

    /// Adds one object.
    pub(super) fn apply(&mut self) -> Verdict {
        if self.dice.one_in(3) {
            self.work(&["init"])?;
        }
        let [who, count] = self.variables();
        let before = self.cloud.count(self.current);
        self.work(&["apply", "-auto-approve", &who, &count])?;
        require(self.cloud.count(self.current) == before + 1, Fault::WrongObjects)?;
        require(!self.said("was not checked"), Fault::WrongMessage)?;
        self.former = None;
        let checkout = self.checkout;
        let known = if WITH_HISTORY.contains(&checkout) { Known::Repository } else { Known::State };
        let estate = self.estate_mut();
        estate.known = estate.known.max(known);
        estate.outdated.remove(&checkout);
        estate.phase = match estate.phase {
            Phase::New => Phase::BeganInPlumbline,
            Phase::InTerraform => Phase::Migrated,
            phase => phase,
        };
        self.terraform_plan()
    }

    /// Prepares an action that needs records, and that no program could get right knowing less.
    pub(super) fn establish(&mut self, needed: Known) -> Verdict {
        if !self.estate().has_records() || self.estate().known < needed {
            self.apply()?;
        }
        self.catch_up()
    }

    /// Lets this checkout follow the changes of settings that were made in another.
    pub(super) fn catch_up(&mut self) -> Verdict {
        let checkout = self.checkout;
        if self.estate().outdated.contains(&checkout) {
            self.work(&["init"])?;
            self.check_output()?;
            self.estate_mut().outdated.remove(&checkout);
        }
        Ok(())
    }

    pub(super) fn check_output(&mut self) -> Verdict {
        let output = self.work(&["output", "-raw", "o"])?;
        require(output.stdout == self.cloud.output(self.current), Fault::WrongOutput)
    }

    /// Takes a step for each estate of the current repository.
    pub(super) fn for_each_member(&mut self, step: impl Fn(&mut Story) -> Verdict) -> Verdict {
        let current = self.current;
        for index in self.members() {
            self.current = index;
            step(self)?;
        }
        self.current = current;
        Ok(())
    }
}
