//! `action "test_act"`: logs its invocation, sends `messages` as progress, and takes `slow_ms`.
//!
//! `fail_on` makes `plan` or `invoke` fail. `defer` defers its plan if the client allows that.
//! `die` ends the process during the invocation.

use crate::schemas::{attributes, plain};
use std::sync::Arc;
use std::time::Duration;
use values::schema::{Attribute, Block, NestedBlock, Nesting, Schema};
use values::{Type, Value};

pub(crate) const TYPE: &str = "test_act";

pub(crate) fn schema() -> Schema {
    let attributes = attributes([
        ("name", plain(Type::String).required()),
        ("messages", plain(Type::list(Type::String)).optional()),
        ("secret", Attribute { sensitive: true, ..plain(Type::String).optional() }),
        ("password", Attribute { write_only: true, ..plain(Type::String).optional() }),
        ("slow_ms", plain(Type::Number).optional()),
        ("fail_on", plain(Type::String).optional()),
        ("defer", plain(Type::Bool).optional()),
        ("die", plain(Type::Bool).optional()),
    ]);
    let note = Block {
        attributes: crate::schemas::attributes([("text", plain(Type::String).optional())]),
        ..Block::default()
    };
    let note = NestedBlock { nesting: Nesting::List, min_items: 0, max_items: 0, block: note };
    let blocks = [(Arc::from("note"), note)].into();
    Schema { version: 0, block: Block { attributes, blocks, ..Block::default() } }
}

/// The parsed configuration of an action.
pub(crate) struct Act {
    pub(crate) name: Option<String>,
    pub(crate) messages: Vec<String>,
    pub(crate) slow: Duration,
    pub(crate) defer: bool,
    pub(crate) die: bool,
    fail_on: Option<String>,
}

impl Act {
    pub(crate) fn from_config(config: &Value) -> Act {
        let text = |name: &str| Some(config.attribute(name)?.as_str()?.to_owned());
        let is =
            |name: &str| config.attribute(name).and_then(|value| value.as_bool()) == Some(true);
        let messages = config.attribute("messages");
        let messages = messages.as_ref().and_then(Value::as_slice).unwrap_or_default();
        let slow = config.attribute("slow_ms").and_then(|value| value.as_number()?.to_u64());
        Act {
            name: text("name"),
            messages: messages
                .iter()
                .filter_map(|message| Some(message.as_str()?.to_owned()))
                .collect(),
            slow: Duration::from_millis(slow.unwrap_or_default()),
            defer: is("defer"),
            die: is("die"),
            fail_on: text("fail_on"),
        }
    }

    pub(crate) fn fails(&self, call: &str) -> bool {
        self.fail_on.as_deref() == Some(call)
    }
}
