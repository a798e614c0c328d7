/** The experiments of `npm run bench -- outages`, as data, so that native and simulated etcd get the same. */
import { nsPerMs } from '../../../core/limits.ts';
import { type Attempt, measureOperations, type OperationFilter } from '../../../sim/trace/availability.ts';
import { RandomStream } from '../../../sim/world/random.ts';

/** The options of `steadyWrites`, which are its defaults. */
export const writes = { intervalMs: 50, timeoutMs: 300, valueBytes: 16 };

/** The numbers of the members, and of their clients. */
export const members = [1, 2, 3];

/** An action on a member, and the time to wait after it. `stop` first waits for the process to exit. */
export type Step = readonly [
  action: 'kill' | 'stop' | 'restart' | 'pause' | 'resume' | 'isolate' | 'heal' | 'wait',
  member: number,
  waitMs: number,
];

export interface Experiment {
  readonly name: string;
  readonly flags?: readonly string[];
  /** Returns the steps of one trial, which leave all members running. */
  steps(leader: number, follower: number): readonly Step[];
  /** The time after the steps in which the connections return. It is not measured (default 0). */
  readonly backoffMs?: number;
  /** Whether each client has one endpoint, and only the follower's is measured. Otherwise all have all. */
  readonly pinned?: true;
}

/**
 * An experiment with new clients in each trial, in place of the writes. They either keep leases with a TTL
 * alive, and start `intervalMs` apart. Or they watch the member that is neither the leader nor the follower,
 * and require a leader.
 */
export interface StreamExperiment extends Pick<Experiment, 'name' | 'steps'> {
  readonly clients:
    | { readonly kind: 'holders'; readonly ttlSeconds: number; readonly intervalMs: number }
    | { readonly kind: 'watcher' };
}

export const holderCount = 24;

/** Whether an experiment partitions the network, which natively needs root. */
export const isPartition = (experiment: Pick<Experiment, 'steps'>): boolean =>
  experiment.steps(1, 2).some(([action]) => action === 'isolate');

const killFor = (member: number, downMs: number): Step[] => [
  ['kill', member, downMs],
  ['restart', member, 0],
];

const pauseFor3s = (member: number): Step[] => [
  ['pause', member, 3000],
  ['resume', member, 0],
];

const restartGracefully = (member: number): Step[] => [
  ['stop', member, 0],
  ['restart', member, 1500],
];

const loseQuorum =
  (downMs: number, thenMs: number) =>
  (leader: number, follower: number): Step[] => [
    ['kill', leader, 0],
    ['kill', follower, downMs],
    ['restart', leader, 0],
    ['restart', follower, thenMs],
  ];

export const experiments: readonly Experiment[] = [
  { name: 'SIGKILL of the leader', steps: (leader) => killFor(leader, 3500), backoffMs: 2500 },
  {
    name: 'The same, election timeout 2.5 s',
    flags: ['--election-timeout=2500'],
    steps: (leader) => killFor(leader, 6500),
    backoffMs: 4000,
  },
  { name: 'SIGSTOP of the leader', steps: pauseFor3s },
  { name: 'Quorum lost for 3 s', steps: loseQuorum(3000, 4000) },
  { name: 'SIGKILL of a follower', steps: (_, follower) => killFor(follower, 1500), backoffMs: 1200 },
  { name: 'SIGSTOP of a follower', steps: (_, follower) => pauseFor3s(follower) },
  {
    name: 'A follower cut off from its peers',
    steps: (_, follower) => [
      ['isolate', follower, 3000],
      ['heal', follower, 0],
    ],
    backoffMs: 4000,
  },
  { name: 'Graceful rolling restart', steps: () => members.flatMap(restartGracefully) },
  {
    name: "A follower's restart, for its client",
    steps: (_, follower) => [
      ['stop', follower, 0],
      ['restart', follower, 3000],
    ],
    pinned: true,
  },
];

export const streamExperiments: readonly StreamExperiment[] = [
  ...[5, 10].map((ttlSeconds): StreamExperiment => ({
    name: `Leases of ${ttlSeconds} s, a follower cut off`,
    // The fault hits them at all points between two renewals.
    clients: { kind: 'holders', ttlSeconds, intervalMs: 100 },
    steps: (_, follower) => [
      ['isolate', follower, 1000 * ttlSeconds + 1000],
      ['heal', follower, 1000],
    ],
  })),
  {
    name: 'Leases of 5 s, the leader cut off',
    clients: { kind: 'holders', ttlSeconds: 5, intervalMs: 0 },
    steps: (leader) => [
      // They renew every 2 s, so the next renewal usually precedes the election.
      ['wait', leader, 4500],
      ['isolate', leader, 11_000],
      ['heal', leader, 1000],
    ],
  },
  { name: 'A watch, quorum lost for 6 s', clients: { kind: 'watcher' }, steps: loseQuorum(6000, 0) },
  { name: 'A watch, quorum lost for 2 s', clients: { kind: 'watcher' }, steps: loseQuorum(2000, 3500) },
];

/** The result of one trial. */
export interface Trial {
  /** The longest time in which no write was served, or the time until the watch was closed, if it was. */
  readonly timeMs: number | null;
  /** The number of writes that began during the steps, of holders or of watches. */
  readonly total: number;
  /** The number of those that failed, lost their keys or were closed. */
  readonly failed: number;
}

/** Measures a trial. The lane of an attempt must be its client's number. */
export function measureTrial(attempts: readonly Attempt[], filter: OperationFilter): Trial {
  const { client, fromMs = 0, toMs = Infinity } = filter;
  const selected = attempts.filter(({ lane }) => lane === (client ?? lane));
  const begun = selected.filter(({ startNs }) => startNs >= fromMs * nsPerMs && startNs < toMs * nsPerMs);
  const { figures } = measureOperations({ attempts, leaderChanges: undefined }, selected, filter, true);
  const failed = begun.filter(({ result }) => result === 'error').length;
  return { timeMs: figures.longestOutageMs, total: begun.length, failed };
}

/** Returns the steps of a trial, the clients to measure, and the member that the steps leave alone. */
export function planTrial(experiment: Experiment, leader: number) {
  const follower = (leader % members.length) + 1;
  const filter: OperationFilter = experiment.pinned ? { client: follower } : {};
  return { steps: experiment.steps(leader, follower), filter, third: (follower % members.length) + 1 };
}

/** Returns the pause before each trial. They vary, so that the faults do not keep step with Raft's ticks. */
export function pausesMs(trials: number): number[] {
  const random = new RandomStream('pauses');
  return Array.from({ length: trials }, () => 500 + random.below(200));
}

/** The same for streams. The pauses are spread over a second, in which a member polls its leader once. */
export function streamPausesMs(trials: number): number[] {
  return Array.from({ length: trials }, (_, at) => 200 + Math.round((1000 * at) / trials));
}
