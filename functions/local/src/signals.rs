//! SIGINT and SIGTERM: the first lets changes in flight finish, and the second cancels them.
//! SIGTERM announces a kill, so it also cancels them by itself after a few seconds. SIGHUP counts
//! as SIGTERM, unless it is ignored.

use crate::reporter::{Reporter, to_stderr};
use crate::terminal;
use engine_model::environment::stop::{Stop, StopLevel};
use std::sync::Arc;
use std::time::Duration;
use tokio::signal::unix::{Signal as Listener, SignalKind, signal};

/// How long changes in flight may go on after SIGTERM. Docker kills a process after 10 seconds, and
/// Kubernetes after 30.
const GRACE: Duration = Duration::from_secs(5);

/// How long cancelled calls may go on after SIGHUP, which no kill or second signal follows. It is
/// long because a create that ignores cancellation can still finish and be recorded.
const UNATTENDED: Duration = Duration::from_secs(3600);

/// SIGINT, SIGTERM and SIGHUP.
pub(crate) struct Signals {
    interrupt: Listener,
    terminate: Listener,
    hangup: Option<Listener>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Received {
    Interrupt,
    Terminate,
    Hangup,
}

impl Signals {
    pub(crate) fn listen() -> std::io::Result<Signals> {
        let interrupt = signal(SignalKind::interrupt())?;
        let terminate = signal(SignalKind::terminate())?;
        let hangup = (!operating_system::ignores_hangup()).then(|| signal(SignalKind::hangup()));
        Ok(Signals { interrupt, terminate, hangup: hangup.transpose()? })
    }

    pub(crate) async fn next(&mut self) -> Received {
        let received = tokio::select! {
            biased;
            _ = self.interrupt.recv() => Received::Interrupt,
            _ = self.terminate.recv() => Received::Terminate,
            Some(()) = async { self.hangup.as_mut()?.recv().await } => Received::Hangup,
        };
        if received != Received::Interrupt {
            // Both the shell and the system report one hang-up, and systemd sends SIGHUP right
            // after SIGTERM. Neither is a second request. The signal's handler stays installed.
            self.hangup = None;
        }
        received
    }

    /// Waits for the signal after `first`, or for the time limit after a hang-up. Calls `cancel` if
    /// the grace period ends before.
    pub(crate) async fn next_after(&mut self, first: Received, cancel: impl FnOnce()) {
        tokio::select! {
            biased;
            _ = self.next() => {}
            () = escalate(first, cancel, tokio::time::sleep) => {}
        }
    }
}

/// Takes the steps that follow a single signal. Returns when the calls are to be abandoned.
async fn escalate<F: Future<Output = ()>>(
    first: Received,
    cancel: impl FnOnce(),
    mut sleep: impl FnMut(Duration) -> F,
) {
    if first != Received::Interrupt {
        sleep(GRACE).await;
        cancel();
    }
    if first == Received::Hangup {
        sleep(UNATTENDED).await;
    } else {
        std::future::pending::<()>().await;
    }
}

/// The messages for the first and the second signal.
pub(crate) struct Words {
    first: &'static str,
    /// For the end of SIGTERM's grace period, if that cancels anything.
    cancelling: Option<&'static str>,
    second: &'static str,
}

/// For commands that plan or apply.
pub(crate) const CHANGES: Words = Words {
    first: "\nInterrupt received.\nPlease wait for plumb to exit. Changes in flight will be finished and recorded, and no new ones will start.\nInterrupt again to cancel them.\n\nGracefully shutting down...\n",
    cancelling: Some(
        "\nSIGTERM announces a kill. Cancelling the provider calls in flight, and recording what they return.\n",
    ),
    second: "\nTwo interrupts received. Cancelling the provider calls in flight and exiting. Plan again to check their results.\n",
};

/// For `plumb test`, whose resources are tracked only in memory.
pub(crate) const TESTS: Words = Words {
    first: "\nInterrupt received.\nPlease wait for plumb to exit. The current run block will finish, and test resources will be destroyed.\n\nGracefully shutting down...\n",
    cancelling: None,
    second: "\nTwo interrupts received. Cancelling the provider calls in flight and exiting. Test resources are not destroyed.\n",
};

/// For `plumb query`, which changes nothing.
pub(crate) const QUERIES: Words = Words {
    first: "\nInterrupt received.\nPlease wait for plumb to exit. Queries in flight will finish, and no new ones will start.\n\nGracefully shutting down...\n",
    cancelling: None,
    second: "\nTwo interrupts received. Exiting immediately.\n",
};

/// Turns each signal into a stop request, for the rest of the process's life.
pub(crate) fn listen(stop: Stop, reporter: Arc<Reporter>, words: Words) {
    tokio::spawn(async move {
        let Ok(mut signals) = Signals::listen() else { return };
        let request = || match stop.request() {
            StopLevel::Hard => reporter.say(words.second),
            _ => reporter.say(words.first),
        };
        let first = signals.next().await;
        terminal::interrupted();
        request();
        let cancel = || {
            if let Some(cancelling) = words.cancelling {
                reporter.say(cancelling);
                stop.cancel_changes();
            }
        };
        signals.next_after(first, cancel).await;
        loop {
            request();
            signals.next().await;
        }
    });
}

/// Lets a command that holds Terraform's lock finish after one signal, so that it releases the
/// lock. The second ends the process.
pub(crate) fn defer() {
    exit_at_second(
        Stop::new(),
        [
            "\nInterrupt received.\nPlease wait for plumb to finish and release Terraform's lock. Interrupt again to exit now.\n",
            "\nTwo interrupts received. Exiting immediately. Run the same command again to see whether the lock remains.\n",
        ],
    );
}

/// Lets an edit of many records finish after one signal. The second ends the process.
pub(crate) fn finish_edit() {
    exit_at_second(
        Stop::new(),
        [
            "\nInterrupt received.\nPlease wait for plumb to finish the edit. Interrupt again to exit now.\n",
            "\nTwo interrupts received. Exiting immediately. To finish the edit, run the same command again.\n",
        ],
    );
}

/// Lets a trial delete its objects after one signal. The second ends the process.
pub(crate) fn stop_trial(stop: Stop) {
    exit_at_second(
        stop,
        [
            "\nInterrupt received.\nPlease wait for plumb to cancel the trial's runs and delete its objects. Interrupt again to exit now.\n",
            "\nTwo interrupts received. Exiting immediately. The next trial deletes what this one has left.\n",
        ],
    );
}

fn exit_at_second(stop: Stop, messages: [&'static str; 2]) {
    let Ok(mut signals) = Signals::listen() else { return };
    tokio::spawn(async move {
        for message in messages {
            signals.next().await;
            to_stderr(message);
            stop.request();
        }
        #[expect(clippy::exit, reason = "the command may be waiting for a request")]
        std::process::exit(1);
    });
}

#[cfg(test)]
mod tests {
    use super::{Received, escalate};
    use futures::FutureExt;

    #[test]
    fn only_a_hangup_abandons_calls_without_a_second_signal() {
        for (first, cancels, abandons) in [
            (Received::Interrupt, false, false),
            (Received::Terminate, true, false),
            (Received::Hangup, true, true),
        ] {
            let mut cancelled = false;
            let steps = escalate(first, || cancelled = true, |_| std::future::ready(()));
            assert_eq!(steps.now_or_never().is_some(), abandons);
            assert_eq!(cancelled, cancels);
        }
    }
}
