//! Divides confirmed plans into requests, and repeats those that the API had no time for.

use run_api::responses::RefusedPlan;
use serde_json::{Value, json};

/// The most plans of one request. The API reads all of them before it approves a final plan, so a
/// much larger request could run out of time without approving any.
const BATCH: usize = 200;

pub(super) struct ConfirmedPlan {
    /// The plan as a request names it.
    pub(super) body: Value,
    pub(super) is_early: bool,
}

pub(super) struct Batches {
    unsent: Vec<Value>,
    /// The plans of the last request.
    sent: Vec<Value>,
}

impl Batches {
    pub(super) fn new(mut plans: Vec<ConfirmedPlan>) -> Batches {
        // An early plan is replaced once the runs before it have applied, so it must go first.
        // Within one request, the API ensures that.
        if plans.len() > BATCH {
            plans.sort_by_key(|plan| !plan.is_early);
        }
        Batches { unsent: plans.into_iter().map(|plan| plan.body).collect(), sent: Vec::new() }
    }

    pub(super) fn next_request(&mut self) -> Option<Value> {
        let count = self.unsent.len().min(BATCH);
        self.sent = self.unsent.drain(..count).collect();
        (count > 0).then(|| json!({"plans": self.sent}))
    }

    /// Takes the last request's refusals, and returns the final ones. If it has reached no plan,
    /// all are final, so that the requests come to an end.
    pub(super) fn settle(&mut self, mut refused: Vec<RefusedPlan>) -> Vec<RefusedPlan> {
        let mut again = self.sent.clone();
        again.retain(|plan| {
            refused.iter().any(|refusal| refusal.out_of_time && plan["run"] == refusal.run)
        });
        if again.len() < self.sent.len() {
            refused.retain(|refusal| !refusal.out_of_time);
            self.unsent.splice(0..0, again);
        }
        refused
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_plan_is_decided_once_and_early_plans_go_first() {
        for reached in [0, 70, BATCH] {
            let plan = |run: usize| ConfirmedPlan {
                body: json!({"run": run.to_string()}),
                is_early: run >= 1_000,
            };
            let mut batches = Batches::new((0..1_100).map(plan).collect());
            let mut decided = Vec::<usize>::new();
            let mut refusals = Vec::new();
            while let Some(request) = batches.next_request() {
                let mut refused = Vec::new();
                for (index, plan) in request["plans"].as_array().unwrap().iter().enumerate() {
                    let run = plan["run"].as_str().unwrap().to_owned();
                    let error = if index < reached {
                        decided.push(run.parse().unwrap());
                        (run == "7").then_some("its plan has changed")
                    } else {
                        Some("no time")
                    };
                    if let Some(error) = error.map(str::to_owned) {
                        let out_of_time = index >= reached;
                        refused.push(RefusedPlan {
                            estate: String::new(),
                            run,
                            error,
                            out_of_time,
                        });
                    }
                }
                refusals.extend(batches.settle(refused).into_iter().map(|refusal| refusal.run));
            }
            if reached == 0 {
                assert_eq!(refusals.len(), 1_100);
            } else {
                assert_eq!(decided, Vec::from_iter((1_000..1_100).chain(0..1_000)));
                assert_eq!(refusals, ["7"]);
            }
        }
    }
}
