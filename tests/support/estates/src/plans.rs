//! A saved plan, and the schema and objects that it is made of.

use crate::{DAY, NOW, address, instance, object, provider};
use engine_model::environment::identifiers::PlanId;
use engine_model::object::{DeposedKey, Object, ObjectStatus};
use engine_model::plan::changes::{
    Action, ActionReason, Changes, OutputChange, ResourceInstanceChange,
};
use engine_model::plan::reads::{LookedAt, ReadPath};
use engine_model::plan::{Plan, PlanMode, RefreshedInstance, Schemas, Seen};
use engine_model::record_format::key::EstateName;
use engine_model::saved_plan::{
    Bundle, ENGINE_VERSION, HmacKey, LockedProvider, RecordedOptions, SavedPlan, SetMember,
};
use engine_model::state::{Lineage, OutputState, Revision, State};
use records::Version;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use values::address::{ProviderAddress, ResourceMode};
use values::schema::{
    Attribute, AttributeType, Block, NestedAttributes, NestedBlock, Nesting, Schema,
};
use values::{Path, PathStep, Type, Value};

pub fn key() -> HmacKey {
    HmacKey::new([7; 32])
}

pub fn schema() -> Schema {
    let string = || Attribute::plain(Type::String);
    let secret = Attribute { sensitive: true, ..string().optional() };
    let write_only = Attribute { write_only: true, ..string().optional() };
    let rule = Block {
        attributes: [
            ("port".into(), Attribute::plain(Type::Number).required()),
            ("key".into(), write_only.clone()),
        ]
        .into(),
        ..Block::default()
    };
    let nested = NestedAttributes {
        nesting: Nesting::Map,
        attributes: [
            ("size".into(), Attribute::plain(Type::Number)),
            ("hidden".into(), write_only.clone()),
        ]
        .into(),
    };
    let disks = Attribute { ty: AttributeType::Nested(nested), ..string().optional() };
    Schema {
        version: 3,
        block: Block {
            attributes: [
                ("id".into(), string().computed()),
                ("name".into(), string().required()),
                ("password".into(), secret),
                ("token".into(), write_only),
                ("tags".into(), Attribute::plain(Type::map(Type::String)).optional()),
                ("ports".into(), Attribute::plain(Type::list(Type::Number)).optional()),
                ("disks".into(), disks),
            ]
            .into(),
            blocks: [(
                "rule".into(),
                NestedBlock { nesting: Nesting::Set, min_items: 0, max_items: 0, block: rule },
            )]
            .into(),
            ..Block::default()
        },
    }
}

pub fn rule(port: i64, key: Option<&str>) -> Value {
    let key = key.map_or(Value::null(Type::String), Value::from);
    Value::object([("port", Value::number(port)), ("key", key)])
}

/// An object of [`schema`] with some attributes set.
pub fn thing(attributes: &[(&str, Value)]) -> Object {
    let empty = schema().block.empty_value();
    let mut members = empty.as_map().unwrap().clone();
    members.insert("name".into(), Value::string("a"));
    for (name, value) in attributes {
        members.insert((*name).into(), value.clone());
    }
    Object {
        value: Value::object(members),
        identity: None,
        private: Arc::from(&b"p"[..]),
        dependencies: Arc::from([]),
        create_before_destroy: false,
        prevent_destroy: false,
        status: ObjectStatus::Ready,
    }
}

/// One attribute, with a sensitive value.
pub fn looked_at(attribute: &str) -> LookedAt {
    let planned = Some(Value::string("planned").sensitive());
    LookedAt::Paths(vec![ReadPath { path: Path::attribute(attribute), planned }])
}

pub fn refreshed(current: Option<Object>) -> RefreshedInstance {
    RefreshedInstance {
        provider: provider(),
        seen: Seen::InTheWorld,
        configuration: None,
        current,
        deposed: BTreeMap::new(),
    }
}

pub fn change(text: &str, action: Action, before: Value, after: Value) -> ResourceInstanceChange {
    ResourceInstanceChange {
        address: address(text),
        previous_address: None,
        deposed: None,
        provider: provider(),
        action,
        reason: None,
        before,
        after,
        requires_replace: Vec::new(),
        private: Arc::from([]),
        dependencies: Arc::from([]),
        create_before_destroy: false,
    }
}

/// A plan that updates `test_thing.a`, which it read, and that read `test_thing.b`.
pub fn plan() -> SavedPlan {
    let before = thing(&[("id", Value::string("i-1"))]);
    let after = Value::object([("id", Value::unknown_not_null(Type::String))]);
    let mut update = change("test_thing.a", Action::Update, before.value.clone(), after);
    update.requires_replace = vec![Path(vec![
        PathStep::Attribute("rule".into()),
        PathStep::Element(rule(1, None)),
        PathStep::Key("k".into()),
        PathStep::Index(2),
    ])];
    update.reason = Some(ActionReason::ReplaceByTriggers);
    update.deposed = Some(DeposedKey::new([9; 4]));
    update.previous_address = Some(address("test_thing.old"));
    update.private = Arc::from(&b"\x00\xff"[..]);
    update.dependencies = Arc::from([address("data.test_thing.d").config()]);
    let mut a = instance("i-1");
    a.version = Some(Version::new("v1"));
    a.revision = Revision("r1".into());
    a.deposed.insert(DeposedKey::new([9; 4]), object("i-0"));
    let previous = State {
        lineage: Some(Lineage("lineage".into())),
        serial: 4,
        instances: [(address("test_thing.a"), Arc::new(a))].into(),
        outputs: [(
            "o".into(),
            OutputState { value: Value::string("x").sensitive(), version: Some(Version::new("v")) },
        )]
        .into(),
        ..State::default()
    };
    let mut read = refreshed(Some(before));
    read.deposed.insert(DeposedKey::new([9; 4]), thing(&[]));
    let output = OutputChange {
        action: Action::Create,
        before: Value::dynamic_null(),
        after: Value::tuple([Value::dynamic(), Value::bool(true).sensitive()]),
        sensitive: true,
    };
    let member = |version: &str, revision: &str| SetMember {
        version: Version::new(version),
        revision: Revision(revision.into()),
        looked_at: LookedAt::Paths(Vec::new()),
    };
    SavedPlan {
        checked_out: None,
        id: PlanId::from_stored("plan-1"),
        created: NOW,
        expires: NOW + DAY,
        engine: ENGINE_VERSION.into(),
        estate: EstateName::new("prod").unwrap(),
        lineage: Some(Lineage("lineage".into())),
        serial: 4,
        bundle: Bundle { files: [("main.tf".into(), bytes::Bytes::from_static(b"# \xff"))].into() },
        providers: [(
            ProviderAddress::implied("test"),
            LockedProvider {
                version: "1.2.3".into(),
                hashes: ["h1:a".into(), "zh:b".into()].into(),
            },
        )]
        .into(),
        write_set: [(address("test_thing.a"), member("v1", "r1"))].into(),
        read_set: [(
            address("test_thing.b"),
            SetMember { looked_at: looked_at("tags"), ..member("v2", "r2") },
        )]
        .into(),
        key_sets: [address("test_thing.b").containing()].into(),
        self_referring_modules: Default::default(),
        ignored: [(address("test_thing.a"), vec![Path::attribute("ports")])].into(),
        ephemeral_variables: BTreeSet::new(),
        options: RecordedOptions {
            archive_digest: Some("ab12".into()),
            written_files_digest: Some("cd34".into()),
            targets: vec!["test_thing.a".into()],
            ..RecordedOptions::default()
        },
        snapshot: Vec::new(),
        plan: Plan {
            mode: PlanMode::Normal,
            timestamp: NOW,
            variables: [("v".into(), Value::string("s").sensitive())].into(),
            changes: Changes {
                resources: vec![update],
                outputs: [("o".into(), output)].into(),
                ..Changes::default()
            },
            drift: vec![change(
                "test_thing.a",
                Action::Update,
                Value::dynamic_null(),
                Value::number(1_i64),
            )],
            prior: Arc::new(previous.clone()),
            previous: Arc::new(previous),
            targeted: false,
            moves: Arc::default(),
            imports: Default::default(),
            checks: Default::default(),
            reads: Default::default(),
            refreshed: [
                (address("test_thing.a"), read),
                (address("test_thing.b"), refreshed(Some(thing(&[])))),
            ]
            .into(),
            schemas: Schemas(
                [(
                    (
                        ProviderAddress::implied("test"),
                        ResourceMode::Managed,
                        Arc::from("test_thing"),
                    ),
                    Arc::new(schema()),
                )]
                .into(),
            ),
            complete: true,
        },
    }
}

pub async fn file(plan: &SavedPlan) -> Vec<u8> {
    plan.encode(&key()).await.unwrap().bytes.to_vec()
}
