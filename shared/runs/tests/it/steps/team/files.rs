//! The files of a commit.

use super::git::{BROKEN, ESTATES, GUARDED, Git, Tree};
use bytes::Bytes;
use modules::bundle::BundleFiles;
use std::collections::BTreeMap;

/// Where an estate's second input is written. The first is always in its `main.tf`.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) enum Place {
    #[default]
    MainFile,
    /// Another file of the root module.
    SecondFile,
    /// A module outside the root module's directory.
    Module,
    /// A file outside that directory, which `file` reads. The number is part of its name.
    DataFile(usize),
    /// The name of a file outside that directory, which `fileset` finds.
    FileName,
    /// A file that several estates read, so that they have the same second input.
    SharedFile,
}

/// The names of the estates, as the number of times that each was renamed.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) struct Names(pub(super) [usize; 3]);

#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) struct Layout {
    pub(super) places: [Place; 3],
    pub(super) names: Names,
}

/// The paths that differ between two commits.
#[derive(Default)]
pub(super) struct Diff {
    pub(super) added: Vec<String>,
    pub(super) modified: Vec<String>,
    pub(super) removed: Vec<String>,
}

/// The estate that has or had a name.
pub(super) fn estate_named(name: &str) -> usize {
    ESTATES.iter().position(|first| name.starts_with(first)).unwrap()
}

impl Names {
    pub(super) fn of(self, estate: usize) -> String {
        match self.0[estate] {
            0 => ESTATES[estate].to_owned(),
            renames => format!("{}{renames}", ESTATES[estate]),
        }
    }
}

impl Layout {
    /// Sets an input, in every estate that reads it.
    pub(super) fn set(self, tree: &mut Tree, estate: usize, resource: usize, input: u64) {
        let is_shared = |it: usize| resource == 1 && self.places[it] == Place::SharedFile;
        for (other, inputs) in tree.iter_mut().enumerate() {
            if other == estate || (is_shared(estate) && is_shared(other)) {
                inputs[resource] = input;
            }
        }
    }
}

impl Diff {
    pub(super) fn paths(self) -> Vec<String> {
        [self.added, self.modified, self.removed].concat()
    }
}

impl Git {
    /// The changes of the commits that `head` has and `base` lacks.
    pub(super) fn diff(&self, base: usize, head: usize) -> Diff {
        let (mut before, mut diff) = (self.files(self.merge_base(base, head)), Diff::default());
        for (path, content) in self.files(head) {
            match before.remove(&path) {
                None => diff.added.push(path),
                Some(old) if old != content => diff.modified.push(path),
                Some(_) => {}
            }
        }
        diff.removed.extend(before.into_keys());
        diff
    }

    pub(super) fn archive(&self, commit: usize) -> Bytes {
        let files = self.files(commit).into_iter().map(|(path, it)| (format!("top/{path}"), it));
        files.collect::<BundleFiles>().to_archive().unwrap()
    }

    /// Every commit changes the README.
    pub(super) fn files(&self, commit: usize) -> BTreeMap<String, String> {
        let Layout { places, names } = self.layout(commit);
        let mut files = BTreeMap::from([("README.md".to_owned(), commit.to_string())]);
        let mut project = String::new();
        for (estate, directory) in ESTATES.into_iter().enumerate() {
            project += &format!("[estates.{}]\ndirectory = '{directory}'\n", names.of(estate));
            if estate == self.downstream && self.is_chained {
                project += &format!("depends_on = ['{}']\n", names.of(GUARDED));
            }
            let reads_upstream = estate == self.downstream && self.reads_upstream;
            let [a, b] = self.tree(commit)[estate].map(literal);
            let (b, other_file) = second_input(places[estate], directory, b);
            let mut main = format!(
                "resource \"terraform_data\" \"a\" {{ input = {a} }}\n\
                 resource \"terraform_data\" \"b\" {{ input = {b} }}\n\
                 output \"a\" {{ value = terraform_data.a.input }}\n\
                 output \"b\" {{ value = terraform_data.b.input }}\n"
            );
            main += if reads_upstream { NOTE_OF_UPSTREAM } else { NOTE };
            if places[estate] == Place::Module {
                main += &format!("module \"b\" {{ source = \"../modules/{directory}\" }}\n");
            }
            files.extend(other_file.into_iter().chain([(format!("{directory}/main.tf"), main)]));
        }
        files.insert("plumb.toml".to_owned(), project);
        files
    }
}

const NOTE: &str = "resource \"terraform_data\" \"note\" {}\n";
const NOTE_OF_UPSTREAM: &str = r#"
resource "terraform_data" "note" { input = data.terraform_remote_state.up.outputs.a }
data "terraform_remote_state" "up" {
  backend = "local"
  config  = { path = "../guarded/terraform.tfstate" }
}
"#;

/// A broken input fails `fetch` if it is in a configuration file, and otherwise the plan.
fn literal(input: u64) -> String {
    if input == BROKEN { "=".to_owned() } else { input.to_string() }
}

/// The expression for an estate's second input, and the path and content of the file that it refers to.
fn second_input(place: Place, directory: &str, b: String) -> (String, Option<(String, String)>) {
    let read = |path: String| (format!("tonumber(file(\"${{path.module}}/../{path}\"))"), path);
    let ((expression, path), content) = match place {
        Place::MainFile => return (b, None),
        Place::SecondFile => (
            ("local.b".to_owned(), format!("{directory}/locals.tf")),
            format!("locals {{ b = {b} }}\n"),
        ),
        Place::Module => (
            ("module.b.b".to_owned(), format!("modules/{directory}/main.tf")),
            format!("output \"b\" {{ value = {b} }}\n"),
        ),
        Place::DataFile(number) => (read(format!("data/{directory}-{number}.txt")), b),
        Place::SharedFile => (read("data/shared.txt".to_owned()), b),
        Place::FileName => {
            let found = format!("tonumber(one(fileset(\"../flags/{directory}\", \"*\")))");
            ((found, format!("flags/{directory}/{b}")), String::new())
        }
    };
    (expression, Some((path, content)))
}
