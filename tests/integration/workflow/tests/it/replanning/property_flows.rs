//! Generates flows: pieces of configuration that lead one input through random expressions to one
//! destination.
//!
//! The input of the flow `in3` is the text `in3-old`, which an edit turns into `in3-new`. The
//! tables use these placeholders:
//!
//! - `$in`: the expression so far.
//! - `$name`, `$step`: the name of the flow, and a name for this step of it.
//! - `$zone`, `$all`, `$one`: values that are unknown in the plan: `"zone-a"`, a list of those, and
//!   `1`.

use crate::soak::Random;

/// Blocks that all flows share. The plan replaces both resources, so their computed attributes are
/// unknown.
pub(super) const SHARED: &str = r#"
variable "generation" {
  default = 1
}
resource "test_thing" "base" {
  name = "base"
  kind = var.generation
}
resource "test_thing" "many" {
  count = 1
  name  = "many"
  kind  = var.generation
}
"#;

const MODULE: &str = r#"
variable "value" {}
variable "zone" {}
output "same" { value = var.value }
output "mixed" { value = "${var.zone}/${var.value}" }
output "both" { value = { value = var.value, zone = var.zone } }
output "zone" { value = var.zone }
"#;

const MODULE_WITH_RESOURCE: &str = r#"
terraform {
  required_providers {
    test = { source = "plumbline/test" }
  }
}
variable "settings" {
  type = object({ value = string, zone = string, unused = optional(string) })
}
resource "test_thing" "inner" {
  name = "inner"
  kind = "${var.settings.zone}/${var.settings.value}"
}
"#;

pub(super) const SHARED_FILES: [(&str, &str); 3] = [
    ("pass/main.tf", MODULE),
    ("create/main.tf", MODULE_WITH_RESOURCE),
    ("shared.tftpl", "${zone}/${value}"),
];

/// Expressions whose result contains their input.
const KEEPING: &[&str] = &[
    r#""${$in}/known""#,
    r#"jsonencode({ value = $in })"#,
    r#"(1 < 2 ? $in : $zone)"#,
    r#"(strcontains($in, "-old") ? "$name-old" : "$name-new")"#,
    r#"(strcontains($in, "-old") ? "$name-old/${$zone}" : "$name-new/${$zone}")"#,
    r#"($zone == "zone-a" ? $in : "other")"#,
    r#"($zone != "zone-a" ? "other" : $in)"#,
    r#""${$zone}/${$in}""#,
    r#""${$in}/${$zone}""#,
    r#""%{if $zone != ""}${$in}%{endif}""#,
    r#""%{for it in split("-", $zone)}${it}:${$in}%{endfor}""#,
    r#"templatefile("shared.tftpl", { zone = $zone, value = $in })"#,
    r#"jsonencode({ zone = $zone, value = $in })"#,
    r#"jsondecode(jsonencode([$zone, $in]))[1]"#,
    r#"format("%s/%s", [$zone, $in]...)"#,
    r#"format("${$in}/%s/%s", split("-", $zone)...)"#,
    r#"replace($zone, "zone", $in)"#,
    r#"join(",", [for it in [$in, $zone] : "(${it})"])"#,
    r#"join(",", [for it in split("-", $zone) : "${it}:${$in}"])"#,
    r#"join(",", [for it in [$in] : it if $zone != ""])"#,
    r#"join(",", keys({ for it in [$in, $zone] : it => it... }))"#,
    r#"join(",", [for it in [1] : $in if $zone != ""])"#,
    r#"jsonencode({ for it in [$zone] : it => $in })"#,
    r#"join(",", toset([$in, $zone]))"#,
    r#"join(",", [{ value = $in }, { value = $zone }][*].value)"#,
    r#"join(",", concat($all, [$in]))"#,
    r#"try($in, "other")"#,
    r#"try({ zone-a = $in }[$zone], "other")"#,
    r#"try({ elsewhere = "other" }[$zone], $in)"#,
    r#"lookup({ zone-a = $in }, $zone, "other")"#,
    r#"lookup({ elsewhere = "other" }, $zone, $in)"#,
    r#"lookup({ a = $in, b = $zone }, "a", "other")"#,
    r#"merge({ ($zone) = "other" }, { a = $in }).a"#,
    r#"merge({ a = $in }, { b = $zone }).a"#,
    r#"element(["other", $in], $one)"#,
    r#"element([$zone, $in], 3)"#,
    r#"["other", $in][$one]"#,
];

/// Expressions whose result is independent of their input, as the plan can already see.
const DROPPING: &[&str] = &[
    r#"(1 > 2 ? $in : "other")"#,
    r#"(1 > 2 ? $in : $zone)"#,
    r#"{ a = $in, b = $zone }.b"#,
    r#"[$in, $zone][1]"#,
    r#"([{ a = $in, b = $zone }][*].b)[0]"#,
    r#"[for it in [$in] : $zone][0]"#,
    r#"join(",", [for key, it in { a = $in, b = $zone } : it if key == "b"])"#,
    r#""${$zone}/${length([$in])}""#,
    r#"try("other", $in)"#,
    r#"lookup({ a = $in, b = $zone }, "b", "other")"#,
    r#"merge({ a = $in }, { a = $zone }).a"#,
    r#"element([$in, $zone], 1)"#,
];

/// Expressions that drop their input, which only the apply can see.
const DROPPING_LATE: &[&str] = &[
    r#"($zone == "zone-a" ? "other" : $in)"#,
    r#"try({ zone-a = "other" }[$zone], $in)"#,
    r#"element([$in, "other"], $one)"#,
];

const PASS: &str = "module \"$step\" {\nsource = \"./pass\"\nzone = $zone\nvalue = $in\n}";

/// Blocks that pass their input on, each with the reference to its result.
const KEEPING_BLOCKS: &[(&str, &str)] = &[
    ("locals {\n$step = $in\n}", "local.$step"),
    ("locals {\n$step = { value = $in, zone = $zone }\n}", "local.$step.value"),
    (PASS, "module.$step.same"),
    (PASS, "module.$step.mixed"),
    (PASS, "module.$step.both.value"),
    (
        "module \"$step\" {\nsource = \"./pass\"\nfor_each = { only = $in }\nzone = $zone\nvalue = each.value\n}",
        "module.$step[\"only\"].mixed",
    ),
];

const DROPPING_BLOCKS: &[(&str, &str)] = &[
    ("locals {\n$step = { value = $in, zone = $zone }\n}", "local.$step.zone"),
    (PASS, "module.$step.zone"),
    (PASS, "module.$step.both.zone"),
];

/// A data source that passes its input on. With an unknown argument it is read during the apply,
/// which is a change of its own.
const DATA_SOURCE: (&str, &str) =
    ("data \"test_ticket\" \"$step\" {\nmethod = $in\n}", "data.test_ticket.$step.method");

const PROVISIONER: &str =
    "provisioner \"local-exec\" {\ncommand = \"echo '${self.zone} ${$in}' >> provisioned.log\"\n}";
const PROVISIONER_ENVIRONMENT: &str = "provisioner \"local-exec\" {\ncommand = \"echo $VALUE >> provisioned.log\"\nenvironment = { VALUE = $in }\n}";
const DESTROY_PROVISIONER: &str = "provisioner \"local-exec\" {\nwhen = destroy\ncommand = \"echo '${$in}' >> provisioned.log\"\n}";
const IGNORED: &str =
    "token = var.generation == 1 ? \"$name\" : $in\nlifecycle {\nignore_changes = [token]\n}";

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Source {
    File,
    Template,
    FileName,
    Data,
    Upstream,
    /// A literal in the configuration. Saved plans contain their configuration, so only a new plan
    /// can differ in it.
    Literal,
}

impl Source {
    pub(super) const FILES: &[Source] = &[Source::File, Source::Template, Source::FileName];

    /// The block that declares this kind of input, if it needs one, and the expression that reads
    /// the input.
    fn text(self) -> (&'static str, &'static str) {
        match self {
            Source::File => ("", r#"file("$name.txt")"#),
            Source::Template => ("", r#"templatefile("$name.tftpl", { zone = $zone })"#),
            Source::FileName => ("", r#"one(fileset("$name", "*"))"#),
            Source::Data => (
                "data \"test_thing\" \"$name\" {\nname = \"$name-source\"\n}",
                "data.test_thing.$name.tags.value",
            ),
            Source::Upstream => (
                "data \"terraform_remote_state\" \"$name\" {\nbackend = \"local\"\nconfig = { path = \"$name.json\" }\n}",
                "data.terraform_remote_state.$name.outputs.value",
            ),
            Source::Literal => ("", "local.$name"),
        }
    }
}

/// What an input's value finally reaches when the plan is applied.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Reach {
    /// The provider or a provisioner receives the input.
    Change,
    /// The provider receives the input as a credential.
    Credential,
    Output,
    /// Nothing receives the input, but the plan cannot know that, because it depends on an unknown
    /// value.
    Undecided,
    Nothing,
}

/// The action that the plan has for the resource of a flow.
#[derive(Clone, Copy, PartialEq)]
enum Action {
    Create,
    Update,
    Replace,
    Delete,
    Keep,
}

#[derive(Clone, Copy)]
enum Destination {
    /// The body of a `test_thing`.
    Thing(Action, &'static str),
    /// The body of a new `test_nested`.
    Nested(&'static str),
    /// The configuration of an action that a new resource triggers.
    Invocation(&'static str),
    /// The body of a provider block that a new resource uses.
    Provider(&'static str),
    /// New blocks.
    Blocks(&'static str),
}

const DESTINATIONS: &[(Destination, Reach)] = {
    use Action::{Create, Delete, Keep, Replace, Update};
    use Destination::{Blocks, Invocation, Nested, Provider, Thing};
    &[
        (Thing(Create, "kind = $in"), Reach::Change),
        (Thing(Update, "tags = { zone = $zone, value = $in }"), Reach::Change),
        (Thing(Replace, "secret = $in"), Reach::Change),
        (Thing(Create, "password = $in"), Reach::Change),
        (Thing(Update, "password = $in"), Reach::Change),
        (Thing(Create, PROVISIONER), Reach::Change),
        (Thing(Replace, PROVISIONER_ENVIRONMENT), Reach::Change),
        (Thing(Delete, DESTROY_PROVISIONER), Reach::Change),
        (Thing(Replace, DESTROY_PROVISIONER), Reach::Change),
        (Nested("list_attribute = [{ value = $in }]"), Reach::Change),
        (
            Nested(
                "dynamic \"set\" {\nfor_each = [$in, $zone]\ncontent {\nvalue = set.value\n}\n}",
            ),
            Reach::Change,
        ),
        (
            Nested(
                "dynamic \"list\" {\nfor_each = split(\"-\", $zone)\ncontent {\nvalue = $in\n}\n}",
            ),
            Reach::Change,
        ),
        (
            Nested(
                "dynamic \"list\" {\nfor_each = split(\"-\", $zone)\ncontent {}\n}\nlist {\nvalue = $in\n}",
            ),
            Reach::Change,
        ),
        (Invocation("messages = [$in]"), Reach::Change),
        (Invocation("password = $in"), Reach::Change),
        (Invocation("note {\ntext = $in\n}"), Reach::Change),
        (Provider("role = $in"), Reach::Change),
        (Provider("region = $in\ntoken = \"constant\""), Reach::Change),
        (Provider("endpoint = $in"), Reach::Change),
        (Provider("token = $in"), Reach::Credential),
        (Provider("role = sensitive($in)"), Reach::Credential),
        (
            Blocks(
                "module \"$name\" {\nsource = \"./create\"\nsettings = { zone = $zone, value = $in }\n}",
            ),
            Reach::Change,
        ),
        (Blocks("output \"$name\" {\nvalue = $in\n}"), Reach::Output),
        (Blocks("output \"$name\" {\nvalue = [$zone, $in]\n}"), Reach::Output),
        (Thing(Update, IGNORED), Reach::Nothing),
        (Thing(Keep, IGNORED), Reach::Nothing),
        (Thing(Keep, "password = $in"), Reach::Nothing),
        (Thing(Update, PROVISIONER), Reach::Nothing),
        (Thing(Create, DESTROY_PROVISIONER), Reach::Nothing),
        (Blocks("locals {\n$name_unused = $in\n}"), Reach::Nothing),
        (Blocks("action \"test_act\" \"$name\" {\nconfig {\nname = $in\n}\n}"), Reach::Nothing),
        (
            Blocks("provider \"test\" {\nalias = \"$name\"\nworld = \"world\"\nrole = $in\n}"),
            Reach::Nothing,
        ),
        (
            Blocks(
                "module \"$name\" {\nsource = \"./create\"\nsettings = { zone = $zone, value = \"other\", unused = $in }\n}",
            ),
            Reach::Nothing,
        ),
    ]
};

pub(super) const DESTINATION_COUNT: usize = DESTINATIONS.len();

impl Destination {
    /// Destroy provisioners may refer to nothing but `self`.
    fn is_isolated(self) -> bool {
        matches!(self, Destination::Thing(_, DESTROY_PROVISIONER))
    }

    fn takes_for_each(self) -> bool {
        !self.is_isolated() && matches!(self, Destination::Thing(..) | Destination::Nested(_))
    }

    fn is_new(self) -> bool {
        !matches!(self, Destination::Thing(action, _) if action != Action::Create)
    }

    fn text(self, for_each: &str) -> String {
        let thing = |body: &str| {
            format!("resource \"test_thing\" \"$name\" {{\n{for_each}name = \"$name\"\n{body}\n}}")
        };
        match self {
            Destination::Thing(action, body) => {
                let cause = match action {
                    Action::Create | Action::Keep => "",
                    Action::Update => "size = var.generation\n",
                    Action::Replace => "kind = var.generation\n",
                    Action::Delete => "count = 2 - var.generation\n",
                };
                thing(&format!("{cause}{body}"))
            }
            Destination::Nested(body) => {
                format!("resource \"test_nested\" \"$name\" {{\n{for_each}{body}\n}}")
            }
            Destination::Invocation(body) => format!(
                "action \"test_act\" \"$name\" {{\nconfig {{\nname = \"$name\"\n{body}\n}}\n}}\n{}",
                thing(
                    "lifecycle {\naction_trigger {\nevents = [after_create]\nactions = [action.test_act.$name]\n}\n}"
                )
            ),
            Destination::Provider(body) => format!(
                "provider \"test\" {{\nalias = \"$name\"\nworld = \"world\"\n{body}\n}}\n{}",
                thing("provider = test.$name")
            ),
            Destination::Blocks(text) => text.to_owned(),
        }
    }
}

pub(super) struct Flow {
    pub(super) name: String,
    pub(super) source: Source,
    pub(super) reach: Reach,
    /// Whether the flow's blocks are added to the configuration after the first apply.
    pub(super) is_new: bool,
    pub(super) text: String,
}

/// Starts the names of the locals, modules and data sources between an input and its destination.
pub(super) const STEP_PREFIX: &str = "step_";

/// Builds the configuration of a [`Flow`]. It starts with the expression that reads the input, and
/// wraps it step by step.
struct Builder<'a> {
    name: &'a str,
    is_isolated: bool,
    blocks: Vec<String>,
    expression: String,
}

impl Builder<'_> {
    fn fill(&self, template: &str) -> String {
        let (zone, all, one) = if self.is_isolated {
            ("self.zone", "[self.zone]", "self.revision")
        } else {
            ("test_thing.base.zone", "test_thing.many[*].zone", "test_thing.base.revision")
        };
        let step = format!("{STEP_PREFIX}{}_{}", self.name, self.blocks.len());
        let placeholders = [
            ("$zone", zone),
            ("$all", all),
            ("$one", one),
            ("$name", self.name),
            ("$step", step.as_str()),
            ("$in", self.expression.as_str()),
        ];
        placeholders.iter().fold(template.to_owned(), |text, (from, to)| text.replace(from, to))
    }

    fn wrap(&mut self, template: &str) {
        self.expression = self.fill(template);
    }

    fn pass_through(&mut self, (block, reference): (&str, &str)) {
        let block = self.fill(block);
        self.wrap(reference);
        self.blocks.push(block);
    }

    /// Adds one step, which is a block one time in three.
    fn step(&mut self, random: &mut Random, expressions: &[&str], blocks: &[(&str, &str)]) {
        if !self.is_isolated && random.below(3) == 0 {
            self.pass_through(pick(random, blocks));
        } else {
            self.wrap(pick(random, expressions));
        }
    }
}

fn pick<T: Copy>(random: &mut Random, choices: &[T]) -> T {
    choices[random.below(choices.len() as u64) as usize]
}

impl Flow {
    /// Generates a random flow. `number` selects the entry of `DESTINATIONS` in rotation, so that a
    /// few seeds cover all entries.
    pub(super) fn generate(random: &mut Random, number: usize, sources: &[Source]) -> Flow {
        let name = format!("in{number}");
        let (destination, mut reach) = DESTINATIONS[number % DESTINATIONS.len()];
        let is_isolated = destination.is_isolated();
        let source = pick(random, if is_isolated { Source::FILES } else { sources });
        let mut flow =
            Builder { name: &name, is_isolated, blocks: Vec::new(), expression: String::new() };
        flow.pass_through(source.text());
        for _ in 0..random.below(3) {
            flow.step(random, KEEPING, KEEPING_BLOCKS);
        }
        if matches!(reach, Reach::Change | Reach::Output) {
            match random.below(12) {
                0..=2 => {
                    flow.step(random, DROPPING, DROPPING_BLOCKS);
                    reach = Reach::Nothing;
                }
                3 => {
                    flow.wrap(pick(random, DROPPING_LATE));
                    reach = Reach::Undecided;
                }
                4 if !is_isolated => flow.pass_through(DATA_SOURCE),
                _ => {}
            }
        }
        let mut for_each = String::new();
        if destination.takes_for_each() && random.below(2) == 0 {
            for_each = flow.fill("for_each = { only = { value = $in } }\n");
            flow.wrap("each.value.value");
        }
        if random.below(3) > 0 {
            flow.wrap(pick(random, KEEPING));
        }
        flow.pass_through((&destination.text(&for_each), ""));
        let text = flow.blocks.join("\n") + "\n";
        Flow { name, source, reach, is_new: destination.is_new(), text }
    }
}
