//! Checks that runs will get the tools in `deployment.toml`. None is stored, unpacked or run.

use super::findings::{Area, Findings};
use super::target::Target;
use crate::session::Session;
use backends::error::sentence;
use engine_model::record_format::key::EstateName;
use run_control::fetch::module_installation::ModuleNetwork;
use run_control::fetch::tool_installation;
use run_model::deployment::ToolLocation;
use run_step::environment::tools::ToolError;
use std::collections::BTreeMap;
use std::time::Duration;

const AREA: Area = Area::Tools;
const TIMEOUT: Duration = Duration::from_secs(60);

pub(super) async fn check(session: &Session, target: &Target, findings: &mut Findings) {
    let used = target
        .deployment
        .estates
        .keys()
        .filter_map(|name| EstateName::new(name).ok())
        .flat_map(|estate| target.deployment.tools_of(&estate));
    let tools: BTreeMap<_, _> =
        used.map(|(tool, location)| (tool.name.clone(), (tool, location))).collect();
    let network = ModuleNetwork::remote(session.https(TIMEOUT));
    for (name, (tool, location)) in tools {
        let result = match tool_installation::is_mirrored(&*target.mirror, &tool).await {
            Ok(true) => Ok("is in the mirror"),
            Ok(false) if target.bucket.is_some() && matches!(location, ToolLocation::File(_)) => {
                let message = format!(
                    "The tool {name} was not checked, because its url is a file of the fetch function."
                );
                findings.skip(
                    AREA,
                    message,
                    "Check that the function has that file, or use an https:// URL.",
                );
                continue;
            }
            Ok(false) => {
                let archive = tool_installation::download_verified(&network, &tool, location).await;
                archive.map(|_| "can be downloaded, and matches its sha256")
            }
            Err(error) => Err(error),
        };
        match result {
            Ok(state) => findings.pass(AREA, format!("The tool {name} {state}.")),
            Err(error @ ToolError::Unavailable { .. }) => {
                findings.skip(AREA, sentence(&error.to_string()), "Run this command again later.");
            }
            Err(error) => {
                let fix = format!("Correct [tools.{name}] in deployment.toml.");
                findings.fail(AREA, sentence(&error.to_string()), fix);
            }
        }
    }
}
