import type { SessionLine } from '../../../sim/search/swarm_results.ts';
import type { SwarmResult } from '../../../sim/search/swarm.ts';
import { verbatim } from '../../../sim/base/message.ts';

export const session: SessionLine = {
  kind: 'detcd swarm',
  version: 2,
  stamp: '',
  defaults: {},
  build: '0.2.0',
  bugs: [],
  sources: {},
  scenarios: [],
  fingerprints: {},
  goalRuns: { 'leader-isolated': 2 },
  shard: { number: 1, count: 1 },
};

export function result(change: Partial<SwarmResult>): SwarmResult {
  return {
    scenario: 'leader-isolated',
    seed: '1',
    canary: false,
    members: 5,
    clients: 4,
    durationMs: 20_000,
    bugs: [],
    passed: true,
    digest: '0123456789abcdef',
    virtualNs: 20_000_000_000,
    traceEvents: 1000,
    operations: 100,
    wallMs: 400,
    endedMs: 30_000,
    reached: ['it happened'],
    missed: ['it never did'],
    faults: { cut: 3 },
    failpoints: { walBeforeSync: 1, raftAfterSave: 0 },
    failures: [],
    ...change,
  };
}

export const failure = {
  id: 'history/linearizability',
  signature: 'history/linearizability: get N',
  ...verbatim('get(x) is stale'),
  details: ['a reason'].map(verbatim),
  operations: [],
  evidence: [],
  atNs: 5,
};

/**
 * One passing run, two failures with the same cause, one failure in a user's scenario, and a detected canary.
 */
export const results: readonly SwarmResult[] = [
  result({ knownFailures: [{ entry: { id: 'lease/expiry', reason: 'ticket 7' }, runs: 1 }] }),

  result({ seed: '2', passed: false, failures: [failure], endedMs: 70_000 }),
  result({
    seed: '3',
    passed: false,
    failures: [{ ...failure, ...verbatim('get(y) is stale') }],
    bugs: ['local-reads'],
  }),
  result({
    scenario: 'my-own',
    passed: false,
    failures: [{ ...failure, id: 'raft/state-machine-safety', signature: 'raft/state-machine-safety: n' }],
  }),
  result({ scenario: 'power-failure', canary: true, passed: false, bugs: ['respond-before-fsync'] }),
];

export function resultsText(all: readonly SwarmResult[] = results, first = session): string {
  const lines = [first, ...all.map((each) => ({ kind: 'run', ...each }))];
  return lines.map((line) => `${JSON.stringify(line)}\n`).join('');
}
