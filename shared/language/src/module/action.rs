//! `action` blocks, and the `action_trigger` blocks that invoke them.

use std::sync::Arc;

use values::address::{Action, InstanceKey};

use super::Repetition;
use super::decoder::{
    BlockSchema, Decoder, block, merge_override, optional, required, static_traversal, take_body,
};
use super::provider::{LocalProviderConfig, ProviderReference};
use super::trigger_settings::{ActionOnFailure, TriggerEvent};
use crate::diagnostics::Diagnostic;
use crate::reference::{Subject, references_in};
use crate::source::Span;
use crate::syntax::ast::{
    Attribute, Block, Body, Expression, ExpressionKind, IndexKey, Syntax, TraversalStep,
};

/// An `action` block.
#[derive(Clone, Debug)]
pub struct ActionBlock {
    /// The action's address within its module.
    pub address: Action,
    /// The body of the `config` block. Empty if there is none.
    pub config: Arc<Body>,
    /// `count` or `for_each`.
    pub repetition: Repetition,
    /// The `provider` argument, if it is set.
    pub provider: Option<ProviderReference>,
    /// The block's header.
    pub span: Span,
    /// The span of the type label.
    pub type_span: Span,
}

impl ActionBlock {
    /// The provider configuration that the block names or implies, by its local name in the module.
    pub fn provider_config(&self) -> LocalProviderConfig {
        match &self.provider {
            Some(reference) => reference.config.clone(),
            None => LocalProviderConfig {
                local_name: self.address.implied_provider().into(),
                alias: None,
            },
        }
    }

    /// Applies the matching block of an override file.
    pub(super) fn merge(&mut self, mut overriding: ActionBlock) {
        if !matches!(overriding.repetition, Repetition::Single) {
            self.repetition = overriding.repetition;
        }
        if let Some(provider) = overriding.provider {
            self.provider = Some(provider);
        }
        merge_override(&mut self.config, take_body(&mut overriding.config));
    }
}

/// An `action_trigger` block.
#[derive(Clone, Debug)]
pub struct ActionTrigger {
    /// The events that invoke the actions.
    pub events: Vec<TriggerEvent>,
    /// The policy for when one of the actions fails.
    pub on_failure: ActionOnFailure,
    /// The actions are invoked only if this is true.
    pub condition: Option<Expression>,
    /// The actions, in the order in which they are invoked.
    pub actions: Vec<TriggeredAction>,
    /// The block's header.
    pub span: Span,
}

/// An action that a trigger names.
#[derive(Clone, Debug)]
pub struct TriggeredAction {
    /// The action, in the same module.
    pub action: Action,
    /// The instance of the action.
    pub key: TriggeredKey,
    /// The span of the element in `actions`.
    pub span: Span,
}

/// The instance key of an action that a trigger names.
#[derive(Clone, Debug)]
pub enum TriggeredKey {
    /// A literal key, or no key.
    Static(InstanceKey),
    /// An expression that is evaluated for each instance of the resource.
    Computed(Box<Expression>),
}

const ACTION: BlockSchema = BlockSchema {
    attributes: &[optional("count"), optional("for_each"), optional("provider")],
    blocks: &[block("config")],
};

const TRIGGER: BlockSchema = BlockSchema {
    attributes: &[
        required("events"),
        optional("condition"),
        required("actions"),
        optional("on_failure"),
    ],
    blocks: &[],
};

impl Decoder<'_> {
    pub(super) fn action_block(&mut self, block: Block) -> Option<ActionBlock> {
        let span = block.header_span();
        let [ty, name] = block.labels.as_slice() else { return None };
        let ty = ty.clone();
        let name = name.clone();
        self.check_identifier(&ty.text, "Invalid action type", ty.span);
        self.check_identifier(&name.text, "Invalid action name", name.span);
        let mut config = block.body.with_content(Vec::new(), Vec::new());
        let mut content = self.content(block.body, &ACTION);
        let repetition = self.repetition(&mut content);
        let provider = content
            .take("provider")
            .and_then(|attribute| self.provider_reference(&attribute.expression, "provider"));
        let mut first = None;
        for inner in content.blocks {
            let inner_span = inner.header_span();
            if first.is_some() {
                self.error(
                    "Duplicate config block",
                    "An action can have only one \"config\" block.",
                    inner_span,
                );
                continue;
            }
            first = Some(inner_span);
            config = inner.body;
        }
        let address = Action { ty: ty.text, name: name.text };
        let config = Arc::new(config);
        Some(ActionBlock { address, config, repetition, provider, span, type_span: ty.span })
    }

    pub(super) fn action_trigger(&mut self, block: Block) -> ActionTrigger {
        let span = block.header_span();
        let mut content = self.content(block.body, &TRIGGER);
        let condition = content.take("condition").map(|attribute| attribute.expression);
        let events =
            content.take("events").map(|attribute| self.events(&attribute)).unwrap_or_default();
        let actions =
            content.take("actions").map(|attribute| self.triggered(&attribute)).unwrap_or_default();
        if events.is_empty() {
            self.error(
                "No events specified",
                "An action_trigger block must specify at least one event.",
                span,
            );
        }
        if actions.is_empty() {
            self.error(
                "No actions specified",
                "An action_trigger block must specify at least one action.",
                span,
            );
        }
        if let Some(condition) = &condition {
            self.check_trigger_condition(condition, &events);
        }
        let on_failure = content.take("on_failure").map(|attribute| self.on_failure(&attribute));
        let on_failure = on_failure.unwrap_or_default();
        ActionTrigger { events, on_failure, condition, actions, span }
    }

    fn check_trigger_condition(&mut self, condition: &Expression, events: &[TriggerEvent]) {
        if events.iter().any(|event| event.is_destroy()) {
            self.error(
                "Condition on destroy action",
                "An action_trigger block with before_destroy or after_destroy cannot have a \
                 condition. Remove the condition, or move these events to a block of their own.",
                condition.span,
            );
        }
        let mut references = references_in(condition).into_iter().flatten();
        if events.contains(&TriggerEvent::BeforeCreate)
            && references.any(|reference| reference.subject == Subject::SelfObject)
        {
            self.error(
                "Reference to self in before_create condition",
                "The object does not exist before it is created, so this condition cannot use \
                 \"self\". Use the values that its arguments are set to.",
                condition.span,
            );
        }
    }

    fn on_failure(&mut self, attribute: &Attribute) -> ActionOnFailure {
        let word = keyword(&attribute.expression, attribute.syntax);
        ActionOnFailure::from_name(&word).unwrap_or_else(|| {
            self.error(
                "Invalid \"on_failure\" keyword",
                "The value of \"on_failure\" must be halt, taint or continue, without quotes.",
                attribute.expression.span,
            );
            ActionOnFailure::Halt
        })
    }

    fn events(&mut self, attribute: &Attribute) -> Vec<TriggerEvent> {
        let mut events = Vec::new();
        for element in self.list(&attribute.expression).to_vec() {
            let word = keyword(&element, attribute.syntax);
            match TriggerEvent::from_name(&word) {
                Some(event) if events.contains(&event) => self.error(
                    format!("Duplicate \"{word}\" event"),
                    "This action_trigger block lists the event twice.",
                    element.span,
                ),
                Some(event) => events.push(event),
                None => self.error(
                    format!("Invalid \"event\" value {word}"),
                    "An event must be one of before_create, after_create, before_update, \
                     after_update, before_destroy and after_destroy, without quotes.",
                    element.span,
                ),
            }
        }
        events
    }

    fn triggered(&mut self, attribute: &Attribute) -> Vec<TriggeredAction> {
        let elements = self.list(&attribute.expression).to_vec();
        let mut actions = Vec::new();
        for element in &elements {
            let Some(reference) = self.unquoted(element, attribute.syntax) else { continue };
            match triggered_action(&reference, element.span) {
                Some(action) => actions.push(action),
                None => self.error(
                    "Invalid action argument inside action_triggers",
                    "Each element of \"actions\" must be the address of an action in the same \
                     module, such as action.type.name, with an instance key if the action uses \
                     count or for_each.",
                    element.span,
                ),
            }
        }
        actions
    }
}

/// The keyword that an expression consists of, or an empty string.
fn keyword(expression: &Expression, syntax: Syntax) -> Arc<str> {
    let word = match syntax {
        Syntax::Native => expression.as_keyword().map(Arc::from),
        Syntax::Json => expression.as_text().cloned(),
    };
    word.unwrap_or_default()
}

fn triggered_action(expression: &Expression, span: Span) -> Option<TriggeredAction> {
    let (reference, computed) = match &expression.kind {
        ExpressionKind::Index(index) => (&index.collection, Some(&index.key)),
        _ => (expression, None),
    };
    let traversal = static_traversal(reference)?;
    if &*traversal.root != "action" {
        return None;
    }
    let (TraversalStep::Attribute { name: ty, .. }, TraversalStep::Attribute { name, .. }) =
        (traversal.steps.first()?, traversal.steps.get(1)?)
    else {
        return None;
    };
    let action = Action { ty: ty.clone(), name: name.clone() };
    let key = match (computed, &traversal.steps[2..]) {
        (Some(key), []) => TriggeredKey::Computed(Box::new(key.clone())),
        (None, []) => TriggeredKey::Static(InstanceKey::None),
        (None, [TraversalStep::Index { key, .. }]) => TriggeredKey::Static(match key {
            IndexKey::String(key) => InstanceKey::String(key.clone()),
            IndexKey::Number(digits) => InstanceKey::Int(digits.parse().ok()?),
            _ => return None,
        }),
        _ => return None,
    };
    Some(TriggeredAction { action, key, span })
}

/// Returns an error for each action that a resource's triggers name but the module does not
/// declare.
pub(super) fn undeclared(
    triggers: &[ActionTrigger],
    is_declared: impl Fn(&Action) -> bool,
) -> Vec<Diagnostic> {
    let actions = triggers.iter().flat_map(|trigger| &trigger.actions);
    let missing = actions.filter(|triggered| !is_declared(&triggered.action));
    missing
        .map(|triggered| {
            Diagnostic::error(
                "action_trigger actions references non-existent action",
                format!("There is no action {} in this module.", triggered.action),
            )
            .at(triggered.span)
        })
        .collect()
}
