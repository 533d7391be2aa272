//! The fetch function: stores the source of a commit, with its modules, as one archive.

use bootstrap::{Failure, Function, observed};
use lambda_runtime::LambdaEvent;
use run_control::network::{module_network, repository_hosts};
use run_control::selection::WithWorkers;
use run_model::reference::{Answer, Invocation};
use std::process::ExitCode;
use std::sync::Arc;

fn main() -> ExitCode {
    bootstrap::serve(handle)
}

async fn handle(
    function: Arc<Function>,
    event: LambdaEvent<Invocation>,
) -> Result<WithWorkers<Answer>, Failure> {
    let run = event.payload.run.clone();
    let step = async {
        let hosts = repository_hosts(&function.environment, &function.aws().await).await?;
        let network = module_network(&function.environment);
        run_control::fetch::fetch(&function.environment, &hosts, &network, event.payload).await
    };
    let answer = observed(&event.context, &run, step).await?;
    Ok(WithWorkers::for_run(answer, &run, &function.environment))
}
