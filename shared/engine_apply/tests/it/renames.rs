//! Objects change their addresses without `moved`, in a cloud whose creates overwrite. An apply
//! that succeeds must leave exactly the declared objects, and the advice of a refusal must work.

use crate::harness::{Fixed, TestEstate};
use engine_model::plan::PlanMode;
use engine_model::plan::options::PlanOptions;
use engine_model::target::Target;
use language::diagnostics::{Diagnostic, Diagnostics};
use proptest::prelude::*;
use providers::builtin::BuiltinProvider;
use providers::{
    ApplyResourceRequest, ApplyResourceResponse, IdentityAttribute, IdentitySchema,
    ImportResourceRequest, ImportResourceResponse, ImportedResource, PlanResourceRequest,
    PlanResourceResponse, ProviderDiagnostic, ProviderSchema, ReadResourceRequest,
    ReadResourceResponse, Response, TypedSchema,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use test_kit::schema::flat;
use test_kit::{Reply, TestProvider, TestProviders, responses, text};
use values::schema::Attribute;
use values::{Path, Type, Value};

/// A resource type, and the argument that identifies its objects.
type Kind = (&'static str, &'static str);
const LISTED: Kind = ("aws_ecs_cluster", "name");
const NAMED: Kind = ("other_file", "filename");
const NAMED_V2: Kind = ("other_file_v2", "filename");
const NAMELESS: Kind = ("other_member", "member");
/// It has a resource identity, and an argument that the service chooses.
const IDENTIFIED: Kind = ("other_route", "destination");
/// Its create returns a secret.
const CREDENTIAL: Kind = ("other_key", "user");
/// Only its tags distinguish it from the others of its network.
const TAGGED: Kind = ("other_table", "network");
/// Its name is unique only within its required `owner`.
const SCOPED: Kind = ("other_subnet", "name");
/// Its create adds a revision.
const REVISED: Kind = ("aws_lambda_layer_version", "layer_name");
const KINDS: [Kind; 9] =
    [LISTED, NAMED, NAMED_V2, NAMELESS, IDENTIFIED, CREDENTIAL, TAGGED, SCOPED, REVISED];

fn schema(kind: Kind) -> TypedSchema {
    let string = Attribute::plain(Type::String);
    let chosen = match kind {
        IDENTIFIED => string.clone().optional().computed(),
        CREDENTIAL => Attribute { sensitive: true, ..string.clone().computed() },
        _ => string.clone().computed(),
    };
    let owner = match kind {
        TAGGED => Attribute::plain(Type::map(Type::String)).optional(),
        SCOPED => string.clone().required(),
        _ => string.clone().optional(),
    };
    let schema = flat([(kind.1, string.optional()), ("owner", owner), ("chosen", chosen)]);
    if kind != IDENTIFIED {
        return schema;
    }
    let key = IdentityAttribute {
        ty: Type::String,
        required_for_import: true,
        optional_for_import: false,
        description: None,
    };
    schema.with_identity(IdentitySchema::new(0, [(kind.1.into(), key)].into()))
}

fn with_chosen(object: &Value, chosen: Value) -> Value {
    let mut attributes = object.as_map().unwrap().clone();
    attributes.insert("chosen".into(), chosen);
    Value::object(attributes)
}

#[derive(Default)]
struct Objects {
    names: BTreeSet<String>,
    deletions: usize,
    refuses_deletes: bool,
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
            let resources = KINDS.map(|kind| (Arc::from(kind.0), schema(kind))).into();
            TestProvider::new(address, cloud.clone())
                .with_schema(ProviderSchema { resources, ..ProviderSchema::default() })
                .on_read(Cloud::read)
                .on_import(Cloud::import)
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

    async fn import(self, request: ImportResourceRequest) -> Reply<ImportResourceResponse> {
        let null = || Value::null(Type::String);
        let name = (identifying(&request.ty), Value::string(&request.id));
        let state = Value::object([name, ("owner", null()), ("chosen", null())]);
        let found =
            ImportedResource { ty: request.ty, state, private: Arc::from([]), identity: None };
        Ok(Response::ok(ImportResourceResponse { imported: vec![found], deferred: None }))
    }

    async fn plan(self, request: PlanResourceRequest) -> Reply<PlanResourceResponse> {
        let mut planned = request.proposed_new_state;
        if request.prior_state.is_null() {
            planned = with_chosen(&planned, Value::unknown(Type::String));
        }
        Ok(Response::ok(PlanResourceResponse {
            requires_replace: vec![Path::attribute(identifying(&request.ty))],
            ..responses::planned(planned, request.prior_private)
        }))
    }

    async fn apply(self, request: ApplyResourceRequest) -> Reply<ApplyResourceResponse> {
        let argument = identifying(&request.ty);
        let mut state = request.planned_state;
        if state.is_null() {
            // Deletes take different times, and all take longer than a create.
            let name = text(&request.prior_state, argument).unwrap();
            for _ in 0..300 * (name.as_bytes()[0] - b'a' + 1) as usize {
                tokio::task::yield_now().await;
            }
            let mut objects = self.0.lock().unwrap();
            if objects.refuses_deletes {
                return Ok(Response::failed(ProviderDiagnostic::error("In use", name)));
            }
            objects.names.remove(&name);
            objects.deletions += 1;
        } else if request.prior_state.is_null() {
            self.0.lock().unwrap().names.insert(text(&state, argument).unwrap());
            state = with_chosen(&state, Value::string("chosen"));
        }
        Ok(Response::ok(responses::applied(state, request.planned_private)))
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
    UnknownNames,
    OtherProviderBlock,
    OtherArgument,
    NewerType,
}

#[derive(Clone, Debug)]
struct Commit {
    kind: Kind,
    label: &'static str,
    repetition: Repetition,
    names: Vec<&'static str>,
    variation: Variation,
    creates_first: bool,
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
        Commit {
            kind,
            label,
            repetition,
            names,
            variation: Variation::Plain,
            creates_first: false,
            has_user: false,
        }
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
            Variation::Plain | Variation::NewerType => {}
            Variation::UnknownNames => {
                text += "resource \"terraform_data\" \"empty\" { input = \"\" }\n";
                suffix = "${terraform_data.empty.output}";
            }
            Variation::OtherProviderBlock => arguments = format!("provider = {provider}.second"),
            Variation::OtherArgument => arguments += "owner = \"team\"",
        }
        if self.creates_first {
            arguments += "\nlifecycle { create_before_destroy = true }";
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
    let mut stories = Vec::new();
    for kind in [LISTED, NAMED, NAMELESS, IDENTIFIED] {
        stories.extend([(kind, Variation::Plain, false), (kind, Variation::Plain, true)]);
        stories.push((kind, Variation::UnknownNames, false));
        stories.push((kind, Variation::OtherProviderBlock, false));
        // Without a name, nothing shows that objects with other arguments are the same.
        if kind != NAMELESS {
            stories.push((kind, Variation::UnknownNames, true));
            stories.push((kind, Variation::OtherArgument, false));
            stories.push((kind, Variation::OtherArgument, true));
        }
    }
    stories.push((NAMED, Variation::NewerType, false));
    (proptest::sample::select(stories), layout(), layout(), any::<bool>()).prop_map(
        |((kind, variation, creates_first), first, second, has_user)| {
            let before =
                Commit { creates_first, has_user, ..Commit::new(kind, first.0, first.1, &first.2) };
            let kind = if variation == Variation::NewerType { NAMED_V2 } else { kind };
            let after = Commit::new(kind, second.0, second.1, &second.2);
            (before, Commit { variation, creates_first, has_user, ..after })
        },
    )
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

async fn try_apply(estate: &TestEstate, text: &str) -> Diagnostics {
    let files = [("main.tf", text)];
    let (configuration, plan, diagnostics) = estate.plan_in(&files, &[], PlanMode::Normal).await;
    if diagnostics.has_errors() {
        return diagnostics;
    }
    estate.apply_plan(&files, &configuration, plan).await.1
}

/// Applies `before`, then `failing` while the cloud refuses to delete, and then `after`.
async fn check(before: &Commit, failing: Option<&Commit>, after: &Commit) {
    let cloud = Cloud::default();
    let estate = cloud.estate();
    estate.apply(&before.text()).await;
    if let Some(failing) = failing {
        cloud.0.lock().unwrap().refuses_deletes = true;
        try_apply(&estate, &failing.text()).await;
        cloud.0.lock().unwrap().refuses_deletes = false;
    }
    let old = before.addresses();
    let mut staying = after.addresses();
    staying.retain(|name, address| old.get(name).is_none_or(|old| old == address));
    let may_refuse = staying.len() < after.names.len() || failing.is_some() && after.creates_first;

    let mut text = after.text();
    for round in 0.. {
        let diagnostics = try_apply(&estate, &text).await;
        let Some(refusal) = refusal(&diagnostics) else { break };
        assert!(may_refuse, "no object changes its address: {refusal:?}");
        assert!(round < 3, "the advice did not help: {refusal:?}");
        if refusal.detail.contains("moved {") {
            text += &printed_blocks(refusal);
        } else if refusal.detail.contains("two applies") {
            assert!(after.creates_first, "{refusal:?}");
            estate.apply(&Commit { names: vec!["e"], ..after.clone() }.text()).await;
            text = after.text();
        } else {
            assert!(refusal.detail.ends_with("Plan again."), "{refusal:?}");
        }
    }
    assert_eq!(cloud.names(), after.names.iter().map(ToString::to_string).collect(), "{text}");
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 96,
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn no_declared_object_is_lost((before, after) in commits()) {
        // A create-first replacement that keeps its key is no rename, and as unsafe in Terraform.
        let old = before.addresses();
        let keeps_one = after.addresses().iter().any(|(name, new)| old.get(name) == Some(new));
        prop_assume!(!(keeps_one && after.creates_first && after.variation == Variation::UnknownNames));
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        for (failing, last) in [(None, &after), (Some(&after), &after), (Some(&after), &before)] {
            runtime.block_on(Box::pin(check(&before, failing, last)));
        }
    }
}

#[tokio::test]
async fn a_deposed_object_is_not_created_again_before_its_delete() {
    let commit = |names| Commit {
        creates_first: true,
        has_user: true,
        ..Commit::new(LISTED, "x", Repetition::Count, names)
    };
    let before = commit(&["b"]);
    let shifted = Commit { variation: Variation::UnknownNames, ..commit(&["d", "b"]) };
    check(&before, None, &shifted).await;
    check(&before, Some(&commit(&["d"])), &before).await;
}

/// An estate in which `b` has replaced `a`, which is still deposed.
async fn with_deposed(cloud: &Cloud, kind: Kind) -> (TestEstate, [String; 2]) {
    let estate = cloud.estate();
    let texts = ["a", "b"].map(|name| {
        Commit { creates_first: true, ..Commit::new(kind, "x", Repetition::Count, &[name]) }.text()
    });
    estate.apply(&texts[0]).await;
    cloud.0.lock().unwrap().refuses_deletes = true;
    assert!(try_apply(&estate, &texts[1]).await.has_errors());
    cloud.0.lock().unwrap().refuses_deletes = false;
    (estate, texts)
}

#[tokio::test]
async fn a_deposed_revision_or_credential_does_not_prevent_a_revert() {
    for kind in [REVISED, CREDENTIAL] {
        let (estate, [old, _]) = with_deposed(&Cloud::default(), kind).await;
        estate.apply(&old).await;
    }
}

#[tokio::test]
async fn a_deposed_object_that_has_outlived_its_successor_is_not_created_again() {
    for kind in [LISTED, IDENTIFIED] {
        let cloud = Cloud::default();
        let (estate, [old, new]) = with_deposed(&cloud, kind).await;
        cloud.0.lock().unwrap().names.remove("b");
        cloud.0.lock().unwrap().refuses_deletes = true;
        assert!(try_apply(&estate, "").await.has_errors());
        cloud.0.lock().unwrap().refuses_deletes = false;

        let reverted = try_apply(&estate, &old).await;
        assert_eq!(Vec::from_iter(cloud.names()), ["a"]);
        assert!(refusal(&reverted).unwrap().summary.contains("deposed"));
        estate.apply(&new).await;
        estate.apply(&old).await;
        assert_eq!(Vec::from_iter(cloud.names()), ["a"]);
    }
}

#[tokio::test]
async fn neither_an_import_nor_a_target_gives_a_deposed_object_another_record() {
    let (estate, [_, new]) = with_deposed(&Cloud::default(), LISTED).await;
    let other = "resource \"aws_ecs_cluster\" \"y\" { name = \"a\" }\n";
    let import = "import {\nto = aws_ecs_cluster.y\nid = \"a\"\n}\n";
    let imported = diagnostics_of_plan(&estate, &format!("{new}{other}{import}")).await;
    assert!(refusal(&imported).unwrap().summary.contains("deposed"));

    let targets = vec![Target::Instance("aws_ecs_cluster.y".parse().unwrap())];
    let options = PlanOptions { targets, ..PlanOptions::default() };
    let (_, _, targeted) = estate.plan_with(&[("main.tf", &(new + other))], &[], options).await;
    assert!(refusal(&targeted).unwrap().summary.contains("deposed"));

    let removed = "removed {\nfrom = aws_ecs_cluster.x\nlifecycle { destroy = false }\n}\n";
    estate.apply(&format!("{other}{import}{removed}")).await;
}

#[tokio::test]
async fn a_certain_rename_is_refused_and_its_blocks_keep_the_objects() {
    let cloud = Cloud::default();
    let estate = cloud.estate();
    estate.apply(&Commit::new(LISTED, "x", Repetition::Count, &["a", "b"]).text()).await;
    let renamed = Commit::new(LISTED, "x", Repetition::ForEach, &["a", "b"]).text();
    let diagnostics = diagnostics_of_plan(&estate, &renamed).await;
    let moved = renamed + &printed_blocks(refusal(&diagnostics).unwrap());
    assert!(diagnostics_of_plan(&estate, &moved).await.is_empty());
    estate.apply(&moved).await;
    assert_eq!(cloud.0.lock().unwrap().deletions, 0);

    let replace = vec!["aws_ecs_cluster.y[\"a\"]".parse().unwrap()];
    let renamed = Commit::new(LISTED, "y", Repetition::ForEach, &["a", "b"]).text();
    let diagnostics = diagnostics_of_plan(&estate, &renamed).await;
    let moved = renamed + &printed_blocks(refusal(&diagnostics).unwrap());
    let options = PlanOptions { replace, ..PlanOptions::default() };
    estate.apply_with(&[("main.tf", &moved)], &[], options).await;
    assert_eq!(cloud.0.lock().unwrap().deletions, 1);
    assert_eq!(cloud.names().len(), 2);
}

#[tokio::test]
async fn a_target_does_not_give_a_renamed_object_two_records() {
    for (kind, label, target, is_refused) in [
        (LISTED, "y", r#"aws_ecs_cluster.y["a"]"#, true),
        (LISTED, "y", r#"aws_ecs_cluster.y["b"]"#, false),
        (LISTED, "x", r#"aws_ecs_cluster.x["a"]"#, true),
        (NAMED, "y", r#"other_file.y["a"]"#, true),
    ] {
        let estate = Cloud::default().estate();
        estate.apply(&Commit::new(kind, "x", Repetition::Count, &["a"]).text()).await;
        let renamed = Commit::new(kind, label, Repetition::ForEach, &["a", "b"]).text();
        let targets = vec![Target::Instance(target.parse().unwrap())];
        let options = PlanOptions { targets, ..PlanOptions::default() };
        let (_, _, diagnostics) = estate.plan_with(&[("main.tf", &renamed)], &[], options).await;
        assert_eq!(diagnostics.has_errors(), is_refused, "{target}: {diagnostics:?}");
    }
}

#[tokio::test]
async fn an_object_that_the_plan_imports_is_not_deleted() {
    for kind in [LISTED, NAMED] {
        let cloud = Cloud::default();
        let estate = cloud.estate();
        estate.apply(&Commit::new(kind, "x", Repetition::Blocks, &["a"]).text()).await;
        let mut text = Commit::new(kind, "y", Repetition::Blocks, &["a"]).text();
        text += &format!("import {{\nto = {}.y_a\nid = \"a\"\n}}\n", kind.0);
        text += &printed_blocks(refusal(&diagnostics_of_plan(&estate, &text).await).unwrap());
        estate.apply(&text).await;
        assert_eq!(cloud.names().len(), 1);
    }
}

#[tokio::test]
async fn a_credential_is_rotated_by_a_new_address() {
    let estate = Cloud::default().estate();
    for label in ["last_year", "this_year"] {
        let commit = Commit::new(CREDENTIAL, label, Repetition::Blocks, &["a"]);
        estate.apply(&Commit { creates_first: true, has_user: true, ..commit }.text()).await;
    }
}

#[tokio::test]
async fn other_renames_are_planned_with_a_warning() {
    let count = |kind, names| Commit::new(kind, "x", Repetition::Count, names).text();
    let blocks = |kind, label| Commit::new(kind, label, Repetition::Blocks, &["a"]).text();
    for (before, after, advice) in [
        (count(LISTED, &["a", "b"]), count(LISTED, &["b"]), "x[1] becomes aws_ecs_cluster.x[0]"),
        (blocks(NAMED, "x"), blocks(NAMED, "y"), "from = other_file.x_a"),
    ] {
        let estate = Cloud::default().estate();
        estate.apply(&before).await;
        let diagnostics = diagnostics_of_plan(&estate, &after).await;
        let warning = diagnostics.iter().next().unwrap();
        assert!(!diagnostics.has_errors() && warning.detail.contains(advice), "{diagnostics:?}");
    }
}

#[tokio::test]
async fn a_guessed_key_refuses_only_what_may_be_one_object() {
    for (kind, old_owner, new_owner, is_refused) in [
        (NAMED, r#""blue""#, r#""green""#, true),
        (SCOPED, r#""blue""#, r#""green""#, false),
        (TAGGED, r#"{ zone = "a" }"#, r#"{ zone = "a" }"#, true),
        (TAGGED, r#"{ zone = "a" }"#, r#"{ zone = "b" }"#, false),
    ] {
        let text = |label, owner| {
            let plain = Commit::new(kind, label, Repetition::Blocks, &["a"]);
            let commit = Commit { creates_first: true, has_user: true, ..plain };
            commit.text().replace("lifecycle", &format!("owner = {owner}\nlifecycle"))
        };
        let estate = Cloud::default().estate();
        estate.apply(&text("x", old_owner)).await;
        let diagnostics = diagnostics_of_plan(&estate, &text("y", new_owner)).await;
        assert_eq!(diagnostics.has_errors(), is_refused, "{kind:?}: {diagnostics:?}");
    }
}
