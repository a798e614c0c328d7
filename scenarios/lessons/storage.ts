/**
 * The scenarios that the viewer shows from inside one member. They have no workload: the nemesis sends every
 * request, so a fork that drops the later faults also drops the later requests.
 */
import { nsPerMs } from '../../core/limits.ts';
import type { ClientCall } from '../../sim/services/etcd/faults/client.ts';
import { etcd, type EtcdNemesis, type EtcdScenario } from '../../sim/services/etcd/service.ts';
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
  'A single member loses power before it has synced a put, and again after it has acknowledged one.',
  [1, initialKeys],
  function* (caller) {
    const { nemesis, member } = caller;
    function* restart(): Script {
      nemesis.restart(member);
      yield* nemesis.untilLeader();
      yield* nemesis.sleep(requestMs);
    }
    yield* caller.put('x', 2);
    nemesis.failpoint(member, 'walBeforeSync', 0, 'drop');
    yield* caller.put('x', 3);
    yield* restart();
    // The backend commits 100 ms after a write, so this crash comes between the response and that commit.
    yield* caller.put('x', 4, 50);
    nemesis.crash(member, 'drop');
    yield* nemesis.sleep(requestMs);
    yield* restart();
    yield* caller.send({ kind: 'get', key: 'x' });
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

/** The scenarios of the view inside a member, and of the lessons on storage. */
export const storageScenarios: readonly EtcdScenario[] = [tour, wal, mvcc];
