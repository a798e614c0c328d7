name: release
on:
  push:
    tags: ['v*']
permissions:
  contents: read
jobs:
  # Every test, including lint, the package tests and the rehearsal, which uploads the packages.
  test:
    uses: ./.github/workflows/nightly.yml
  audit:
    timeout-minutes: 10
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
      - run: npm audit # of all packages: those that are bundled stand among the devDependencies
  # Only this job has credentials, and it installs nothing.
  publish:
    needs: [test, audit]
    timeout-minutes: 20
    runs-on: ubuntu-latest
    permissions:
      contents: read
      id-token: write # for the provenance
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: actions/download-artifact@v8
        with:
          name: packages
          path: runs
      - run: node tools/release/publish.ts
        env:
          NPM_TOKEN: ${{ secrets.NPM_TOKEN }}
