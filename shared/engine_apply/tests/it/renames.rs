//! Objects change their addresses without `moved`, in a cloud whose creates overwrite. An apply that
//! succeeds must leave exactly the declared objects, and the advice of a refusal must work.

use crate::harness::{Fixed, TestEstate};
use engine_model::plan::PlanMode;
use engine_model::plan::options::PlanOptions;
use engine_model::target::Target;
use language::diagnostics::{Diagnostic, Diagnostics};
use proptest::prelude::*;
use providers::builtin::BuiltinProvider;
use providers::{
    ApplyResourceRequest, ApplyResourceResponse, PlanResourceRequest, PlanResourceResponse,
    ProviderSchema, ReadResourceRequest, ReadResourceResponse, Response,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use test_kit::schema::flat;
use test_kit::{Reply, TestProvider, TestProviders, responses, text};
use values::schema::Attribute;
use values::{Path, Type, Value};

/// A resource type, and the argument that identifies its objects. Plumbline knows the first key.
type Kind = (&'static str, &'static str);
const KINDS: [Kind; 3] =
    [("aws_ecs_cluster", "name"), ("other_file", "filename"), ("other_member", "member")];

#[derive(Default)]
struct Objects {
    names: BTreeSet<String>,
    deletions: usize,
}

#[derive(Clone, Default)]
struct Cloud(Arc<Mutex<Objects>>);

fn identifying(ty: &str) -> &'static str {
    KINDS.iter().find(|(kind, _)| *kind == ty).unwrap().1
}

impl Cloud {
    fn estate(&self) -> TestEstate {
        let cloud = self.clone();
        let providers = TestProviders::new(move |address| {
            let string = Attribute::plain(Type::String).optional();
            let object = |argument| flat([(argument, string.clone()), ("owner", string.clone())]);
            let resources = KINDS.map(|(ty, argument)| (Arc::from(ty), object(argument))).into();
            TestProvider::new(address, cloud.clone())
                .with_schema(ProviderSchema { resources, ..ProviderSchema::default() })
                .on_read(Cloud::read)
                .on_plan(Cloud::plan)
                .on_apply(Cloud::apply)
        });
        TestEstate::with(Arc::new(Fixed), |random| {
            Arc::new(providers.with_instance(BuiltinProvider::new(random, None)))
        })
    }

    fn names(&self) -> BTreeSet<String> {
        self.0.lock().unwrap().names.clone()
    }

    async fn read(self, request: ReadResourceRequest) -> Reply<ReadResourceResponse> {
        let name = text(&request.current, identifying(&request.ty)).unwrap();
        let exists = self.names().contains(&name);
        let state = if exists { request.current } else { Value::null(request.current.ty()) };
        Ok(Response::ok(responses::read(state, request.private)))
    }

    async fn plan(self, request: PlanResourceRequest) -> Reply<PlanResourceResponse> {
        Ok(Response::ok(PlanResourceResponse {
            requires_replace: vec![Path::attribute(identifying(&request.ty))],
            ..responses::planned(request.proposed_new_state, request.prior_private)
        }))
    }

    async fn apply(self, request: ApplyResourceRequest) -> Reply<ApplyResourceResponse> {
        let argument = identifying(&request.ty);
        if request.planned_state.is_null() {
            // Deletes take different times, and all take longer than a create.
            let name = text(&request.prior_state, argument).unwrap();
            for _ in 0..300 * (name.as_bytes()[0] - b'a' + 1) as usize {
                tokio::task::yield_now().await;
            }
            let mut objects = self.0.lock().unwrap();
            objects.names.remove(&name);
            objects.deletions += 1;
        } else if request.prior_state.is_null() {
            self.0.lock().unwrap().names.insert(text(&request.planned_state, argument).unwrap());
        }
        Ok(Response::ok(responses::applied(request.planned_state, request.planned_private)))
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Repetition {
    Blocks,
    Count,
    ForEach,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Variation {
    Plain,
    CreatesFirst,
    UnknownNames,
    OtherProviderBlock,
    OtherArgument,
}

#[derive(Clone, Debug)]
struct Commit {
    kind: Kind,
    label: &'static str,
    repetition: Repetition,
    names: Vec<&'static str>,
    variation: Variation,
    /// Whether another resource refers to all the objects.
    has_user: bool,
}

impl Commit {
    fn new(
        kind: Kind,
        label: &'static str,
        repetition: Repetition,
        names: &[&'static str],
    ) -> Self {
        let names = names.to_vec();
        Commit { kind, label, repetition, names, variation: Variation::Plain, has_user: false }
    }

    fn addresses(&self) -> BTreeMap<&'static str, String> {
        let Commit { kind: (ty, _), label, .. } = self;
        let address = |index, name| match self.repetition {
            Repetition::Blocks => format!("{ty}.{label}_{name}"),
            Repetition::Count => format!("{ty}.{label}[{index}]"),
            Repetition::ForEach => format!("{ty}.{label}[{name:?}]"),
        };
        self.names.iter().enumerate().map(|(index, name)| (*name, address(index, name))).collect()
    }

    fn text(&self) -> String {
        let Commit { kind: (ty, argument), label, names, .. } = self;
        let provider = ty.split('_').next().unwrap();
        let mut text = format!("provider {provider:?} {{ alias = \"second\" }}\n");
        let mut suffix = "";
        let mut arguments = String::new();
        match self.variation {
            Variation::Plain => {}
            Variation::CreatesFirst => arguments += "lifecycle { create_before_destroy = true }",
            Variation::UnknownNames => {
                text += "resource \"terraform_data\" \"empty\" { input = \"\" }\n";
                suffix = "${terraform_data.empty.output}";
            }
            Variation::OtherProviderBlock => arguments = format!("provider = {provider}.second"),
            Variation::OtherArgument => arguments += "owner = \"team\"",
        }
        let mut block = |label: &str, repetition: &str, name: &str| {
            text += &format!("resource {ty:?} {label:?} {{\n{repetition}\n");
            text += &format!("{argument} = \"{name}{suffix}\"\n{arguments}\n}}\n");
        };
        match self.repetition {
            Repetition::Blocks => {
                names.iter().for_each(|name| block(&format!("{label}_{name}"), "", name));
            }
            Repetition::Count => {
                let name = format!("${{{names:?}[count.index]}}");
                block(label, &format!("count = {}", names.len()), &name);
            }
            Repetition::ForEach => {
                block(label, &format!("for_each = toset({names:?})"), "${each.key}");
            }
        }
        if self.has_user {
            let used = Vec::from_iter(self.addresses().into_values()).join(", ");
            text += &format!("resource \"terraform_data\" \"user\" {{ input = [{used}] }}\n");
        }
        text
    }
}

fn commits() -> impl Strategy<Value = (Commit, Commit)> {
    let layout = || {
        let names = proptest::sample::subsequence(vec!["a", "b", "c", "d"], 1..=4).prop_shuffle();
        let repetitions = vec![Repetition::Blocks, Repetition::Count, Repetition::ForEach];
        (
            proptest::sample::select(vec!["x", "x", "y"]),
            proptest::sample::select(repetitions),
            names,
        )
    };
    let variations = proptest::sample::select(vec![
        Variation::Plain,
        Variation::CreatesFirst,
        Variation::UnknownNames,
        Variation::OtherProviderBlock,
        Variation::OtherArgument,
    ]);
    (proptest::sample::select(KINDS.to_vec()), layout(), layout(), variations, any::<bool>())
        .prop_map(|(kind, first, second, variation, has_user)| {
            let mut before = Commit { has_user, ..Commit::new(kind, first.0, first.1, &first.2) };
            let after =
                Commit { variation, has_user, ..Commit::new(kind, second.0, second.1, &second.2) };
            // Without a name, nothing shows that objects with other arguments are the same.
            if variation == Variation::CreatesFirst
                || (variation, kind) == (Variation::OtherArgument, KINDS[2])
            {
                before.variation = variation;
            }
            (before, after)
        })
}

async fn diagnostics_of_plan(estate: &TestEstate, text: &str) -> Diagnostics {
    estate.plan_in(&[("main.tf", text)], &[], PlanMode::Normal).await.2
}

fn refusal(diagnostics: &Diagnostics) -> Option<&Diagnostic> {
    diagnostics.iter().find(|diagnostic| diagnostic.is_error())
}

/// The `moved` blocks that a message prints, which are its only indented lines.
fn printed_blocks(message: &Diagnostic) -> String {
    let lines =
        message.detail.lines().filter(|line| line.starts_with("  ") && !line.contains("- "));
    lines.map(|line| format!("{line}\n")).collect()
}

async fn check(before: &Commit, after: &Commit) {
    let cloud = Cloud::default();
    let estate = cloud.estate();
    estate.apply(&before.text()).await;
    let old = before.addresses();
    let mut staying = after.addresses();
    staying.retain(|name, address| old.get(name).is_none_or(|old| old == address));

    let mut text = after.text();
    for round in 0.. {
        let diagnostics = diagnostics_of_plan(&estate, &text).await;
        let Some(refusal) = refusal(&diagnostics) else { break };
        assert!(staying.len() < after.names.len(), "no object changes its address: {refusal:?}");
        assert!(round < 2, "the advice did not help: {refusal:?}");
        if refusal.detail.contains("moved {") {
            text += &printed_blocks(refusal);
        } else {
            assert!(refusal.detail.contains("two applies"), "{refusal:?}");
            estate.apply(&Commit { names: vec!["e"], ..after.clone() }.text()).await;
            text = after.text();
        }
    }
    estate.apply(&text).await;
    assert_eq!(cloud.names(), after.names.iter().map(ToString::to_string).collect(), "{text}");
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn no_declared_object_is_lost((before, after) in commits()) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(Box::pin(check(&before, &after)));
    }
}

#[tokio::test]
async fn a_certain_rename_is_refused_and_its_blocks_keep_the_objects() {
    let cloud = Cloud::default();
    let estate = cloud.estate();
    estate.apply(&Commit::new(KINDS[0], "x", Repetition::Count, &["a", "b"]).text()).await;
    let renamed = Commit::new(KINDS[0], "x", Repetition::ForEach, &["a", "b"]).text();
    let diagnostics = diagnostics_of_plan(&estate, &renamed).await;
    let moved = renamed + &printed_blocks(refusal(&diagnostics).unwrap());
    assert!(diagnostics_of_plan(&estate, &moved).await.is_empty());
    estate.apply(&moved).await;
    assert_eq!(cloud.0.lock().unwrap().deletions, 0);

    let replace = vec!["aws_ecs_cluster.y[\"a\"]".parse().unwrap()];
    let renamed = Commit::new(KINDS[0], "y", Repetition::ForEach, &["a", "b"]).text();
    let diagnostics = diagnostics_of_plan(&estate, &renamed).await;
    let moved = renamed + &printed_blocks(refusal(&diagnostics).unwrap());
    let options = PlanOptions { replace, ..PlanOptions::default() };
    estate.apply_with(&[("main.tf", &moved)], &[], options).await;
    assert_eq!(cloud.0.lock().unwrap().deletions, 1);
    assert_eq!(cloud.names().len(), 2);
}

#[tokio::test]
async fn a_target_does_not_give_a_renamed_object_two_records() {
    let estate = Cloud::default().estate();
    estate.apply(&Commit::new(KINDS[0], "x", Repetition::Blocks, &["a"]).text()).await;
    let renamed = Commit::new(KINDS[0], "y", Repetition::Blocks, &["a", "b"]).text();
    for (target, is_refused) in [("aws_ecs_cluster.y_a", true), ("aws_ecs_cluster.y_b", false)] {
        let targets = vec![Target::Instance(target.parse().unwrap())];
        let options = PlanOptions { targets, ..PlanOptions::default() };
        let (_, _, diagnostics) = estate.plan_with(&[("main.tf", &renamed)], &[], options).await;
        assert_eq!(diagnostics.has_errors(), is_refused, "{diagnostics:?}");
    }
}

#[tokio::test]
async fn other_renames_are_planned_with_a_warning() {
    let count = |kind, names| Commit::new(kind, "x", Repetition::Count, names).text();
    let blocks = |kind, label| Commit::new(kind, label, Repetition::Blocks, &["a"]).text();
    for (before, after, advice) in [
        (
            count(KINDS[0], &["a", "b"]),
            count(KINDS[0], &["b"]),
            "x[1] becomes aws_ecs_cluster.x[0]",
        ),
        (blocks(KINDS[1], "x"), blocks(KINDS[1], "y"), "from = other_file.x_a"),
    ] {
        let estate = Cloud::default().estate();
        estate.apply(&before).await;
        let diagnostics = diagnostics_of_plan(&estate, &after).await;
        let warning = diagnostics.iter().next().unwrap();
        assert!(!diagnostics.has_errors() && warning.detail.contains(advice), "{diagnostics:?}");
    }
}
