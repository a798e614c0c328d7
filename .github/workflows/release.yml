name: release
on:
  push:
    tags: ['v*']
permissions:
  contents: read
  id-token: write # for the provenance
jobs:
  publish:
    timeout-minutes: 180
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with:
          node-version: 24
      - run: npm test
      - run: npm run lint
      - run: npm audit # of all packages: those that are bundled stand among the devDependencies
      - uses: ./.github/actions/engines
      - run: npm run test:engines && npm run test:package
        env:
          DETCD_REQUIRE_ENGINES: 1
      # This rehearses the release on a local registry first.
      - run: npm run release -- --publish
        env:
          NPM_TOKEN: ${{ secrets.NPM_TOKEN }}
