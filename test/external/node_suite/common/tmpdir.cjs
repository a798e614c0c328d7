// Replaces test/common/tmpdir.js of Node's tests. The directory is given by the variable SCRATCH.
'use strict';
const { mkdirSync, rmSync } = require('node:fs');
const paths = require('node:path');
const { pathToFileURL } = require('node:url');

const path = process.env.SCRATCH;

module.exports = {
  path,
  refresh() {
    rmSync(path, { recursive: true, force: true });
    mkdirSync(path);
  },
  resolve: (...parts) => paths.resolve(path, ...parts),
  fileURL: (...parts) => pathToFileURL(paths.resolve(path, ...parts)),
  hasEnoughSpace: () => false,
};
