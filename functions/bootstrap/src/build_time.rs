//! The time that a step has in a build. CodeBuild gives the builds of a new account 45 minutes,
//! whatever their project says.

use run_model::runner::BuildTimeout;
use serde::Deserialize;
use std::time::Duration;

/// The part of a build's timeout that is reserved for provisioning, downloading the function, and
/// reporting the result.
const OVERHEAD: Duration = Duration::from_secs(5 * 60);
/// The part of [`OVERHEAD`] that is still needed after the step has started.
const RESERVE: Duration = Duration::from_secs(2 * 60);
/// The build phases that do not count towards the timeout.
const WAITING: [&str; 2] = ["SUBMITTED", "QUEUED"];

/// A build, as `BatchGetBuilds` returns it.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Build {
    timeout_in_minutes: u16,
    phases: Option<Vec<Phase>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Phase {
    phase_type: String,
    /// Absent until the phase has ended.
    duration_in_seconds: Option<u32>,
}

fn minutes(count: u16) -> Duration {
    Duration::from_secs(u64::from(count) * 60)
}

/// The time for a step in a build that has this timeout and starts as fast as usual.
pub(crate) fn expected(timeout_minutes: u16) -> Option<Duration> {
    minutes(timeout_minutes).checked_sub(OVERHEAD)
}

/// The time for a step that starts now, in the build that the JSON `build` describes.
pub(crate) fn remaining(requested_minutes: u16, build: &str) -> (Duration, BuildTimeout) {
    let Ok(Build { timeout_in_minutes: granted, phases }) = serde_json::from_str(build) else {
        return (expected(requested_minutes).unwrap_or_default(), BuildTimeout::Unknown);
    };
    let used = phases
        .iter()
        .flatten()
        .filter(|phase| !WAITING.contains(&&*phase.phase_type))
        .filter_map(|phase| phase.duration_in_seconds)
        .map(u64::from)
        .sum();
    let time = minutes(granted).saturating_sub(OVERHEAD.max(Duration::from_secs(used) + RESERVE));
    if granted < requested_minutes {
        (time, BuildTimeout::Shortened { minutes: granted })
    } else {
        (time, BuildTimeout::AsRequested)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn build(timeout: u16, provisioning: u32) -> String {
        let phases = json!([
            {"phaseType": "QUEUED", "durationInSeconds": 9_000},
            {"phaseType": "PROVISIONING", "durationInSeconds": provisioning},
            {"phaseType": "BUILD"},
        ]);
        json!({"timeoutInMinutes": timeout, "phases": phases}).to_string()
    }

    #[test]
    fn the_build_decides_how_much_time_a_step_has() {
        let shortened = BuildTimeout::Shortened { minutes: 45 };
        assert_eq!(remaining(600, &build(600, 30)), (minutes(595), BuildTimeout::AsRequested));
        assert_eq!(remaining(600, &build(45, 30)), (minutes(40), shortened));
        assert_eq!(remaining(600, &build(45, 600)), (minutes(33), shortened));
        for unreadable in ["", "null"] {
            assert_eq!(remaining(600, unreadable), (minutes(595), BuildTimeout::Unknown));
        }
    }
}
