import type { V2WatchGuarantee } from '../../../../../../sim/services/etcd/checkers/v2/evidence.ts';
import type {
  V2Operation,
  V2Watch,
  V2WatchEvent,
} from '../../../../../../sim/services/etcd/checkers/v2/operation.ts';
import { checkV2History } from '../../../../../../sim/services/etcd/checkers/v2/watches.ts';
import { runs } from '../../../../../support/runs.ts';
import { changed, describeSensitivity, type Mutant, without } from '../../../../checkers/mutants.ts';
import { realV2Watches } from './real_watches.ts';

type WatchedHistory = ReturnType<typeof realV2Watches>;

/** Mutates one of the watches, if the mutation applies to any. */
function watch(change: (watch: V2Watch, pick: number) => V2Watch | null): Mutant<WatchedHistory> {
  return (history, pick) => {
    const possible = history.watches.flatMap((each) => change(each, pick) ?? []);
    const other = possible[pick % Math.max(1, possible.length)];
    if (other === undefined) return null;
    return { ...history, watches: history.watches.map((each) => (each.id === other.id ? other : each)) };
  };
}

/** Mutates one event that satisfies `suits`. */
function event(
  suits: (event: V2WatchEvent, n: number, watch: V2Watch) => boolean,
  change: (events: readonly V2WatchEvent[], n: number) => readonly V2WatchEvent[],
): Mutant<WatchedHistory> {
  return watch((each, pick) => {
    const places = each.events.flatMap((one, n) => (suits(one, n, each) ? [n] : []));
    const n = places[pick % Math.max(1, places.length)];
    return n === undefined ? null : { ...each, events: change(each.events, n) };
  });
}

function detail(
  suits: (event: V2WatchEvent) => boolean,
  change: (event: V2WatchEvent) => V2WatchEvent,
): Mutant<WatchedHistory> {
  return event(suits, (events, n) => changed(events, n, change));
}

const isRemoval = ({ action }: V2WatchEvent): boolean => action === 'delete' || action === 'expire';

/**
 * Whether the checker can detect that this event was dropped. The event must have been delivered only once.
 * It also must not be a removal, because a history does not always prove that a removal happened.
 */
function isOwed(one: V2WatchEvent, n: number, { events }: V2Watch): boolean {
  return !isRemoval(one) && events.every(({ index }, other) => other === n || index !== one.index);
}

/**
 * Whether the event happened after the watch was created. Earlier events come from the event history, from
 * which etcd also delivers some that the watch does not match.
 */
function isLive({ index }: V2WatchEvent, { etcdIndex }: V2Watch): boolean {
  return index > (etcdIndex ?? 0);
}

/** Finds an expiry event and the operation that set its TTL. */
function expired({ operations, watches }: WatchedHistory): readonly [V2WatchEvent, V2Operation] | null {
  for (const one of watches.flatMap(({ events }) => events)) {
    if (one.action !== 'expire' || one.prevNode?.dir === true) continue;
    const giver = operations.find(
      ({ outcome }) =>
        outcome.status === 'ok' &&
        outcome.output.error === null &&
        outcome.output.node?.modifiedIndex === one.prevNode?.modifiedIndex,
    );
    if (giver?.input.ttl !== undefined) return [one, giver];
  }
  return null;
}

describeSensitivity<WatchedHistory, V2WatchGuarantee | 'store'>('the history of a v2 watch', {
  numRuns: runs(2, 100),
  truth: (_size, seed) => realV2Watches(1 + seed, 40),
  check: ({ operations, watches, settled }) => {
    const { violations, store } = checkV2History({ operations, watches }, { stepsMax: 200_000, settled });
    return [...violations.map(({ guarantee }) => guarantee), ...store.violations.map(() => 'store' as const)];
  },
  mutants: {
    filter: [
      watch(({ events: [first, ...rest], ...each }) =>
        first === undefined || each.key === '/'
          ? null
          : { ...each, events: [{ ...first, node: { ...first.node, key: '/elsewhere' } }, ...rest] },
      ),
      watch((each) => {
        const below = each.key === '/' ? '/' : `${each.key}/`;
        const isBelow = each.events.some(({ node: { key } }) => key !== each.key && key.startsWith(below));
        return isBelow ? { ...each, recursive: false } : null;
      }),
    ],
    notBefore: [
      watch((each) => {
        const [first] = each.events;
        return first === undefined ? null : { ...each, waitIndex: first.index + 1 };
      }),
    ],
    ordered: [
      event(
        (one, n, { events }) => n + 1 < events.length && one.index !== events[n + 1]?.index,
        (events, n) => [...events.slice(0, n + 2), ...events.slice(n)],
      ),
      event(
        () => true,
        (events, n) => {
          const one = events[n] as V2WatchEvent;
          return events.toSpliced(n, 0, one, one);
        },
      ),
      watch((each) => (each.stream && each.events.length > 1 ? { ...each, stream: false } : null)),
    ],
    reliable: [
      event((one, n, each) => n + 1 < each.events.length && isOwed(one, n, each), without),
      // Drop a stream's last event, although the stream stayed open long enough to receive it.
      event(
        (one, n, each) =>
          each.stream &&
          n === each.events.length - 1 &&
          each.events.every((other) => isLive(other, each)) &&
          isOwed(one, n, each),
        without,
      ),
    ],
    truthful: [
      detail(
        ({ action }) => action === 'set',
        (one) => ({ ...one, action: 'update' }),
      ),
      detail(
        ({ node }) => node.value !== undefined,
        (one) => ({ ...one, node: { ...one.node, value: 'other' } }),
      ),
      detail(
        ({ prevNode, action }) => (prevNode ?? null) !== null && action !== 'expire',
        (one) => ({ ...one, prevNode: null }),
      ),
      // An event arrives before its request was sent.
      (history, pick) => {
        const received = history.watches.flatMap(({ events }) => events).filter((one) => !isRemoval(one));
        const index = received[pick % Math.max(1, received.length)]?.index;
        const request = history.operations.find(
          ({ outcome }) =>
            outcome.status === 'ok' &&
            outcome.output.error === null &&
            outcome.output.node?.modifiedIndex === index,
        );
        if (request === undefined) return null;
        const early = (one: V2WatchEvent): V2WatchEvent =>
          one.index === index ? { ...one, atNs: request.callNs - 1 } : one;
        return {
          ...history,
          watches: history.watches.map((each) => ({ ...each, events: each.events.map(early) })),
        };
      },
    ],
    window: [
      watch((each) => (each.refused === null ? { ...each, events: [], refused: 401 } : null)),
      watch((each) => (each.waitIndex > 0 ? { ...each, etcdIndex: each.waitIndex + 1000 } : null)),
    ],
    expiry: [
      (history) => {
        const found = expired(history);
        if (found === null) return null;
        const [, giver] = found;
        const { ttl: _, ...input } = giver.input;
        return {
          ...history,
          operations: history.operations.map((each) => (each === giver ? { ...each, input } : each)),
        };
      },
      (history) => {
        const found = expired(history);
        if (found === null) return null;
        const [{ index }, giver] = found;
        const early = (one: V2WatchEvent): V2WatchEvent =>
          one.index === index ? { ...one, atNs: giver.callNs + 10 } : one;
        return {
          ...history,
          watches: history.watches.map((each) => ({ ...each, events: each.events.map(early) })),
        };
      },
    ],
    // A watch event proves that a change happened, and a later get must reflect it.
    store: [
      (history, pick) => {
        const gets = history.operations.filter(
          ({ input, outcome }) =>
            input.kind === 'get' &&
            outcome.status === 'ok' &&
            outcome.output.error === null &&
            outcome.output.node?.value !== undefined,
        );
        const get = gets[pick % Math.max(1, gets.length)];
        if (get?.outcome.status !== 'ok' || get.outcome.output.error !== null) return null;
        const { output } = get.outcome;
        const mutated = {
          ...get,
          outcome: { status: 'ok', output: { ...output, node: { ...output.node, value: 'other' } } },
        } as const;
        return { ...history, operations: history.operations.map((each) => (each === get ? mutated : each)) };
      },
    ],
  },
});
