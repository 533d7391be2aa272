//! What `validate` and `apply` need to know about how the checkout was prepared for planning: its
//! tools, deleted files and Terragrunt settings. This is stored with the files that planning wrote.

use crate::outside_files::OutsideFiles;
use crate::terragrunt::Unit;
use crate::written_links::WrittenLinks;

use run_model::deployment::Tool;
use run_step::error::StepError;
use serde::{Deserialize, Serialize};

const FORMAT: u32 = 1;
/// A program that cannot restore links refuses this format, instead of applying without them.
const FORMAT_WITH_LINKS: u32 = 2;

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Preparation {
    /// The tools that the plan was made with. A later edit of `deployment.toml` does not change
    /// them.
    pub(crate) tools: Vec<Tool>,
    /// The files of the source archive that were deleted.
    pub(crate) removed: Vec<String>,
    pub(crate) unit: Option<Unit>,
    pub(crate) outside: OutsideFiles,
}

#[derive(Serialize, Deserialize)]
struct Versioned<P> {
    format: u32,
    preparation: P,
    #[serde(default, skip_serializing_if = "WrittenLinks::is_empty")]
    links: WrittenLinks,
}

impl Preparation {
    pub(crate) fn to_json(&self, links: WrittenLinks) -> Result<Vec<u8>, StepError> {
        let format = if links.is_empty() { FORMAT } else { FORMAT_WITH_LINKS };
        serde_json::to_vec(&Versioned { format, preparation: self, links })
            .map_err(|error| StepError::Machine { what: "the preparation", source: error.into() })
    }

    pub(crate) fn parse(json: &[u8]) -> Result<(Preparation, WrittenLinks), StepError> {
        match serde_json::from_slice(json) {
            Ok(Versioned { format: FORMAT | FORMAT_WITH_LINKS, preparation, links }) => {
                Ok((preparation, links))
            }
            _ => Err(StepError::Preparation(
                "the plan was prepared by a newer version of Plumbline. Start a new run".to_owned(),
            )),
        }
    }
}
