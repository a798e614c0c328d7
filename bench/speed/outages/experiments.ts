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
  action: 'kill' | 'stop' | 'restart' | 'pause' | 'resume' | 'isolate' | 'heal',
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

export const experiments: readonly Experiment[] = [
  { name: 'SIGKILL of the leader', steps: (leader) => killFor(leader, 3500), backoffMs: 2500 },
  {
    name: 'The same, election timeout 2.5 s',
    flags: ['--election-timeout=2500'],
    steps: (leader) => killFor(leader, 6500),
    backoffMs: 4000,
  },
  { name: 'SIGSTOP of the leader', steps: pauseFor3s },
  {
    name: 'Quorum lost for 3 s',
    steps: (leader, follower) => [
      ['kill', leader, 0],
      ['kill', follower, 3000],
      ['restart', leader, 0],
      ['restart', follower, 4000],
    ],
  },
  { name: 'SIGKILL of a follower', steps: (_, follower) => killFor(follower, 1500), backoffMs: 1200 },
  { name: 'SIGSTOP of a follower', steps: (_, follower) => pauseFor3s(follower) },
  {
    name: 'A follower cut off from its peers',
    steps: (_, follower) => [
      ['isolate', follower, 3000],
      ['heal', follower, 0],
    ],
    backoffMs: 1000,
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

/** The result of one trial. */
export interface Trial {
  /** The longest time in which no client was served. */
  readonly outageMs: number;
  /** The number of writes that began during the steps, and of those that failed. */
  readonly writes: number;
  readonly failed: number;
}

/** Measures a trial. The lane of an attempt must be its client's number. */
export function measureTrial(attempts: readonly Attempt[], filter: OperationFilter): Trial {
  const { client, fromMs = 0, toMs = Infinity } = filter;
  const selected = attempts.filter(({ lane }) => lane === (client ?? lane));
  const begun = selected.filter(({ startNs }) => startNs >= fromMs * nsPerMs && startNs < toMs * nsPerMs);
  const { figures } = measureOperations({ attempts, leaderChanges: undefined }, selected, filter, true);
  const failed = begun.filter(({ result }) => result === 'error').length;
  return { outageMs: figures.longestOutageMs, writes: begun.length, failed };
}

/** Returns the steps of a trial, and the clients to measure. */
export function planTrial(experiment: Experiment, leader: number) {
  const follower = (leader % members.length) + 1;
  const filter: OperationFilter = experiment.pinned ? { client: follower } : {};
  return { steps: experiment.steps(leader, follower), filter };
}

/** Returns the pause before each trial. They vary, so that the faults do not keep step with Raft's ticks. */
export function pausesMs(trials: number): number[] {
  const random = new RandomStream('pauses');
  return Array.from({ length: trials }, () => 500 + random.below(200));
}
