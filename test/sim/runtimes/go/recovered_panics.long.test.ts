/** The runtime errors and other panics that the server in testdata/handlers recovers from. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { go, type GoOptions } from '../../../../sim/runtimes/go/go.ts';
import { tests } from '../../../../sim/workloads/tests/workload.ts';
import { hasGo, outputOf, probe, probeFolder, simulated } from './support.ts';

const folder = join(probeFolder, '../handlers');
const serving = (route: string, options: GoOptions = {}) => ({
  machines: { app: go(folder, { args: [route], ...options }) },
});

function crashAt(comment: string) {
  const lines = readFileSync(join(folder, 'main.go'), 'utf8').split('\n');
  const line = lines.findIndex((each) => each.endsWith(`// ${comment}`)) + 1;
  return { id: 'process/no-failure', messageId: 'go/handler-crash', location: { line } };
}

describe.runIf(hasGo)('a panic in a handler', () => {
  it.each(['server', 'middleware', 'deep', 'timeout', 'interceptor'])(
    'is a crash if it is a runtime error: %s',
    (route) => {
      const { violations, state } = simulated(serving(route));
      expect(violations).toMatchObject([crashAt('bug')]);
      expect(state.exits).toEqual([]);
    },
  );

  it('is a crash if the handler itself recovers', () => {
    expect(simulated(serving('itself')).violations).toMatchObject([crashAt('nil map')]);
  });

  it.each([
    ['status', 'status'],
    ['timeout-status', 'status'],
    ['counter', 'counter'],
  ])('is a crash if the standard library rejects a call: %s', (route, comment) => {
    expect(simulated(serving(route)).violations).toMatchObject([crashAt(comment)]);
  });

  it.each(['abort', 'explicit', 'timeout-explicit', 'log', 'once'])(
    'is no crash if the program calls `panic`: %s',
    (route) => {
      expect(outputOf(serving(route))).toEqual(['aborted']);
    },
  );

  it.each(['fmt', 'template', 'helper', 'parser', 'logger'])(
    'is no crash if %s guards against it',
    (route) => {
      expect(outputOf(serving(route))).toEqual(['200']);
    },
  );

  it('is allowed by `mayFail`', () => {
    expect(outputOf(serving('server', { mayFail: true }))).toEqual(['aborted']);
  });
});

describe.runIf(hasGo)("a runtime error in a handler in the tests' process", () => {
  const violationsOf = (test: string) =>
    simulated({
      machines: { store: probe('echo') },
      workload: tests(folder, { goArgs: ['-run', test] }),
      *nemesis(nemesis) {
        yield* nemesis.sleep(500);
        yield* nemesis.bounce('store', 1500);
      },
    }).violations;

  it('is a crash if it fails a test after a fault', () => {
    expect(violationsOf('TestCheckout')).toMatchObject([crashAt('bug')]);
  });

  it('is no crash if the test expects it', () => {
    expect(violationsOf('TestRecoverer')).toEqual([]);
  });
});
