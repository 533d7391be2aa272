//! Drops the suspected changes that another estate of the project has made.

use super::check::Checked;
use super::target::{Target, output_of};
use crate::reporter::to_stderr;
use crate::session::Session;
use handlers::drift::Explanations;
use values::Value;

/// Looks for each suspected change in the states of the other estates. Reads each state at most
/// once, and only if a change is still unexplained.
pub(super) async fn explain(session: &Session, project: &[Target], checks: &mut [Checked]) {
    for estate in project {
        let suspects = checks
            .iter_mut()
            .filter(|check| check.target != estate.name)
            .flat_map(|check| &mut check.suspects);
        let mut questions: Vec<_> = suspects
            .map(|(_, question)| question)
            .filter(|question| question.concerns_other_estates())
            .collect();
        if questions.is_empty() {
            continue;
        }
        let Some(state) = output_of(session, estate, &["state", "pull"]).await else {
            to_stderr(&format!(
                "Warning: the state of estate {} could not be read. Changes that its applies made may be reported as drift.\n",
                estate.name
            ));
            continue;
        };
        let mut explanations =
            Explanations::for_questions(questions.iter().map(|question| &**question));
        // An estate without a state prints nothing.
        if let Ok(state) = values::json::decode(&state) {
            add_state_file(&mut explanations, &state);
        }
        for question in questions.iter_mut() {
            explanations.answer_for_other_estate(question);
        }
    }
}

fn add_state_file(explanations: &mut Explanations, state: &Value) {
    let list = |object: &Value, name: &str| {
        object
            .attribute(name)
            .and_then(|list| list.as_slice().map(<[Value]>::to_vec))
            .unwrap_or_default()
    };
    for resource in list(state, "resources") {
        let mode = resource.attribute("mode");
        if mode.is_none_or(|mode| mode.as_str() != Some("managed")) {
            continue;
        }
        let ty = resource.attribute("type");
        let Some(ty) = ty.as_ref().and_then(Value::as_str) else { continue };
        for instance in list(&resource, "instances") {
            if let Some(record) = instance.attribute("attributes") {
                explanations.add(ty, &record);
            }
        }
    }
}
