// Replaces test/common/tmpdir.js of Node's tests. The directory is given by the variable SCRATCH.
'use strict';
const { mkdirSync, rmSync } = require('node:fs');
const { resolve } = require('node:path');
const { pathToFileURL } = require('node:url');

const path = process.env.SCRATCH;

module.exports = {
  path,
  refresh() {
    rmSync(path, { recursive: true, force: true });
    mkdirSync(path);
  },
  resolve: (...parts) => resolve(path, ...parts),
  fileURL: (...parts) => pathToFileURL(resolve(path, ...parts)),
  hasEnoughSpace: () => false,
};
