//! The commands that change a deployment's settings.

use super::entry::{Candidates, Command, FlagEntry, Prints};
use super::terminal_flags::NO_COLOR;

const AUTO_APPROVE: FlagEntry = FlagEntry::switch("auto-approve", "Skip the approval prompt.");
const BUCKET: FlagEntry = FlagEntry::value(
    "bucket",
    "NAME",
    "Use the stack with this Bucket output. Defaults to the bucket in plumb.toml.",
    Candidates::None,
);

pub(super) const COMMANDS: &[Command] = &[
    Command {
        name: "settings pull",
        prints: Prints::Messages,
        does: "Get a copy of a deployment's settings to edit",
        usage: "[options]",
        about: "Copies a stack's deployment.toml to .plumb/deployment.toml, or that of \"plumb serve\" to .plumb/serve/deployment.draft.toml. If your copy has edits, a backup of it is kept.\n\nA stack's bucket is read with your AWS credentials.",
        flags: &[&[BUCKET, NO_COLOR]],
        arguments: &[],
    },
    Command {
        name: "settings diff",
        prints: Prints::Messages,
        does: "Show what a push of the settings would change",
        usage: "[options]",
        about: "Validates your copy of deployment.toml, and shows how it differs from the deployment's. Exits with 1 if it is invalid. It needs the plumb of the deployment's release.",
        flags: &[&[BUCKET, NO_COLOR]],
        arguments: &[],
    },
    Command {
        name: "settings push",
        prints: Prints::Messages,
        does: "Replace a deployment's settings with your copy",
        usage: "[options]",
        about: "Validates your copy of deployment.toml, shows the difference and, once approved, writes it. The push is refused if the deployment's settings have changed since you pulled them, or if it runs another release than this plumb.\n\nA stack's bucket is written with your AWS credentials.",
        flags: &[&[
            AUTO_APPROVE,
            BUCKET,
            FlagEntry::switch(
                "force",
                "Replace the settings even if your copy is not based on them, such as a file that setup has written.",
            ),
            NO_COLOR,
        ]],
        arguments: &[],
    },
    Command {
        name: "settings restore",
        prints: Prints::Messages,
        does: "Bring back the last valid settings",
        usage: "[options]",
        about: "If the deployment's deployment.toml is invalid, empty or missing, shows how its last valid version differs and, once approved, writes that. Your copy is not changed. It needs the plumb of the deployment's release.\n\nOn a stack, you also need s3:ListBucketVersions and s3:GetObjectVersion.",
        flags: &[&[AUTO_APPROVE, BUCKET, NO_COLOR]],
        arguments: &[],
    },
];
