name: conformance data
description: Downloads the third-party test data, which is not committed, and sets DETCD_CONFORMANCE.
inputs:
  url:
    description: A .tar.gz with raft/ and linearizability/ at its top level.
    required: true
runs:
  using: composite
  steps:
    - shell: bash
      env:
        URL: ${{ inputs.url }}
      run: |
        if [ -z "$URL" ]; then
          echo "::error::Set the repository variable DETCD_CONFORMANCE_URL (see CONTRIBUTING.md)."
          exit 1
        fi
        mkdir "$RUNNER_TEMP/conformance"
        curl --fail --silent --show-error --location "$URL" | tar -xz -C "$RUNNER_TEMP/conformance"
        echo "DETCD_CONFORMANCE=$RUNNER_TEMP/conformance" >> "$GITHUB_ENV"
