name: gate
on:
  pull_request:
  push:
    branches: [main]
permissions:
  contents: read
concurrency:
  group: gate-${{ github.ref }}
  cancel-in-progress: true
jobs:
  gate:
    timeout-minutes: 40
    runs-on: ubuntu-latest
    container:
      image: node:26-bookworm # Debian 12 packages etcd 3.4 and Chromium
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
      - run: bash .ci/run
  platforms:
    timeout-minutes: 40
    strategy:
      fail-fast: false
      matrix:
        os: [windows-latest, macos-latest]
    runs-on: ${{ matrix.os }}
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - run: npm start
      - run: npm test
