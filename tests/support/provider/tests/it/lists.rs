//! The plugin calls that `plumb query` makes, over both protocol versions.

use crate::scene::{Scene, THING};
use providers::{ListRequest, ListedObject, Provider, ProviderError, ValidateListRequest};
use std::ops::ControlFlow;
use values::{Type, Value};

fn config(prefix: &str, fail_on: Option<&str>) -> Value {
    let fail_on = fail_on.map_or_else(|| Value::null(Type::String), Value::string);
    Value::object([
        ("prefix", Value::string(prefix)),
        ("credential", Value::null(Type::String)),
        ("fail_on", fail_on),
    ])
}

async fn listed(
    scene: &Scene,
    config: Value,
    include_resource: bool,
    limit: usize,
) -> Result<Vec<ListedObject>, ProviderError> {
    let mut objects = Vec::new();
    let request = ListRequest {
        ty: THING.into(),
        config,
        include_resource,
        limit: i64::try_from(limit).unwrap(),
    };
    let mut take = |object| {
        objects.push(object);
        if objects.len() < limit { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    };
    scene.provider.list(request, &mut take).await.map(|()| objects)
}

fn names(objects: &[ListedObject]) -> Vec<&str> {
    objects.iter().map(|object| &*object.display_name).collect()
}

#[tokio::test]
async fn things_are_listed_in_both_protocols() {
    for arguments in [&[][..], &["--protocol-5"]] {
        let scene = Scene::with(arguments).await;
        for name in ["apple", "avocado", "banana"] {
            scene.created(&[("name", Value::string(name))]).await;
        }
        let schema = scene.provider.schema().await.unwrap().value.unwrap();
        assert!(schema.lists.contains_key(THING));
        let objects = listed(&scene, config("a", None), false, 100).await.unwrap();
        assert_eq!(names(&objects), ["Thing apple", "Thing avocado"]);
        assert!(objects.iter().all(|object| object.identity.is_some() && object.object.is_none()));
        let objects = listed(&scene, config("", None), true, 2).await.unwrap();
        assert_eq!(names(&objects), ["Thing apple", "Thing avocado"], "no more than is wanted");
        let object = objects[0].object.as_ref().unwrap();
        assert_eq!(object.attribute("name"), Some(Value::string("apple")));
        let objects = listed(&scene, config("a", Some("list")), true, 100).await.unwrap();
        assert_eq!(objects.len(), 2);
        assert!(objects[1].identity.is_none() && objects[1].diagnostics[0].is_error());
        // The connection still works afterwards.
        assert_eq!(scene.read(object).await, *object);
    }
}

#[tokio::test]
async fn unknowns_are_validated_too() {
    let scene = Scene::new().await;
    let request = |fail_on| ValidateListRequest {
        ty: THING.into(),
        config: config("a", fail_on),
        include_resource: Value::unknown(Type::Bool),
        limit: Value::unknown(Type::Number),
    };
    let valid = scene.provider.validate_list_config(request(None)).await.unwrap();
    assert!(valid.into_result().is_ok());
    let refused = scene.provider.validate_list_config(request(Some("validate"))).await.unwrap();
    let refused = refused.into_result().unwrap_err();
    assert_eq!(refused[0].attribute, Some(values::Path::attribute("fail_on")));
    let nothing = ValidateListRequest { ty: "test_nothing".into(), ..request(None) };
    let error = scene.provider.validate_list_config(nothing).await.unwrap_err();
    assert!(matches!(error, ProviderError::UnknownName { .. }), "{error}");
}
