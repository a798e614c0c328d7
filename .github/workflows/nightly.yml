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
  # Lists the suites, and builds the engines into the cache from which the other jobs restore them.
  prepare:
    timeout-minutes: 60
    runs-on: ubuntu-latest
    container:
      image: node:26-bookworm # Debian 12 packages etcd 3.4 and Chromium
      options: --init --shm-size=2g
    outputs:
      suites: ${{ steps.list.outputs.suites }}
    steps:
      - uses: actions/checkout@v7
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - id: list
        run: echo "suites=$(node tools/suites/main.ts --no-cache --json)" >>"$GITHUB_OUTPUT"
      - uses: ./.github/actions/engines
  full:
    needs: prepare
    name: ${{ matrix.name }}
    strategy:
      fail-fast: false
      matrix:
        include: ${{ fromJSON(needs.prepare.outputs.suites) }}
    timeout-minutes: 120
    runs-on: ubuntu-latest
    container:
      image: node:26-bookworm
      options: --init --shm-size=2g
    steps:
      - uses: actions/checkout@v7
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: ./.github/actions/conformance
        with:
          url: ${{ vars.DETCD_CONFORMANCE_URL }}
      - uses: actions/setup-go@v7
        with:
          go-version: '1.27'
          cache: false
      - run: bash .ci/install-oracles
      - if: matrix.name == 'node-suite'
        run: bash .ci/fetch-node-source "$RUNNER_TEMP/node" && echo "DETCD_NODE_SOURCE=$RUNNER_TEMP/node" >>"$GITHUB_ENV"
      - if: matrix.needsEngines
        uses: ./.github/actions/engines
      # The native drivers of PostgreSQL's own test suites.
      - if: matrix.name == 'engines'
        run: |
          micromamba create -qy -p "$RUNNER_TEMP/postgres" -c conda-forge postgresql=18
          echo "PG_CONFIG=$RUNNER_TEMP/postgres/bin/pg_config" >>"$GITHUB_ENV"
      - run: npm run test:full -- --no-cache ${{ matrix.name }}
        env:
          DETCD_REQUIRE_ENGINES: ${{ matrix.needsEngines && '1' || '' }}
          DETCD_REQUIRE_ORACLES: 1
          DETCD_TEST_SEED: ${{ inputs.seed || github.run_number }}
      - if: matrix.name == 'release'
        uses: actions/upload-artifact@v7
        with:
          name: packages
          path: runs/release.tar
          if-no-files-found: error
          overwrite: true
      - if: always()
        uses: actions/upload-artifact@v7
        with:
          name: runs-${{ matrix.name }}
          path: ${{ job.status == 'success' && 'runs/test-full' || 'runs' }}
          if-no-files-found: ignore
          overwrite: true
  # The latest patch of Go. The overlay edits its sources, so a patch release can break it.
  go-releases:
    timeout-minutes: 90
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: actions/setup-go@v7
        with:
          go-version: '1.27'
          check-latest: true
          cache: false
      - run: npm run test:long -- test/sim/runtimes/go test/sim/services/etcd/upstream/etcd.long.test.ts
        env:
          DETCD_REQUIRE_ORACLES: 1
  soak:
    needs: prepare
    timeout-minutes: 120
    runs-on: ubuntu-latest
    container:
      image: node:26-bookworm
      options: --init
    steps:
      - uses: actions/checkout@v7
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: ./.github/actions/engines
      - uses: actions/cache/restore@v6
        with:
          path: |
            runs/soak/ledger.jsonl
            runs/fuzz
          key: soak-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: soak-
      - run: npm run suite -- soak --time 90m
      - if: always()
        uses: actions/cache/save@v6
        with:
          path: |
            runs/soak/ledger.jsonl
            runs/fuzz
          key: soak-${{ github.run_id }}-${{ github.run_attempt }}
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: runs-soak
          path: runs
          overwrite: true
