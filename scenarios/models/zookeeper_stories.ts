/**
 * What ZooKeeper promises, and what it doesn't, as stories. A loss that is legal passes, and is told in words.
 *
 *     zookeeper                 all faults                   changes are linearizable, no client goes back, there is one history
 *     zookeeper-power           all lose power, slow disks   nothing acknowledged is lost
 *     zookeeper-reads           local reads                  some are stale
 *     zookeeper-sync-reads      `sync` before each read      nearly none is: an old leader that still believes to lead answers it, too
 *     zookeeper-watches         one-time watches             changes between the event and the next read are not told
 *     zookeeper-lock-herd       locks that watch the parent  each release wakes everybody
 *     zookeeper-lock            locks that watch the next    it wakes one
 */
import type { Client } from '../../sim/run/clients.ts';
import { impossible, type Model } from '../../sim/checkers/linearizability/model.ts';
import type { Observed } from '../../sim/run/scenario.ts';
import type { PropertyReport } from '../../sim/trace/violation.ts';
import type { Script } from '../../sim/world/script.ts';
import type { Nemesis } from '../../sim/faults/nemesis.ts';
import { modelScenario, nodes, type ModelDefinition, type ModelScenario } from './model_scenario.ts';
import { msg, type StructuredMessage } from '../../sim/base/message.ts';
import { epochOf, zxidText } from './zab.ts';
import {
  type Change,
  oneHistory,
  type Question,
  type Reply,
  sameTree,
  Server,
  type Seen,
} from './zookeeper.ts';

const paths = ['/a', '/b', '/c'];
const sessionMs = 3000;

/** A client of ZooKeeper: with one server until that one is silent or sends it away. */
export class Connection {
  session = 0;
  /** The zxid of the last answer. */
  seen = 0;
  private member: number;
  private readonly client: Client;
  /** By path: the zxid of the last change that it has seen or made. */
  private readonly known = new Map<string, number>();

  constructor(client: Client) {
    this.client = client;
    this.member = client.random.pick(client.members);
  }

  /** To another server. */
  move(): void {
    const { members, random } = this.client;
    this.member = random.pick(members.filter((member) => member !== this.member));
  }

  /** Null: no answer, and it is with another server now. */
  *ask(request: Change | Question, timeoutMs = 500): Script<Reply | null> {
    const { client, session, seen } = this;
    const judged = request.op === 'create' || request.op === 'set' || request.op === 'delete';
    const answer = yield* client.ask(this.member, { ...request, session, seen }, { timeoutMs, judged });
    if (answer.status !== 'ok') {
      this.move();
      yield* client.sleep(client.random.between(10, 50));
      return null;
    }
    const reply = answer.answer as Reply;
    this.seen = Math.max(seen, reply.zxid);
    if (judged && reply.error === undefined) this.known.set(request.path, reply.zxid);
    return reply;
  }

  /** Undefined: no answer. Null: there is no such node. */
  *read(path: string, watch = false): Script<Seen | null | undefined> {
    const reply = yield* this.ask({ op: 'get', path, watch });
    if (reply === null) return undefined;
    const node = reply.value as Seen | null;
    const before = this.known.get(path) ?? 0;
    if (node !== null) {
      if (node.changed < before)
        this.client.note('back', {
          client: `c${this.client.number}`,
          path,
          zxid: zxidText(node.changed),
          before: zxidText(before),
        });
      this.known.set(path, node.changed);
    }
    return node;
  }

  /** A session, whatever it takes. */
  *open(): Script {
    for (this.session = 0; this.session === 0;) {
      const reply = yield* this.ask({ op: 'open', timeoutMs: sessionMs });
      this.session = (reply?.value as number | undefined) ?? 0;
    }
  }

  /** Until a watch has seen something, or nobody knows. */
  *event(): Script {
    for (;;) {
      const reply = yield* this.ask({ op: 'wait', forMs: sessionMs / 3 }, sessionMs / 2);
      if (reply === null || reply.events.length > 0) return;
    }
  }
}

// --- what is promised

/** A node, as changes see it: its version, or null. */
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
    // Most changes name the version that they expect: so it is soon told where one without an answer had its place.
    const version = node && !random.chance(1, 8) ? { version: node.version } : {};
    if (node === null) yield* connection.ask({ op: 'create', path, data });
    else if (node === undefined) continue;
    else if (random.chance(1, 20)) yield* connection.ask({ op: 'delete', path, ...version });
    else if (random.chance(2, 3)) yield* connection.ask({ op: 'set', path, data, ...version });
    if (random.chance(1, 5)) connection.move();
    yield* client.sleep(random.between(1, 30));
  }
}

function noneGoesBack({ notes }: Observed): readonly PropertyReport[] {
  const back = notes.filter(({ topic }) => topic === 'back');
  return [
    {
      id: 'zookeeper/monotonic-reads',
      guarantee: 'A client never reads a state that is older than what it has seen or written.',
      violations: back.map(({ ns, data }) => ({
        ...msg(
          'zookeeper/read-went-back',
          '{client} read {path} as of {zxid} after {before}',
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

interface ReadNote {
  readonly path: string;
  readonly zxid: number;
  /** Of the server that answered. */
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
        const reply = yield* connection.ask({ op: 'set', path, data: `${client.number}-${i}` });
        if (reply?.error === 'no node') yield* connection.ask({ op: 'create', path });
        else if (reply !== null) client.note('wrote', { path, zxid: reply.zxid });
      } else {
        client.note('asks', { path });
        const isReady = !isSynced || (yield* connection.ask({ op: 'sync' })) !== null;
        const node = isReady ? yield* connection.read(path) : null;
        if (node)
          client.note('read', { path, zxid: node.changed, epoch: epochOf(connection.seen), isSynced });
      }
      yield* client.sleep(client.random.between(1, 20));
    }
  };
}

/** A read is stale if a later change had been acknowledged before it was asked for. */
function staleReads({ notes }: Observed): readonly PropertyReport[] {
  const newest = new Map<string, Written>();
  const asked = new Map<number, { readonly before: Written | undefined; readonly ns: number }>();
  const stale: StructuredMessage[] = [];
  const wrong: PropertyReport['violations'][number][] = [];
  let reads = 0;
  for (const { topic, client, ns, data } of notes) {
    const { path, zxid, epoch, isSynced } = data as ReadNote;
    if (topic === 'wrote' && zxid > (newest.get(path)?.zxid ?? 0)) newest.set(path, { zxid, client, ns });
    if (topic === 'asks') asked.set(client, { before: newest.get(path), ns });
    if (topic !== 'read') continue;
    reads++;
    const { before, ns: askedNs } = asked.get(client) ?? { before: undefined, ns };
    if (before === undefined || zxid >= before.zxid) continue;
    const ago = milliseconds(askedNs - before.ns);
    const sentence = msg(
      'zookeeper/stale-read',
      'at {atNs} {client} read {path} as of {zxid}, though {latest} had been acknowledged to {writer} {ago} before it asked',
      {
        atNs: ns,
        client: `c${client}`,
        path,
        zxid: zxidText(zxid),
        latest: zxidText(before.zxid),
        writer: `c${before.client}`,
        ago,
      },
    );
    // A leader that was replaced can't know what the next one ordered; what it ordered itself it must.
    if (isSynced && epochOf(before.zxid) <= epoch) wrong.push({ ...sentence, atNs: ns });
    else stale.push(sentence);
  }
  return [
    {
      id: 'zookeeper/fresh-reads',
      guarantee:
        'A linearizable store promises it. Here a server answers from its own tree, which may be behind; after a sync it has what its leader has.',
      detail: msg('zookeeper/reads', '{reads} reads', { reads }),
      violations: wrong,
      ...legal(
        msg('zookeeper/legal-stale-reads', '{stale} of {reads} reads were stale, which is legal', {
          stale: stale.length,
          reads,
        }),
        stale,
      ),
    },
  ];
}

/** A loss that nobody promised to prevent, with the first case. */
function legal(
  count: StructuredMessage,
  cases: readonly StructuredMessage[],
): Pick<PropertyReport, 'notGuaranteed'> {
  const [first] = cases;
  return first === undefined
    ? {}
    : { notGuaranteed: msg('zookeeper/example', '{count}: {first}', { count, first }) };
}

/** It shows now and then, or the story has lost its point. */
function shows(
  goal: string,
  judge: (observed: Observed) => readonly PropertyReport[],
): Pick<ModelScenario, 'check' | 'sometimes'> {
  const isLost = (observed: Observed): boolean =>
    judge(observed).some(({ notGuaranteed }) => notGuaranteed !== undefined);
  return { check: judge, sometimes: [{ goal, when: (observed) => isLost(observed) }] };
}

// --- watches

function* watchOrWrite(client: Client): Script {
  const connection = new Connection(client);
  const path = '/a';
  yield* connection.open();
  yield* connection.ask({ op: 'create', path });
  for (let last = -1; ;) {
    if (client.number > 1) {
      yield* connection.ask({ op: 'set', path, data: 'new' });
      yield* client.sleep(client.random.between(5, 100));
      continue;
    }
    const node = yield* connection.read(path, true);
    if (!node) continue;
    if (last >= 0) client.note('told', { last, version: node.version });
    last = node.version;
    yield* connection.event();
  }
}

function missedChanges({ notes }: Observed): readonly PropertyReport[] {
  const events = notes.filter(({ topic }) => topic === 'told');
  const missed = events.flatMap(({ client, ns, data }) => {
    const { last, version } = data as { readonly last: number; readonly version: number };
    if (version <= last + 1) return [];
    return msg(
      'zookeeper/missed-change',
      '{client} had read version {last}, was told once of a change, and at {atNs} read version {version}',
      { client: `c${client}`, last, atNs: ns, version },
    );
  });
  return [
    {
      id: 'zookeeper/complete-watches',
      guarantee:
        'Watches of etcd promise it. Here a watch is told once, and not what changes until the next read.',
      detail: msg('zookeeper/events', '{events} events', { events: events.length }),
      violations: [],
      ...legal(
        msg('zookeeper/missed-changes', 'after {missed} of {events} events changes had been missed', {
          missed: missed.length,
          events: events.length,
        }),
        missed,
      ),
    },
  ];
}

// --- locks

/** The lowest number holds the lock. Who waits watches the one before its own, or, naively, the parent. */
function locking(isNaive: boolean) {
  return function* (client: Client): Script {
    const connection = new Connection(client);
    client.note('starts', null);
    for (;;) {
      yield* connection.open();
      yield* connection.ask({ op: 'create', path: '/lock' });
      // When an answer is missing, nobody knows what it holds: its session ends, and its node with it.
      while (yield* holdOnce(client, connection, isNaive)) yield* client.sleep(client.random.between(1, 50));
      yield* connection.ask({ op: 'close' });
    }
  };
}

function* holdOnce(client: Client, connection: Connection, isNaive: boolean): Script<boolean> {
  const created = yield* connection.ask({
    op: 'create',
    path: '/lock/n-',
    isEphemeral: true,
    isSequential: true,
  });
  const own = created?.value as string | undefined;
  if (own === undefined) return false;
  for (let before = Infinity; ;) {
    const reply = yield* connection.ask({ op: 'children', path: '/lock', watch: isNaive });
    const queue = reply?.value as readonly string[] | null | undefined;
    const place = queue?.indexOf(own) ?? -1;
    if (place < 0) return false;
    if (place < before && before < Infinity) client.note('woke', own);
    if (place === 0) break;
    before = place;
    // Null: it has just gone.
    const next = isNaive ? undefined : yield* connection.read(queue?.[place - 1] as string, true);
    if (next === undefined && !isNaive) return false;
    if (next !== null) yield* connection.event();
  }
  client.note('holds', own);
  yield* client.sleep(client.random.between(5, 30));
  client.note('releases', own);
  return (yield* connection.ask({ op: 'delete', path: own })) !== null;
}

function locks({ notes, healedNs }: Observed): readonly PropertyReport[] {
  const overlaps: PropertyReport['violations'][number][] = [];
  const holders = new Set<number>();
  let lastNs = 0;
  for (const { topic, client, ns } of notes) {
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
    ...msg('zookeeper/lock-stuck', 'nobody got the lock for the last {idleNs}', { idleNs }),
    atNs: healedNs,
  };
  const count = (wanted: string): number => notes.filter(({ topic }) => topic === wanted).length;
  const [releases, woken] = [count('releases'), count('woke')];
  const each = (woken / Math.max(1, releases)).toFixed(1);
  const herd = msg(
    'zookeeper/herd',
    'a herd: each of {releases} releases woke {woken} clients, and one of them got the lock',
    { releases, woken: each },
  );
  return [
    {
      id: 'zookeeper/mutual-exclusion',
      guarantee: 'While sessions live, the lowest node has one owner.',
      detail: msg('zookeeper/releases', '{releases} releases', { releases }),
      violations: overlaps,
    },
    {
      id: 'zookeeper/lock-progress',
      guarantee: 'When its holder has died, its session ends, and its node with it.',
      violations: idleNs > 3 * sessionMs * 1e6 ? [stuck] : [],
    },
    {
      id: 'zookeeper/no-herd',
      guarantee: 'It does if whoever waits watches only the node before its own.',
      detail: msg('zookeeper/woken', '{woken} woken by each release', { woken: each }),
      violations: [],
      ...(woken > 1.5 * releases ? { notGuaranteed: herd } : {}),
    },
  ];
}

/** One machine at a time, and soon back. Only who died loses a session. */
function* oneAtATime(story: Nemesis): Script {
  for (;;) {
    yield* story.sleepBetween(2000, 5000);
    const client = story.endpointOfClient(story.random.between(1, story.clientCount));
    yield* story.bounce(story.random.chance(1, 2) ? client : story.random.pick(story.members), 300);
  }
}

/** What was acknowledged before it was safe on a slow disk is gone now. */
function* powerFailures(story: Nemesis): Script {
  for (;;) {
    for (const member of story.members)
      story.slowDisk(member, { syncMinMs: 1, syncMeanMs: story.random.between(1, 60) });
    yield* story.sleepBetween(500, 1500);
    for (const member of story.members) story.crash(member);
    yield* story.sleepBetween(10, 100);
    for (const member of story.members) story.restart(member);
    yield* story.untilLeader(3000);
  }
}

const lockStory = { ...zookeeper, clients: 8, nemesis: oneAtATime, check: locks } as const;

export const zookeeperStories: readonly ModelScenario[] = [
  modelScenario({
    ...zookeeper,
    name: 'zookeeper',
    description:
      'ZooKeeper under all faults: changes are linearizable, and no client goes back behind what it saw.',
    workload: changeAndRead,
    model: changes,
    check: noneGoesBack,
  }),
  modelScenario({
    ...zookeeper,
    name: 'zookeeper-power',
    description:
      'All servers of ZooKeeper lose power at once, again and again, on slow disks: nothing acknowledged is lost.',
    workload: changeAndRead,
    model: changes,
    check: noneGoesBack,
    nemesis: powerFailures,
  }),
  modelScenario({
    ...zookeeper,
    name: 'zookeeper-reads',
    description: 'ZooKeeper’s servers answer reads from their own tree: some are stale, which is legal.',
    workload: readers(false),
    ...shows('a read is stale', staleReads),
  }),
  modelScenario({
    ...zookeeper,
    name: 'zookeeper-sync-reads',
    description: 'A sync before each read of ZooKeeper ends stale reads, nearly always.',
    workload: readers(true),
    check: staleReads,
  }),
  modelScenario({
    ...zookeeper,
    name: 'zookeeper-watches',
    description: 'One-time watches of ZooKeeper miss what changes between an event and the next read.',
    workload: watchOrWrite,
    ...shows('a watch misses a change', missedChanges),
  }),
  modelScenario({
    ...lockStory,
    name: 'zookeeper-lock-herd',
    description: 'ZooKeeper’s lock, built naively: everybody watches the parent, and each release wakes all.',
    workload: locking(true),
    ...shows('a release wakes a herd', locks),
  }),
  modelScenario({
    ...lockStory,
    name: 'zookeeper-lock',
    description:
      'ZooKeeper’s lock, built well: each client watches the one before it, and a release wakes one.',
    workload: locking(false),
  }),
];
