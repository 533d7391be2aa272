name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  tag:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    steps:
      - uses: actions/checkout@d23441a48e516b6c34aea4fa41551a30e30af803 # v6.1.0
        with:
          persist-credentials: false
      - run: scripts/release check-tag "$GITHUB_REF_NAME"

  gate:
    needs: tag
    uses: ./.github/workflows/gate.yml

  build:
    needs: tag
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@d23441a48e516b6c34aea4fa41551a30e30af803 # v6.1.0
        with:
          persist-credentials: false
      - uses: ./.github/actions/toolchain
      - name: Install what arm64 needs
        run: |
          rustup target add aarch64-unknown-linux-gnu
          sudo apt-get update
          sudo apt-get install --yes --no-install-recommends qemu-user libc6-arm64-cross libgcc-s1-arm64-cross
      - run: scripts/release
      - uses: actions/upload-artifact@b7c566a772e6b6bfb58ed0dc250532a479d7789f # v6.0.0
        with:
          name: release
          path: dist/release
          if-no-files-found: error

  macos:
    needs: tag
    runs-on: macos-15
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@d23441a48e516b6c34aea4fa41551a30e30af803 # v6.1.0
        with:
          persist-credentials: false
      - uses: ./.github/actions/toolchain
      - run: scripts/package --only cli
      - name: Run the demo with the tarball's program
        run: |
          tar -xzf dist/plumb-*.tar.gz -C "$RUNNER_TEMP" --strip-components=1
          cargo build --locked --package test-provider
          cp target/debug/terraform-provider-test "$RUNNER_TEMP/bin"
          PROGRAMS="$RUNNER_TEMP/bin" scripts/demo
      - run: mv dist/SHA256SUMS dist/SHA256SUMS.macos
      - uses: actions/upload-artifact@b7c566a772e6b6bfb58ed0dc250532a479d7789f # v6.0.0
        with:
          name: release-macos
          path: dist
          if-no-files-found: error

  # Only this job may write to the repository, and it runs none of the repository's code or its dependencies.
  publish:
    needs: [gate, build, macos]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@37930b1c2abaa49bbe596cd826c3c89aef350131 # v7.0.0
        with:
          pattern: release*
          merge-multiple: true
      - run: cat SHA256SUMS.macos >>SHA256SUMS
      - run: sha256sum --check SHA256SUMS
      - name: Publish the files
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
          TAG: ${{ github.ref_name }}
        # The release exists already if someone made the tag by creating a release on GitHub.
        run: |
          if gh release view "$TAG" >/dev/null 2>&1; then
            gh release upload "$TAG" ./*.tar.gz SHA256SUMS --clobber
          else
            gh release create "$TAG" ./*.tar.gz SHA256SUMS --verify-tag --title "$TAG" \
              --notes "See CHANGELOG.md for the changes, and docs/guides/install.md for how to use these files."
          fi
