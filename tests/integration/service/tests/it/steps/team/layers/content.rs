//! The content of a commit, and its files.
//!
//! A push adds its own number to some modules, and a revert removes that number again. An estate's
//! objects hold the numbers of its modules, and those that it has read from upstream outputs. So
//! the objects show which pushes the estate has applied.

use super::variant::{APP, Estate, LAYERS, PLATFORM, Variant};
use jiff::Timestamp;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// The number of a commit. Each push has one commit.
pub(super) type Push = usize;
pub(super) type Pushes = BTreeSet<Push>;

/// The word in an output that makes its readers fail.
const POISON: &str = "poison";

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Module {
    /// The module of a layer, which every stage uses.
    Shared(usize),
    Root(Estate),
}

impl fmt::Debug for Module {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Module::Shared(layer) => write!(f, "modules/{}", LAYERS[*layer]),
            Module::Root(estate) => f.write_str(&estate.directory()),
        }
    }
}

impl Module {
    pub(super) fn layer(self) -> usize {
        match self {
            Module::Shared(layer) => layer,
            Module::Root(estate) => estate.layer,
        }
    }

    pub(super) fn is_used_in(self, stage: usize) -> bool {
        match self {
            Module::Shared(_) => true,
            Module::Root(estate) => estate.stage == stage,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Defect {
    Syntax,
    FailsPlan,
    FailsApply,
    /// Applies fail until this time, in seconds since the epoch.
    FailsUntil(i64),
    /// The estates that read the output fail.
    FailsReaders,
}

/// What one push has added to one module.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) struct Change {
    pub(super) is_in_output: bool,
    pub(super) defect: Option<Defect>,
}

impl Change {
    /// Whether it fails until a push repairs it.
    pub(super) fn is_broken(self) -> bool {
        !matches!(self.defect, None | Some(Defect::FailsUntil(_)))
    }
}

#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Content {
    pub(super) changes: BTreeMap<(Push, Module), Change>,
    pub(super) readme: usize,
}

/// What a module's changes contribute to its file.
#[derive(Default)]
struct Fragments {
    pushes: String,
    output: String,
    conditions: String,
    /// A line that is not valid HCL, if the module has one.
    invalid: &'static str,
}

impl Content {
    /// The changes in the files of an estate.
    pub(super) fn changes_of(&self, estate: Estate) -> Vec<(Push, Module, Change)> {
        self.changes
            .iter()
            .filter(|((_, module), _)| module.layer() == estate.layer)
            .filter(|((_, module), _)| module.is_used_in(estate.stage))
            .map(|((push, module), change)| (*push, *module, *change))
            .collect()
    }

    pub(super) fn pushes_of(&self, estate: Estate) -> Pushes {
        self.changes_of(estate).into_iter().map(|(push, ..)| push).collect()
    }

    /// The push and module of each broken change.
    pub(super) fn broken(&self) -> Vec<(Push, Module)> {
        self.changes.iter().filter(|(_, change)| change.is_broken()).map(|(key, _)| *key).collect()
    }

    pub(super) fn files(&self, variant: &Variant) -> BTreeMap<String, String> {
        let mut files = BTreeMap::from([("README.md".to_owned(), self.readme.to_string())]);
        let mut project = String::new();
        for estate in variant.estates() {
            let directory = estate.directory();
            project += &format!("[estates.{estate}]\ndirectory = '{directory}'\n");
            files.insert(format!("{directory}/main.tf"), self.root_module(variant, estate));
        }
        files.insert("plumb.toml".to_owned(), project);
        for (layer, name) in LAYERS.into_iter().enumerate() {
            files.insert(format!("modules/{name}/main.tf"), self.shared_module(layer));
        }
        if variant.postpones_read {
            let reader = reader(variant, Estate { stage: 0, layer: APP });
            files.insert("modules/reader/main.tf".to_owned(), reader);
        }
        files
    }

    fn fragments(&self, module: Module) -> Fragments {
        let mut fragments = Fragments::default();
        for ((push, _), change) in self.changes.iter().filter(|((_, other), _)| *other == module) {
            fragments.pushes += &format!(" {push}");
            if change.is_in_output {
                fragments.output += &format!(" {push}");
            }
            // A plan does not know the result of `timestamp`.
            match change.defect {
                None => {}
                Some(Defect::Syntax) => fragments.invalid = "=\n",
                Some(Defect::FailsPlan) => fragments.conditions += " && false",
                Some(Defect::FailsApply) => fragments.conditions += " && timestamp() == \"\"",
                Some(Defect::FailsUntil(seconds)) => {
                    let end = Timestamp::from_second(seconds).unwrap();
                    fragments.conditions += &format!(" && timecmp(timestamp(), \"{end}\") > 0");
                }
                Some(Defect::FailsReaders) => fragments.output += &format!(" {POISON}"),
            }
        }
        fragments
    }

    fn shared_module(&self, layer: usize) -> String {
        let Fragments { pushes, output, conditions, invalid } =
            self.fragments(Module::Shared(layer));
        format!(
            r#"output "pushes" {{ value = "{pushes}" }}
output "exported" {{ value = "{output}" }}
output "is_sound" {{ value = true{conditions} }}
{invalid}"#
        )
    }

    fn root_module(&self, variant: &Variant, estate: Estate) -> String {
        let Fragments { pushes, mut output, conditions, invalid } =
            self.fragments(Module::Root(estate));
        let layer = LAYERS[estate.layer];
        let mut text = format!(
            r#"module "shared" {{ source = "../../modules/{layer}" }}
resource "terraform_data" "own" {{
  input = "${{module.shared.pushes}}{pushes}"
  lifecycle {{
    precondition {{
      condition     = module.shared.is_sound{conditions}
      error_message = "The change has a defect."
    }}
  }}
}}
{invalid}"#
        );
        if estate.layer == APP && variant.postpones_read {
            text += POSTPONED_READER;
        } else {
            text += &reader(variant, estate);
        }
        if estate.layer == PLATFORM && variant.passes_output_on {
            output += "${terraform_data.read.input}";
        }
        if estate.layer != APP {
            text += &format!(
                r#"output "exported" {{
  value      = "${{module.shared.exported}}{output}"
  depends_on = [terraform_data.own]
}}
"#
            );
        }
        text
    }
}

const POSTPONED_READER: &str = r#"module "reader" {
  source     = "../../modules/reader"
  depends_on = [terraform_data.own]
}
"#;

/// The blocks that copy an estate's upstream outputs into its resource `read`.
fn reader(variant: &Variant, estate: Estate) -> String {
    let mut text = String::new();
    let mut outputs = String::new();
    for upstream in variant.read_by(estate) {
        let layer = LAYERS[upstream.layer];
        outputs += &format!("${{data.terraform_remote_state.{layer}.outputs.exported}}");
        text += &format!(
            r#"data "terraform_remote_state" "{layer}" {{
  backend = "local"
  config  = {{ path = "../{layer}/terraform.tfstate" }}
}}
"#
        );
    }
    if !outputs.is_empty() {
        text += &format!(
            r#"resource "terraform_data" "read" {{
  input = "{outputs}"
  lifecycle {{
    precondition {{
      condition     = !strcontains("{outputs}", "{POISON}")
      error_message = "An upstream output has a defect."
    }}
  }}
}}
"#
        );
    }
    text
}
