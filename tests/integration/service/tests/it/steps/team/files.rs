//! The files of a commit.

use super::git::{BROKEN, ESTATES, GUARDED, Git, Tree};
use bytes::Bytes;
use modules::bundle::BundleFiles;
use std::collections::{BTreeMap, BTreeSet};

/// The root module of all estates, if they share one.
pub(super) const SHARED_DIRECTORY: &str = "service";

/// Where an estate's second input is written. The first is always in its main file: `main.tf`, or
/// its variable file in a shared directory.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) enum InputLocation {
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
    pub(super) locations: [InputLocation; 3],
    pub(super) names: Names,
    /// The number of an application's generated files. Hosts list them before any estate's files.
    pub(super) generated_files: usize,
    /// The version of a comment in `plumb.toml`.
    pub(super) comment: usize,
    /// The version of the settings of an estate that is in `plumb.toml`, but not in the deployment.
    pub(super) sandbox: usize,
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
    pub(super) fn for_estate(self, estate: usize) -> String {
        match self.0[estate] {
            0 => ESTATES[estate].to_owned(),
            renames => format!("{}{renames}", ESTATES[estate]),
        }
    }
}

impl Layout {
    /// Sets an input, in every estate that reads it.
    pub(super) fn set(self, tree: &mut Tree, estate: usize, resource: usize, input: u64) {
        let is_shared =
            |estate: usize| resource == 1 && self.locations[estate] == InputLocation::SharedFile;
        for (other, inputs) in tree.iter_mut().enumerate() {
            if other == estate || (is_shared(estate) && is_shared(other)) {
                inputs[resource] = input;
            }
        }
    }
}

impl Diff {
    /// Each path with its status, in the order in which hosts list them.
    pub(super) fn statuses(self) -> BTreeMap<String, &'static str> {
        [(self.added, "added"), (self.modified, "modified"), (self.removed, "removed")]
            .into_iter()
            .flat_map(|(paths, status)| paths.into_iter().map(move |path| (path, status)))
            .collect()
    }
}

impl Git {
    /// The changes of the commits that `head` has and `base` lacks.
    pub(super) fn diff(&self, base: usize, head: usize) -> Diff {
        self.straight_diff(self.merge_base(base, head), head)
    }

    pub(super) fn straight_diff(&self, base: usize, head: usize) -> Diff {
        let mut before = self.files(base);
        let mut diff = Diff::default();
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
        self.files(commit)
            .into_iter()
            .map(|(path, content)| (format!("top/{path}"), content))
            .collect::<BundleFiles>()
            .to_archive()
            .unwrap()
    }

    /// Every commit changes the README, unless it has its own list of files.
    pub(super) fn files(&self, commit: usize) -> BTreeMap<String, String> {
        if let Some(files) = &self.commits[commit].files {
            return files.clone();
        }
        let layout = self.layout(commit);
        let mut files = BTreeMap::from([
            ("README.md".to_owned(), commit.to_string()),
            ("plumb.toml".to_owned(), self.project(layout)),
        ]);
        files.extend(
            (0..layout.generated_files).map(|index| (format!("app/{index}.js"), String::new())),
        );
        if layout.sandbox > 0 {
            files.insert("sandbox/main.tf".to_owned(), NOTE.to_owned());
        }
        files.extend((0..ESTATES.len()).flat_map(|estate| self.files_of(estate, commit)));
        files
    }

    /// The content of `plumb.toml`.
    fn project(&self, Layout { names, comment, sandbox, .. }: Layout) -> String {
        let mut project = format!("# Version {comment}\n");
        for (estate, name) in ESTATES.into_iter().enumerate() {
            project += &format!("[estates.{}]\n", names.for_estate(estate));
            project += &if self.has_shared_directory {
                format!("directory = '{SHARED_DIRECTORY}'\nvar_files = ['{name}.tfvars']\n")
            } else {
                format!("directory = '{name}'\n")
            };
            if self.has_upstream(estate) || self.middle == Some(estate) {
                let upstream = self.middle.filter(|middle| *middle != estate).unwrap_or(GUARDED);
                let upstreams = [upstream]
                    .into_iter()
                    .chain(self.second_upstream)
                    .map(|index| names.for_estate(index));
                project +=
                    &format!("depends_on = ['{}']\n", Vec::from_iter(upstreams).join("', '"));
            }
        }
        if sandbox > 0 {
            project +=
                &format!("[estates.sandbox]\ndirectory = 'sandbox'\nworkspace = 'w{sandbox}'\n");
        }
        project
    }

    /// The path and content of each file that an estate reads.
    pub(super) fn files_of(&self, estate: usize, commit: usize) -> BTreeSet<(String, String)> {
        let name = ESTATES[estate];
        let location = self.layout(commit).locations[estate];
        let [a, b] = self.tree(commit)[estate].map(literal);
        if self.has_shared_directory {
            return files_in_shared_directory(name, location, &a, &b).into();
        }
        let (b, other_file) = second_input(location, name, b);
        let reads_upstream = estate == self.downstream && self.reads_upstream;
        let mut main = resources(&a, &b) + if reads_upstream { NOTE_OF_UPSTREAM } else { NOTE };
        if location == InputLocation::Module {
            main += &format!("module \"b\" {{ source = \"../modules/{name}\" }}\n");
        }
        other_file.into_iter().chain([(format!("{name}/main.tf"), main)]).collect()
    }
}

fn resources(a: &str, b: &str) -> String {
    format!(
        "resource \"terraform_data\" \"a\" {{ input = {a} }}\n\
         resource \"terraform_data\" \"b\" {{ input = {b} }}\n\
         output \"a\" {{ value = terraform_data.a.input }}\n\
         output \"b\" {{ value = terraform_data.b.input }}\n"
    )
}

/// The root module and an estate's variable file. All estates must have the same `location`.
fn files_in_shared_directory(
    name: &str,
    location: InputLocation,
    a: &str,
    b: &str,
) -> [(String, String); 2] {
    let (main, variables) = if location == InputLocation::SharedFile {
        (resources("var.a", b), format!("a = {a}\n"))
    } else {
        (resources("var.a", "var.b") + "variable \"b\" {}\n", format!("a = {a}\nb = {b}\n"))
    };
    [
        (format!("{SHARED_DIRECTORY}/main.tf"), main + "variable \"a\" {}\n" + NOTE),
        (format!("{SHARED_DIRECTORY}/{name}.tfvars"), variables),
    ]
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

/// The expression for an estate's second input, and the path and content of the file that it refers
/// to.
fn second_input(
    location: InputLocation,
    directory: &str,
    b: String,
) -> (String, Option<(String, String)>) {
    let read = |path: String| (format!("tonumber(file(\"${{path.module}}/../{path}\"))"), path);
    let ((expression, path), content) = match location {
        InputLocation::MainFile => return (b, None),
        InputLocation::SecondFile => (
            ("local.b".to_owned(), format!("{directory}/locals.tf")),
            format!("locals {{ b = {b} }}\n"),
        ),
        InputLocation::Module => (
            ("module.b.b".to_owned(), format!("modules/{directory}/main.tf")),
            format!("output \"b\" {{ value = {b} }}\n"),
        ),
        InputLocation::DataFile(number) => (read(format!("data/{directory}-{number}.txt")), b),
        InputLocation::SharedFile => (read("data/shared.txt".to_owned()), b),
        InputLocation::FileName => {
            let expression = format!("tonumber(one(fileset(\"../flags/{directory}\", \"*\")))");
            ((expression, format!("flags/{directory}/{b}")), String::new())
        }
    };
    (expression, Some((path, content)))
}
