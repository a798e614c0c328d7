/**
 * Scenarios that show which writes Redis keeps and which it loses. Each client writes its own keys and
 * records every acknowledged write. After recovery, it checks which of them still exist.
 *
 * Three scenarios inject the same partition for a given seed: the primary is isolated with some clients, and
 * possibly one replica, while the majority elects another. They differ in one setting, so their results are
 * comparable.
 */
import {
  modelScenario,
  nodes,
  serialFaults,
  type ModelDefinition,
  type ModelScenario,
} from './model_scenario.ts';
import type { Client } from '../../sim/run/workload/clients.ts';
import { impossible } from '../../sim/checkers/linearizability/model.ts';
import type { NodeState } from '../../sim/runtimes/callback/callback.ts';
import type { WorkloadRecord, HistoryModel } from '../../sim/run/scenario/scenario.ts';
import type { PropertyReport } from '../../sim/trace/violation.ts';
import type { Script } from '../../sim/world/script.ts';
import type { Nemesis } from '../../sim/faults/nemesis.ts';
import { msg, type StructuredMessage } from '../../sim/base/message.ts';
import type { Command, RedisSettings } from './redis.ts';
import { redis, type RedisProgram } from './redis_sentinel.ts';
import { atEnd } from '../workloads/goals.ts';
import { clientLogs } from '../workloads/client_logs.ts';

/** Short timeouts, so that a failover fits in a 20 s run. The defaults would take minutes. */
export const fastFailover: Partial<RedisSettings> = { downAfterMs: 3000, failoverTimeoutMs: 3000 };

// --- clients

/**
 * How long clients wait before their final read: longer than a failover plus the time until the old primary
 * is demoted.
 */
const settledMs = 20_000;

interface WriterOptions {
  /** If positive, a write counts as acknowledged only if WAIT confirms that this many replicas have it. */
  readonly wait?: number;
  /** Also read and write shared keys, which are checked against `registers`. */
  readonly shares?: boolean;
}

/**
 * Asks the sentinels which server is the primary. As with common client libraries, callers keep using that
 * server until a request fails.
 */
export function* findPrimary(client: Client): Script<number> {
  for (;;) {
    const found = yield* sendCommand(client, client.random.pick(client.members), ['sentinel', 'primary']);
    if (typeof found === 'number') return found;
    yield* client.sleep(50);
  }
}

/** Sends a command and returns the response, or null if the request is rejected or times out. */
function* sendCommand(client: Client, member: number, command: Command, checked = false): Script<unknown> {
  const response = yield* client.request(member, command, { timeoutMs: 500, inHistory: checked });
  return response.status === 'ok' ? response.response : null;
}

function writing({ wait = 0, shares = false }: WriterOptions = {}): (client: Client) => Script {
  return function* workload(client) {
    const prefix = `c${client.number}-`;
    let primary = yield* findPrimary(client);
    for (let i = 1; !client.over; i++) {
      let isStored = (yield* sendCommand(client, primary, ['set', `${prefix}${i}`, 'x'])) === 'OK';
      if (isStored && wait > 0)
        isStored = Number(yield* sendCommand(client, primary, ['wait', wait, 200])) >= wait;
      if (isStored) client.log('acknowledged', { number: i, by: primary });
      else primary = yield* findPrimary(client);
      if (shares) yield* share(client, primary, i);
      yield* client.sleep(client.random.between(20, 80));
    }
    yield* client.sleep(settledMs);
    for (;;) {
      const keys = yield* sendCommand(client, yield* findPrimary(client), ['keys', prefix]);
      if (Array.isArray(keys)) {
        client.log('found', { numbers: keys.map((key) => Number(String(key).slice(prefix.length))) });
        return;
      }
      yield* client.sleep(100);
    }
  };
}

function* share(client: Client, primary: number, i: number): Script {
  const key = client.random.pick(['a', 'b']);
  const writes = client.random.chance(1, 2);
  yield* sendCommand(client, primary, writes ? ['set', key, `${client.number}-${i}`] : ['get', key], true);
}

/** The sequential model of the shared keys, for the linearizability check. */
const registers: HistoryModel = {
  initial: null,
  part: ([, key]: Command) => String(key),
  writes: ([name]: Command) => name === 'set',
  step: (now: unknown, [name, , value]: Command, response: unknown) => {
    if (name === 'set') return value;
    return response === undefined || response === now ? now : impossible;
  },
};

// --- lost writes

interface Write {
  readonly client: number;
  readonly number: number;
  /** The server that acknowledged the write, and when. */
  readonly by: number;
  readonly ms: number;
}

/** Returns all acknowledged writes, and those that were lost. */
export function lostWrites(observed: WorkloadRecord): {
  readonly writes: readonly Write[];
  readonly lost: readonly Write[];
} {
  const found = new Map(
    clientLogs<{ readonly numbers: readonly number[] }>(observed, 'found').map(({ client, data }) => [
      client,
      new Set(data.numbers),
    ]),
  );
  const writes = clientLogs<Pick<Write, 'number' | 'by'>>(observed, 'acknowledged').map(
    ({ client, data, ns }) => ({ client, ...data, ms: ns / 1e6 }),
  );
  return { writes, lost: writes.filter(({ client, number }) => found.get(client)?.has(number) === false) };
}

/** Formats each client's first and last write, as in `c1's 12 to 40, c3's 7`. */
function formatWrites(writes: readonly Write[]): string {
  const numbers = new Map<number, number[]>();
  for (const { client, number } of writes) numbers.set(client, [...(numbers.get(client) ?? []), number]);
  const names = [...numbers].map(([client, [first = 0, ...more]]) => {
    const last = more.at(-1);
    return `c${client}'s ${last === undefined ? first : `${first} to ${last}`}`;
  });
  return names.join(', ');
}

const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;

function describeLostWrites(lost: readonly Write[], of: number): StructuredMessage {
  const times = lost.map(({ ms }) => ms);
  const when = msg('redis/acknowledged-between', 'acknowledged from {from} to {to}', {
    from: seconds(Math.min(...times)),
    to: seconds(Math.max(...times)),
  });
  return msg('redis/writes-lost', '{lost} of {total} acknowledged writes are gone: {writes}, {when}', {
    lost: lost.length,
    total: of,
    writes: formatWrites(lost),
    when,
  });
}

/**
 * Builds the check for lost writes. `broken` selects the lost writes that Redis guarantees to keep, and these
 * fail the check. Other lost writes are only reported as "not guaranteed".
 */
function checkWrites(
  guarantee: string,
  broken: (lost: readonly Write[]) => readonly Write[],
): NonNullable<ModelScenario['check']> {
  return (observed): readonly PropertyReport[] => {
    const { writes, lost } = lostWrites(observed);
    const wrong = broken(lost);
    const incomplete = observed.woundDown
      ? []
      : [msg('redis/final-read-incomplete', 'some clients could not complete their final read')];
    const messages = [
      ...(wrong.length === 0 ? [] : [describeLostWrites(wrong, writes.length)]),
      ...incomplete,
    ];
    const check = {
      id: 'redis/acknowledged-writes',
      guarantee,
      detail: msg('redis/all-present', 'all {writes} writes survived', { writes: writes.length }),
      violations: messages.map((message) => ({ ...message, atNs: observed.healedNs })),
    };
    return [
      lost.length > wrong.length
        ? { ...check, notGuaranteed: describeLostWrites(lost, writes.length) }
        : check,
    ];
  };
}

const everyOne = (lost: readonly Write[]): readonly Write[] => lost;
const none = (): readonly Write[] => [];

const hasLostWrites = (observed: WorkloadRecord): boolean => lostWrites(observed).lost.length > 0;

// --- invariants of every scenario

function programs(machines: readonly NodeState[]): readonly (RedisProgram & { readonly number: number })[] {
  return machines.flatMap(({ number, program }) =>
    program !== null && 'server' in program ? [{ ...(program as RedisProgram), number }] : [],
  );
}

function oneElectedPerEpoch(machines: readonly NodeState[]): StructuredMessage | null {
  const elected = new Map<number, number>();
  for (const { number, program } of machines) {
    const epoch =
      program !== null && 'sentinel' in program ? (program as RedisProgram).sentinel.electedIn : 0;
    if (epoch === 0) continue;
    const other = elected.get(epoch);
    if (other !== undefined)
      return msg(
        'redis/two-elected',
        'the sentinels of n{first} and n{second} were both elected in epoch {epoch}',
        { first: other, second: number, epoch },
      );
    elected.set(epoch, number);
  }
  return null;
}

function replicasHoldTheSame(machines: readonly NodeState[]): StructuredMessage | null {
  const all = programs(machines);
  const [primary, ...more] = all.filter(({ server }) => server.primary === 0);
  if (primary === undefined || more.length > 0)
    return msg('redis/primary-count', '{count} machines are primaries', {
      count: more.length + (primary === undefined ? 0 : 1),
    });
  const { values, stream } = primary.server;
  for (const { number, server } of all) {
    const isSame =
      server.values.size === values.size &&
      [...values].every(([key, value]) => server.values.get(key) === value);
    if (!isSame || server.stream.end !== stream.end)
      return msg(
        'redis/replica-differs',
        'replica n{replica} has {keys} keys up to offset {offset}, but its primary n{primary} has {primaryKeys} up to {primaryOffset}',
        {
          replica: number,
          keys: server.values.size,
          offset: server.stream.end,
          primary: primary.number,
          primaryKeys: values.size,
          primaryOffset: stream.end,
        },
      );
  }
  return null;
}

const size = { count: 5, countMin: 3 };

const common = {
  clients: 4,
  durationMs: 20_000,
  // Redis uses TCP, so messages arrive in order.
  links: { reorderPer10k: 0 },
  windDownMs: 60_000,
  always: { 'one-sentinel-per-epoch': ({ services }) => oneElectedPerEpoch(services.nodes) },
  agreement: replicasHoldTheSame,
} as const satisfies Partial<ModelDefinition>;

// --- a failover while the old primary still serves

function* isolatePrimary(nemesis: Nemesis): Script {
  yield* nemesis.sleepBetween(3000, 6000);
  const primary = nemesis.leader();
  const side = [primary, ...nemesis.some(nemesis.random.below(2), nemesis.others(primary))];
  const clients = Array.from({ length: nemesis.clientCount }, (_, i) => nemesis.endpointOfClient(i + 1));
  const half = Math.ceil(clients.length / 2);
  nemesis.partition(
    [...side, ...clients.slice(0, half)],
    [...nemesis.others(...side), ...clients.slice(half)],
  );
  yield* nemesis.sleepBetween(6000, 10_000);
  nemesis.heal();
}

const noGuarantee =
  'Redis does not guarantee that acknowledged writes survive a failover, because replication is asynchronous.';

const failover: ModelDefinition = {
  ...common,
  name: 'redis-failover',
  description:
    'The primary is partitioned with some clients, and keeps acknowledging writes while another is elected.',
  machines: nodes(redis(fastFailover), size),
  workload: writing(),
  nemesis: isolatePrimary,
  check: checkWrites(noGuarantee, none),
  sometimes: { 'a failover lost acknowledged writes': atEnd(hasLostWrites) },
};

const minReplicasMaxLagMs = 2000;

/**
 * Returns the lost writes that min-replicas-to-write should have prevented. A partitioned primary must stop
 * acknowledging writes after the maximum lag (plus 200 ms of slack), counted from the first lost write. A gap
 * of over 1 s between lost writes restarts the count.
 */
function afterLag(lost: readonly Write[]): readonly Write[] {
  let firstMs = 0;
  let lastMs = -Infinity;
  return lost.filter(({ ms }) => {
    if (ms - lastMs > 1000) firstMs = ms;
    lastMs = ms;
    return ms - firstMs > minReplicasMaxLagMs + 200;
  });
}

const minReplicas: ModelDefinition = {
  ...failover,
  name: 'redis-min-replicas',
  description:
    'The partition of redis-failover, but the primary rejects writes after 2 s with fewer than two replicas, so fewer are lost.',
  machines: nodes(redis({ ...fastFailover, minReplicasToWrite: 2, minReplicasMaxLagMs }), size),
  check: checkWrites(
    'With min-replicas-to-write, a partitioned primary loses at most min-replicas-max-lag of writes.',
    afterLag,
  ),
};

const waiting: ModelDefinition = {
  ...failover,
  name: 'redis-wait',
  description:
    'The partition of redis-failover, but a write counts only when WAIT confirms one replica. It is still lost if that replica was partitioned too.',
  workload: writing({ wait: 1 }),
};

// --- the power fails everywhere

const powerLossMs = 10_000;

function* powerLoss(nemesis: Nemesis): Script {
  yield* nemesis.sleep(powerLossMs);
  for (const member of nemesis.members) nemesis.crash(member, 'drop');
  yield* nemesis.sleepBetween(100, 1000);
  for (const member of nemesis.members) nemesis.restart(member);
}

const everySecond: ModelDefinition = {
  ...common,
  name: 'redis-power-loss',
  description: 'All machines lose power at once, with the append-only file synced every second.',
  machines: nodes(redis(fastFailover), size),
  workload: writing(),
  nemesis: powerLoss,
  check: checkWrites(
    'With appendfsync everysec, a power loss loses at most the last two seconds of writes.',
    (lost) => lost.filter(({ ms }) => ms < powerLossMs - 2000 || ms > powerLossMs + 100),
  ),
  sometimes: { 'the last second of acknowledged writes was lost': atEnd(hasLostWrites) },
};

/** The first primary fails permanently. After the failover, all other machines lose power. */
function* failoverAndPowerLoss(nemesis: Nemesis): Script {
  yield* nemesis.sleepBetween(1000, 2000);
  const first = nemesis.leader();
  nemesis.crash(first, 'drop');
  yield* nemesis.untilLeader(12_000, first);
  yield* nemesis.sleepBetween(1000, 4000);
  for (const member of nemesis.others(first)) nemesis.crash(member, 'drop');
  yield* nemesis.sleepBetween(100, 1000);
  for (const member of nemesis.others(first)) nemesis.restart(member);
}

const always: ModelDefinition = {
  ...everySecond,
  name: 'redis-fsync-always',
  description:
    'A new primary is elected, then all machines lose power. It synced every write before responding, so it loses none.',
  machines: nodes(redis({ ...fastFailover, appendfsync: 'always' }), size),
  nemesis: failoverAndPowerLoss,
  check: checkWrites(
    'With appendfsync always, the primary syncs a write before responding, so the write survives a power loss.',
    (lost) => lost.filter(({ by }) => by !== 1),
  ),
  sometimes: {},
};

// --- what Redis does guarantee

/** Crashes, isolates and pauses replicas, but never the primary. */
function* disruptReplicas(nemesis: Nemesis): Script {
  for (;;) {
    yield* nemesis.sleepBetween(200, 2000);
    const replica = nemesis.random.pick(nemesis.followers());
    const what = nemesis.random.below(3);
    if (what === 0) yield* nemesis.bounce(replica, nemesis.random.between(100, 3000));
    else {
      if (what === 1) nemesis.isolate(replica);
      else nemesis.pause(replica);
      yield* nemesis.sleepBetween(100, 4000);
      if (what === 1) nemesis.heal();
      else nemesis.resume(replica);
    }
  }
}

const steadyPrimary: ModelDefinition = {
  ...common,
  name: 'redis-steady-primary',
  description:
    'Replicas crash, pause and are partitioned while the primary stays healthy. No write is lost, and all replicas catch up.',
  machines: nodes(redis({ ...fastFailover, backlogChars: 5000 }), size),
  workload: writing({ shares: true }),
  model: registers,
  nemesis: disruptReplicas,
  check: checkWrites('A primary that neither fails nor is replaced loses nothing.', everyOne),
};

/** Disconnects the replicas one by one, then crashes the primary. */
function* replicasFallBehind(nemesis: Nemesis): Script {
  yield* nemesis.sleepBetween(3000, 6000);
  const primary = nemesis.leader();
  for (const replica of nemesis.random.shuffle(nemesis.followers())) {
    nemesis.partitionOneWay([primary], [replica]);
    yield* nemesis.sleepBetween(100, 500);
  }
  nemesis.crash(primary, 'drop');
  nemesis.heal();
}

const bestReplica: ModelDefinition = {
  ...failover,
  name: 'redis-best-replica',
  description:
    'The replicas fall behind one by one, then the primary fails. The replica with the largest offset takes over.',
  workload: writing({ wait: 1 }),
  nemesis: replicasFallBehind,
  check: checkWrites(
    'A write confirmed by WAIT survives as long as a replica that has it can be promoted.',
    everyOne,
  ),
  sometimes: {},
};

/**
 * Slows links and disks so that several sentinels campaign at once, and crashes voters between two vote
 * requests.
 */
function* disputedElections(nemesis: Nemesis): Script {
  nemesis.links({ delayMinMs: 20, delayMeanMs: 100, reorderPer10k: 0 });
  for (const member of nemesis.members) nemesis.slowDisk(member, { syncMinMs: 20, syncMeanMs: 100 });
  for (;;) {
    const primary = yield* nemesis.untilLeader();
    if (primary === 0) continue;
    nemesis.crash(primary, 'drop');
    yield* nemesis.sleepBetween(3000, 4500);
    for (let i = 0; i < 5; i++) {
      // Crash two voters, because if both forgot their votes, a second candidate could win a majority.
      const voters = nemesis.some(2, nemesis.others(primary));
      for (const voter of voters) nemesis.crash(voter, 'drop');
      yield* nemesis.sleepBetween(1, 20);
      for (const voter of voters) nemesis.restart(voter);
      yield* nemesis.sleepBetween(100, 500);
    }
    yield* nemesis.sleepBetween(1000, 6000);
    nemesis.restart(primary);
  }
}

const elections: ModelDefinition = {
  ...failover,
  name: 'redis-elections',
  description:
    'Primaries fail repeatedly while sentinels campaign concurrently and crash. At most one sentinel may be elected per epoch.',
  durationMs: 60_000,
  nemesis: disputedElections,
};

const anything: ModelDefinition = {
  ...failover,
  name: 'redis-any-faults',
  description:
    'Machines crash, pause and are partitioned. Writes may be lost, but all machines must converge on one primary and its data.',
  nemesis: serialFaults,
};

export const redisScenarios: readonly ModelScenario[] = [
  steadyPrimary,
  failover,
  minReplicas,
  waiting,
  bestReplica,
  elections,
  anything,
  everySecond,
  always,
].map(modelScenario);
