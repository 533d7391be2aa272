//! Tells the board about many decisions with one write. Singly, the approvals of one request would
//! compete with each other for it.

use crate::Api;
use crate::error::ApiError;
use futures::lock::Mutex;
use futures::stream::{StreamExt, TryStreamExt, iter};
use run_control::order::{BoardClient, OrderError};
use run_model::board::{Board, News, View};
use run_model::origin::Origin;
use run_model::placement::Placement;
use run_model::run::lifecycle::{Event, Turn};
use run_store::states::RunStateError;
use std::sync::Arc;

/// The most decisions of a batch. If a request runs out of time, its earlier batches count.
pub(crate) const BATCH_SIZE: usize = 64;
/// How many estates are read or written at once.
pub(crate) const AT_ONCE: usize = 16;

pub(crate) struct Batch<'a> {
    client: &'a BoardClient<'a>,
    content: Mutex<Content>,
}

#[derive(Default)]
struct Content {
    board: Option<Arc<Board>>,
    news: Vec<News>,
    /// The runs whose states must then show their new place.
    approved: Vec<Origin>,
}

impl<'a> Batch<'a> {
    pub(crate) fn new(client: &'a BoardClient<'a>) -> Batch<'a> {
        Batch { client, content: Mutex::default() }
    }

    /// The board before all its decisions.
    pub(crate) async fn board(&self) -> Result<Arc<Board>, ApiError> {
        let mut content = self.content.lock().await;
        if let Some(board) = &content.board {
            return Ok(board.clone());
        }
        Ok(content.board.insert(Arc::new(self.client.open().await?)).clone())
    }

    pub(crate) async fn add(&self, news: News) {
        self.content.lock().await.news.push(news);
    }

    /// Adds the approval of a run's signed plan.
    pub(crate) async fn add_approval(&self, news: News, run: Origin) {
        let mut content = self.content.lock().await;
        content.news.push(news);
        content.approved.push(run);
    }
}

impl Api<'_> {
    pub(crate) async fn submit_batch(&self, batch: Batch<'_>) -> Result<(), OrderError> {
        let Content { news, approved, .. } = batch.content.into_inner();
        if news.is_empty() {
            return Ok(());
        }
        let board = batch.client.submit(&news).await?;
        let view = View::new(&board);
        let mut writes = Vec::new();
        for run in &approved {
            let placement = Placement::new(&view, &self.deployment, run);
            writes.extend(placement.map(|placement| self.record_turn(run, placement.turn)));
        }
        Ok(iter(writes).buffer_unordered(AT_ONCE).try_collect().await?)
    }

    /// Like [`Self::submit_batch`]. If other writers have kept the board busy until the request's
    /// time is over, the `results` of the batch's decisions say so.
    pub(crate) async fn submit_batch_in_time<T>(
        &self,
        batch: Batch<'_>,
        results: &mut [Result<T, ApiError>],
    ) -> Result<(), ApiError> {
        match self.submit_batch(batch).await {
            Err(OrderError::State(RunStateError::BoardContended)) => {
                for result in results.iter_mut().filter(|result| result.is_ok()) {
                    *result = Err(ApiError::OutOfTime);
                }
                Ok(())
            }
            submitted => Ok(submitted?),
        }
    }

    async fn record_turn(&self, run: &Origin, turn: Turn) -> Result<(), RunStateError> {
        match self.states.handle(&run.estate, &run.run, &Event::Placed(turn)).await {
            // The execution may already have ended the run.
            Ok(_) | Err(RunStateError::Ended { .. }) => Ok(()),
            Err(error) => Err(error),
        }
    }
}
