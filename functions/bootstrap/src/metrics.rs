//! Step metrics in CloudWatch's embedded metric format: CloudWatch extracts them from a log line,
//! so they need no API call.
//!
//! They have no dimensions, because each dimension value is billed as a separate metric. The log
//! line still names the function and the estate.

use run_step::workload::Workload;
use serde_json::{Value, json};

/// The CloudWatch namespace.
const NAMESPACE: &str = "Plumbline";

/// The measurements of one step.
pub(crate) struct StepMetrics<'a> {
    /// The name of the Lambda function.
    pub(crate) function: &'a str,
    pub(crate) estate: &'a str,
    /// The kind of the step's response, or `unavailable` if it returned an error.
    pub(crate) answer: &'a str,
    /// The duration of the step.
    pub(crate) milliseconds: u64,
    /// The numbers of resources and of store requests.
    pub(crate) workload: Workload,
    /// The timestamp, in milliseconds since the epoch.
    pub(crate) at: i64,
}

impl StepMetrics<'_> {
    /// The log line in the embedded metric format.
    pub(crate) fn line(&self) -> Value {
        let is = |answer: &str| u8::from(self.answer == answer);
        json!({
            "_aws": {
                "Timestamp": self.at,
                "CloudWatchMetrics": [{
                    "Namespace": NAMESPACE,
                    "Dimensions": [[]],
                    "Metrics": [
                        {"Name": "Failed", "Unit": "Count"},
                        {"Name": "Rejected", "Unit": "Count"},
                        {"Name": "Continued", "Unit": "Count"},
                        {"Name": "Busy", "Unit": "Count"},
                        {"Name": "Unavailable", "Unit": "Count"},
                        {"Name": "Duration", "Unit": "Milliseconds"},
                        {"Name": "Resources", "Unit": "Count"},
                        {"Name": "StoreTrips", "Unit": "Count"},
                    ],
                }],
            },
            "function": self.function,
            "estate": self.estate,
            "answer": self.answer,
            "Duration": self.milliseconds,
            "Resources": self.workload.resources,
            "StoreTrips": self.workload.store_trips,
            "Failed": is("failed"),
            "Rejected": is("rejected"),
            "Continued": is("continue"),
            "Busy": is("busy"),
            "Unavailable": is("unavailable"),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::StepMetrics;

    #[test]
    fn every_metric_that_is_declared_has_a_value() {
        let metrics = StepMetrics {
            function: "plumbline-Plan",
            estate: "network",
            answer: "rejected",
            milliseconds: 12,
            workload: Default::default(),
            at: 1_000,
        };
        let line = metrics.line();
        let declared = &line["_aws"]["CloudWatchMetrics"][0];
        for metric in declared["Metrics"].as_array().unwrap() {
            assert!(line[metric["Name"].as_str().unwrap()].is_u64(), "{metric}");
        }
        assert_eq!((&line["Rejected"], &line["Failed"]), (&1.into(), &0.into()));
    }
}
