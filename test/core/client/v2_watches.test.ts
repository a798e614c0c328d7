import { afterEach, describe, expect, it, vi } from 'vitest';
import { nsPerMs } from '../../../core/limits.ts';
import { EventHistory, V2Watcher } from '../../../core/store/v2/watchers.ts';
import { v2Watches } from '../../../scenarios/etcd/v2_watches.ts';
import { checkV2Watchers, watchesOf } from '../../../scenarios/workloads/v2_watches.ts';
import type { V2WatchEvent } from '../../../sim/services/etcd/checkers/v2/operation.ts';
import { openRun, type RunRequest } from '../../../sim/run/run.ts';
import type { EtcdScenario } from '../../../sim/services/etcd/service.ts';
import type { WorkloadClient } from '../../../sim/services/etcd/workload/scenario.ts';
import type { Script } from '../../../sim/world/script.ts';
import { isThorough } from '../../support/runs.ts';
import { type ClientLog, clientLogs } from '../../../scenarios/workloads/client_logs.ts';
import { logsOf } from '../../support/client_lines.ts';
import { earlyEtcd } from '../../sim/services/etcd/early_etcd.ts';

/**
 * Returns the records that the clients logged while the workload ran. With `isWhole`, it also runs the
 * recovery phase, in which watchers catch up.
 */
function linesOf(
  request: RunRequest & { readonly durationMs: number },
  isWhole = false,
): readonly ClientLog[] {
  const run = openRun(request);
  if (isWhole) run.finish();
  else run.runUntil(request.durationMs * nsPerMs);
  return clientLogs(run.state);
}

/** Ids of the violated properties. Leaves out linearizability, which `v2_traffic.test.ts` covers. */
function broken(lines: readonly ClientLog[]): readonly string[] {
  const checks = checkV2Watchers(logsOf(lines)).slice(1);
  return checks.filter(({ violations }) => violations.length > 0).map(({ id }) => id);
}

interface Mutant {
  readonly what: string;
  readonly check: string;
  /** The run duration, and the maximum number of seeds needed to detect the mutant. */
  readonly durationMs: number;
  readonly seedsMax: number;
  readonly isWhole: boolean;
  readonly inject: () => void;
}

const quick = { durationMs: 3000, seedsMax: 8, isWhole: false } as const;
const whole = { durationMs: 15_000, seedsMax: 12, isWhole: true } as const;

/** Mutants of the v2 store, each violating one watch guarantee on all members. */
const mutants: readonly Mutant[] = [
  {
    ...quick,
    what: 'skips the first event in the history',
    check: 'v2-watch/reliable',
    inject: () => scanning((scan, key, recursive, index) => scan(key, recursive, index + 1)),
  },
  {
    ...quick,
    what: 'sends events before the requested index',
    check: 'v2-watch/start-index',
    inject: () => {
      const offered = function (this: V2Watcher, ...[event, ownPath, deleted]: Offer): boolean {
        const wanted = (this.recursive || ownPath || deleted) && !this.isClosed;
        if (wanted) this.push(event);
        return wanted;
      };
      vi.spyOn(V2Watcher.prototype, 'offer').mockImplementation(offered);
    },
  },
  {
    ...quick,
    what: 'sends refresh events',
    check: 'v2-watch/filter',
    inject: () => {
      const add = methodOf(EventHistory.prototype, 'add');
      vi.spyOn(EventHistory.prototype, 'add').mockImplementation(function (this: EventHistory, event) {
        add.call(this, { ...event, refresh: false });
      });
    },
  },
  {
    ...quick,
    isWhole: true,
    what: 'sends no live events to streams',
    check: 'v2-watch/reliable',
    inject: () => {
      const offer = methodOf(V2Watcher.prototype, 'offer');
      vi.spyOn(V2Watcher.prototype, 'offer').mockImplementation(function (this: V2Watcher, ...offered) {
        return !this.stream && offer.call(this, ...offered);
      });
    },
  },
  {
    ...whole,
    what: 'hides that the history was cleared',
    check: 'v2-watch/history-window',
    inject: () => {
      scanning((scan, key, recursive, index) => {
        try {
          return scan(key, recursive, index);
        } catch {
          return null;
        }
      });
    },
  },
  {
    ...whole,
    what: 'drops events when a stream overflows',
    check: 'v2-watch/reliable',
    inject: () => {
      const offer = methodOf(V2Watcher.prototype, 'offer');
      const waiting = new WeakMap<V2Watcher, number>();
      vi.spyOn(V2Watcher.prototype, 'offer').mockImplementation(function (this: V2Watcher, ...offered) {
        const count = waiting.get(this) ?? 0;
        if (count >= 100) return false;
        waiting.set(this, count + 1);
        return offer.call(this, ...offered);
      });
      const take = methodOf(V2Watcher.prototype, 'take');
      vi.spyOn(V2Watcher.prototype, 'take').mockImplementation(function (this: V2Watcher) {
        const event = take.call(this);
        if (event !== null) waiting.set(this, Math.max(0, (waiting.get(this) ?? 0) - 1));
        return event;
      });
    },
  },
];

type Offer = Parameters<V2Watcher['offer']>;
type Scan = EventHistory['scan'];

/**
 * Returns an object's method before it is mocked. The result is unbound, so call it with an explicit `this`.
 */
function methodOf<Of extends object, Name extends keyof Of>(of: Of, name: Name): Of[Name] {
  return of[name];
}

function scanning(instead: (scan: Scan, ...args: Parameters<Scan>) => ReturnType<Scan>): void {
  const scan = methodOf(EventHistory.prototype, 'scan');
  vi.spyOn(EventHistory.prototype, 'scan').mockImplementation(function (this: EventHistory, ...args) {
    return instead((...changed) => scan.call(this, ...changed), ...args);
  });
}

afterEach(() => {
  vi.restoreAllMocks();
});

describe('watches of the v2 API in a cluster with faults', () => {
  const short = { scenario: v2Watches, seed: '11', durationMs: 2800 } as const;
  const run = openRun(short);
  run.runUntil(short.durationMs * nsPerMs);
  const lines = clientLogs(run.state);
  const faultSchedule = run.faultSchedule;

  it('satisfy all guarantees', () => {
    const checks = checkV2Watchers(logsOf(lines));
    expect(checks.map(({ violations }) => violations)).toEqual(checks.map(() => []));
    const watches = watchesOf(logsOf(lines));
    expect(watches.filter(({ stream }) => stream).flatMap(({ events }) => events).length).toBeGreaterThan(50);
    expect(watches.filter(({ stream }) => !stream).flatMap(({ events }) => events).length).toBeGreaterThan(
      20,
    );
  });

  it('are checked to the end of a whole run, with hundreds of expiries', { tags: 'slow' }, () => {
    const { checks } = openRun({ scenario: v2Watches, seed: '5' }).close().info.verdict;
    expect(checks.find(({ id }) => id === 'v2/linearizability')).toMatchObject({
      status: 'passed',
      detail: { message: expect.stringMatching(/^\d,\d{3} operations$/) },
    });
  });

  it('are replayed exactly', { tags: 'slow' }, () => {
    expect(faultSchedule).not.toEqual([]);
    expect(JSON.stringify(linesOf({ ...short, faultSchedule }))).toBe(JSON.stringify(lines));
  });

  it('fail the check if a recorded event is removed', { tags: 'slow' }, () => {
    const at = lines.findIndex(({ topic, data }) => topic === 'v2-watch-event' && isInside(data, lines));
    expect(broken(lines.toSpliced(at, 1))).toEqual(['v2-watch/reliable']);
    // The gap is allowed if a snapshot skipped that event.
    const { id, event } = (lines[at] as ClientLog).data as WatchEventRecord;
    const skipped = {
      ...(lines[at] as ClientLog),
      topic: 'v2-watch-skipped',
      data: { id, index: event.index },
    };
    expect(broken(lines.with(at, skipped))).toEqual([]);
    const early = { ...skipped, data: { id, index: event.index - 1 } };
    expect(broken(lines.with(at, early))).toEqual(['v2-watch/reliable']);
  });

  const tried = isThorough ? mutants : mutants.slice(0, 1);
  it.each(tried)(
    'detect a store that $what',
    { tags: 'slow' },
    ({ check, durationMs, seedsMax, isWhole, inject }) => {
      inject();
      const found = Array.from({ length: seedsMax }, (_, i) => `${i + 1}`).find((seed) =>
        broken(linesOf({ scenario: v2Watches, seed, durationMs }, isWhole)).includes(check),
      );
      expect(found).toBeDefined();
    },
  );
});

interface WatchEventRecord {
  readonly id: number;
  readonly event: V2WatchEvent;
}

/** Whether the event is in the middle of a stream and also appears in a recorded response. */
function isInside(data: unknown, lines: readonly ClientLog[]): boolean {
  const { id, event } = data as WatchEventRecord;
  const watch = watchesOf(logsOf(lines)).find((each) => each.id === id);
  if (watch?.stream !== true || event === watch.events[0] || event === watch.events.at(-1)) return false;
  return lines.some(
    ({ topic, data: recorded }) =>
      topic === 'v2-response' && JSON.stringify(recorded).includes(`"modifiedIndex":${event.index}}`),
  );
}

describe('a client that watches through the v2 API', () => {
  /** Runs `watcher` as the second client and returns the lines that it recorded. */
  function seenBy(watcher: (client: WorkloadClient, seen: string[]) => Script): readonly string[] {
    const seen: string[] = [];
    const scenario: EtcdScenario = {
      name: 'waiting',
      description: 'One client writes and another watches.',
      machines: { etcd: earlyEtcd({ members: 1 }) },
      clients: 2,
      durationMs: 4000,
      *workload(client) {
        yield* client.sleep(1500);
        if (client.number === 2) yield* watcher(client, seen);
        else {
          for (const key of ['/a', '/b', '/a']) {
            yield* client.sleep(100);
            yield* client.v2(1, { kind: 'set', key, value: key });
          }
        }
      },
      *nemesis(nemesis) {
        yield* nemesis.sleep(2500);
        yield* nemesis.bounce(1, 200);
      },
    };
    linesOf({ scenario, seed: '1', durationMs: scenario.durationMs });
    return seen;
  }

  it('gets one event, or all events in a stream, until the member crashes', () => {
    const read = (stream: boolean) =>
      function* (client: WorkloadClient, seen: string[]): Script {
        const start = client.v2Watch(1, { key: '/', recursive: true, stream });
        if (start.status !== 'ok') return;
        while (!start.watch.isOver) {
          const event = yield* start.watch.next(1200);
          seen.push(event === null ? 'nothing' : `${event.action} ${event.node.key}`);
        }
        seen.push('over', client.v2Watch(1, { key: '/' }).status);
      };
    expect(seenBy(read(false))).toEqual(['set /a', 'over', 'ok']);
    expect(seenBy(read(true))).toEqual(['set /a', 'set /b', 'set /a', 'nothing', 'over', 'fail']);
  });

  it('gets one past event per watch, and nothing after ending the watch', () => {
    function* read(client: WorkloadClient, seen: string[]): Script {
      yield* client.sleep(600);
      for (let waitIndex = 1; waitIndex < 100;) {
        const start = client.v2Watch(1, { key: '/a', waitIndex });
        if (start.status !== 'ok') return;
        const event = yield* start.watch.next(100);
        start.watch.end();
        if ((yield* start.watch.next(10)) !== null) seen.push('received an event after ending the watch');
        if (event === null) break;
        seen.push(`${event.action} ${event.prevNode === null ? 'new' : 'old'}`);
        waitIndex = event.index + 1;
      }
      seen.push('no more');
    }
    expect(seenBy(read)).toEqual(['set new', 'set old', 'no more']);
  });
});
