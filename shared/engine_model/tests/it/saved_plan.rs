use engine_model::plan::actions::{
    ActionInvocation, ActionInvocations, ActionOnFailure, Cause, TriggerEvent, Triggered,
};
use engine_model::saved_plan::{
    Bundle, ENGINE_VERSION, FORMAT, HmacKey, PlanVerifier, SavedPlan, SavedPlanError,
    UnverifiedPlan,
};
use proptest::prelude::*;
use std::sync::Arc;
use test_estates::{address, provider};
use values::address::ProviderAddress;
use values::{Marks, Refinement, Type, Value};

use test_estates::plans::{file, key, plan, schema};

fn back(plan: &SavedPlan) -> SavedPlan {
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    let bytes = runtime.block_on(file(plan));
    UnverifiedPlan::parse(&bytes).unwrap().contents_for_showing().clone()
}

fn assert_same(a: &SavedPlan, b: &SavedPlan) {
    // The `Debug` form of sensitive values omits their marks, so those are compared separately.
    assert_eq!(format!("{a:?}"), format!("{b:?}"));
    assert_eq!(a.plan.variables, b.plan.variables);
    assert_eq!(a.plan.changes.resources, b.plan.changes.resources);
    assert_eq!(a.plan.changes.outputs, b.plan.changes.outputs);
    assert_eq!(a.plan.changes.actions, b.plan.changes.actions);
    assert_eq!(a.plan.drift, b.plan.drift);
    assert_eq!(a.plan.refreshed, b.plan.refreshed);
    assert_eq!(a.plan.previous.instances, b.plan.previous.instances);
    assert_eq!(a.plan.previous.outputs, b.plan.previous.outputs);
    assert_eq!(a.write_set, b.write_set);
    assert_eq!(a.read_set, b.read_set);
    assert_eq!(a.key_sets, b.key_sets);
    assert_eq!(a.bundle, b.bundle);
}

#[test]
fn a_plan_comes_back_as_it_was() {
    assert_same(&back(&plan()), &plan());
}

#[test]
fn ephemeral_variables_are_named_and_others_refused() {
    let token = Value::string("t0k3n").with_marks(Marks::EPHEMERAL);
    let mut saved = plan();
    saved.plan.variables.insert("token".into(), token.clone());
    let again = back(&saved);
    assert!(!again.plan.variables.contains_key("token"));
    assert!(again.ephemeral_variables.contains("token"));

    saved.plan.changes.resources[0].after = Value::object([("x", token)]);
    let error = saved.pack().err().unwrap();
    assert!(matches!(error, SavedPlanError::Ephemeral { .. }));
    assert!(error.to_string().starts_with("test_thing.a contains an ephemeral value"), "{error}");
}

#[tokio::test]
async fn every_cut_and_every_flipped_bit_is_one_clear_error() {
    let bytes = file(&plan()).await;
    for cut in 0..bytes.len() {
        assert!(UnverifiedPlan::parse(&bytes[..cut]).is_err(), "cut at {cut}");
    }
    let longer = [&bytes[..], b"x"].concat();
    assert!(matches!(UnverifiedPlan::parse(&longer), Err(SavedPlanError::WrongLength { .. })));
    let digest = *UnverifiedPlan::parse(&bytes).unwrap().digest();
    let original = UnverifiedPlan::parse(&bytes).unwrap().signature().clone();
    for at in 0..bytes.len() {
        let mut flipped = bytes.clone();
        flipped[at] ^= 1;
        // The digest covers everything but the MAC, which verification checks.
        if let Ok(parsed) = UnverifiedPlan::parse(&flipped) {
            assert_eq!(*parsed.digest(), digest, "flipped at {at}");
            let signature = parsed.signature();
            let genuine = key().verify(&digest, signature).await.unwrap();
            // The name of the key is only a label.
            let same_mac = signature.mac == original.mac;
            assert!(!genuine || same_mac && signature.key != original.key, "flipped at {at}");
        }
    }
}

fn invocation(cause: Cause) -> ActionInvocation {
    ActionInvocation {
        address: "module.m[\"k\"].action.test_act.a[0]".parse().unwrap(),
        provider: provider(),
        cause,
        config: Value::object([
            ("name", Value::unknown(Type::String)),
            ("secret", Value::string("s").sensitive()),
        ]),
    }
}

#[test]
fn actions_come_back_as_they_were() {
    let mut plan = plan();
    let trigger = Triggered {
        resource: address("test_thing.a"),
        event: TriggerEvent::AfterUpdate,
        block: 1,
        position: 2,
        on_failure: ActionOnFailure::Halt,
        is_conditional: false,
        owed: None,
    };
    let triggers = [Cause::Command { caller: None }, Cause::Change(trigger)];
    plan.plan.changes.actions = ActionInvocations {
        all: triggers.map(invocation).into(),
        schemas: [((ProviderAddress::implied("test"), "test_act".into()), Arc::new(schema()))]
            .into(),
    };
    assert_same(&plan, &back(&plan));
}

#[test]
fn what_is_no_plan_is_said_to_be_none() {
    for other in [&b""[..], b"PK\x03\x04 a zip file", b"{\"format_version\":\"1.2\"}", &[0xff; 100]]
    {
        assert!(matches!(UnverifiedPlan::parse(other), Err(SavedPlanError::NotAPlan)));
    }
    let future = [&b"PLUMBPLN"[..], &[0, 9], &[0; 40]].concat();
    let error = UnverifiedPlan::parse(&future).unwrap_err();
    assert!(matches!(error, SavedPlanError::UnknownFormat { found: 9 }), "{error}");
    let long_header = [&b"PLUMBPLN"[..], &FORMAT.to_be_bytes(), &[0xff; 4]].concat();
    assert!(UnverifiedPlan::parse(&long_header).is_err());
}

#[test]
fn a_bomb_is_not_unpacked() {
    let header = serde_json::json!({
        "engine": ENGINE_VERSION, "content_length": 1_u64 << 40, "compressed_length": 4,
        "digest": "", "signature": { "algorithm": "", "key": "", "mac": "" },
    });
    let header = header.to_string();
    let length = u32::try_from(header.len()).unwrap().to_be_bytes();
    let bomb =
        [&b"PLUMBPLN"[..], &FORMAT.to_be_bytes(), &length, header.as_bytes(), &[0; 4]].concat();
    let error = UnverifiedPlan::parse(&bomb).unwrap_err();
    assert!(matches!(error, SavedPlanError::TooLarge { .. }), "{error}");
}

#[test]
fn the_digest_of_a_bundle_depends_on_where_a_file_ends() {
    let bundle = |files: &[(&str, &'static str)]| {
        let files =
            files.iter().map(|(p, c)| (Arc::from(*p), bytes::Bytes::from_static(c.as_bytes())));
        Bundle { files: files.collect() }.digest()
    };
    assert_ne!(bundle(&[("a", "bc")]), bundle(&[("ab", "c")]));
    assert_ne!(bundle(&[("a", "b"), ("c", "")]), bundle(&[("a", "b")]));
}

#[tokio::test]
async fn only_the_key_that_signed_verifies() {
    let encoded = plan().encode(&key()).await.unwrap();
    let parsed = UnverifiedPlan::parse(&encoded.bytes).unwrap();
    assert_eq!(*parsed.digest(), encoded.digest);
    assert!(key().verify(parsed.digest(), parsed.signature()).await.unwrap());
    assert!(!HmacKey::new([8; 32]).verify(parsed.digest(), parsed.signature()).await.unwrap());
    assert!(!format!("{:?}", key()).contains("7, 7"));
}

fn value() -> impl Strategy<Value = Value> {
    let leaf = prop_oneof![
        any::<bool>().prop_map(Value::bool),
        any::<i64>().prop_map(Value::number),
        "[a-zé]{0,6}".prop_map(Value::from),
        Just(Value::null(Type::String)),
        Just(Value::dynamic_null()),
        Just(Value::dynamic()),
        Just(Value::unknown_not_null(Type::list(Type::Bool))),
        "[a-z]{1,6}".prop_map(|p| Value::unknown_refined(
            Type::String,
            Refinement { not_null: true, string_prefix: Some(p.into()), ..Refinement::default() },
        )),
    ];
    leaf.prop_recursive(4, 24, 4, |inner| {
        let marked = inner.clone().prop_map(Value::sensitive);
        let item = prop_oneof![3 => inner, 1 => marked];
        prop_oneof![
            prop::collection::vec(item.clone(), 0..4).prop_map(Value::tuple),
            prop::collection::btree_map("[a-z]{1,3}", item, 0..4).prop_map(Value::object),
            prop::collection::vec("[a-z]{0,3}", 0..4).prop_map(|items| {
                Value::set(Type::String, items.into_iter().map(Value::from).collect()).sensitive()
            }),
        ]
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]
    #[test]
    fn any_values_round_trip(before in value(), after in value(), input in value()) {
        let mut saved = plan();
        saved.plan.changes.resources[0].before = before;
        saved.plan.changes.resources[0].after = after;
        saved.plan.variables.insert("input".into(), input);
        assert_same(&back(&saved), &saved);
    }

    #[test]
    fn noise_never_panics(bytes in any::<Vec<u8>>()) {
        let _ = UnverifiedPlan::parse(&bytes);
        let framed = [&b"PLUMBPLN\0\x01\0\0\0\x02{}"[..], &bytes].concat();
        prop_assert!(UnverifiedPlan::parse(&framed).is_err());
    }
}
