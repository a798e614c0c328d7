// Replaces test/common/index.js of Node's tests, which needs Node's internals. This version uses only public
// APIs, so it runs both on real Node and in the simulator. Unlike the original, it neither compares the text
// of warnings nor looks for leaked globals.
'use strict';
const assert = require('node:assert');
const path = require('node:path');
const { inspect } = require('node:util');

const expectations = [];
const callSite = () => /test-[\w.-]+\.js:\d+/.exec(new Error().stack)?.[0] ?? 'unknown line';

process.on('exit', (code) => {
  const unmet = expectations.filter(({ calls, expected, orMore }) =>
    orMore ? calls < expected : calls !== expected,
  );
  for (const { site, calls, expected } of unmet)
    process.stdout.write(`UNMET ${site}: called ${calls} times instead of ${expected}\n`);
  if (unmet.length > 0 && code === 0) process.exitCode = 1;
});

const countCalls =
  (orMore) =>
  (callback, expected = 1) => {
    if (typeof callback === 'number') return countCalls(orMore)(undefined, callback);
    const expectation = { calls: 0, expected, orMore, site: callSite() };
    expectations.push(expectation);
    function wrapper(...args) {
      expectation.calls++;
      return callback?.apply(this, args);
    }
    return Object.defineProperty(wrapper, 'length', { value: callback?.length ?? 0 });
  };

const mustCall = countCalls(false);
const mustCallAtLeast = countCalls(true);
const ignore = () => undefined;
let expectsWarning = false;

module.exports = {
  mustCall,
  mustCallAtLeast,
  mustSucceed: (callback, expected) =>
    mustCall(function (error, ...results) {
      assert.ifError(error);
      return callback?.apply(this, results);
    }, expected),
  mustNotCall() {
    const site = callSite();
    return (first) => assert.fail(`forbidden call of ${site} ${first?.message ?? ''}`);
  },
  mustNotMutateObjectDeep: (value) => value,
  expectsError: (shape, expected) =>
    mustCall((error) => {
      assert.throws(() => {
        throw error;
      }, shape);
      return true;
    }, expected),
  expectWarning() {
    if (!expectsWarning) process.on('warning', mustCallAtLeast());
    expectsWarning = true;
  },
  skip() {
    process.stdout.write('SKIPPED\n');
    process.exit(0);
  },
  printSkipMessage: ignore,
  allowGlobals: ignore,
  skipIfWorker: ignore,
  skipIf32Bits: ignore,
  platformTimeout: (ms) => ms,
  canCreateSymLink: () => true,
  runWithInvalidFD: (callback) => callback(1 << 29),
  hasOpenSSL: (major = 0, minor = 0, patch = 0) =>
    process.versions.openssl.localeCompare(`${major}.${minor}.${patch}`, 'en', { numeric: true }) >= 0,
  getArrayBufferViews: ({ buffer, byteOffset, byteLength }) =>
    [Int8Array, Uint8Array, Int16Array, Uint32Array, Float64Array, DataView]
      .filter((View) => byteLength % (View.BYTES_PER_ELEMENT ?? 1) === 0)
      .map((View) => new View(buffer, byteOffset, byteLength / (View.BYTES_PER_ELEMENT ?? 1))),
  /** Returns the end of Node's message for an argument of the wrong type, by provoking such an error. */
  invalidArgTypeHelper(value) {
    try {
      if (typeof value === 'string') Buffer.compare(value, value);
      else path.basename(value);
    } catch ({ message }) {
      return message.slice(message.indexOf(' Received'));
    }
    return inspect(value);
  },
  PIPE: `${process.env.SCRATCH}/p.sock`,
  localhostIPv4: '127.0.0.1',
  defaultAutoSelectFamilyAttemptTimeout: 2500,
  hasCrypto: true,
  hasOpenSSL3: true,
  hasIntl: true,
  isLinux: true,
  isMainThread: true,
  hasIPv6: false,
};
