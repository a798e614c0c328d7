name: conformance data
description: Downloads the third-party test data, which is not committed, and sets DETCD_CONFORMANCE.
inputs:
  url:
    description: A .tar.gz with raft/ and linearizability/ at its top level. If it is empty, as in a new fork, the conformance tests are skipped.
    required: false
runs:
  using: composite
  steps:
    - shell: bash
      env:
        URL: ${{ inputs.url }}
      run: |
        if [ -z "$URL" ]; then
          echo "::warning title=Conformance tests skipped::The repository variable DETCD_CONFORMANCE_URL is not set (see CONTRIBUTING.md)."
          echo "DETCD_CONFORMANCE=none" >> "$GITHUB_ENV"
          exit 0
        fi
        mkdir "$RUNNER_TEMP/conformance"
        curl --fail --silent --show-error --location "$URL" | tar -xz -C "$RUNNER_TEMP/conformance"
        echo "DETCD_CONFORMANCE=$RUNNER_TEMP/conformance" >> "$GITHUB_ENV"
