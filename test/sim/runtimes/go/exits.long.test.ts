import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { go } from '../../../../sim/runtimes/go/go.ts';
import { hasGo, probe, probeFolder, simulated } from './support.ts';

const restartWithoutStore = (style: string) =>
  simulated({
    machines: { store: probe('echo'), app: go(join(probeFolder, '../starter'), { args: style.split(' ') }) },
    durationMs: 4000,
    *nemesis(nemesis) {
      yield* nemesis.sleep(1000);
      nemesis.kill('store');
      yield* nemesis.sleep(500);
      yield* nemesis.bounce('app', 100);
    },
  });

describe.runIf(hasGo)('a Go program whose store is down', () => {
  it.each(['panic none', 'fatal none', 'panic error', 'panic silent'])('may give up with %s', (style) => {
    const { violations, info } = restartWithoutStore(style);
    expect([violations, info.warnings?.[0]]).toMatchObject([[], { kind: 'exit' }]);
  });

  it('violates no-failure with a panic of another goroutine', () => {
    expect(restartWithoutStore('panic goroutine').violations).toMatchObject([{ messageId: 'go/crash' }]);
  });

  it.each(['none', 'error', 'silent', 'log'])(
    'fails with the line of a nil dereference, handled by %s',
    (handler) => {
      expect(restartWithoutStore(`nil ${handler}`).violations[0]).toMatchObject({
        messageId: 'go/crash',
        location: { function: 'main.call', line: 20 },
      });
    },
  );

  it('must not end for good after a catch-all', () => {
    expect(restartWithoutStore('panic log').violations).toMatchObject([{ id: 'process/keeps-running' }]);
  });

  it('has a panic counted from which it carries on', () => {
    const { violations, info } = restartWithoutStore('nil retry');
    expect([violations, info.errors]).toMatchObject([[], [{ service: 'app', count: 3 }]]);
  });
});

it.runIf(hasGo)('a handled call of a Go program to an outside host is a warning', () => {
  const { violations, info } = simulated({ machines: { app: probe('dial updates.example:443') } });
  expect([violations, info.obstacles]).toMatchObject([
    [],
    [{ kind: 'host', name: 'updates.example', isBlocking: false }],
  ]);
});
