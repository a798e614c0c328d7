import { expect, it } from 'vitest';
import { hasGo, hostProbe, simulated } from './go/support.ts';

it.runIf(hasGo)('a run lists the options that are not simulated, and no hint', () => {
  const { info, violations } = simulated({ machines: { app: hostProbe('ignored') } });
  expect([violations, info.obstacles?.map(({ name, isBlocking }) => [name, isBlocking])]).toEqual([
    [],
    [
      ['TCP_DEFER_ACCEPT', false],
      ['SO_LINGER', false],
    ],
  ]);
});
