//! SIGINT and SIGTERM: the first lets changes in flight finish, and the second cancels them.

use crate::reporter::{Reporter, to_stderr};
use crate::terminal;
use engine_model::environment::stop::{Stop, StopLevel};
use rustix::process::Signal;
use std::sync::Arc;
use tokio::signal::unix::{SignalKind, signal};

/// The messages for the first and the second signal.
pub(crate) struct Words {
    first: &'static str,
    second: &'static str,
}

/// For commands that plan or apply.
pub(crate) const CHANGES: Words = Words {
    first: "\nInterrupt received.\nPlease wait for plumb to exit. Changes in flight will be finished and recorded, and no new ones will start.\nInterrupt again to cancel them.\n\nGracefully shutting down...\n",
    second: "\nTwo interrupts received. Cancelling the provider calls in flight and exiting. Plan again to check their results.\n",
};

/// For `plumb test`, whose resources are tracked only in memory.
pub(crate) const TESTS: Words = Words {
    first: "\nInterrupt received.\nPlease wait for plumb to exit. The current run block will finish, and test resources will be destroyed.\n\nGracefully shutting down...\n",
    second: "\nTwo interrupts received. Cancelling the provider calls in flight and exiting. Test resources are not destroyed.\n",
};

/// For `plumb query`, which changes nothing.
pub(crate) const QUERIES: Words = Words {
    first: "\nInterrupt received.\nPlease wait for plumb to exit. Queries in flight will finish, and no new ones will start.\n\nGracefully shutting down...\n",
    second: "\nTwo interrupts received. Exiting immediately.\n",
};

/// Turns each signal into a stop request, for the rest of the process's life.
pub(crate) fn listen(stop: Stop, reporter: Arc<Reporter>, words: Words) {
    tokio::spawn(async move {
        let (Ok(mut interrupt), Ok(mut terminate)) =
            (signal(SignalKind::interrupt()), signal(SignalKind::terminate()))
        else {
            return;
        };
        if let Ok(mut resumed) = signal(SignalKind::from_raw(Signal::CONT.as_raw())) {
            tokio::spawn(async move {
                while resumed.recv().await.is_some() {
                    terminal::continued();
                }
            });
        }
        loop {
            tokio::select! {
                _ = interrupt.recv() => {}
                _ = terminate.recv() => {}
            }
            match stop.request() {
                StopLevel::Hard => reporter.say(words.second),
                _ => reporter.say(words.first),
            }
        }
    });
}

/// Lets a command that holds Terraform's lock finish after one signal, so that it releases the lock. The second ends the process.
pub(crate) fn defer() {
    exit_at_second(
        Stop::new(),
        [
            "\nInterrupt received.\nPlease wait for plumb to finish and release Terraform's lock. Interrupt again to exit now.\n",
            "\nTwo interrupts received. Exiting immediately. Run the same command again to see whether the lock remains.\n",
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
    let (Ok(mut interrupt), Ok(mut terminate)) =
        (signal(SignalKind::interrupt()), signal(SignalKind::terminate()))
    else {
        return;
    };
    tokio::spawn(async move {
        for message in messages {
            tokio::select! {
                _ = interrupt.recv() => {}
                _ = terminate.recv() => {}
            }
            to_stderr(message);
            stop.request();
        }
        #[expect(clippy::exit, reason = "the command may be waiting for a request")]
        std::process::exit(1);
    });
}
