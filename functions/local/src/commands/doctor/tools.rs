//! Checks that runs will get the tools in `deployment.toml`, and that those have the programs that
//! Lambda lacks. No tool is stored or run.

use super::findings::{Area, Findings, Outcome};
use super::programs::Programs;
use super::target::Target;
use crate::session::Session;
use backends::error::sentence;
use bytes::Bytes;
use engine_model::record_format::key::EstateName;
use run_control::fetch::module_installation::ModuleNetwork;
use run_control::fetch::tool_installation;
use run_model::deployment::{Tool, ToolLocation};
use run_step::environment::tools::{self, ToolError};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

const AREA: Area = Area::Tools;
const TIMEOUT: Duration = Duration::from_secs(60);

/// The programs of each tool whose archive was read, by the tool's name.
type Contents = BTreeMap<String, BTreeSet<String>>;

/// `needed` has, by estate, the programs that only a tool can supply.
pub(super) async fn check(
    session: &Session,
    target: &Target,
    mut needed: BTreeMap<String, Programs>,
    findings: &mut Findings,
) {
    let mut used = BTreeMap::new();
    let mut to_unpack = BTreeSet::new();
    for estate in target.deployment.estates.keys() {
        let tools = tools_of(target, estate);
        if let Some(programs) = needed.get_mut(estate) {
            programs.retain(|program, _| !tools.iter().any(|(tool, _)| tool.name == *program));
            if !programs.is_empty() {
                to_unpack.extend(tools.iter().map(|(tool, _)| tool.name.clone()));
            }
        }
        used.extend(
            tools.into_iter().map(|(tool, location)| (tool.name.clone(), (tool, location))),
        );
    }
    let network = ModuleNetwork::remote(session.https(TIMEOUT));
    let mut contents = Contents::new();
    for (name, (tool, location)) in used {
        let check = ToolCheck { target, network: &network, tool: &tool, location };
        match check.run(to_unpack.contains(&name), findings).await {
            Ok(programs) => contents.extend(programs.map(|programs| (name, programs))),
            Err(error @ ToolError::Unavailable { .. }) => {
                findings.skip(AREA, sentence(&error.to_string()), "Run this command again later.");
            }
            Err(error) => {
                let fix = format!("Correct [tools.{name}] in deployment.toml.");
                findings.fail(AREA, sentence(&error.to_string()), fix);
            }
        }
    }
    for (estate, programs) in &needed {
        report_missing(target, estate, programs, &contents, findings);
    }
}

fn tools_of<'t>(target: &'t Target, estate: &str) -> Vec<(Tool, &'t ToolLocation)> {
    EstateName::new(estate).map(|name| target.deployment.tools_of(&name)).unwrap_or_default()
}

struct ToolCheck<'a> {
    target: &'a Target,
    network: &'a ModuleNetwork,
    tool: &'a Tool,
    location: &'a ToolLocation,
}

impl ToolCheck<'_> {
    /// With `lists_programs`, returns the tool's programs if its archive can be read.
    async fn run(
        &self,
        lists_programs: bool,
        findings: &mut Findings,
    ) -> Result<Option<BTreeSet<String>>, ToolError> {
        let ToolCheck { target, network, tool, location } = *self;
        let name = &tool.name;
        let archive: Option<Bytes>;
        let state;
        if tool_installation::is_mirrored(&*target.mirror, tool).await? {
            let key = tools::mirror_key(&tool.sha256)?;
            archive = if lists_programs { target.mirror.get(&key).await? } else { None };
            state = "is in the mirror";
        } else if target.bucket.is_some() && matches!(location, ToolLocation::File(_)) {
            findings.skip(
                AREA,
                format!("The tool {name} was not checked, because its url is a file of the fetch function."),
                "Check that the function has that file, or use an https:// URL.",
            );
            return Ok(None);
        } else {
            let limit = tools::MAX_ARCHIVE_BYTES;
            archive =
                Some(tool_installation::download_verified(network, tool, location, limit).await?);
            state = "can be downloaded, and matches its sha256";
        }
        let programs = match archive {
            Some(archive) if lists_programs => Some(tools::programs_in(tool, &archive)?),
            _ => None,
        };
        findings.pass(AREA, format!("The tool {name} {state}."));
        Ok(programs)
    }
}

fn report_missing(
    target: &Target,
    estate: &str,
    programs: &Programs,
    contents: &Contents,
    findings: &mut Findings,
) {
    let tools = tools_of(target, estate);
    let known: Vec<_> = tools.iter().filter_map(|(tool, _)| contents.get(&tool.name)).collect();
    let fix = "List each program under [tools] in deployment.toml, unless a layer of the functions has it.";
    let cause = if known.len() == tools.len() {
        let message = "These estates run programs that neither Lambda nor their tools have.";
        AREA.cause(Outcome::Warned, message, fix)
    } else {
        let message = "These estates run programs that Lambda does not have. It was not checked whether one of their tools does.";
        AREA.cause(Outcome::NotChecked, message, fix)
    };
    for (program, places) in programs {
        if !known.iter().any(|names| names.contains(program)) {
            let places: Vec<&str> = places.iter().map(String::as_str).collect();
            findings.add_estate(
                estate,
                cause.clone(),
                format!("{program} in {}", places.join(", ")),
            );
        }
    }
}
