/**
 * What Redis keeps, and what it loses. Clients write keys that nobody else writes, note each write that was acknowledged, and in the end, when all is
 * mended and quiet, look which of them are there.
 *
 * Three stories are the same cut, seed for seed: the primary stays with some of the clients, alone or with one replica, while a majority elects
 * another. They differ in one setting, so their numbers can be compared.
 */
import {
  modelScenario,
  nodes,
  serialFaults,
  type ModelDefinition,
  type ModelScenario,
} from './model_scenario.ts';
import type { Client } from '../../sim/run/clients.ts';
import { impossible } from '../../sim/checkers/linearizability/model.ts';
import type { NodeState } from '../../sim/runtimes/callback/callback.ts';
import type { Observed, HistoryModel } from '../../sim/run/scenario.ts';
import type { PropertyReport } from '../../sim/trace/violation.ts';
import type { Script } from '../../sim/world/script.ts';
import type { Nemesis } from '../../sim/faults/nemesis.ts';
import { msg, type StructuredMessage } from '../../sim/base/message.ts';
import type { Command, RedisSettings } from './redis.ts';
import { redis, type RedisProgram } from './redis_sentinel.ts';

/** Failovers within a story of half a minute; the defaults would take minutes. */
export const quick: Partial<RedisSettings> = { downAfterMs: 3000, failoverTimeoutMs: 3000 };

// --- clients

/** Longer than a failover and the time after which an old primary is told to follow. */
const settledMs = 20_000;

interface Writing {
  /** After each write: so many replicas are to confirm it, or it does not count as acknowledged. */
  readonly wait?: number;
  /** They also write and read keys in common, which `registers` judges. */
  readonly shares?: boolean;
}

/** Like the usual libraries: asks a sentinel who is primary, and stays with it until something goes wrong. */
export function* findPrimary(client: Client): Script<number> {
  for (;;) {
    const found = yield* ask(client, client.random.pick(client.members), ['sentinel', 'primary']);
    if (typeof found === 'number') return found;
    yield* client.sleep(50);
  }
}

/** Null: refused, or no answer. */
function* ask(client: Client, member: number, command: Command, judged = false): Script<unknown> {
  const answer = yield* client.ask(member, command, { timeoutMs: 500, judged });
  return answer.status === 'ok' ? answer.answer : null;
}

function writing({ wait = 0, shares = false }: Writing = {}): (client: Client) => Script {
  return function* workload(client) {
    const prefix = `c${client.number}-`;
    let primary = yield* findPrimary(client);
    for (let i = 1; !client.over; i++) {
      let isStored = (yield* ask(client, primary, ['set', `${prefix}${i}`, 'x'])) === 'OK';
      if (isStored && wait > 0) isStored = Number(yield* ask(client, primary, ['wait', wait, 200])) >= wait;
      if (isStored) client.note('acknowledged', [i, primary]);
      else primary = yield* findPrimary(client);
      if (shares) yield* share(client, primary, i);
      yield* client.sleep(client.random.between(20, 80));
    }
    yield* client.sleep(settledMs);
    for (;;) {
      const keys = yield* ask(client, yield* findPrimary(client), ['keys', prefix]);
      if (Array.isArray(keys)) {
        client.note(
          'found',
          keys.map((key) => Number(String(key).slice(prefix.length))),
        );
        return;
      }
      yield* client.sleep(100);
    }
  };
}

function* share(client: Client, primary: number, i: number): Script {
  const key = client.random.pick(['a', 'b']);
  const writes = client.random.chance(1, 2);
  yield* ask(client, primary, writes ? ['set', key, `${client.number}-${i}`] : ['get', key], true);
}

/** Keys of one server that everybody asks. */
const registers: HistoryModel = {
  initial: null,
  part: ([, key]: Command) => String(key),
  writes: ([name]: Command) => name === 'set',
  step: (now: unknown, [name, , value]: Command, answer: unknown) => {
    if (name === 'set') return value;
    return answer === undefined || answer === now ? now : impossible;
  },
};

// --- what became of their writes

interface Write {
  readonly client: number;
  readonly number: number;
  /** Who acknowledged it, and when. */
  readonly by: number;
  readonly ms: number;
}

/** All acknowledged writes, and those that are gone. */
export function lostWrites({ notes }: Observed): {
  readonly writes: readonly Write[];
  readonly lost: readonly Write[];
} {
  const found = new Map(
    notes.flatMap(({ topic, client, data }) =>
      topic === 'found' ? [[client, new Set(data as readonly number[])] as const] : [],
    ),
  );
  const writes = notes
    .filter(({ topic }) => topic === 'acknowledged')
    .map(({ client, data, ns }) => {
      const [number = 0, by = 0] = data as readonly number[];
      return { client, number, by, ms: ns / 1e6 };
    });
  return { writes, lost: writes.filter(({ client, number }) => found.get(client)?.has(number) === false) };
}

/** `c1 12 to 40, c3 7`: the first and the last of each client. */
function namesOf(writes: readonly Write[]): string {
  const numbers = new Map<number, number[]>();
  for (const { client, number } of writes) numbers.set(client, [...(numbers.get(client) ?? []), number]);
  const names = [...numbers].map(([client, [first = 0, ...more]]) => {
    const last = more.at(-1);
    return `c${client}'s ${last === undefined ? first : `${first} to ${last}`}`;
  });
  return names.join(', ');
}

const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;

function told(lost: readonly Write[], of: number): StructuredMessage {
  const times = lost.map(({ ms }) => ms);
  const when = msg('redis/acknowledged-between', 'acknowledged from {from} to {to}', {
    from: seconds(Math.min(...times)),
    to: seconds(Math.max(...times)),
  });
  return msg('redis/writes-lost', '{lost} of {total} acknowledged writes are gone: {writes}, {when}', {
    lost: lost.length,
    total: of,
    writes: namesOf(lost),
    when,
  });
}

/** `broken`: those among the lost that Redis does promise to keep. */
function judgeWrites(
  guarantee: string,
  broken: (lost: readonly Write[]) => readonly Write[],
): NonNullable<ModelScenario['check']> {
  return (observed): readonly PropertyReport[] => {
    const { writes, lost } = lostWrites(observed);
    const wrong = broken(lost);
    const blind = observed.woundDown
      ? []
      : [msg('redis/final-read-incomplete', 'not every client could look in the end what is left')];
    const sentences = [...(wrong.length === 0 ? [] : [told(wrong, writes.length)]), ...blind];
    const check = {
      id: 'redis/acknowledged-writes',
      guarantee,
      detail: msg('redis/all-present', 'all {writes} are there', { writes: writes.length }),
      violations: sentences.map((sentence) => ({ ...sentence, atNs: observed.healedNs })),
    };
    return [lost.length > wrong.length ? { ...check, notGuaranteed: told(lost, writes.length) } : check];
  };
}

const everyOne = (lost: readonly Write[]): readonly Write[] => lost;
const none = (): readonly Write[] => [];

const loses = (goal: string) => ({
  goal,
  when: (observed: Observed) => lostWrites(observed).lost.length > 0,
});

// --- what holds for all machines, in every story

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
        'n{replica} holds {keys} keys up to offset {offset}, its primary n{primary} {primaryKeys} up to {primaryOffset}',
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
  // Redis speaks TCP: what comes, comes in order.
  links: { reorderPer10k: 0 },
  windDownMs: 60_000,
  always: { 'one-sentinel-per-epoch': ({ services }) => oneElectedPerEpoch(services.nodes) },
  agreement: replicasHoldTheSame,
} as const satisfies Partial<ModelDefinition>;

// --- a failover while the old primary still serves

function* cutPrimaryOff(story: Nemesis): Script {
  yield* story.sleepBetween(3000, 6000);
  const primary = story.leader();
  const side = [primary, ...story.some(story.random.below(2), story.others(primary))];
  const clients = Array.from({ length: story.clientCount }, (_, i) => story.endpointOfClient(i + 1));
  const half = Math.ceil(clients.length / 2);
  story.partition([...side, ...clients.slice(0, half)], [...story.others(...side), ...clients.slice(half)]);
  yield* story.sleepBetween(6000, 10_000);
  story.heal();
}

const noPromise = 'Redis promises no acknowledged write across a failover: replication is asynchronous.';

const failover: ModelDefinition = {
  ...common,
  name: 'redis-failover',
  description:
    'The primary is cut off with some clients, and goes on acknowledging writes while another is elected.',
  machines: nodes(redis(quick), size),
  workload: writing(),
  nemesis: cutPrimaryOff,
  check: judgeWrites(noPromise, none),
  sometimes: [loses('a failover lost acknowledged writes')],
};

const minReplicasMaxLagMs = 2000;

/** Those lost that were acknowledged longer after the first than the lag and a little. After a pause another loss begins. */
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
    'The same cut, but a primary that heard from fewer than two replicas for 2 s refuses writes: fewer are lost.',
  machines: nodes(redis({ ...quick, minReplicasToWrite: 2, minReplicasMaxLagMs }), size),
  check: judgeWrites(
    'With min-replicas-to-write a primary that is cut off loses no more than min-replicas-max-lag.',
    afterLag,
  ),
};

const waiting: ModelDefinition = {
  ...failover,
  name: 'redis-wait',
  description:
    'The same cut, but a write counts when WAIT says that one replica has it: lost if that one was cut off, too.',
  workload: writing({ wait: 1 }),
};

// --- the power fails everywhere

const powerLossMs = 10_000;

function* powerLoss(story: Nemesis): Script {
  yield* story.sleep(powerLossMs);
  for (const member of story.members) story.crash(member, 'drop');
  yield* story.sleepBetween(100, 1000);
  for (const member of story.members) story.restart(member);
}

const everySecond: ModelDefinition = {
  ...common,
  name: 'redis-power-loss',
  description: 'All machines lose power at once; the append-only file was synced every second.',
  machines: nodes(redis(quick), size),
  workload: writing(),
  nemesis: powerLoss,
  check: judgeWrites(
    'With appendfsync everysec a loss of power takes at most the last two seconds.',
    (lost) => lost.filter(({ ms }) => ms < powerLossMs - 2000 || ms > powerLossMs + 100),
  ),
  sometimes: [loses('the last second of acknowledged writes was lost')],
};

/** The first primary fails for good. Then all the others lose power. */
function* failoverAndPowerLoss(story: Nemesis): Script {
  yield* story.sleepBetween(1000, 2000);
  const first = story.leader();
  story.crash(first, 'drop');
  yield* story.untilLeader(12_000, first);
  yield* story.sleepBetween(1000, 4000);
  for (const member of story.others(first)) story.crash(member, 'drop');
  yield* story.sleepBetween(100, 1000);
  for (const member of story.others(first)) story.restart(member);
}

const always: ModelDefinition = {
  ...everySecond,
  name: 'redis-fsync-always',
  description:
    'A new primary is elected, then all lose power; it synced every write before its answer, and loses none.',
  machines: nodes(redis({ ...quick, appendfsync: 'always' }), size),
  nemesis: failoverAndPowerLoss,
  check: judgeWrites(
    'With appendfsync always a write is on the disk of its primary before the answer, and outlives a loss of power.',
    (lost) => lost.filter(({ by }) => by !== 1),
  ),
  sometimes: [],
};

// --- what it does promise

/** Replicas come and go; the primary is well. */
function* troubledReplicas(story: Nemesis): Script {
  for (;;) {
    yield* story.sleepBetween(200, 2000);
    const replica = story.random.pick(story.followers());
    const what = story.random.below(3);
    if (what === 0) yield* story.bounce(replica, story.random.between(100, 3000));
    else {
      if (what === 1) story.isolate(replica);
      else story.pause(replica);
      yield* story.sleepBetween(100, 4000);
      if (what === 1) story.heal();
      else story.resume(replica);
    }
  }
}

const steadyPrimary: ModelDefinition = {
  ...common,
  name: 'redis-steady-primary',
  description:
    'Replicas crash, pause and are cut off while the primary is well: nothing is lost, and all catch up.',
  machines: nodes(redis({ ...quick, backlogChars: 5000 }), size),
  workload: writing({ shares: true }),
  model: registers,
  nemesis: troubledReplicas,
  check: judgeWrites('A primary that neither fails nor is replaced loses nothing.', everyOne),
};

/** One replica after the other falls behind, the last one shortly before the primary fails. */
function* replicasFallBehind(story: Nemesis): Script {
  yield* story.sleepBetween(3000, 6000);
  const primary = story.leader();
  for (const replica of story.random.shuffle(story.followers())) {
    story.cutOneWay([primary], [replica]);
    yield* story.sleepBetween(100, 500);
  }
  story.crash(primary, 'drop');
  story.heal();
}

const bestReplica: ModelDefinition = {
  ...failover,
  name: 'redis-best-replica',
  description:
    'The replicas fall behind one by one, and the primary fails: the one with the largest offset takes over.',
  workload: writing({ wait: 1 }),
  nemesis: replicasFallBehind,
  check: judgeWrites(
    'What WAIT confirmed is kept as long as the replica that has it can be elected.',
    everyOne,
  ),
  sometimes: [],
};

/** Slow links and disks, so that several sentinels ask for votes at once, and voters that crash between two candidates. */
function* disputedElections(story: Nemesis): Script {
  story.links({ delayMinMs: 20, delayMeanMs: 100, reorderPer10k: 0 });
  for (const member of story.members) story.slowDisk(member, { syncMinMs: 20, syncMeanMs: 100 });
  for (;;) {
    const primary = yield* story.untilLeader();
    if (primary === 0) continue;
    story.crash(primary, 'drop');
    yield* story.sleepBetween(3000, 4500);
    for (let i = 0; i < 5; i++) {
      // Two votes more make a second majority.
      const voters = story.some(2, story.others(primary));
      for (const voter of voters) story.crash(voter, 'drop');
      yield* story.sleepBetween(1, 20);
      for (const voter of voters) story.restart(voter);
      yield* story.sleepBetween(100, 500);
    }
    yield* story.sleepBetween(1000, 6000);
    story.restart(primary);
  }
}

const elections: ModelDefinition = {
  ...failover,
  name: 'redis-elections',
  description:
    'Primaries fail again and again, sentinels ask for votes at once and crash: one at most is elected per epoch.',
  durationMs: 60_000,
  nemesis: disputedElections,
};

const anything: ModelDefinition = {
  ...failover,
  name: 'redis-any-faults',
  description:
    'Machines crash, pause and lose each other: whatever is lost, all agree in the end on one primary and its data.',
  nemesis: serialFaults,
};

export const redisStories: readonly ModelScenario[] = [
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
