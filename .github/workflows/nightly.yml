name: nightly
on:
  schedule:
    - cron: '17 2 * * *'
  workflow_call:
  workflow_dispatch:
    inputs:
      seed:
        description: The seed of an earlier run (empty for a fresh one)
permissions:
  contents: read
jobs:
  # Lists the shards, and builds the engines into the cache from which the other jobs restore them.
  prepare:
    timeout-minutes: 60
    runs-on: ubuntu-latest
    container:
      image: node:20-bookworm # Debian 12 packages etcd 3.4 and Chromium
      options: --init --shm-size=2g
    outputs:
      shards: ${{ steps.list.outputs.shards }}
    steps:
      - uses: actions/checkout@v4
      - id: list
        run: echo "shards=$(node tools/test_full.mjs --list)" >>"$GITHUB_OUTPUT"
      - uses: ./.github/actions/engines
  full:
    needs: prepare
    name: ${{ matrix.name }}
    strategy:
      fail-fast: false
      matrix:
        include: ${{ fromJSON(needs.prepare.outputs.shards) }}
    timeout-minutes: 120
    runs-on: ubuntu-latest
    container:
      image: node:20-bookworm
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
      - if: matrix.name == 'node_suite'
        run: bash .ci/fetch-node-source "$RUNNER_TEMP/node" && echo "DETCD_NODE_SOURCE=$RUNNER_TEMP/node" >>"$GITHUB_ENV"
      - if: matrix.needsEngines
        uses: ./.github/actions/engines
      # The native drivers of PostgreSQL's own test suites.
      - if: matrix.name == 'engines'
        run: |
          micromamba create -qy -p "$RUNNER_TEMP/postgres" -c conda-forge postgresql=18
          echo "PG_CONFIG=$RUNNER_TEMP/postgres/bin/pg_config" >>"$GITHUB_ENV"
      - run: npm run test:full ${{ matrix.name }}
        env:
          DETCD_REQUIRE_ENGINES: ${{ matrix.needsEngines && '1' || '' }}
          DETCD_REQUIRE_ORACLES: 1
          DETCD_TEST_SEED: ${{ inputs.seed }}
      - if: matrix.name == 'release'
        uses: actions/upload-artifact@v4
        with:
          name: packages
          path: runs/release.tar
          if-no-files-found: error
          overwrite: true
      - if: always()
        uses: actions/upload-artifact@v4
        with:
          name: runs-${{ matrix.name }}
          path: ${{ job.status == 'success' && 'runs/test-full' || 'runs' }}
          if-no-files-found: ignore
          overwrite: true
