//! Reads objects before the walk reaches them. A refresh needs only the object's record and its
//! configured provider.
//!
//! Only the refreshes of [cloud providers](is_cloud_provider) start early. Those of others may
//! depend on their order: refreshing an `archive_file` writes a file that the next one may read.
//!
//! A read's result and its diagnostics are kept until the walk asks for them, so the plan is the
//! same as if the walk had made the read. The walk does make it if no result is there: for deposed
//! and imported objects, after a failure, and with a parallelism of 1.

use engine_evaluate::evaluation::provider_meta::running_at;
use engine_evaluate::evaluation::{EvalContext, Permit};
use engine_evaluate::graph::vertex::Vertex;
use engine_evaluate::graph::{Graph, Walked};
use engine_evaluate::objects::codec::{Decoded, upgrade};
use engine_evaluate::objects::read::{ReadResult, read_object};
use engine_evaluate::provider::concurrency::is_cloud_provider;
use engine_evaluate::provider::schemas::resource_schema;
use engine_model::environment::hooks::HookObject;
use engine_model::hashing::HashMap;
use engine_model::object::Object;
use engine_model::state::InstanceState;
use std::collections::VecDeque;
use std::collections::hash_map::Entry;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use values::address::{ProviderConfigAddress, ResourceInstance, ResourceMode};
use values::remedy;

/// The refresh of one instance's current object.
pub(super) struct Refresh {
    address: ResourceInstance,
    provider: ProviderConfigAddress,
    start: Start,
}

/// The object that the provider is given.
pub(super) enum Start {
    /// The recorded one, which the provider upgrades first.
    Recorded(Arc<InstanceState>),
    /// The one that a plan read.
    Seen(Box<Object>),
}

/// The responses to a refresh that the walk has not used yet.
#[derive(Default)]
struct Responses {
    upgraded: Option<Decoded>,
    read: Option<ReadResult>,
}

enum Progress {
    Queued(oneshot::Receiver<Box<Responses>>),
    Awaited,
    Done(Box<Responses>),
}

type Queued = (Refresh, oneshot::Sender<Box<Responses>>);

/// Refreshes queue by provider configuration and resource type, because limits and windows differ
/// by those.
type Lane = (ProviderConfigAddress, Arc<str>);

/// The early reads of one walk.
pub(crate) struct EarlyReads {
    shared: Arc<Shared>,
    /// One task for each lane that is not empty.
    lanes: Mutex<JoinSet<()>>,
}

struct Shared {
    context: Arc<EvalContext>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// Refreshes whose provider block is not configured yet, each with whether it follows a
    /// [local effect](has_local_effects).
    unconfigured: HashMap<ProviderConfigAddress, Vec<(Refresh, bool)>>,
    /// Refreshes that wait only for local effects.
    held: Vec<Refresh>,
    /// The vertices with local effects that have not finished.
    effects_left: usize,
    queues: HashMap<Lane, VecDeque<Queued>>,
    progress: HashMap<ResourceInstance, Progress>,
}

/// Whether a vertex may prepare this machine for later reads, for example by opening a tunnel or by
/// logging in.
fn has_local_effects(context: &EvalContext, vertex: &Vertex) -> bool {
    let Vertex::Resource(resource) = vertex else { return false };
    matches!(resource.resource.mode, ResourceMode::Data | ResourceMode::Ephemeral)
        && context.configuration.provider_for(resource).is_some_and(|address| {
            !address.provider.is_builtin() && !is_cloud_provider(&address.provider)
        })
}

impl EarlyReads {
    pub(super) fn new(context: Arc<EvalContext>) -> EarlyReads {
        let shared = Arc::new(Shared { context, state: Mutex::default() });
        EarlyReads { shared, lanes: Mutex::default() }
    }

    /// Registers the refreshes that a walk of `graph` will need. Each starts when its provider is
    /// configured. One whose resource depends on a local effect also waits until those are all
    /// done, or until the walk reaches it.
    pub(super) fn expect(&self, graph: &Graph<Vertex>, refreshes: Vec<Refresh>) {
        if refreshes.is_empty() {
            return;
        }
        let context = &self.shared.context;
        let effects: Vec<_> =
            graph.ids().filter(|id| has_local_effects(context, graph.vertex(*id))).collect();
        let mut state = self.shared.state();
        state.effects_left = effects.len();
        let follows_effect = graph.depending(effects);
        for refresh in refreshes {
            if let Some(id) = graph.id(&Vertex::Resource(refresh.address.config())) {
                let waiting = state.unconfigured.entry(refresh.provider.without_key()).or_default();
                waiting.push((refresh, follows_effect[id.index()]));
            }
        }
    }

    /// Starts the refreshes that waited for a vertex. After a failure the walk may never reach
    /// them, so all are withdrawn.
    pub(super) fn visited(&self, vertex: &Vertex, walked: Walked) {
        let mut ready = Vec::new();
        match vertex {
            _ if walked == Walked::Failed => {
                let mut state = self.shared.state();
                state.unconfigured.clear();
                state.held.clear();
                for queue in state.queues.values_mut() {
                    queue.clear();
                }
            }
            Vertex::Provider(address) => {
                let mut state = self.shared.state();
                for (refresh, follows) in state.unconfigured.remove(address).unwrap_or_default() {
                    if follows && state.effects_left > 0 {
                        state.held.push(refresh);
                    } else {
                        ready.push(refresh);
                    }
                }
            }
            vertex if has_local_effects(&self.shared.context, vertex) => {
                let mut state = self.shared.state();
                state.effects_left = state.effects_left.saturating_sub(1);
                if state.effects_left == 0 {
                    ready.append(&mut state.held);
                }
            }
            _ => {}
        }
        for refresh in ready {
            self.start(refresh);
        }
    }

    /// Queues a refresh whose provider is configured, unless it was queued before.
    pub(super) fn start(&self, refresh: Refresh) {
        if self.shared.context.environment.parallelism <= 1 {
            return;
        }
        let mut guard = self.shared.state();
        let state = &mut *guard;
        let Entry::Vacant(progress) = state.progress.entry(refresh.address.clone()) else { return };
        let (sender, receiver) = oneshot::channel();
        progress.insert(Progress::Queued(receiver));
        let lane = (refresh.provider.clone(), refresh.address.resource.ty.clone());
        let queue = state.queues.entry(lane.clone()).or_insert_with(|| {
            let draining = remedy::scope(remedy::current(), self.shared.clone().drain(lane));
            let mut lanes = lock(&self.lanes);
            while lanes.try_join_next().is_some() {}
            lanes.spawn(draining);
            VecDeque::new()
        });
        queue.push_back((refresh, sender));
    }

    /// Waits until an instance's refresh is done, and then for a permit to plan the instance.
    /// `reads` counts all objects that planning it reads. `None` if the walk is stopping.
    ///
    /// The caller must hold no permit, because the refresh may need one.
    pub(super) async fn turn(
        &self,
        address: &ResourceInstance,
        provider: &ProviderConfigAddress,
        refresh: Option<Refresh>,
        reads: usize,
    ) -> Option<Permit> {
        let mut done = 0;
        if let Some(refresh) = refresh {
            self.start(refresh);
            done = usize::from(self.await_responses(address).await);
        }
        let context = &self.shared.context;
        let permit = if reads > done {
            context.permit_to_call(&provider.provider, &address.resource.ty).await?
        } else {
            context.permit().await?
        };
        if context.stop.is_stopping() || context.has_too_many_instances() {
            return None;
        }
        Some(permit)
    }

    /// Returns whether there are any.
    async fn await_responses(&self, address: &ResourceInstance) -> bool {
        let awaited = |progress: &mut Progress| std::mem::replace(progress, Progress::Awaited);
        let progress = self.shared.state().progress.get_mut(address).map(awaited);
        let Some(Progress::Queued(receiver)) = progress else { return false };
        let Ok(responses) = receiver.await else { return false };
        self.shared.state().progress.insert(address.clone(), Progress::Done(responses));
        true
    }

    pub(super) fn take_upgraded(&self, address: &ResourceInstance) -> Option<Decoded> {
        self.take(address, |responses| responses.upgraded.take())
    }

    pub(super) fn take_read(&self, address: &ResourceInstance) -> Option<ReadResult> {
        self.take(address, |responses| responses.read.take())
    }

    fn take<T>(
        &self,
        address: &ResourceInstance,
        part: impl FnOnce(&mut Responses) -> Option<T>,
    ) -> Option<T> {
        match self.shared.state().progress.get_mut(address)? {
            Progress::Done(responses) => part(responses),
            Progress::Queued(_) | Progress::Awaited => None,
        }
    }

    /// Abandons the reads that a finished walk did not need.
    pub(super) fn abandon(&self) {
        lock(&self.lanes).abort_all();
        *self.shared.state() = State::default();
    }
}

impl Shared {
    fn state(&self) -> MutexGuard<'_, State> {
        lock(&self.state)
    }

    /// Starts a lane's refreshes as permits allow, and removes the lane when it is empty.
    async fn drain(self: Arc<Self>, lane: Lane) {
        let mut running = JoinSet::new();
        while self.has_queued(&lane) {
            let permit = self.context.permit_to_refresh(&lane.0, &lane.1).await;
            let next = self.state().queues.get_mut(&lane).and_then(VecDeque::pop_front);
            // Dropping a refresh leaves it to the walk.
            if self.context.stop.is_stopping() {
                continue;
            }
            let Some(((refresh, sender), permit)) = next.zip(permit) else { continue };
            let context = self.context.clone();
            running.spawn(remedy::scope(remedy::current(), async move {
                if let Some(responses) = refresh.run(&context, permit).await {
                    let _ = sender.send(Box::new(responses));
                }
            }));
            while running.try_join_next().is_some() {}
            // Let the other lanes ask for their share.
            tokio::task::yield_now().await;
        }
        while running.join_next().await.is_some() {}
    }

    fn has_queued(&self, lane: &Lane) -> bool {
        let mut state = self.state();
        let is_empty = state.queues.get(lane).is_none_or(VecDeque::is_empty);
        if is_empty {
            state.queues.remove(lane);
        }
        !is_empty
    }
}

impl Refresh {
    /// `None` if the provider's refreshes do not start early.
    pub(super) fn new(
        address: &ResourceInstance,
        provider: &ProviderConfigAddress,
        start: impl FnOnce() -> Start,
    ) -> Option<Refresh> {
        let new =
            || Refresh { address: address.clone(), provider: provider.clone(), start: start() };
        is_cloud_provider(&provider.provider).then(new)
    }

    /// `None` if the provider or the type is missing, which the walk reports.
    async fn run(self, context: &EvalContext, permit: Permit) -> Option<Responses> {
        let Refresh { address, provider, start } = &self;
        let schemas = context.pool.schema(&provider.provider)?;
        let schema = resource_schema(&schemas, ResourceMode::Managed, &address.resource.ty)?;
        let provider = running_at(context, provider, address)?;
        let mut responses = Responses::default();
        let prior = match start {
            Start::Seen(object) => Some(&**object),
            Start::Recorded(instance) => {
                let upgraded =
                    upgrade(&*provider, schema, address, instance.current.as_ref()?).await;
                responses.upgraded.insert(upgraded).as_ref().ok().map(|(object, _)| object)
            }
        };
        let Some(prior) = prior else { return Some(responses) };
        let object = HookObject { address, deposed: None };
        let read = read_object(context, &*provider, schema, &object, prior).await;
        if matches!(read, Ok((Some(_), _))) {
            permit.found();
        }
        Some(Responses { read: Some(read), ..responses })
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
