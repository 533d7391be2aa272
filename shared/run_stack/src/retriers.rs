//! Fills the `Retry` list of every state in `run.asl.json`. A state's resource decides its
//! retriers, and their order matters: the first one that names an error handles it.

#[derive(Clone, Copy)]
struct Retrier {
    errors: &'static [&'static str],
    interval_seconds: u32,
    attempts: u32,
    backoff_rate: f64,
    max_delay_seconds: Option<u32>,
    has_jitter: bool,
}

const fn retry(errors: &'static [&'static str], interval_seconds: u32, attempts: u32) -> Retrier {
    Retrier {
        errors,
        interval_seconds,
        attempts,
        backoff_rate: 2.0,
        max_delay_seconds: None,
        has_jitter: false,
    }
}

/// These retries are the only queue for Lambda's quota, and last about 27 hours. Each is billed
/// and adds three events to a history of at most 25 000, so the pauses grow long.
const THROTTLED: Retrier =
    retry(&["Lambda.TooManyRequestsException"], 2, 650).max_delay(300).jitter();
const UNAVAILABLE: Retrier = retry(
    &[
        "Unavailable",
        "Lambda.ServiceException",
        "Lambda.AWSLambdaException",
        "Lambda.SdkClientException",
        "Lambda.ClientExecutionTimeoutException",
    ],
    2,
    6,
)
.max_delay(60)
.jitter();
/// Lambda needs several minutes to reactivate an idle function.
const INACTIVE: Retrier = retry(
    &[
        "Lambda.ResourceNotReadyException",
        "Lambda.CodeArtifactUserPendingException",
        "Lambda.ResourceConflictException",
    ],
    10,
    12,
)
.max_delay(60);
const CRASHED_OR_TIMED_OUT: Retrier = retry(
    &[
        "Panicked",
        "Lambda.Unknown",
        "Sandbox.Timedout",
        "Runtime.ExitError",
        "States.Timeout",
        "Runtime.OutOfMemory",
    ],
    15,
    3,
);
const CRASHED: Retrier = Retrier {
    errors: &[
        "Panicked",
        "Lambda.Unknown",
        "Sandbox.Timedout",
        "Runtime.ExitError",
        "Runtime.OutOfMemory",
    ],
    ..CRASHED_OR_TIMED_OUT
};
const NOT_STARTED: Retrier = retry(
    &[
        "StepFunctions.ExecutionLimitExceeded",
        "StepFunctions.ExecutionLimitExceededException",
        "StepFunctions.AWSStepFunctionsException",
        "StepFunctions.SdkClientException",
    ],
    15,
    6,
)
.max_delay(300)
.jitter();
const BUILD_REFUSED: Retrier =
    Retrier { backoff_rate: 1.0, ..retry(&["CodeBuild.AccountLimitExceededException"], 60, 2) };

fn retriers(state: &str, resource: &str) -> Option<Vec<Retrier>> {
    Some(match (state, resource) {
        // A run does not need its early plan, so this state gives up sooner after a crash.
        ("PlanEarly", _) => {
            vec![THROTTLED, UNAVAILABLE, INACTIVE, retry(&["Runtime.OutOfMemory"], 15, 1)]
        }
        // Nothing else starts the runs of a pull request, so this state outlasts a rate limit of an
        // hour.
        ("StartRuns", _) => vec![
            THROTTLED,
            Retrier { attempts: 60, ..UNAVAILABLE.max_delay(300) },
            INACTIVE,
            CRASHED_OR_TIMED_OUT,
        ],
        (_, "lambda:invoke") => vec![THROTTLED, UNAVAILABLE, INACTIVE, CRASHED_OR_TIMED_OUT],
        // A timeout is the end of the wait, not a fault.
        (_, "lambda:invoke.waitForTaskToken") => vec![THROTTLED, UNAVAILABLE, INACTIVE, CRASHED],
        (_, "codebuild:startBuild.sync") => vec![BUILD_REFUSED, retry(&["States.ALL"], 15, 3)],
        (_, "events:putEvents") => vec![retry(&["States.ALL"], 2, 3)],
        (_, "states:startExecution.sync:2") => vec![NOT_STARTED],
        ("LookForDrift", _) => vec![retry(&["States.ItemReaderFailed"], 15, 3)],
        _ => return None,
    })
}

/// Returns the definition with all its retriers up to date. It must be indented by two spaces for
/// each level, and a state's `Resource` must come before its `Retry`.
pub fn generate(definition: &str) -> Result<String, String> {
    let lines: Vec<&str> = definition.lines().collect();
    let mut generated = String::new();
    let mut next = 0;
    while let Some(line) = lines.get(next) {
        next += 1;
        let Some((indent, rest)) = line.split_once(r#""Retry": ["#) else {
            generated += &format!("{line}\n");
            continue;
        };
        let (state, resource) = enclosing_state(&lines[..next], indent);
        let retriers = retriers(state, resource)
            .ok_or_else(|| format!("no retriers are defined for the state {state}"))?;
        let items: Vec<_> =
            retriers.iter().map(|retrier| format!("{indent}  {}", retrier.json())).collect();
        // The list ends in this line, or in the next one with the same indentation.
        let mut end = rest;
        while !end.starts_with(']') {
            let line = lines.get(next).ok_or_else(|| format!("Retry of {state} has no end"))?;
            end = line.strip_prefix(indent).unwrap_or_default();
            next += 1;
        }
        generated += &format!("{indent}\"Retry\": [\n{}\n{indent}{end}\n", items.join(",\n"));
    }
    Ok(generated)
}

/// The name and the resource of the state that `lines` end in. `indent` is that of the state's
/// fields.
fn enclosing_state<'a>(lines: &[&'a str], indent: &str) -> (&'a str, &'a str) {
    let mut resource = "";
    for line in lines.iter().rev() {
        let Some(field) = line.strip_prefix(indent) else {
            return (line.split('"').nth(1).unwrap_or_default(), resource);
        };
        if let Some(name) = field.strip_prefix(r#""Resource": "arn:aws:states:::"#) {
            resource = name.trim_end_matches(['"', ',']);
        }
    }
    ("", resource)
}

impl Retrier {
    const fn max_delay(self, seconds: u32) -> Retrier {
        Retrier { max_delay_seconds: Some(seconds), ..self }
    }

    const fn jitter(self) -> Retrier {
        Retrier { has_jitter: true, ..self }
    }

    fn json(&self) -> String {
        let mut fields = vec![
            format!(r#""ErrorEquals": {:?}"#, self.errors),
            format!(r#""IntervalSeconds": {}"#, self.interval_seconds),
            format!(r#""MaxAttempts": {}"#, self.attempts),
            format!(r#""BackoffRate": {:?}"#, self.backoff_rate),
        ];
        if let Some(seconds) = self.max_delay_seconds {
            fields.push(format!(r#""MaxDelaySeconds": {seconds}"#));
        }
        if self.has_jitter {
            fields.push(r#""JitterStrategy": "FULL""#.to_owned());
        }
        format!("{{{}}}", fields.join(", "))
    }
}
