//! Estates whose provider is an installed, locked package. Nothing is cached for a development
//! override.

use crate::estate::{Estate, RunOutput};
use crate::programs;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;

impl Estate {
    pub(crate) fn installed(configuration: &str) -> Estate {
        let estate = Estate::new(configuration);
        let mirror = estate.path().join("mirror");
        let config = format!(
            "provider_installation {{\n filesystem_mirror {{\n path = {mirror:?}\n }}\n}}\n"
        );
        estate.write("cli.tfrc", &config);
        estate.install("1.0.0");
        estate
    }

    /// Publishes and locks a version. Its program is a script that starts the test provider, so it
    /// is quick to hash.
    pub(crate) fn install(&self, version: &str) {
        let program = self.provider_program(version);
        let report =
            "echo \"$TF_LOG_SDK,$TF_LOG_PROVIDER_TEST\" >log-levels\necho \"GOGC=$GOGC\" >>starts";
        let script = format!("#!/bin/sh\n# {version}\n{report}\nexec {:?}\n", programs::provider());
        self.write(program.to_str().unwrap(), &script);
        std::fs::set_permissions(program, PermissionsExt::from_mode(0o755)).unwrap();
        self.succeed(&["init", "-upgrade"]);
    }

    pub(crate) fn provider_program(&self, version: &str) -> PathBuf {
        let architecture = match std::env::consts::ARCH {
            "x86_64" => "amd64",
            "aarch64" => "arm64",
            other => other,
        };
        let platform = format!("{}_{architecture}", std::env::consts::OS);
        let provider = self.path().join("mirror/registry.terraform.io/plumbline/test");
        provider.join(version).join(platform).join("terraform-provider-test")
    }

    /// One line for each start of the provider, with its `GOGC`.
    pub(crate) fn provider_starts(&self) -> Vec<String> {
        let starts = std::fs::read_to_string(self.path().join("starts")).unwrap_or_default();
        starts.lines().map(str::to_owned).collect()
    }

    /// Runs `plumb`, asserts that it succeeds, and logs its provider calls.
    #[track_caller]
    pub(crate) fn trace(&self, arguments: &[&str], environment: &[(&str, &str)]) -> RunOutput {
        let output = self.run_with(arguments, &[environment, &[("TF_LOG", "trace")]].concat());
        assert_eq!(output.status.code(), Some(0), "{arguments:?}\n{}", output.printed());
        output
    }
}

impl RunOutput {
    /// How many [traced](Estate::trace) calls have a name that starts like this.
    pub(crate) fn calls(&self, name: &str) -> usize {
        self.stderr.matches(&format!("provider call {name}")).count()
    }
}
