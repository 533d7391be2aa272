# shellcheck shell=bash
# Sourced by scripts/test and scripts/demo. Cargo reuses a compiled crate only if these settings are the same.

# Clippy compiles our crates, so that dependencies are not checked once for the lints and again for the build. Its warnings
# are no errors here, because a newer clippy has more of them, and must not stop the demo or the quick tests. The gate fails on them.
if clippy-driver --version >/dev/null 2>&1; then
  export RUSTC_WORKSPACE_WRAPPER=clippy-driver
  # Some lints are errors by default. This is how `cargo clippy` passes flags, and it leaves the dependencies' builds valid.
  export CLIPPY_ARGS=--cap-lints=warn
fi
# Incremental compilation slows the first build.
export CARGO_INCREMENTAL=${CARGO_INCREMENTAL:-0}

# build_targets OPTION...: builds only these targets, such as --bin=plumb, with the features that the gate's build gives to their dependencies.
build_targets() {
  # Features come from the selected packages, and from their dev-dependencies if any test is selected. This test is the smallest.
  cargo build --workspace --locked --test=structure_tests "$@"
}
