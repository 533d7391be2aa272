//! Makes a deployment's first board.

use run_model::board::Board;
use run_model::deployment::Deployment;
use run_step::environment::function::FunctionEnvironment;
use run_store::states::{RunStateError, RunStates};

pub(super) async fn first_board(
    _environment: &FunctionEnvironment,
    _states: &RunStates,
    _deployment: &Deployment,
) -> Result<Board, RunStateError> {
    Ok(Board::default())
}
