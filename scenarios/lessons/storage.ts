/**
 * The scenarios that the viewer shows from inside one member. Where it can, the nemesis sends every request,
 * so that a fork that drops the later faults also drops the later requests.
 */
import { bytes } from '../../core/client/keys.ts';
import { nsPerMs } from '../../core/limits.ts';
import type { ClientCall } from '../../sim/services/etcd/faults/client.ts';
import { etcd, type EtcdNemesis, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { WorkloadClient } from '../../sim/services/etcd/workload/scenario.ts';
import type { Script } from '../../sim/world/script.ts';
import { untilMs } from '../workloads/timetable.ts';

/** Longer than a request and the backend commit that follows it, so that requests never overlap. */
const requestMs = 300;

/** When the scripts start. By then the cluster has a leader and some keys. */
const storageStartMs = 5000;

/**
 * Values are padded with spaces, so that a 4 KB page holds at most five and a few puts fill several pages.
 */
const valueBytes = 700;

/** Sends requests to one member, one at a time. */
interface Caller {
  readonly nemesis: EtcdNemesis;
  readonly member: number;
  send(request: ClientCall, waitMs?: number): Script;
  put(key: string, value: number | string, waitMs?: number): Script;
}

function callerOf(nemesis: EtcdNemesis, member: number): Caller {
  function* send(request: ClientCall, waitMs = requestMs): Script {
    nemesis.call(1, { ...request, via: member } as ClientCall);
    yield* nemesis.sleep(waitMs);
  }
  const put = (key: string, value: number | string, waitMs?: number): Script =>
    send({ kind: 'put', key, value: String(value).padEnd(valueBytes) }, waitMs);
  return { nemesis, member, send, put };
}

/**
 * Builds a scenario that puts the `initial` keys, and runs `script` on the leader from `storageStartMs` on.
 */
function storageScenario(
  name: string,
  description: string,
  [members, initial]: readonly [number, readonly (readonly [key: string, value: number | string])[]],
  script: (caller: Caller) => Script,
): EtcdScenario {
  return {
    name,
    description,
    machines: { etcd: etcd({ members }) },
    clients: 1,
    durationMs: 14_000,
    links: { delayMinNs: 8 * nsPerMs, delayMeanNs: nsPerMs, reorderPer10k: 0 },
    *workload() {},
    *nemesis(nemesis) {
      const caller = callerOf(nemesis, yield* nemesis.untilLeader());
      yield* nemesis.sleep(requestMs);
      for (const [key, value] of initial) yield* caller.put(key, value, 150);
      yield* untilMs(nemesis, storageStartMs + 1);
      yield* script(caller);
    },
  };
}

/** Each value counts the puts of its key. */
const initialKeys = ['a', 'b', 'x', 'a', 'b', 'a', 'b', 'c', 'c'].map(
  (key, at, keys) => [key, keys.slice(0, at + 1).filter((each) => each === key).length] as const,
);

const tour = storageScenario(
  'lesson-inside',
  'The leader of three members handles one put and one get.',
  [3, initialKeys],
  function* (caller) {
    yield* caller.put('x', 2);
    yield* caller.send({ kind: 'get', key: 'x' });
  },
);

const wal = storageScenario(
  'lesson-wal',
  'A single member loses power while it writes a put, and again after it has acknowledged one.',
  // No key is written twice, because old revisions are the subject of a later lesson.
  [1, Object.entries({ a: 'ant', b: 'bee', c: 'cat', d: 'dog', e: 'eel', f: 'fox' })],
  function* (caller) {
    const { nemesis, member } = caller;
    function* restart(): Script {
      nemesis.restart(member);
      yield* nemesis.untilLeader();
      yield* nemesis.sleep(requestMs);
    }
    yield* caller.put('x', 'owl');
    nemesis.failpoint(member, 'walBeforeSync', 0, 'tear');
    yield* caller.put('y', 'pig');
    yield* restart();
    // The backend commits 100 ms after a write, so this crash comes between the response and that commit.
    yield* caller.put('z', 'yak', 50);
    nemesis.crash(member, 'drop');
    yield* nemesis.sleep(requestMs);
    yield* restart();
    yield* caller.send({ kind: 'get', key: 'z' });
  },
);

/** The values are words, because numbers would look like revisions. */
const laterValues = ['bee', 'cow', 'eel', 'elk', 'fly', 'fox', 'hen', 'jay', 'owl', 'pig', 'rat', 'yak'];

const mvcc = storageScenario(
  'lesson-mvcc',
  'One key is overwritten and another is deleted. Then the history is compacted and the database defragmented.',
  [
    3,
    [
      ['x', 'cat'],
      ['y', 'ant'],
    ],
  ],
  function* (caller) {
    yield* caller.put('x', 'dog');
    yield* caller.send({ kind: 'get', key: 'x', revision: 2 });
    yield* caller.send({ kind: 'delete', key: 'y' });
    for (const value of laterValues) yield* caller.put('x', value, 10);
    yield* caller.nemesis.sleep(requestMs);
    yield* caller.send({ kind: 'compact', revision: 17 });
    yield* caller.send({ kind: 'get', key: 'x', revision: 2 });
    yield* caller.send({ kind: 'defragment' });
  },
);

const putOf = ([key, value]: readonly [string, number]) =>
  ({ kind: 'put', put: { key: bytes(key), value: bytes(String(value)) } }) as const;

/** Waits until a request's time slot begins. Slots count from 0. */
const untilSlot = (client: WorkloadClient, slot: number): Script =>
  untilMs(client, storageStartMs + 1 + slot * requestMs);

/** The revision that opens both accounts. */
const openingRevision = 2;

/** Reads two accounts at one revision, with a request for each, and tries to pay into the first. */
function* audit(client: WorkloadClient): Script {
  const read = (key: string) =>
    client.etcd.call({ kind: 'range', range: { key: bytes(key), revision: openingRevision } });
  yield* untilSlot(client, 0);
  yield* read('a');
  yield* untilSlot(client, 2);
  yield* read('b');
  yield* untilSlot(client, 3);
  yield* client.etcd.txn({
    compare: [{ target: 'MOD', result: 'EQUAL', key: bytes('a'), mod_revision: openingRevision }],
    success: [putOf(['a', 61])],
    failure: [],
  });
  yield* untilSlot(client, 5);
  yield* read('b');
}

/** Opens two accounts, moves money between them, and compacts. */
function* transfer(client: WorkloadClient): Script {
  const write = (balances: Readonly<Record<string, number>>) =>
    client.etcd.txn({ compare: [], success: Object.entries(balances).map(putOf), failure: [] });
  yield* untilSlot(client, -1);
  yield* write({ a: 60, b: 40 });
  yield* untilSlot(client, 1);
  yield* write({ a: 30, b: 70 });
  yield* untilSlot(client, 4);
  yield* client.etcd.compact(openingRevision + 1);
}

const isolation: EtcdScenario = {
  ...storageScenario(
    'lesson-isolation',
    'One client reads two accounts at one revision, while another moves money between them and compacts.',
    [1, []],
    function* () {},
  ),
  clients: 2,
  durationMs: 8000,
  workload: (client) => (client.number === 1 ? audit(client) : transfer(client)),
};

/** The scenarios of the view inside a member, and of the lessons on storage. */
export const storageScenarios: readonly EtcdScenario[] = [tour, wal, mvcc, isolation];
