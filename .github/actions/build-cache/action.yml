name: Build cache
description: Restores the compiled dependencies of the debug build. Release builds do not use it, so that they start from the sources alone.

runs:
  using: composite
  steps:
    - uses: Swatinem/rust-cache@6323deb102c322ba6fcbdcafc7e3dddab59af2b6 # v2.9.2
      with:
        # One cache for each platform, which only pushes to main write. A repository has room for few of them.
        shared-key: debug
        save-if: ${{ github.event_name == 'push' && github.ref == 'refs/heads/main' }}
