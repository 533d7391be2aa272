//! What `plumb setup` prints: the estates that it found, and the commands to run next.

use super::enumeration::enumeration;
use super::files::{TOKEN_SECRET, WEBHOOK_SECRET};
use super::layout::Layout;
use super::unmigrated_state::command_line;
use backends::terraform::BackendSettings;
use std::collections::BTreeMap;
use views::product::shell_word;

/// The estates, and what setup could not decide.
pub(super) fn summary(layout: &Layout) -> String {
    let width = layout.estates.keys().map(String::len).max().unwrap_or_default();
    let mut text = "Estates:\n".to_owned();
    for ((name, table), estate) in layout.project.estates.iter().zip(layout.estates.values()) {
        let directory = shell_word(&table.directory.to_string_lossy());
        text += &format!("  {name:width$}  in {directory}, {} backend", estate.backend.kind);
        if !estate.workspace.is_default() {
            text += &format!(", workspace {}", estate.workspace);
        }
        let files = table.var_files.iter().chain(&table.backend_files);
        let files: Vec<String> = files.map(|file| shell_word(&file.to_string_lossy())).collect();
        if !files.is_empty() {
            text += &format!(", with {}", enumeration(&files));
        }
        if estate.is_unit() {
            text += ", Terragrunt";
        }
        if !table.depends_on.is_empty() {
            text += &format!(", depends on {}", enumeration(&table.depends_on));
        }
        text += "\n";
    }
    let notes: String = layout.notes.iter().map(|note| format!("\nNote: {note}\n")).collect();
    format!("{text}{notes}\n")
}

pub(super) struct NextSteps<'a> {
    pub(super) layout: &'a Layout,
    pub(super) bucket: Option<&'a str>,
    pub(super) branch: &'a str,
    /// The commands that migrate local states, by estate.
    pub(super) migrations: BTreeMap<String, String>,
    pub(super) is_committed: bool,
}

impl NextSteps<'_> {
    pub(super) fn text(&self) -> String {
        let mut text = String::new();
        let mut step = |title: &str, commands: Vec<String>| {
            if !commands.is_empty() {
                text += &format!("\n{title}\n  {}\n", commands.join("\n  "));
            }
        };
        if !self.is_committed {
            let commit = "git add plumb.toml && git commit -m 'Set up Plumbline' plumb.toml";
            step("Runs see only committed files:", vec![commit.to_owned()]);
        }
        step(
            "Runs cannot see the states on this machine, so those estates must be read_only in deployment.toml. Migrate them, then remove that setting:",
            self.migrations.values().cloned().collect(),
        );
        step(
            "Migrate the states in remote backends. For an estate without infrastructure, use \"init -new-estate\" instead of \"migrate\":",
            self.remote_migrations(),
        );
        match self.bucket {
            None => {
                step("Start the server, then submit a run in another terminal:", self.first_run())
            }
            Some(bucket) => step(
                &format!(
                    "Add each principal's git_logins to .plumb/deployment.toml, and store the secrets {WEBHOOK_SECRET} and {TOKEN_SECRET}. Then upload the settings and check them:"
                ),
                vec![
                    format!(
                        "aws s3 cp .plumb/deployment.toml {}",
                        shell_word(&format!("s3://{bucket}/settings/deployment.toml"))
                    ),
                    "plumb doctor".to_owned(),
                ],
            ),
        }
        text
    }

    fn remote_migrations(&self) -> Vec<String> {
        let estates = self.layout.project.estates.iter().zip(self.layout.estates.values());
        let remote = estates.filter(|((name, _), estate)| {
            estate.backend.kind != BackendSettings::LOCAL && !self.migrations.contains_key(*name)
        });
        let commands = remote
            .map(|((name, table), estate)| command_line(&table.directory, name, estate, "migrate"));
        commands.collect()
    }

    /// The commands for a first run, of an estate that depends on no other.
    fn first_run(&self) -> Vec<String> {
        let first = self.layout.project.estates.iter().find(|(_, it)| it.depends_on.is_empty());
        let submit = first.map(|(name, _)| {
            format!("plumb -estate={} submit -apply {}", shell_word(name), shell_word(self.branch))
        });
        ["plumb serve".to_owned()].into_iter().chain(submit).collect()
    }
}
