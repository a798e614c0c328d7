/** Checks the twins of the set `replicated`, and that each kind of system shows a bug. The rates are a measurement. */
import { expect, it } from 'vitest';
import { reportOf } from '../../../bench/bugs/run_driver.ts';

it.each(['raft-longest-log-wins', 'backup-copies-before-sync', 'gossip-shares-before-sync'])(
  '%s is found, and its twin passes',
  (name) => {
    const [result] = reportOf(`replicated/^${name}$`, '--from=1', '--twins=60').sets[0]?.cases ?? [];
    expect(result, result?.error).toMatchObject({ outcome: 'found', twinRuns: 60, falsePositives: [] });
  },
);
