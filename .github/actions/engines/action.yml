name: engines
description: Restores the database engines into the user's cache, or else builds them, on Debian or Ubuntu
runs:
  using: composite
  steps:
    - run: |
        sudo=$(command -v sudo || true)
        $sudo apt-get -qq update && $sudo apt-get -qq install -y bison flex make perl bzip2 xz-utils
      shell: bash
    - uses: mamba-org/setup-micromamba@v2
      with:
        init-shell: none
    - run: micromamba create -qy -p "$RUNNER_TEMP/emscripten" -c conda-forge emscripten=4.0.9
      shell: bash
    # GITHUB_PATH prepends a directory, and Emscripten's has a Node of its own. So only these programs are added.
    - run: |
        mkdir "$RUNNER_TEMP/bin"
        for name in em-config embuilder; do
          printf '#!/bin/sh\nPATH="$PATH:%s" exec "%s" "$@"\n' \
            "$RUNNER_TEMP/emscripten/bin" "$RUNNER_TEMP/emscripten/bin/$name" >"$RUNNER_TEMP/bin/$name"
          chmod +x "$RUNNER_TEMP/bin/$name"
        done
        echo "$RUNNER_TEMP/bin" >>"$GITHUB_PATH"
      shell: bash
    # The build skips each stage that the cache has.
    - uses: actions/cache@v4
      with:
        path: ~/.cache/detcd/engines
        key: engines-${{ github.workflow }}-${{ hashFiles('tools/engines/**', 'core/version.ts') }}
    - run: npm run engines
      shell: bash
