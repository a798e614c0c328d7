/**
 * A brute-force reference for v2 watches, including etcd's quirks (docs/reference/checkers.md). All
 * operations have responses, so the changes are known. A watcher's events must be a prefix of a list with all
 * matching changes and no others.
 */
import { isDeepStrictEqual } from 'node:util';
import { it } from 'vitest';
import type {
  V2Operation,
  V2Watch,
  V2WatchEvent,
} from '../../../../../../sim/services/etcd/checkers/v2/operation.ts';
import { checkV2History } from '../../../../../../sim/services/etcd/checkers/v2/watches.ts';
import { runs } from '../../../../../support/runs.ts';
import type { Draw } from '../../../../checkers/linearizability/histories.ts';
import { expectSame, upTo } from '../../../../checkers/objects/definition.ts';

/** A change to the store, as a watch event. `stood` lists the keys that existed before the change. */
type Change = V2WatchEvent & { readonly stood: readonly string[] };

const files = ['/a', '/d/x', '/d/_hidden', '/dx'];
const isBelow = (key: string, directory: string): boolean =>
  key !== directory && key.startsWith(directory.replace(/\/?$/, '/'));

/** Sets and deletes files, and deletes the directory recursively. */
function changesOf(draw: Draw): Change[] {
  const nodes = new Map<string, V2WatchEvent['node']>();
  return upTo(1 + draw(6)).map((at): Change => {
    const stood = [...nodes.keys()];
    const gone = draw(3) === 0 ? stood[draw(stood.length)] : undefined;
    const [index, key] = [at + 1, gone ?? (files[draw(files.length)] as string)];
    const common = { index, prevNode: nodes.get(key) ?? null, atNs: 100, stood };
    if (gone !== undefined) {
      for (const each of stood) if (each === key || isBelow(each, key)) nodes.delete(each);
      return { ...common, action: 'delete', node: { key, dir: key === '/d', modifiedIndex: index } };
    }
    if (isBelow(key, '/d')) nodes.set('/d', { key: '/d', dir: true });
    const node = { key, dir: false, value: `v${draw(2)}`, modifiedIndex: index };
    nodes.set(key, node);
    return { ...common, action: 'set', node };
  });
}

function operationOf({ index, action, node, prevNode = null }: Change): V2Operation {
  const { key, value = '', dir = false } = node;
  const input =
    action === 'set' ? { kind: action, key, value } : { kind: 'delete' as const, key, recursive: dir };
  const times = { callNs: 2 * index, callSequence: 0, returnNs: 2 * index + 1, returnSequence: 1 };
  return {
    id: index,
    process: 1,
    input,
    ...times,
    outcome: { status: 'ok', output: { error: null, node, prevNode } },
  };
}

/**
 * Returns the allowed numbers of times that a watch receives a change. `isPast` is true for a first event
 * that is served from the event history.
 */
function timesOf({ key, recursive }: V2Watch, { action, node, stood }: Change, isPast: boolean): number[] {
  if (node.key === key) return action === 'delete' ? [1, 2] : [1];
  if (isBelow(node.key, key))
    return !recursive ? [0] : !node.key.includes('/_') ? [1] : isPast ? [0, 1] : [0];
  if (node.dir !== true) return [0];
  if (isBelow(key, node.key)) return stood.includes(key) ? [1] : [0, 1];
  return isPast && key.startsWith(node.key) ? [0, 1] : [0];
}

/** Every complete event sequence that a watch may receive. */
function possibleDeliveries(watch: V2Watch, changes: readonly Change[], isFirst = true): V2WatchEvent[][] {
  const [change, ...rest] = changes;
  if (change === undefined) return [[]];
  const { stood: _, ...event } = change;
  const etcdIndex = watch.etcdIndex as number;
  if (change.index < (watch.waitIndex || etcdIndex + 1)) return possibleDeliveries(watch, rest);
  const isPast = isFirst && change.index <= etcdIndex;
  return timesOf(watch, change, isPast).flatMap((times) => {
    if (times === 0) return possibleDeliveries(watch, rest, isFirst);
    if (!watch.stream) return [[event]];
    const all = possibleDeliveries(watch, rest, false).map((later) => [
      ...upTo(times).map(() => event),
      ...later,
    ]);
    // A stream that started in the past may stop delivering events.
    return isPast ? all.flatMap((received) => received.map((_each, at) => received.slice(0, at + 1))) : all;
  });
}

function withAnomaly(
  received: readonly V2WatchEvent[],
  changes: readonly Change[],
  draw: Draw,
): V2WatchEvent[] {
  const { stood: _, ...any } = changes[draw(changes.length)] as Change;
  const at = draw(received.length);
  const event = received[at];
  if (event === undefined) return [any];
  const others: Partial<V2WatchEvent>[] = [any, { action: 'update' }, { node: { ...event.node, key: '/a' } }];
  if (event.action === 'set') others.push({ node: { ...event.node, value: 'v0' } });
  others.push({ prevNode: event.prevNode === null ? { key: event.node.key, value: 'v0' } : null });
  const mutations = [
    received.toSpliced(at, 1),
    received.toSpliced(at + draw(2), 0, any),
    [...received, event],
    received.toReversed(),
  ];
  mutations.push(...others.map((other) => received.with(at, { ...event, ...other })));
  return mutations[draw(mutations.length)] as V2WatchEvent[];
}

it('the v2 watch checks agree with the definition on small histories', () => {
  expectSame(runs(200, 4000), (draw) => {
    const changes = changesOf(draw);
    const requested: V2Watch = {
      id: 1,
      client: 'w',
      key: ['/', '/', '/a', '/d', '/d', '/d/x', '/dx'][draw(7)] as string,
      recursive: draw(3) > 0,
      stream: draw(3) > 0,
      waitIndex: draw(2) * draw(changes.length + 1),
      etcdIndex: draw(changes.length),
      callNs: 0,
      returnNs: draw(2) === 0 ? null : 101,
      events: [],
      refused: null,
    };
    const possible = possibleDeliveries(requested, changes);
    // A watcher that disconnected has received only a prefix.
    const cut = (all: V2WatchEvent[], count: number): V2WatchEvent[] =>
      requested.returnNs === null ? all : all.slice(0, count);
    const received = cut(possible[draw(possible.length)] as V2WatchEvent[], draw(6));
    const watch = { ...requested, events: draw(2) === 0 ? received : withAnomaly(received, changes, draw) };
    const wanted = possible.some((all) => isDeepStrictEqual(cut(all, watch.events.length), watch.events));
    const history = { operations: changes.map(operationOf), watches: [watch] };
    const { verdict } = checkV2History(history, { stepsMax: 100_000, settled: changes.length });
    return [history, wanted, verdict === 'linearizable'];
  });
});
