name: engines
description: Restores the database engines into the user's cache, or else builds them, on Debian or Ubuntu
runs:
  using: composite
  steps:
    - run: |
        sudo=$(command -v sudo || true)
        $sudo apt-get -qq update && $sudo apt-get -qq install -y bison flex make perl bzip2 xz-utils
      shell: bash
    - uses: mamba-org/setup-micromamba@v3
      with:
        init-shell: none
    # The build skips each stage that the cache has, including the installation of Emscripten.
    - uses: actions/cache@v6
      with:
        path: ~/.cache/detcd/engines
        key: engines-${{ github.workflow }}-${{ hashFiles('tools/engines/**', 'core/version.ts') }}
    - run: npm run engines
      shell: bash
