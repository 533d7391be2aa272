//! Redacts secrets in free text. Views mask values by their marks, but a provider or provisioner
//! may repeat a value in a message, which has to be searched.

mod escapes;
mod names;
mod stream;
mod words;

pub use stream::Unfinished;

use engine_model::environment::hooks::{Hook, HookAction, HookObject};
use engine_model::plan::changes::{Action, ResourceInstanceChange};
use engine_model::plan::options::Variables;
use engine_model::plan::{ImportKey, Plan};
use engine_model::upstream_secrets::UpstreamSecrets;
use language::diagnostics::{Cause, Diagnostics};
use language::module::Module;
use names::{Names, is_public};
use project_settings::secrets::Secret;
use serde_json::Value as Json;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use values::address::{Resource, ResourceInstance};
use values::{Marks, Value};
use views::run_report::StepReport;
use words::secret_words;

const HIDDEN: &str = "(sensitive value)";

/// Collects the secrets that a step has seen, and removes them from text.
#[derive(Clone, Debug, Default)]
pub struct Redactor {
    /// Secrets that were given as such: by the deployment, in sensitive variables, or by other
    /// estates.
    words: BTreeSet<String>,
    /// The given secrets, however short. They are recognized only as whole values.
    whole: BTreeSet<String>,
    /// The sensitive parts of objects and outputs. Those that are in `names` are no secrets.
    marked: BTreeSet<String>,
    names: Names,
    observed: Arc<Observed>,
}

/// Finds out whether a text contains a secret. Unlike [`Redactor::conceal`], it does not try each
/// secret in turn.
pub struct SecretDetector {
    /// The secrets, sorted. None is a prefix of another, so a text can start only with the last
    /// secret that is not greater than it.
    words: Vec<String>,
}

impl SecretDetector {
    /// Whether the text contains a secret.
    pub fn finds_in(&self, text: &str) -> bool {
        let starts_with_secret = |rest: &str| {
            let after = self.words.partition_point(|word| word.as_str() <= rest);
            self.words[..after].last().is_some_and(|word| rest.starts_with(word.as_str()))
        };
        !self.words.is_empty() && text.char_indices().any(|(at, _)| starts_with_secret(&text[at..]))
    }
}

/// The secrets that become known while an apply runs.
#[derive(Debug, Default)]
struct Observed(Mutex<ObservedWords>);

#[derive(Debug, Default)]
struct ObservedWords {
    /// Secrets from objects that providers returned.
    results: BTreeSet<String>,
    /// Secrets from arguments and function results, which the configuration computed from other
    /// secrets.
    arguments: BTreeSet<String>,
    names: Names,
}

impl Observed {
    fn words(&self) -> MutexGuard<'_, ObservedWords> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn learn_object(&self, object: &HookObject<'_>, value: &Value) -> HookAction {
        self.words().names.add(&object.address.resource, value);
        self.object_known(value)
    }
}

impl Hook for Observed {
    fn arguments_known(&self, arguments: &Value) -> HookAction {
        let words = secret_words(arguments.clone(), false);
        self.words().arguments.extend(words);
        HookAction::Continue
    }

    fn object_known(&self, object: &Value) -> HookAction {
        let words = secret_words(object.clone(), false);
        self.words().results.extend(words);
        HookAction::Continue
    }

    fn pre_refresh(&self, object: &HookObject<'_>, before: &Value) -> HookAction {
        self.learn_object(object, before)
    }

    fn post_read(&self, _: &ResourceInstance, result: Result<&Value, &str>) -> HookAction {
        result.map_or(HookAction::Continue, |value| self.object_known(value))
    }

    fn pre_apply(&self, _: &HookObject<'_>, _: Action, _: &Value, after: &Value) -> HookAction {
        self.arguments_known(after)
    }

    fn post_apply(
        &self,
        object: &HookObject<'_>,
        _: Action,
        after: &Value,
        _: Option<&str>,
    ) -> HookAction {
        self.learn_object(object, after)
    }
}

impl Redactor {
    /// A hook through which this redactor and its clones learn the secrets that an apply produces.
    pub fn observer(&self) -> Arc<dyn Hook> {
        self.observed.clone()
    }

    /// A copy that does not share the secrets which this redactor learns through
    /// [`Redactor::observer`].
    #[must_use]
    pub fn fork(&self) -> Redactor {
        Redactor { observed: Arc::default(), ..self.clone() }
    }

    /// Learns the values of variables that are sensitive or ephemeral, their defaults included.
    pub fn of_variables(&mut self, module: &Module, inputs: &Variables) {
        for variable in module.variables.values() {
            if variable.sensitive || variable.ephemeral {
                let input_value = inputs.get(&variable.name).map(|input| &input.value);
                for value in variable.default.iter().chain(input_value) {
                    self.learn(value.clone(), true);
                }
            }
        }
    }

    /// Learns the values that sensitive variables had when a plan was made: a secret may have been
    /// rotated since.
    pub fn of_planned_variables(&mut self, module: &Module, plan: &Plan) {
        let sensitive = module.variables.values().filter(|variable| variable.sensitive);
        for value in sensitive.filter_map(|variable| plan.variables.get(&variable.name)) {
            self.learn(value.clone(), true);
        }
    }

    /// Learns a secret that the deployment has read.
    pub fn of_secret(&mut self, secret: &Secret) {
        self.add_marked(&Value::string(secret.expose()).sensitive());
        // If the secret is a JSON credentials file, a provider may repeat a single field.
        if let Ok(fields) = values::json::decode(secret.expose().as_bytes()) {
            self.learn(fields, true);
        }
    }

    /// Learns the values in a plan that are marked sensitive, or that a schema declares sensitive.
    pub fn of_plan(&mut self, plan: &Plan) {
        for value in plan.variables.values() {
            self.learn(value.clone(), false);
        }
        for change in plan.changes.resources.iter().chain(&plan.drift) {
            self.for_change(plan, change);
        }
        for secret in UpstreamSecrets::of(plan).texts() {
            self.learn(Value::string(secret), true);
        }
        for key in plan.imports.values() {
            match key {
                ImportKey::Id(_) => {}
                ImportKey::SensitiveId(id) => self.learn(Value::shared_string(id.clone()), true),
                ImportKey::Identity(identity) => self.learn(identity.clone(), false),
            }
        }
        for invocation in &plan.changes.actions.all {
            self.marked.extend(secret_words(invocation.config.clone(), false));
        }
        for output in plan.changes.outputs.values() {
            for value in [&output.before, &output.after] {
                self.marked.extend(secret_words(value.clone(), output.sensitive));
            }
        }
    }

    fn for_change(&mut self, plan: &Plan, change: &ResourceInstanceChange) {
        let resource = &change.address.resource;
        let provider = &change.provider.provider;
        let schema = plan.schemas.get(provider, resource.mode, &resource.ty);
        for value in [&change.before, &change.after] {
            let marked = schema.map(|schema| schema.block.mark_sensitive(value));
            self.of_object(resource, marked.as_ref().unwrap_or(value));
        }
    }

    /// Learns the marked parts of an object, and its names.
    pub fn of_object(&mut self, resource: &Resource, object: &Value) {
        self.marked.extend(secret_words(object.clone(), false));
        self.names.add(resource, object);
    }

    /// Learns the marked parts of a value that was given to the step, such as another estate's
    /// output.
    pub fn add_marked(&mut self, value: &Value) {
        // A number counts only on its own. In an object, it is a port or a count that other values
        // equal by chance.
        if value.marks().is_secret() {
            self.whole.extend(value.as_number().map(ToString::to_string));
        }
        let mut open = vec![value.clone()];
        while let Some(part) = open.pop() {
            let text = part.as_str().filter(|text| part.marks().is_secret() && !text.is_empty());
            self.whole.extend(text.map(str::to_owned));
            part.for_each_child(|_, child| open.push(child.clone().with_marks(part.marks())));
        }
        self.learn(value.clone(), false);
    }

    /// Gives the display-only mark to the parts of each value that hold a secret which was given to
    /// the step. It is for values that a program has passed on without their marks.
    pub fn mark_copies<'v>(&self, values: impl IntoIterator<Item = &'v mut Value>) {
        let detector = self.detector();
        let is_secret = |text: &str| self.whole.contains(text) || detector.finds_in(text);
        for value in values {
            let mut open = vec![(values::Path::root(), value.clone())];
            let mut paths = Vec::new();
            while let Some((path, part)) = open.pop() {
                let mut keys = part.as_map().into_iter().flat_map(|map| map.keys());
                if text_of(&part).is_some_and(|text| is_secret(&text))
                    || keys.any(|key| self.whole.contains(&**key))
                {
                    paths.push(path);
                } else {
                    part.for_each_child(|step, child| open.push((path.child(step), child.clone())));
                }
            }
            *value = value.mark_paths(paths.iter().map(|path| (path, Marks::CONCEALED)));
        }
    }

    /// A detector of the secrets that are known now.
    pub fn detector(&self) -> SecretDetector {
        let observed = self.observed.words();
        let marked = self
            .marked
            .iter()
            .chain(&observed.results)
            .chain(&observed.arguments)
            .filter(|word| !is_public(word, [&self.names, &observed.names]));
        let all_words: BTreeSet<&String> = self.words.iter().chain(marked).collect();
        let mut words: Vec<String> = all_words.into_iter().cloned().collect();
        words.dedup_by(|longer, kept| longer.starts_with(kept.as_str()));
        SecretDetector { words }
    }

    fn learn(&mut self, value: Value, sensitive: bool) {
        self.words.extend(secret_words(value, sensitive));
    }

    /// Replaces every known secret in a text.
    pub fn conceal(&self, text: &str) -> String {
        let observed = self.observed.words();
        let is_secret = |word: &&String| {
            text.contains(word.as_str()) && !is_public(word, [&self.names, &observed.names])
        };
        let results: Vec<&String> = observed.results.iter().filter(is_secret).collect();
        let mut matches = Vec::new();
        for argument in observed.arguments.iter().filter(is_secret) {
            // If a secret argument contains a secret that a provider returned, only the inner
            // secret counts, because the text around it is often what an error is about.
            if !results.iter().any(|result| argument.contains(result.as_str())) {
                matches.push(argument);
            }
        }
        matches.extend(self.marked.iter().filter(is_secret));
        matches.extend(self.words.iter().filter(|word| text.contains(word.as_str())));
        matches.extend(results);
        // Replace longer secrets first, because they may contain shorter ones.
        matches.sort_by_key(|word| std::cmp::Reverse(word.len()));
        matches.iter().fold(text.to_owned(), |text, word| text.replace(word.as_str(), HIDDEN))
    }

    /// Like [`Redactor::conceal`], for a program's whole output. Also removes what could rewrite a
    /// reader's terminal.
    pub fn conceal_log(&self, text: &str) -> String {
        let (mut plain, _) = escapes::without_escapes(&self.conceal(text));
        plain.retain(|character| !character.is_control() || matches!(character, '\n' | '\t'));
        self.conceal(&plain)
    }

    /// Serializes a step's report as JSON, with secrets redacted.
    pub fn conceal_report(&self, part: &StepReport) -> Vec<u8> {
        // Plain data always has a JSON form.
        let mut json = serde_json::to_value(part).unwrap_or_default();
        let mut open = vec![&mut json];
        while let Some(value) = open.pop() {
            match value {
                Json::String(text) => *text = self.conceal(text),
                Json::Array(items) => open.extend(items),
                Json::Object(fields) => open.extend(fields.values_mut()),
                Json::Null | Json::Bool(_) | Json::Number(_) => {}
            }
        }
        json.to_string().into_bytes()
    }

    /// Redacts secrets in diagnostics. Call it before their text is wrapped into lines.
    pub fn conceal_diagnostics(&self, diagnostics: &Diagnostics) -> Diagnostics {
        let mut concealed = diagnostics.clone();
        for diagnostic in concealed.iter_mut() {
            diagnostic.summary = self.conceal(&diagnostic.summary);
            diagnostic.detail = self.conceal(&diagnostic.detail);
            if diagnostic.cause == Some(Cause::Provisioner) {
                let mut unfinished = Unfinished::default();
                let lines: Vec<_> = diagnostic
                    .detail
                    .split('\n')
                    .map(|line| self.conceal_output(&mut unfinished, line))
                    .collect();
                diagnostic.detail = lines.join("\n");
            }
        }
        concealed
    }
}

fn text_of(value: &Value) -> Option<String> {
    value.as_str().map(str::to_owned).or_else(|| value.as_number().map(ToString::to_string))
}

#[cfg(test)]
mod tests {
    use super::Redactor;
    use values::Value;

    fn redactor_for(value: Value) -> Redactor {
        let mut redactor = Redactor::default();
        redactor.learn(value, false);
        redactor
    }

    #[test]
    fn what_is_sensitive_is_hidden_wherever_it_is_repeated() {
        let secret = Value::string("hunter2-hunter2").sensitive();
        let object = Value::object([("open", Value::string("visible")), ("password", secret)]);
        let redacted =
            redactor_for(object).conceal("visible: no user hunter2-hunter2 (hunter2-hunter2)");
        assert_eq!(redacted, "visible: no user (sensitive value) ((sensitive value))");
    }

    #[test]
    fn all_of_a_sensitive_whole_is() {
        let sensitive_object = Value::object([("inner", Value::string("abcdefgh"))]).sensitive();
        assert_eq!(redactor_for(sensitive_object).conceal("abcdefgh"), "(sensitive value)");
    }

    #[test]
    fn lines_of_a_key_are_hidden_one_by_one_and_short_words_are_not() {
        let key = Value::string("-----BEGIN-----\nMIIEpAIBAAKC\n").sensitive();
        let redacted = redactor_for(key).conceal("│ MIIEpAIBAAKC\n│ end");
        assert_eq!(redacted, "│ (sensitive value)\n│ end");
        assert_eq!(redactor_for(Value::string("a").sensitive()).conceal("a plan"), "a plan");
    }

    #[test]
    fn what_is_quoted_is_hidden_too() {
        let secret = r#"one"two\three"#;
        assert_eq!(
            redactor_for(Value::string(secret).sensitive()).conceal(&format!("{secret:?}")),
            "\"(sensitive value)\""
        );
    }

    #[test]
    fn the_longer_of_two_goes_first() {
        let secrets = ["secret", "secret-and-more"].map(|text| Value::string(text).sensitive());
        let redacted =
            redactor_for(Value::tuple(secrets.to_vec())).conceal("secret-and-more, secret");
        assert_eq!(redacted, "(sensitive value), (sensitive value)");
    }
}
