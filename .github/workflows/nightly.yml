name: nightly
on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:
    inputs:
      seed:
        description: The seed of an earlier run (empty for a fresh one)
permissions:
  contents: read
jobs:
  full:
    strategy:
      fail-fast: false
      matrix:
        part:
          [
            unit,
            node24,
            lint,
            oracle,
            browser,
            engines,
            examples,
            compatibility,
            package,
            node_suite,
            fuzz,
            long,
            bench,
          ]
    timeout-minutes: 120
    runs-on: ubuntu-latest
    container:
      image: node:20-bookworm # Debian 12 packages etcd 3.4 and Chromium
      options: --init --shm-size=2g
    steps:
      - uses: actions/checkout@v4
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: ./.github/actions/conformance
        with:
          url: ${{ vars.DETCD_CONFORMANCE_URL }}
      - uses: actions/setup-go@v5
        with:
          go-version: '1.26'
          cache: false
      - run: bash .ci/install-oracles
      - if: matrix.part == 'node_suite'
        run: bash .ci/fetch-node-source "$RUNNER_TEMP/node" && echo "DETCD_NODE_SOURCE=$RUNNER_TEMP/node" >>"$GITHUB_ENV"
      - if: contains(fromJSON('["engines", "examples", "compatibility", "package", "long"]'), matrix.part)
        uses: ./.github/actions/engines
      # The native drivers of PostgreSQL's own test suites.
      - if: matrix.part == 'engines'
        run: |
          micromamba create -qy -p "$RUNNER_TEMP/postgres" -c conda-forge postgresql=18
          echo "PG_CONFIG=$RUNNER_TEMP/postgres/bin/pg_config" >>"$GITHUB_ENV"
      - run: npm run test:full ${{ matrix.part }}
        env:
          DETCD_REQUIRE_ENGINES: ${{ matrix.part == 'engines' && '1' || '' }}
          DETCD_REQUIRE_ORACLES: 1
          DETCD_TEST_SEED: ${{ inputs.seed }}
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: runs-${{ matrix.part }}
          path: runs
          if-no-files-found: ignore
