//! Reports the end of a run to the earlier commits that it has included.

use super::Outbox;
use super::carried::Carried;
use super::message::{Body, Message};
use crate::notify::Report;
use crate::notify::notifier::{Notifier, NotifyError};
use crate::notify::sweep_report::SweepReport;
use async_trait::async_trait;
use run_model::run::Run;

pub(super) struct CarriedNotifier {
    outbox: Outbox,
    carried: Carried,
}

impl CarriedNotifier {
    pub(super) fn for_run(outbox: &Outbox, state: &Run) -> Option<CarriedNotifier> {
        Some(CarriedNotifier { outbox: outbox.clone(), carried: Carried::from_run(state)? })
    }
}

#[async_trait]
impl Notifier for CarriedNotifier {
    async fn notify(&self, report: &Report) -> Result<(), NotifyError> {
        let message = Message {
            destination: self.carried.commit.repository.clone(),
            created: self.outbox.hosts.clock.seconds(),
            body: Body::Carried(Box::new(self.carried.clone())),
        };
        self.outbox.send(&message, self.outbox.retry_for(report.status)).await
    }

    async fn notify_of_sweep(&self, _report: &SweepReport) -> Result<(), NotifyError> {
        Ok(())
    }
}
