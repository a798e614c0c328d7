import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { go } from '../../../sim/runtimes/go/go.ts';
import { hasGo, probe, probeFolder, simulated } from './support.ts';

const restartWithoutStore = (style: string) =>
  simulated({
    machines: { store: probe('echo'), app: go(join(probeFolder, '../starter'), { args: [style] }) },
    durationMs: 4000,
    *nemesis(nemesis) {
      yield* nemesis.sleep(1000);
      nemesis.kill('store');
      yield* nemesis.sleep(500);
      yield* nemesis.bounce('app', 100);
    },
  });

describe.runIf(hasGo)('a Go program whose store is down', () => {
  it.each(['panic', 'fatal'])('gets a warning for a failed start with %s', (style) => {
    const { violations, info } = restartWithoutStore(style);
    expect([violations, info.warnings]).toMatchObject([[], [{ messageId: 'process/failed-start' }]]);
  });

  it('violates no-failure with a later panic', () => {
    expect(restartWithoutStore('later').violations).toMatchObject([{ messageId: 'go/crash' }]);
  });
});

it.runIf(hasGo)('a handled call of a Go program to an outside host is a warning', () => {
  const { violations, info } = simulated({ machines: { app: probe('dial updates.example:443') } });
  expect([violations, info.obstacles]).toMatchObject([
    [],
    [{ kind: 'host', name: 'updates.example', isBlocking: false }],
  ]);
});
