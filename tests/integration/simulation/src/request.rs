//! A request from a simulated process: its sender, its progress, and how its response is delivered.

use crate::process_id::ProcessId;
use crate::world::World;
use std::time::Duration;
use tokio::sync::oneshot;

/// The kind of a request, which decides the faults that it can suffer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Changes nothing.
    Read,
    /// A conditional write to the store. It may be delayed or repeated, and its condition is
    /// checked when it arrives.
    Write,
    /// A provider call that changes a remote object. It takes effect within
    /// [`World::longest_call`], or never.
    Call,
}

/// A pending request of a process.
pub(crate) struct Request {
    pub(crate) process: ProcessId,
    pub(crate) kind: Kind,
    pub(crate) what: String,
    pub(crate) stage: Stage,
    pub(crate) not_before: Duration,
    /// The latest time at which a provider call can take effect.
    pub(crate) lands_by: Duration,
    pub(crate) delayed: bool,
    pub(crate) again: bool,
    pub(crate) exchange: Box<dyn Exchange>,
}

impl Request {
    /// Whether it is a provider call whose sender is still waiting for the response.
    pub(crate) fn is_awaited_call(&self) -> bool {
        self.kind == Kind::Call && self.stage != Stage::Forgotten
    }
}

/// The progress of a request.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stage {
    /// In transit, and its sender is waiting.
    Sent,
    /// In transit, and its sender has given up or died.
    Forgotten,
    /// Performed, and its response is in transit.
    Answered,
}

/// A request and the channel for its response, with their types erased.
pub(crate) trait Exchange: Send {
    /// Performs the request, and returns a short description for the trace.
    fn perform(&mut self, world: &mut World) -> String;
    /// Delivers the response to the sender.
    fn answer(&mut self, world: &mut World);
    /// Makes the request fail for its sender, as if no response had arrived.
    fn lose(&mut self);
}

/// An `Exchange` made of closures. `perform` has the effect, `answer` builds the response, and
/// `lost` is returned if the response is lost.
pub(crate) struct Typed<E, T, P, A> {
    perform: P,
    answer: Option<A>,
    effect: Option<E>,
    lost: Option<T>,
    sender: Option<oneshot::Sender<T>>,
}

impl<E, T, P, A> Typed<E, T, P, A> {
    pub(crate) fn new(perform: P, answer: A, lost: T, sender: oneshot::Sender<T>) -> Self {
        let answer = Some(answer);
        let lost = Some(lost);
        let sender = Some(sender);
        Self { perform, answer, effect: None, lost, sender }
    }
}

impl<E, T, P, A> Exchange for Typed<E, T, P, A>
where
    E: Send,
    T: Send,
    P: FnMut(&mut World) -> (E, String) + Send,
    A: FnOnce(E, &mut World) -> T + Send,
{
    fn perform(&mut self, world: &mut World) -> String {
        let (effect, words) = (self.perform)(world);
        self.effect = Some(effect);
        words
    }
    fn answer(&mut self, world: &mut World) {
        if let (Some(sender), Some(answer), Some(effect)) =
            (self.sender.take(), self.answer.take(), self.effect.take())
        {
            // Sending fails if the process is gone, which is fine.
            let _ = sender.send(answer(effect, world));
        }
    }
    fn lose(&mut self) {
        if let (Some(sender), Some(lost)) = (self.sender.take(), self.lost.take()) {
            let _ = sender.send(lost);
        }
    }
}
