//! The fetch function: stores the source of a commit, with its modules, as one archive.

use bootstrap::{Function, Handled, conclude};
use lambda_runtime::LambdaEvent;
use run_control::network::{module_network, repository_hosts};
use run_control::selection::WithWorkers;
use run_model::reference::{Answer, Invocation};
use run_step::logging::{Outcome, Subject};
use std::process::ExitCode;
use std::sync::Arc;

fn main() -> ExitCode {
    bootstrap::serve(|payload: &Invocation| Subject::for_step("fetch", &payload.run), handle)
}

async fn handle(
    function: Arc<Function>,
    event: LambdaEvent<Invocation>,
) -> Handled<WithWorkers<Answer>> {
    let run = event.payload.run.clone();
    let step = async {
        let hosts = repository_hosts(&function.environment, &function.aws().await).await?;
        let network = module_network(&function.environment);
        run_control::fetch::fetch(&function.environment, &hosts, &network, event.payload).await
    };
    let (answer, outcome) = conclude(step.await, Outcome::from_answer);
    (answer.map(|answer| WithWorkers::for_run(answer, &run, &function.environment)), outcome)
}
