//! Dispatches each vertex of the apply graph to the code for its kind.

use super::{ApplyWalk, actions, change, deletion, resource};
use engine_evaluate::ephemeral;
use engine_evaluate::evaluation::named_values::named_value;
use engine_evaluate::evaluation::{declared_action, evaluating};
use engine_evaluate::graph::vertex::Vertex;
use engine_evaluate::graph::{Visit, Walked};
use std::sync::Arc;
use values::address::ResourceMode;

pub(super) fn visit(walk: Arc<ApplyWalk>, vertex: Vertex) -> Visit {
    Box::pin(async move {
        let walked = visit_vertex(walk.clone(), vertex.clone()).await;
        let walked = if walk.store_impure_inputs().await { walked } else { Walked::Failed };
        if let Some(pausing) = &walk.pausing {
            pausing.ended(&vertex, walked);
        }
        walked
    })
}

async fn visit_vertex(walk: Arc<ApplyWalk>, vertex: Vertex) -> Walked {
    match vertex {
        Vertex::Join(_) | Vertex::Keyed(..) | Vertex::Settled | Vertex::SplitGroupsEnded => {
            Walked::Done
        }
        Vertex::Retire(address) => {
            if let Some(parents) = &walk.parents {
                Box::pin(parents.read_again(&walk)).await;
                parents.provider_stops(&address);
            }
            walk.context.pool.retire(&address).await;
            Walked::Done
        }
        Vertex::Close(resource) => {
            if let Some(parents) = &walk.parents {
                Box::pin(parents.read_again(&walk)).await;
            }
            ephemeral::close(&walk.context, &resource).await
        }
        _ if !walk.may_begin() => Walked::Failed,
        Vertex::Change(address) | Vertex::Destroy(address, _) if walk.is_unmoved(&address) => {
            Walked::Failed
        }
        Vertex::Provider(address) => {
            let walked = match &walk.fresh_inputs {
                Some(inputs) => Box::pin(inputs.configure(&walk.context, &address)).await,
                None => {
                    engine_evaluate::evaluation::provider_configuration::provider(
                        &walk.context,
                        &address,
                    )
                    .await
                }
            };
            if walked == Walked::Done
                && let Some(parents) = &walk.parents
            {
                parents.provider_started(&address);
            }
            // Keep the apply resumable: a provider failure here must not abandon work that an
            // earlier invocation started.
            if matches!(walked, Walked::Failed) && walk.members.resumed().is_some() {
                walk.leave();
            }
            walked
        }
        Vertex::Action(action) => declared_action::visit(&walk.context, &action).await,
        Vertex::InvokedAfter(resource) => Box::pin(actions::visit_after(walk, resource)).await,
        Vertex::InvokedAfterDeletion(resource) => {
            Box::pin(actions::visit_after_deletion(walk, resource)).await
        }
        Vertex::Invoked(action) => Box::pin(actions::visit(walk, action)).await,
        Vertex::Expansion(resource) => resource::expand(walk, resource).await,
        Vertex::Resource(resource) if resource.resource.mode == ResourceMode::Ephemeral => {
            let walked = match &walk.fresh_inputs {
                Some(inputs) => Box::pin(inputs.open(&walk.context, &resource)).await,
                None => ephemeral::open(&walk.context, &resource).await,
            };
            // Keep the apply resumable: a failure here must not abandon work that an earlier
            // invocation started.
            if matches!(walked, Walked::Failed) && walk.members.resumed().is_some() {
                walk.leave();
            }
            walked
        }
        Vertex::Resource(resource) => resource::finish(walk, resource).await,
        Vertex::Change(address) if Box::pin(walk.has_lost_file(&address)).await => Walked::Failed,
        Vertex::Change(address) => change::visit(walk, address).await,
        Vertex::Destroy(address, deposed) => deletion::visit(walk, address, deposed).await,
        vertex => evaluating(move || named_value(&walk.context, &vertex)).await,
    }
}
