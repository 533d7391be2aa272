use std::collections::BTreeMap;
use values::schema::{Attribute, AttributeType, Block, NestedAttributes, NestedBlock, Nesting};
use values::{Marks, Type, json};

fn block() -> Block {
    let secret = Attribute { sensitive: true, ..Attribute::plain(Type::String).optional() };
    let inner = Block {
        attributes: BTreeMap::from([("secret".into(), secret.clone())]),
        ..Block::default()
    };
    let nested = Attribute {
        ty: AttributeType::Nested(NestedAttributes {
            nesting: Nesting::Map,
            attributes: BTreeMap::from([("secret".into(), secret)]),
        }),
        ..Attribute::plain(Type::Dynamic).optional()
    };
    Block {
        attributes: BTreeMap::from([
            ("id".into(), Attribute::plain(Type::String).computed()),
            ("size".into(), Attribute::plain(Type::Number).required()),
            ("nested".into(), nested),
        ]),
        blocks: BTreeMap::from([(
            "disk".into(),
            NestedBlock { nesting: Nesting::List, min_items: 0, max_items: 0, block: inner },
        )]),
        ..Block::default()
    }
}

#[test]
fn sensitive_paths_reach_into_blocks_and_nested_attributes() {
    let block = block();
    let text = r#"{"size":1,"disk":[{"secret":"x"}],"nested":{"k":{}}}"#;
    let value = json::from_json(text.as_bytes(), &block.implied_type()).unwrap();
    let paths: Vec<String> =
        block.sensitive_paths(&value).iter().map(|path| path.to_string()).collect();
    assert_eq!(paths, [".nested[\"k\"].secret", ".disk[0].secret"]);
    assert_eq!(block.mark_sensitive(&value).deep_marks(), Marks::SENSITIVE);
    assert!(block.write_only_paths(&value).is_empty());
}
