import type { SessionLine } from '../../../sim/search/swarm_results.ts';
import type { SwarmResult } from '../../../sim/search/swarm.ts';
import { verbatim } from '../../../sim/base/message.ts';

const session: SessionLine = {
  kind: 'detcd swarm',
  version: 2,
  stamp: '',
  defaults: {},
  build: 'test',
  bugs: [],
  sources: {},
  scenarios: [],
  fingerprints: {},
  goalRuns: { 'leader-isolated': 2 },
  shard: { number: 1, count: 1 },
};

const passed: SwarmResult = {
  scenario: 'leader-isolated',
  seed: '1',
  canary: false,
  members: 3,
  clients: 2,
  durationMs: 4000,
  bugs: [],
  passed: true,
  digest: '0123456789abcdef',
  virtualNs: 4e9,
  traceEvents: 9000,
  operations: 80,
  wallMs: 90,
  endedMs: 100,
  reached: ['a new leader was elected'],
  missed: ['a snapshot was sent'],
  faults: { partition: 1, crash: 0 },
  failpoints: { 'raft before save': 2, 'raft after save': 0 },
  failures: [],
};

const failed: SwarmResult = {
  ...passed,
  seed: '2',
  endedMs: 61_000,
  bugs: ['local-reads'],
  canary: true,
  passed: false,
  failures: [
    {
      id: 'history/linearizability',
      signature: 'stale read',
      ...verbatim('get(x) = 2 began after put(x, 4) had returned'),
      details: ['put(x, 4) returned at 286 ms', 'get(x) = 2 began at 300 ms'].map(verbatim),
      operations: [],
      evidence: [],
      atNs: 3e8,
    },
  ],
};

/**
 * Returns the results file of a small swarm: two passing runs, one failing run, and one run that found the
 * canary (a bug injected on purpose to test the checkers).
 */
export function swarmResults(): string {
  const runs = [
    passed,
    { ...failed, canary: false, bugs: [], seed: '3' },
    failed,
    { ...passed, seed: '4', endedMs: 62_000 },
  ];
  return [session, ...runs.map((run) => ({ kind: 'run', ...run }))]
    .map((line) => `${JSON.stringify(line)}\n`)
    .join('');
}
