name: release
on:
  push:
    tags: ['v*']
permissions:
  contents: read
  id-token: write # for the provenance
jobs:
  publish:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with:
          node-version: 24
      - run: npm test
      - run: node tools/publish.mjs
        env:
          NPM_TOKEN: ${{ secrets.NPM_TOKEN }}
