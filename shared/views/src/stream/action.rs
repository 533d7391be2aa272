//! Messages about actions.

use super::message::Message;
use super::{Stream, object, resource};
use crate::actions::push_address;
use crate::json::{Escape, Fields, Json};
use engine_model::plan::actions::ActionInvocation;

impl Stream {
    pub(super) fn planned_invocation(&self, invocation: &ActionInvocation) {
        let action = &invocation.address;
        let json = object(|fields| {
            push_address(action, fields.key("action_addr"));
            match invocation.triggered() {
                None => fields.json("action_trigger", &Json::object::<&str>([])),
                Some(trigger) => {
                    let key = fields.key("lifecycle_trigger");
                    let mut inner = Fields::begin(key, Escape::Minimal);
                    resource::push(&trigger.resource, inner.key("triggering_resource"));
                    inner.string("triggering_event", trigger.event.as_json());
                    inner.raw("action_trigger_block_index", trigger.block);
                    inner.raw("actions_list_index", trigger.position);
                    inner.string("on_failure", trigger.on_failure.as_json());
                    inner.end();
                }
            }
        });
        let text = format!("planned action invocation: {}{}", action.action, action.key);
        self.write(Message::new(text, "planned_action_invocation").with_text("invocation", json));
    }

    pub(super) fn invocation(
        &self,
        kind: &str,
        invocation: &ActionInvocation,
        text: &str,
        write: impl FnOnce(&mut Fields<'_>),
    ) {
        let json = object(|fields| {
            push_address(&invocation.address, fields.key("action"));
            write(fields);
            match invocation.triggered() {
                None => fields.json("invoke", &Json::object::<&str>([])),
                Some(trigger) => {
                    let mut inner = Fields::begin(fields.key("lifecycle"), Escape::Minimal);
                    resource::push(&trigger.resource, inner.key("resource"));
                    inner.raw("trigger_index", trigger.block);
                    inner.raw("actions_index", trigger.position);
                    inner.string("trigger_event", trigger.event.as_json());
                    inner.string("on_failure", trigger.on_failure.as_json());
                    inner.end();
                }
            }
        });
        let before = match invocation.triggered() {
            None => String::new(),
            Some(trigger) if kind == "action_start" => {
                format!("{}.trigger[{}]: ", trigger.resource, trigger.block)
            }
            Some(trigger) => format!("{} ({}): ", trigger.resource, trigger.block),
        };
        self.write(Message::new(format!("{before}{text}"), kind).with_text("hook", json));
    }
}
