/**
 * Scenarios for what ZooKeeper does and does not guarantee. An anomaly that ZooKeeper allows is reported as
 * "not guaranteed", and the run passes.
 *
 *     zookeeper              mixed faults              linearizable writes, monotonic reads
 *     zookeeper-power        power loss, slow disks    no acknowledged write is lost
 *     zookeeper-reads        local reads               some reads are stale
 *     zookeeper-sync-reads   `sync` before each read   only a deposed leader causes stale reads
 *     zookeeper-watches      one-time watches          changes before the next read are missed
 *     zookeeper-lock-herd    watch the parent          each release wakes every waiter
 *     zookeeper-lock         watch the predecessor     each release wakes one waiter
 */
import type { Client } from '../../sim/run/workload/clients.ts';
import { impossible, type Model } from '../../sim/checkers/linearizability/model.ts';
import type { WorkloadRecord } from '../../sim/run/scenario/scenario.ts';
import type { PropertyReport } from '../../sim/trace/violation.ts';
import type { Script } from '../../sim/world/script.ts';
import type { Nemesis } from '../../sim/faults/nemesis.ts';
import { modelScenario, nodes, type ModelDefinition, type ModelScenario } from './model_scenario.ts';
import { msg, type StructuredMessage } from '../../sim/base/message.ts';
import { epochOf, formatZxid } from './zab.ts';
import {
  type Change,
  oneHistory,
  type Query,
  type Reply,
  sameTree,
  Server,
  type NodeData,
} from './zookeeper.ts';
import { atEnd } from '../workloads/goals.ts';
import { clientLogs } from '../workloads/client_logs.ts';

const paths = ['/a', '/b', '/c'];
const sessionMs = 3000;

/** A ZooKeeper client. It uses one server until a request times out or is rejected. */
export class Connection {
  session = 0;
  /** The highest zxid seen in a response. */
  seen = 0;
  private member: number;
  private readonly client: Client;
  /** For each path, the zxid of the last change that this client read or wrote. */
  private readonly known = new Map<string, number>();

  constructor(client: Client) {
    this.client = client;
    this.member = client.random.pick(client.members);
  }

  /** Switches to another server. */
  move(): void {
    const { members, random } = this.client;
    this.member = random.pick(members.filter((member) => member !== this.member));
  }

  /** Sends a request. On a timeout or rejection, switches servers and returns null. */
  *request(request: Change | Query, timeoutMs = 500): Script<Reply | null> {
    const { client, session, seen } = this;
    const checked = request.op === 'create' || request.op === 'set' || request.op === 'delete';
    const outcome = yield* client.request(
      this.member,
      { ...request, session, seen },
      { timeoutMs, inHistory: checked },
    );
    if (outcome.status !== 'ok') {
      this.move();
      yield* client.sleep(client.random.between(10, 50));
      return null;
    }
    const reply = outcome.response as Reply;
    this.seen = Math.max(seen, reply.zxid);
    if (checked && reply.error === undefined) this.known.set(request.path, reply.zxid);
    return reply;
  }

  /** Reads a node. Returns null if it does not exist, and undefined if the request failed. */
  *read(path: string, watch = false): Script<NodeData | null | undefined> {
    const reply = yield* this.request({ op: 'get', path, watch });
    if (reply === null) return undefined;
    const node = reply.value as NodeData | null;
    const before = this.known.get(path) ?? 0;
    if (node !== null) {
      if (node.changed < before)
        this.client.log('back', {
          client: `c${this.client.number}`,
          path,
          zxid: formatZxid(node.changed),
          before: formatZxid(before),
        });
      this.known.set(path, node.changed);
    }
    return node;
  }

  /** Opens a session, retrying until it succeeds. */
  *open(): Script {
    for (this.session = 0; this.session === 0;) {
      const reply = yield* this.request({ op: 'open', timeoutMs: sessionMs });
      this.session = (reply?.value as number | undefined) ?? 0;
    }
  }

  /** Waits until a watch fires, or until a request times out or is rejected. */
  *event(): Script {
    for (;;) {
      const reply = yield* this.request({ op: 'wait', forMs: sessionMs / 3 }, sessionMs / 2);
      if (reply === null || reply.events.length > 0) return;
    }
  }
}

// --- guarantees

/** The sequential model of writes to one node. The state is its version, or null if it does not exist. */
const changes: Model<number | null, Change & { readonly path: string }, Reply> = {
  initial: null,
  part: ({ path }) => path,
  step: (version, change, reply) => {
    const expected = change.op === 'create' ? undefined : (change as { readonly version?: number }).version;
    const error =
      change.op === 'create'
        ? version !== null && 'node exists'
        : version === null
          ? 'no node'
          : expected !== undefined && expected !== version && 'bad version';
    if (error !== false) return reply?.error === error ? version : impossible;
    const next = change.op === 'delete' ? null : change.op === 'create' ? 0 : (version as number) + 1;
    if (reply === undefined) return next;
    const isRight = reply.error === undefined && (change.op !== 'set' || reply.value === next);
    return isRight ? next : impossible;
  },
  describe: ({ op, path }, reply) =>
    `${op} ${path}${reply === undefined ? '' : ` = ${reply.error ?? JSON.stringify(reply.value ?? 'done')}`}`,
  describeState: (version) => (version === null ? 'there is no node' : `its version is ${version}`),
};

function* changeAndRead(client: Client): Script {
  const { random } = client;
  const connection = new Connection(client);
  for (let i = 0; ; i++) {
    const path = random.pick(paths);
    const node = yield* connection.read(path);
    const data = `${client.number}-${i}`;
    // Most writes carry an expected version, which helps the checker place writes with unknown outcomes.
    const version = node && !random.chance(1, 8) ? { version: node.version } : {};
    if (node === null) yield* connection.request({ op: 'create', path, data });
    else if (node === undefined) continue;
    else if (random.chance(1, 20)) yield* connection.request({ op: 'delete', path, ...version });
    else if (random.chance(2, 3)) yield* connection.request({ op: 'set', path, data, ...version });
    if (random.chance(1, 5)) connection.move();
    yield* client.sleep(random.between(1, 30));
  }
}

function checkMonotonicReads(observed: WorkloadRecord): readonly PropertyReport[] {
  const back = clientLogs(observed, 'back');
  return [
    {
      id: 'zookeeper/monotonic-reads',
      guarantee: 'A client never reads a state that is older than what it has seen or written.',
      violations: back.map(({ ns, data }) => ({
        ...msg(
          'zookeeper/read-went-back',
          '{client} read {path} at zxid {zxid} after it had seen {before}',
          data as Record<'client' | 'path' | 'zxid' | 'before', string>,
        ),
        atNs: ns,
      })),
    },
  ];
}

const milliseconds = (ns: number): string => `${(ns / 1e6).toFixed(1)} ms`;

const zookeeper = {
  machines: nodes((machine) => new Server(machine)),
  always: { 'one-history': ({ services }) => oneHistory(services.nodes) },
  agreement: sameTree,
} as const satisfies Partial<ModelDefinition>;

// --- reads

interface ReadFields {
  readonly path: string;
  readonly zxid: number;
  /** The epoch of the server that responded. */
  readonly epoch: number;
  readonly isSynced: boolean;
}

interface Written {
  readonly zxid: number;
  readonly client: number;
  readonly ns: number;
}

function readers(isSynced: boolean) {
  return function* (client: Client): Script {
    const connection = new Connection(client);
    const path = '/a';
    for (let i = 0; ; i++) {
      if (client.random.chance(1, 3)) {
        const reply = yield* connection.request({ op: 'set', path, data: `${client.number}-${i}` });
        if (reply?.error === 'no node') yield* connection.request({ op: 'create', path });
        else if (reply !== null) client.log('wrote', { path, zxid: reply.zxid });
      } else {
        client.log('read-started', { path });
        const isReady = !isSynced || (yield* connection.request({ op: 'sync' })) !== null;
        const node = isReady ? yield* connection.read(path) : null;
        if (node) client.log('read', { path, zxid: node.changed, epoch: epochOf(connection.seen), isSynced });
      }
      yield* client.sleep(client.random.between(1, 20));
    }
  };
}

/**
 * Reports stale reads. A read is stale if it misses a write that was acknowledged before the read started.
 */
function staleReads(observed: WorkloadRecord): readonly PropertyReport[] {
  const newest = new Map<string, Written>();
  const started = new Map<number, { readonly before: Written | undefined; readonly ns: number }>();
  const stale: StructuredMessage[] = [];
  const wrong: PropertyReport['violations'][number][] = [];
  let reads = 0;
  for (const { topic, client, ns, data } of clientLogs<ReadFields>(observed)) {
    const { path, zxid, epoch, isSynced } = data;
    if (topic === 'wrote' && zxid > (newest.get(path)?.zxid ?? 0)) newest.set(path, { zxid, client, ns });
    if (topic === 'read-started') started.set(client, { before: newest.get(path), ns });
    if (topic !== 'read') continue;
    reads++;
    const { before, ns: startedNs } = started.get(client) ?? { before: undefined, ns };
    if (before === undefined || zxid >= before.zxid) continue;
    const ago = milliseconds(startedNs - before.ns);
    const message = msg(
      'zookeeper/stale-read',
      'at {atNs} {client} read {path} as of {zxid}, though {latest} had been acknowledged to {writer} {ago} before the read started',
      {
        atNs: ns,
        client: `c${client}`,
        path,
        zxid: formatZxid(zxid),
        latest: formatZxid(before.zxid),
        writer: `c${before.client}`,
        ago,
      },
    );
    // After a sync, a read may miss only writes from a later epoch, which a deposed leader cannot know about.
    if (isSynced && epochOf(before.zxid) <= epoch) wrong.push({ ...message, atNs: ns });
    else stale.push(message);
  }
  return [
    {
      id: 'zookeeper/fresh-reads',
      guarantee:
        'Reads are fresh in a linearizable store. A ZooKeeper server reads from its own tree, which may lag. After a sync, it has everything that its leader has.',
      detail: msg('zookeeper/reads', '{reads} reads', { reads }),
      violations: wrong,
      ...allowedAnomaly(
        msg('zookeeper/legal-stale-reads', '{stale} of {reads} reads were stale, which is legal', {
          stale: stale.length,
          reads,
        }),
        stale,
      ),
    },
  ];
}

/** Reports an allowed anomaly as "not guaranteed", with its first occurrence. */
function allowedAnomaly(
  count: StructuredMessage,
  cases: readonly StructuredMessage[],
): Pick<PropertyReport, 'notGuaranteed'> {
  const [first] = cases;
  return first === undefined
    ? {}
    : { notGuaranteed: msg('zookeeper/example', '{count}: {first}', { count, first }) };
}

/**
 * Returns `check` together with a goal that some run must reach: that `check` reports an allowed anomaly.
 * Showing that anomaly is the scenario's purpose.
 */
function expectAnomaly(
  goal: string,
  check: (observed: WorkloadRecord) => readonly PropertyReport[],
): Pick<ModelScenario, 'check' | 'sometimes'> {
  const isLost = (observed: WorkloadRecord): boolean =>
    check(observed).some(({ notGuaranteed }) => notGuaranteed !== undefined);
  return { check, sometimes: { [goal]: atEnd(isLost) } };
}

// --- watches

function* watchOrWrite(client: Client): Script {
  const connection = new Connection(client);
  const path = '/a';
  yield* connection.open();
  yield* connection.request({ op: 'create', path });
  for (let last = -1; ;) {
    if (client.number > 1) {
      const reply = yield* connection.request({ op: 'set', path, data: 'new' });
      if (reply?.error === 'session expired') yield* connection.open();
      if (reply?.error === 'no node') yield* connection.request({ op: 'create', path });
      yield* client.sleep(client.random.between(5, 100));
      continue;
    }
    const node = yield* connection.read(path, true);
    if (!node) continue;
    if (last >= 0) client.log('notified', { last, version: node.version });
    last = node.version;
    yield* connection.event();
  }
}

function missedChanges(observed: WorkloadRecord): readonly PropertyReport[] {
  const events = clientLogs(observed, 'notified');
  const missed = events.flatMap(({ client, ns, data }) => {
    const { last, version } = data as { readonly last: number; readonly version: number };
    if (version <= last + 1) return [];
    return msg(
      'zookeeper/missed-change',
      '{client} had read version {last}, received one event, and at {atNs} read version {version}',
      { client: `c${client}`, last, atNs: ns, version },
    );
  });
  return [
    {
      id: 'zookeeper/complete-watches',
      guarantee:
        'etcd’s watches report every change. A ZooKeeper watch fires once, and misses changes until the next read.',
      detail: msg('zookeeper/events', '{events} events', { events: events.length }),
      violations: [],
      ...allowedAnomaly(
        msg('zookeeper/missed-changes', 'changes were missed after {missed} of {events} events', {
          missed: missed.length,
          events: events.length,
        }),
        missed,
      ),
    },
  ];
}

// --- locks

/**
 * Returns a workload that follows ZooKeeper's lock recipe: each client creates a sequential node, and the
 * lowest number holds the lock. A waiter watches its predecessor's node or, if `isNaive`, the parent node.
 */
function locking(isNaive: boolean) {
  return function* (client: Client): Script {
    const connection = new Connection(client);
    client.log('starts');
    for (;;) {
      yield* connection.open();
      yield* connection.request({ op: 'create', path: '/lock' });
      // After a failed request the client cannot know what it holds, so it closes the session, which deletes
      // its node.
      while (yield* holdOnce(client, connection, isNaive)) yield* client.sleep(client.random.between(1, 50));
      yield* connection.request({ op: 'close' });
    }
  };
}

function* holdOnce(client: Client, connection: Connection, isNaive: boolean): Script<boolean> {
  const created = yield* connection.request({
    op: 'create',
    path: '/lock/n-',
    isEphemeral: true,
    isSequential: true,
  });
  const own = created?.value as string | undefined;
  if (own === undefined) return false;
  for (let before = Infinity; ;) {
    const reply = yield* connection.request({ op: 'children', path: '/lock', watch: isNaive });
    const queue = reply?.value as readonly string[] | null | undefined;
    const place = queue?.indexOf(own) ?? -1;
    if (place < 0) return false;
    if (place < before && before < Infinity) client.log('woke', { path: own });
    if (place === 0) break;
    before = place;
    // `next` is null if the predecessor's node was just deleted. There is then no event to wait for.
    const next = isNaive ? undefined : yield* connection.read(queue?.[place - 1] as string, true);
    if (next === undefined && !isNaive) return false;
    if (next !== null) yield* connection.event();
  }
  client.log('holds', { path: own });
  yield* client.sleep(client.random.between(5, 30));
  client.log('releases', { path: own });
  return (yield* connection.request({ op: 'delete', path: own })) !== null;
}

function locks(observed: WorkloadRecord): readonly PropertyReport[] {
  const { healedNs } = observed;
  const lines = clientLogs(observed);
  const overlaps: PropertyReport['violations'][number][] = [];
  const holders = new Set<number>();
  let lastNs = 0;
  for (const { topic, client, ns } of lines) {
    if (topic === 'releases' || topic === 'starts') holders.delete(client);
    if (topic !== 'holds') continue;
    lastNs = ns;
    for (const other of holders)
      overlaps.push({
        ...msg('zookeeper/two-holders', '{client} got the lock while {other} held it', {
          client: `c${client}`,
          other: `c${other}`,
        }),
        atNs: ns,
      });
    holders.add(client);
  }
  const idleNs = healedNs - lastNs;
  const stuck = {
    ...msg('zookeeper/lock-stuck', 'no client acquired the lock in the last {idleNs}', { idleNs }),
    atNs: healedNs,
  };
  const count = (wanted: string): number => clientLogs(observed, wanted).length;
  const [releases, woken] = [count('releases'), count('woke')];
  const each = (woken / Math.max(1, releases)).toFixed(1);
  const herd = msg(
    'zookeeper/herd',
    'thundering herd: each of {releases} releases woke {woken} clients, and one of them got the lock',
    { releases, woken: each },
  );
  return [
    {
      id: 'zookeeper/mutual-exclusion',
      guarantee: 'While sessions are alive, at most one client holds the lock.',
      detail: msg('zookeeper/releases', '{releases} releases', { releases }),
      violations: overlaps,
    },
    {
      id: 'zookeeper/lock-progress',
      kind: 'liveness',
      guarantee: 'When the holder crashes, its session expires and the lock is released.',
      violations: idleNs > 3 * sessionMs * 1e6 ? [stuck] : [],
    },
    {
      id: 'zookeeper/no-herd',
      guarantee: 'A release wakes only one client if each waiter watches only its predecessor.',
      detail: msg('zookeeper/woken', '{woken} woken by each release', { woken: each }),
      violations: [],
      ...(woken > 1.5 * releases ? { notGuaranteed: herd } : {}),
    },
  ];
}

/** Briefly crashes one server or client at a time. Only a crashed client loses its session. */
function* oneAtATime(nemesis: Nemesis): Script {
  for (;;) {
    yield* nemesis.sleepBetween(2000, 5000);
    const client = nemesis.endpointOfClient(nemesis.random.between(1, nemesis.clientCount));
    yield* nemesis.bounce(nemesis.random.chance(1, 2) ? client : nemesis.random.pick(nemesis.members), 300);
  }
}

/**
 * Cuts the power to all servers, with slow disks, to expose any write that was acknowledged before its sync.
 */
function* powerFailures(nemesis: Nemesis): Script {
  for (;;) {
    for (const member of nemesis.members)
      nemesis.slowDisk(member, { syncMinMs: 1, syncMeanMs: nemesis.random.between(1, 60) });
    yield* nemesis.sleepBetween(500, 1500);
    for (const member of nemesis.members) nemesis.crash(member);
    yield* nemesis.sleepBetween(10, 100);
    for (const member of nemesis.members) nemesis.restart(member);
    yield* nemesis.untilLeader(3000);
  }
}

const lockScenario = { ...zookeeper, clients: 8, nemesis: oneAtATime, check: locks } as const;

export const zookeeperScenarios: readonly ModelScenario[] = [
  modelScenario({
    ...zookeeper,
    name: 'zookeeper',
    description:
      'ZooKeeper under mixed faults: writes are linearizable, and a client’s reads never go back in time.',
    workload: changeAndRead,
    model: changes,
    check: checkMonotonicReads,
  }),
  modelScenario({
    ...zookeeper,
    name: 'zookeeper-power',
    description:
      'All ZooKeeper servers repeatedly lose power at once, with slow disks. No acknowledged write may be lost.',
    workload: changeAndRead,
    model: changes,
    check: checkMonotonicReads,
    nemesis: powerFailures,
  }),
  modelScenario({
    ...zookeeper,
    name: 'zookeeper-reads',
    description:
      'ZooKeeper servers serve reads from their local tree, so some reads are stale, which ZooKeeper allows.',
    workload: readers(false),
    ...expectAnomaly('a read is stale', staleReads),
  }),
  modelScenario({
    ...zookeeper,
    name: 'zookeeper-sync-reads',
    description: 'A sync before each ZooKeeper read prevents almost all stale reads.',
    workload: readers(true),
    check: staleReads,
  }),
  modelScenario({
    ...zookeeper,
    name: 'zookeeper-watches',
    description: 'ZooKeeper’s one-time watches miss changes between an event and the next read.',
    workload: watchOrWrite,
    ...expectAnomaly('a watch misses a change', missedChanges),
  }),
  modelScenario({
    ...lockScenario,
    name: 'zookeeper-lock-herd',
    description: 'A naive ZooKeeper lock: every waiter watches the parent, so each release wakes them all.',
    workload: locking(true),
    ...expectAnomaly('a release wakes a herd', locks),
  }),
  modelScenario({
    ...lockScenario,
    name: 'zookeeper-lock',
    description:
      'The recommended ZooKeeper lock: each waiter watches its predecessor, so a release wakes one.',
    workload: locking(false),
  }),
];
