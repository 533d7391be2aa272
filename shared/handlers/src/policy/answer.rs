//! Parses the output of a policy program.

use super::program::{Ended, ProgramOutput};
use redaction::Redactor;
use serde_json::Value;

/// The maximum length of one objection, in characters.
const MAX_OBJECTION_LENGTH: usize = 1_000;

/// A policy's objections to a plan. Empty if the plan passes.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct PolicyAnswer {
    pub(super) objections: Vec<Objection>,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Objection {
    pub(super) message: String,
    pub(super) address: Option<String>,
}

impl PolicyAnswer {
    /// Interprets a command's result. Exit code 0 passes. Otherwise each line of output is an
    /// objection.
    pub(super) fn from_command(
        finished: &ProgramOutput,
        redactor: &Redactor,
    ) -> Result<PolicyAnswer, String> {
        match finished.ended {
            Ended::Code(0) => Ok(PolicyAnswer { objections: Vec::new() }),
            Ended::Code(code) => {
                let mut objections = lines(&finished.output, redactor);
                if objections.is_empty() {
                    objections = lines(&finished.error_output, redactor);
                }
                if objections.is_empty() {
                    objections.push(objection(
                        &format!("it exited with {code} and printed nothing"),
                        None,
                    ));
                }
                Ok(PolicyAnswer { objections })
            }
            Ended::Signal => Err("it was terminated by a signal".to_owned()),
        }
    }

    /// Interprets the output of `opa eval --format=json`.
    pub(super) fn from_opa(
        finished: &ProgramOutput,
        redactor: &Redactor,
    ) -> Result<PolicyAnswer, String> {
        if finished.ended != Ended::Code(0) {
            let printed = [&finished.error_output, &finished.output]
                .into_iter()
                .flat_map(|text| lines(text, redactor));
            let printed: Vec<String> = printed.map(|printed| printed.message).take(5).collect();
            return Err(format!("opa failed: {}", printed.join(" ")));
        }
        let answer: Value =
            serde_json::from_slice(&finished.output).map_err(|error| error.to_string())?;
        let results = answer["result"].as_array().map(Vec::as_slice).unwrap_or_default();
        let expressions: Vec<&Value> = results
            .iter()
            .filter_map(|result| result["expressions"].as_array())
            .flatten()
            .collect();
        if expressions.is_empty() {
            // A missing policy must not count as a pass.
            return Err(
                "the query is undefined; it must evaluate to a set, which may be empty".to_owned()
            );
        }
        let mut objections = Vec::new();
        for expression in expressions {
            objections.extend(parse_objections(&expression["value"], redactor)?);
        }
        Ok(PolicyAnswer { objections })
    }
}

/// The objections in a query's value: one for each element of a set or list, or one for `true`.
fn parse_objections(value: &Value, redactor: &Redactor) -> Result<Vec<Objection>, String> {
    match value {
        Value::Bool(false) => Ok(Vec::new()),
        Value::Bool(true) => {
            Ok(vec![objection("it rejected the plan without giving a reason", None)])
        }
        Value::Array(items) => items.iter().map(|item| parse_objection(item, redactor)).collect(),
        other => Err(format!("the query returned {} instead of a set", kind(other))),
    }
}

fn parse_objection(item: &Value, redactor: &Redactor) -> Result<Objection, String> {
    match item {
        Value::String(text) => Ok(objection(&redactor.conceal(text), None)),
        Value::Object(fields) => {
            let text = ["msg", "message"].into_iter().find_map(|name| fields.get(name)?.as_str());
            let address = fields
                .get("address")
                .and_then(Value::as_str)
                .map(|address| redactor.conceal(address));
            let text = text.ok_or("a violation has no \"msg\" string")?;
            Ok(objection(&redactor.conceal(text), address))
        }
        other => Err(format!("a violation is {} instead of a string", kind(other))),
    }
}

fn kind(value: &Value) -> &'static str {
    match value {
        Value::Null => "nothing",
        Value::Bool(_) => "a boolean",
        Value::Number(_) => "a number",
        Value::String(_) => "a string",
        Value::Array(_) => "a list",
        Value::Object(_) => "an object",
    }
}

/// Builds an objection. Control characters, which could move a terminal's cursor, become spaces,
/// and long text is truncated. Secrets must be redacted before, because they cannot be recognized
/// afterwards.
fn objection(text: &str, address: Option<String>) -> Objection {
    let clean = |text: &str| -> String {
        let text: String = text.chars().map(|c| if c.is_control() { ' ' } else { c }).collect();
        text.trim().chars().take(MAX_OBJECTION_LENGTH).collect()
    };
    Objection { message: clean(text), address: address.as_deref().map(clean) }
}

fn lines(output: &[u8], redactor: &Redactor) -> Vec<Objection> {
    let text = redactor.conceal(&String::from_utf8_lossy(output));
    text.lines().filter(|line| !line.trim().is_empty()).map(|line| objection(line, None)).collect()
}

#[cfg(test)]
mod tests {
    use super::{Ended, PolicyAnswer, ProgramOutput, Redactor};

    fn opa(text: &str) -> Result<Vec<(String, Option<String>)>, String> {
        let finished =
            ProgramOutput { ended: Ended::Code(0), output: text.into(), error_output: Vec::new() };
        let answer = PolicyAnswer::from_opa(&finished, &Redactor::default())?;
        Ok(answer
            .objections
            .into_iter()
            .map(|objection| (objection.message, objection.address))
            .collect())
    }

    fn value(value: &str) -> String {
        format!(
            r#"{{"result": [{{"expressions": [{{"value": {value}, "text": "data.p.deny"}}]}}]}}"#
        )
    }

    #[test]
    fn objections_of_opa_are_texts_or_objects_with_one() {
        assert_eq!(opa(&value("[]")), Ok(vec![]));
        assert_eq!(opa(&value("false")), Ok(vec![]));
        assert_eq!(opa(&value("[\"no\\u001b[1m tags\"]")), Ok(vec![("no [1m tags".into(), None)]));
        let object = value(r#"[{"msg": "too large", "address": "aws_instance.a"}]"#);
        assert_eq!(opa(&object), Ok(vec![("too large".into(), Some("aws_instance.a".into()))]));
        assert_eq!(opa(&value("true")).map(|objections| objections.len()), Ok(1));
    }

    #[test]
    fn what_is_no_answer_does_not_look_like_agreement() {
        for text in ["{}", "", "agreed", &value("\"no\""), &value("{}"), &value("[1]")] {
            assert!(opa(text).is_err(), "{text}");
        }
        let failed = ProgramOutput {
            ended: Ended::Code(2),
            output: value("[]").into(),
            error_output: "no bundle".into(),
        };
        assert!(
            PolicyAnswer::from_opa(&failed, &Redactor::default())
                .unwrap_err()
                .contains("no bundle")
        );
    }

    #[test]
    fn a_command_agrees_by_its_exit_code_alone() {
        let objections = |code, output: &str, error_output: &str| {
            let ended = Ended::Code(code);
            let finished =
                ProgramOutput { ended, output: output.into(), error_output: error_output.into() };
            let answer = PolicyAnswer::from_command(&finished, &Redactor::default()).unwrap();
            answer.objections.into_iter().map(|objection| objection.message).collect::<Vec<_>>()
        };
        assert!(objections(0, "all fine\n", "").is_empty());
        assert_eq!(objections(1, "a\n\nb\n", "noise"), ["a", "b"]);
        assert_eq!(objections(1, "", "broken"), ["broken"]);
        assert_eq!(objections(3, "", ""), ["it exited with 3 and printed nothing"]);
    }
}
