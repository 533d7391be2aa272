//! The outputs and resources on an estate's page.

use crate::error::ApiError;
use crate::{Api, ApiRequest};
use run_model::reference::EstateReference;
use run_store::inventory::{self, OutputSummary, ResourceStatus, ResourceSummary};
use views::page::{Inventory, Listing, ResourceRow};

impl Api<'_> {
    /// Each list is shown only to a user who has the permission for it.
    pub(super) async fn page_inventory(
        &self,
        request: &ApiRequest,
        estate: &EstateReference,
    ) -> Result<Inventory, ApiError> {
        let outputs = available(self.outputs(request, estate).await)?;
        let resources = available(self.resources(request, estate).await)?;
        Ok(Inventory {
            as_of: outputs.iter().chain(&resources).map(|inventory| inventory.updated).min(),
            unlisted_resources: resources
                .as_ref()
                .map_or(0, |inventory| inventory.total.saturating_sub(inventory.resources.len())),
            outputs: outputs.map_or_else(Listing::Unavailable, |inventory| {
                Listing::Items(inventory.outputs.into_iter().map(output).collect())
            }),
            resources: resources.map_or_else(Listing::Unavailable, |inventory| {
                Listing::Items(inventory.resources.into_iter().map(resource).collect())
            }),
        })
    }
}

/// An inventory, or the sentence to show in its place.
fn available(
    result: Result<Option<inventory::Inventory>, ApiError>,
) -> Result<Result<inventory::Inventory, String>, ApiError> {
    match result {
        Ok(inventory) => {
            Ok(inventory.ok_or_else(|| "These appear after the estate's next run.".to_owned()))
        }
        Err(ApiError::Forbidden { action, .. }) => {
            Ok(Err(format!("To see these, you need the \"{action}\" action on this estate.")))
        }
        Err(error) => Err(error),
    }
}

fn output(output: OutputSummary) -> (String, String) {
    let value = if output.sensitive {
        "(sensitive value)".to_owned()
    } else if output.omitted {
        "(too large to show)".to_owned()
    } else {
        format!("{:#}", output.value)
    };
    (output.name, value)
}

pub(super) fn status_warning(status: ResourceStatus) -> Option<&'static str> {
    match status {
        ResourceStatus::InDoubt => Some("in doubt"),
        ResourceStatus::Conflicting => Some("conflicting result"),
        ResourceStatus::Tainted => Some("tainted"),
        _ => None,
    }
}

fn resource(resource: ResourceSummary) -> ResourceRow {
    let warnings = status_warning(resource.status).into_iter().map(str::to_owned).collect();
    ResourceRow { address: resource.address, resource_type: resource.ty, warnings }
}
