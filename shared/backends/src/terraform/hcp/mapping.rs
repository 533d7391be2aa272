//! The `workspaces` block, which maps the selected workspace to one of an organization.

use crate::terraform::environment::Access;
use crate::terraform::{BackendError, BackendSettings};
use engine_model::state::existing_state::DEFAULT_WORKSPACE;
use serde_json::Value as Json;

pub(super) struct Mapping {
    block: BackendSettings,
    strategy: Strategy,
}

enum Strategy {
    Name(String),
    Prefix(String),
    /// The selected workspace's name is already its full name in the organization.
    Selected,
}

impl Mapping {
    pub(super) fn from_settings(settings: &BackendSettings) -> Result<Mapping, BackendError> {
        let block = settings.object("workspaces")?;
        let block = block.unwrap_or_else(|| BackendSettings::empty(&settings.kind));
        let is_cloud = settings.kind == "cloud";
        let used: &[&str] =
            if is_cloud { &["name", "tags", "project"] } else { &["name", "prefix"] };
        block.check(used, &[])?;
        let strategy = match (block.text("name")?, block.text("prefix")?) {
            (Some(name), None) => Strategy::Name(name.to_owned()),
            (None, Some(prefix)) => Strategy::Prefix(prefix.to_owned()),
            (None, None) if is_cloud => Strategy::Selected,
            _ => return Err(settings.wrong("workspaces", "must have either a name or a prefix")),
        };
        Ok(Mapping { block, strategy })
    }

    /// The name that the selected workspace has in the HCP Terraform organization.
    pub(super) fn name(&self, selected: &str) -> Result<String, BackendError> {
        let wrong = |problem| Err(self.block.wrong("workspaces", problem));
        match (&self.strategy, selected) {
            (Strategy::Name(name), DEFAULT_WORKSPACE) => Ok(name.clone()),
            (Strategy::Name(name), _) if name == selected => Ok(name.clone()),
            (Strategy::Name(_), _) => wrong("names one workspace, but another one is selected"),
            (_, DEFAULT_WORKSPACE) => wrong("has no default workspace; select another one"),
            (Strategy::Prefix(prefix), _) if !selected.starts_with(prefix) => {
                Ok(format!("{prefix}{selected}"))
            }
            _ => Ok(selected.to_owned()),
        }
    }

    /// The inverse of [`Mapping::name`], for a workspace that matches the filters.
    pub(super) fn selected<'n>(&self, name: &'n str) -> Option<&'n str> {
        match &self.strategy {
            Strategy::Prefix(prefix) => name.strip_prefix(prefix),
            Strategy::Name(_) | Strategy::Selected => Some(name),
        }
    }

    /// Whether tags limit which workspaces can be selected.
    pub(super) fn has_tags(&self) -> bool {
        matches!(self.strategy, Strategy::Selected) && self.filters().is_some()
    }

    /// The query that lists the workspaces. `None` if the block names a single one.
    pub(super) fn filters(&self) -> Option<Vec<(String, String)>> {
        let text = |value: &Json| value.as_str().unwrap_or_default().to_owned();
        if let Strategy::Prefix(prefix) = &self.strategy {
            return Some(vec![("search[name]".to_owned(), prefix.clone())]);
        }
        match self.block.settings.get("tags")? {
            Json::Array(tags) => {
                let tags: Vec<String> = tags.iter().map(text).collect();
                Some(vec![("search[tags]".to_owned(), tags.join(","))])
            }
            Json::Object(tags) => {
                let pairs = tags.iter().enumerate().flat_map(|(index, (key, value))| {
                    let filter = |part| format!("filter[tagged][{index}][{part}]");
                    [(filter("key"), key.clone()), (filter("value"), text(value))]
                });
                Some(pairs.collect())
            }
            _ => None,
        }
    }

    pub(super) fn project<'a>(&'a self, access: &'a Access) -> Option<&'a str> {
        let is_cloud = self.block.kind == "cloud";
        let variable = if is_cloud { access.variable("TF_CLOUD_PROJECT") } else { None };
        self.block.string("project").or(variable)
    }
}
