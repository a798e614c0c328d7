/**
 * Checks linearizability of etcd's v2 API (atomic operations and quorum reads). The entry point is `checkV2`.
 *
 * Every change has a unique, increasing index, which fixes most of the order:
 *
 *     client 1   set(/a, "1") of index 7 |---|
 *     client 2   set(/a, "2") of index 8 |---|
 *     client 3                                 get(/a) = "1" |---|      <- violation: index 8 came after 7
 *
 * Each TTL adds a synthetic `expire` operation, which may remove the node at any time after the TTL elapses.
 */
import { addTo } from '../../../../../core/base/maps.ts';
import { nsPerSecond } from '../../../../../core/limits.ts';
import {
  type CheckOptions,
  checkAgainstModel,
  type LinearizabilityReport,
  undecided,
} from '../../../../checkers/linearizability/check.ts';
import { impossible, type Model } from '../../../../checkers/linearizability/model.ts';
import { searchByModel } from '../../../../checkers/linearizability/model_search.ts';
import {
  cleanPath,
  nameInOrder,
  parentOf,
  V2Error,
  type V2NodeView,
  type V2Operation,
  type V2Request,
  type V2Response,
  type WatchedEvent,
} from './operation.ts';
import { msg } from '../../../../base/message.ts';
import { counted } from '../../../../checkers/history/messages.ts';

export const v2Guarantee = {
  id: 'v2/linearizability',
  guarantee:
    'All responses fit one order of the operations; every change has a unique, increasing index, compares see the current state, and nothing expires early (etcd: v2 API, atomic operations and quorum reads).',
} as const;

interface V2Options extends CheckOptions {
  /** Observed expiry events, keyed by the id of the operation that set the TTL. */
  readonly expired?: ReadonlyMap<number, WatchedEvent>;
}

export function checkV2(
  history: readonly V2Operation[],
  { expired, ...options }: V2Options,
): LinearizabilityReport {
  const relevant = history.filter(
    ({ input, outcome }) => outcome.status === 'ok' || (outcome.status === 'unknown' && input.kind !== 'get'),
  );
  let id = 0;
  for (const each of history) id = Math.max(id, each.id);
  const operations = relevant.flatMap((operation, at) =>
    withExpiry(operation, at, ++id, expired?.get(operation.id) ?? null),
  );
  const model: Model<V2State, V2Request, V2Response> = {
    ...v2Model,
    fast(part, budget) {
      const complete = searchByModel(inIndexOrder(part))(part, budget);
      if (complete.verdict !== 'unknown') return complete;
      // This search omits some valid orders, so it can only prove a pass.
      const narrow = searchByModel(inDeadlineOrder(part, operations))(part, budget);
      return narrow.verdict === 'linearizable' ? narrow : complete;
    },
  };
  const report = checkAgainstModel(withLateExpiries(withoutReplacedExpiries(operations)), model, {
    ...options,
    guarantee: v2Guarantee,
  });
  if (report.verdict === 'violation' && relevant.some(isNameless))
    return undecided(
      report,
      msg('v2/unknown-created-name', 'a createInOrder without a response left its node name unknown'),
    );
  const detail = counted(relevant.length, 'operation');
  return { ...report, checks: report.checks.map((check) => ({ ...check, detail })) };
}

/** Returns a model that rejects a change at once if it skips another whose index is known. */
function inIndexOrder(operations: readonly V2Operation[]): typeof v2Model {
  const indexes = operations
    .flatMap(({ input, outcome }) =>
      input.kind !== 'get' && outcome.status === 'ok' && outcome.output.error === null
        ? (outcome.output.node?.modifiedIndex ?? [])
        : [],
    )
    .sort((a, b) => a - b);
  const following = new Map(indexes.map((index, at) => [indexes[at - 1] ?? emptyV2.index, index]));
  return {
    ...v2Model,
    step(state, request, response) {
      const next = v2Model.step(state, request, response);
      return next === impossible || next.index > (following.get(state.index) ?? Infinity) ? impossible : next;
    },
  };
}

const isUnseen = ({ input, outcome }: V2Operation): boolean =>
  input.kind === 'expire' && outcome.status !== 'ok';

/**
 * Like `inIndexOrder`, but the expiries that are `delayed` until the same operation keep their `original`
 * order. A listing that follows n of them then costs n states instead of 2^n.
 */
function inDeadlineOrder(delayed: readonly V2Operation[], original: readonly V2Operation[]): typeof v2Model {
  const model = inIndexOrder(delayed);
  const delayedNs = new Map(delayed.map(({ input, callNs }) => [input, callNs]));
  const expiries = original.filter(isUnseen).sort((a, b) => a.callNs - b.callNs);
  const groups = new Map<number | undefined, { readonly input: V2Request; readonly path: string }[]>();
  for (const { input } of expiries)
    addTo(groups, delayedNs.get(input), { input, path: cleanPath(input.key) });
  const isNext = ({ nodes }: V2State, request: V2Request): boolean =>
    groups.get(delayedNs.get(request))?.find(({ input, path }) => nodes.get(path)?.owner === input.owner)
      ?.input === request;
  return {
    ...model,
    step: (state, request, response) =>
      request.kind === 'expire' && response === undefined && !isNext(state, request)
        ? impossible
        : model.step(state, request, response),
  };
}

/**
 * Drops each expiry that no watcher saw, if a later change replaced or removed its node before it was due. It
 * can never take effect, but the search would try it at every dead end until the history's end.
 */
function withoutReplacedExpiries(operations: readonly V2Operation[]): V2Operation[] {
  const changes = operations
    .flatMap((operation) => {
      const { input, outcome } = operation;
      const isChange = input.kind !== 'get' && outcome.status === 'ok' && outcome.output.error === null;
      const index = isChange ? outcome.output.node?.modifiedIndex : undefined;
      return index === undefined ? [] : [{ operation, index }];
    })
    .sort((a, b) => b.index - a.index);
  /** By path: the first return of a change, and of a removal, among those with a higher index. */
  const [changedNs, removedNs] = [new Map<string, number>(), new Map<string, number>()];
  /** By the id of an operation: the time by which its TTL had certainly ended. */
  const endedNs = new Map<number | undefined, number>();
  for (const { operation } of changes) {
    const path = cleanPath(keyOf(operation) ?? operation.input.key);
    let ns = changedNs.get(path) ?? Infinity;
    for (let above = parentOf(path); above !== '/'; above = parentOf(above))
      ns = Math.min(ns, removedNs.get(above) ?? Infinity);
    endedNs.set(operation.id, ns);
    const { kind } = operation.input;
    for (const times of kind === 'delete' || kind === 'expire' ? [changedNs, removedNs] : [changedNs])
      times.set(path, Math.min(times.get(path) ?? Infinity, operation.returnNs ?? Infinity));
  }
  return operations.filter(
    (each) => !isUnseen(each) || (endedNs.get(each.input.owner) ?? Infinity) >= each.callNs,
  );
}

/**
 * Delays each expiry that no watcher saw until an operation can notice it, and drops it if none can.
 * Otherwise the search would try every subset of these expiries at each dead end.
 */
function withLateExpiries(operations: readonly V2Operation[]): V2Operation[] {
  const prefixOf = (key: string): string => cleanPath(key).replace(/\/?$/, '/');
  const others = operations
    .filter((each) => !isUnseen(each))
    .sort((a, b) => a.callNs - b.callNs)
    .map((each) => ({ ...each, prefix: prefixOf(keyOf(each) ?? each.input.key) }));
  return operations.flatMap((expiry) => {
    if (!isUnseen(expiry)) return expiry;
    const own = prefixOf(expiry.input.key);
    const parent = prefixOf(parentOf(cleanPath(expiry.input.key)));
    const first = others.find(
      ({ input: { kind, recursive }, outcome, returnNs, prefix }) =>
        (outcome.status !== 'ok' || (returnNs ?? Infinity) >= expiry.callNs) &&
        (prefix.startsWith(own) ||
          (kind === 'get' && recursive !== true ? prefix === parent : own.startsWith(prefix))),
    );
    if (first === undefined) return [];
    return first.callNs > expiry.callNs ? { ...expiry, callNs: first.callNs, callSequence: 0 } : expiry;
  });
}

function isNameless({ input, outcome }: V2Operation): boolean {
  return input.kind === 'createInOrder' && outcome.status === 'unknown';
}

/**
 * Prepares an operation for the linearizability check. If it sets a TTL, the result also contains a synthetic
 * `expire` operation that is called when the TTL elapses. A stale read is moved to the start of the history,
 * so that it may observe any earlier state.
 */
function withExpiry(
  operation: V2Operation,
  at: number,
  expiryId: number,
  watched: WatchedEvent | null,
): V2Operation[] {
  const { input, callNs, callSequence } = operation;
  if (input.stale === true) return [{ ...operation, callNs: -1, callSequence: at }];
  const owned = { ...operation, input: { ...input, owner: operation.id } };
  if (input.ttl === undefined) return [owned];
  const made = keyOf(operation);
  if (made === null) return [operation];
  const expire: V2Operation = {
    id: expiryId,
    process: -1,
    client: 'its time to live',
    input: { kind: 'expire', key: made, owner: operation.id },
    callNs: callNs + input.ttl * nsPerSecond,
    callSequence,
    ...(watched === null ? neverSeen : expiredBy(watched)),
  };
  return [owned, expire];
}

const neverSeen = { returnNs: null, returnSequence: null, outcome: { status: 'unknown' } } as const;

/**
 * Returns the outcome of an `expire` operation that a watch event reported. The event's arrival serves as the
 * return time, because the node had expired by then.
 */
function expiredBy({
  event: { node, prevNode, atNs },
}: WatchedEvent): Pick<V2Operation, 'returnNs' | 'returnSequence' | 'outcome'> {
  const output = { error: null, node, prevNode: prevNode ?? null };
  return { returnNs: atNs, returnSequence: 1, outcome: { status: 'ok', output } };
}

/** The path of the node that the operation wrote or may have written. Null if the response is an error. */
function keyOf({ input: { kind, key }, outcome, id }: V2Operation): string | null {
  if (outcome.status !== 'ok') return kind === 'createInOrder' ? namelessPath(key, id) : key;
  return outcome.output.error === null ? (outcome.output.node?.key ?? key) : null;
}

/** The placeholder for the store index of a change that got no response. */
const unknownIndex = -1;
const noOwner = -1;

interface V2Node {
  /** The node's value, or null for a directory. */
  readonly value: string | null;
  readonly created: number;
  readonly modified: number;
  /** The id of the operation that set the node's TTL, or -1 if the node never expires. */
  readonly owner: number;
}

export interface V2State {
  /**
   * The store index of the last change whose index is known. Indexes can have gaps, because members also make
   * changes of their own.
   */
  readonly index: number;
  readonly nodes: ReadonlyMap<string, V2Node>;
  /** The sum of the nodes' hashes, which a change can update incrementally. */
  readonly hash: number;
}

export const emptyV2: V2State = { index: 0, nodes: new Map(), hash: 0 };

interface AppliedEffect {
  readonly error: 0;
  readonly nodes: ReadonlyMap<string, V2Node>;
  readonly hash: number;
  readonly path: string;
  readonly node: V2Node | null;
  readonly before: V2Node | null;
  /**
   * True if the request's compare involved a node whose index is unknown, so that the request may have failed
   * instead.
   */
  readonly maybeRefused?: boolean;
}

type Effect = AppliedEffect | { readonly error: number };

/** Returns the node, or the error code if there is none. */
function find(nodes: ReadonlyMap<string, V2Node>, path: string): V2Node | number {
  if (path === '/') return { value: null, created: 0, modified: 0, owner: noOwner };
  const node = nodes.get(path);
  if (node !== undefined) return node;
  return hasFileAbove(nodes, path) ? V2Error.notDirectory : V2Error.keyNotFound;
}

function hasFileAbove(nodes: ReadonlyMap<string, V2Node>, path: string): boolean {
  for (let above = parentOf(path); above !== '/'; above = parentOf(above)) {
    const node = nodes.get(above);
    if (node !== undefined) return node.value !== null;
  }
  return false;
}

/**
 * Computes the result of applying the request as the change with this store index: the new nodes, or an error
 * code. A get changes nothing.
 */
function effectOf({ nodes, hash }: V2State, request: V2Request, index: number, name: string | null): Effect {
  const path = cleanPath(request.key);
  switch (request.kind) {
    case 'get': {
      const node = find(nodes, path);
      return typeof node === 'number' ? { error: node } : { error: 0, nodes, hash, path, node, before: null };
    }
    case 'set':
      return make(nodes, hash, path, request, index, true);
    case 'create':
      return make(nodes, hash, path, request, index, false);
    case 'createInOrder':
      return make(nodes, hash, cleanPath(`${path}/${name}`), request, index, false);
    case 'update':
    case 'refresh':
    case 'compareAndSwap':
      return change(nodes, hash, path, request, index);
    case 'delete':
    case 'compareAndDelete':
    case 'expire':
      return remove(nodes, hash, path, request);
  }
}

function make(
  nodes: ReadonlyMap<string, V2Node>,
  hash: number,
  path: string,
  { value = '', dir = false, ttl, owner = noOwner }: V2Request,
  index: number,
  replaces: boolean,
): Effect {
  if (path === '/') return { error: V2Error.readOnly };
  if (hasFileAbove(nodes, path)) return { error: V2Error.notDirectory };
  const before = nodes.get(path) ?? null;
  if (before !== null && !replaces) return { error: V2Error.nodeExists };
  if (before?.value === null) return { error: V2Error.notFile };
  const made = new Map(nodes);
  let sum = hash;
  for (let above = parentOf(path); above !== '/' && !made.has(above); above = parentOf(above)) {
    const directory = { value: null, created: index, modified: index, owner: noOwner };
    made.set(above, directory);
    sum = (sum + hashOf(above, directory)) | 0;
  }
  const lasts = ttl === undefined ? noOwner : owner;
  const node: V2Node = { value: dir ? null : value, created: index, modified: index, owner: lasts };
  made.set(path, node);
  return { error: 0, nodes: made, hash: replaced(sum, path, before, node), path, node, before };
}

/** Updates the hash sum when a node is replaced. Null stands for an absent node. */
function replaced(sum: number, path: string, before: V2Node | null, after: V2Node | null): number {
  return (
    (sum - (before === null ? 0 : hashOf(path, before)) + (after === null ? 0 : hashOf(path, after))) | 0
  );
}

function hashOf(path: string, { value, created, modified, owner }: V2Node): number {
  let hash = hashText(0x811c9dc5, path);
  hash = value === null ? ~hash : hashText(hash, value);
  for (const number of [created, modified, owner]) hash = mixed(hash, number);
  return mixed(hash, hash >>> 13);
}

function hashText(from: number, text: string): number {
  let hash = mixed(from, text.length);
  for (let at = 0; at < text.length; at++) hash = mixed(hash, text.charCodeAt(at));
  return hash;
}

/** Mixes one 32-bit word into a hash, as FNV-1a does with a byte. */
function mixed(hash: number, word: number): number {
  return Math.imul(hash ^ word, 0x01000193);
}

function isSameV2(a: V2State, b: V2State): boolean {
  if (a.index !== b.index || a.nodes.size !== b.nodes.size) return false;
  for (const [path, node] of a.nodes) {
    const other = b.nodes.get(path);
    // States usually share the same node object.
    if (other !== node && (other === undefined || !isSameNode(node, other))) return false;
  }
  return true;
}

function isSameNode(a: V2Node, b: V2Node): boolean {
  return a.value === b.value && a.created === b.created && a.modified === b.modified && a.owner === b.owner;
}

function change(
  nodes: ReadonlyMap<string, V2Node>,
  hash: number,
  path: string,
  request: V2Request,
  index: number,
): Effect {
  const { kind, value = '', ttl, owner = noOwner } = request;
  if (path === '/') return { error: V2Error.readOnly };
  const before = find(nodes, path);
  if (typeof before === 'number') return { error: before };
  const isDirectory = before.value === null;
  if (isDirectory && (kind === 'compareAndSwap' || value !== '')) return { error: V2Error.notFile };
  if (kind === 'compareAndSwap' && !compares(before, request)) return { error: V2Error.testFailed };
  const lasts = ttl === undefined ? noOwner : owner;
  // An updated directory keeps its stored modified index. Only the response shows the index of this change.
  const changed: V2Node = isDirectory
    ? { ...before, owner: lasts }
    : { ...before, value: kind === 'refresh' ? before.value : value, modified: index, owner: lasts };
  const node = { ...changed, modified: index };
  const maybeRefused = isUnsure(before, request);
  const sum = replaced(hash, path, before, changed);
  return { error: 0, nodes: new Map(nodes).set(path, changed), hash: sum, path, node, before, maybeRefused };
}

function compares({ value, modified }: V2Node, { prevValue, prevIndex }: V2Request): boolean {
  const isIndex = prevIndex === undefined || modified === unknownIndex || prevIndex === modified;
  return isIndex && (prevValue === undefined || prevValue === value);
}

function isUnsure({ modified }: V2Node, { kind, prevIndex }: V2Request): boolean {
  const compared = kind === 'compareAndSwap' || kind === 'compareAndDelete';
  return compared && prevIndex !== undefined && modified === unknownIndex;
}

function remove(nodes: ReadonlyMap<string, V2Node>, hash: number, path: string, request: V2Request): Effect {
  const { kind, recursive = false, dir = false, owner } = request;
  if (path === '/' && kind === 'delete') return { error: V2Error.readOnly };
  const before = find(nodes, path);
  if (typeof before === 'number') return { error: before };
  if (kind === 'expire' && before.owner !== owner) return { error: V2Error.keyNotFound };
  const below = [...nodes.keys()].filter((each) => each.startsWith(`${path}/`));
  if (before.value === null && kind !== 'expire') {
    if (kind === 'compareAndDelete' || (!dir && !recursive)) return { error: V2Error.notFile };
    if (below.length > 0 && !recursive) return { error: V2Error.directoryNotEmpty };
  }
  if (kind === 'compareAndDelete' && !compares(before, request)) return { error: V2Error.testFailed };
  const left = new Map(nodes);
  let sum = hash;
  for (const each of [path, ...below]) {
    sum = replaced(sum, each, nodes.get(each) ?? null, null);
    left.delete(each);
  }
  return {
    error: 0,
    nodes: left,
    hash: sum,
    path,
    node: null,
    before,
    maybeRefused: isUnsure(before, request),
  };
}

/**
 * Models the whole v2 store. Each change has a unique, increasing index. Gaps are allowed, because members
 * keep their own data in the same store. A change without a response has an unknown index, which matches
 * anything.
 */
export const v2Model = {
  initial: emptyV2,
  part: () => 'the v2 store',
  step: (state, request, response) => {
    const isWrite = request.kind !== 'get';
    const success = response?.error === null ? response : null;
    const index = isWrite ? (success?.node?.modifiedIndex ?? unknownIndex) : state.index;
    const name = request.kind === 'createInOrder' ? nameOf(request, success?.node ?? null, index) : null;
    const effect = effectOf(state, request, index, name);
    if (effect.error !== 0) {
      if (response === undefined) return impossible;
      return response.error === effect.error ? state : impossible;
    }
    const done = effect as AppliedEffect;
    if (response?.error === V2Error.testFailed && done.maybeRefused === true) return state;
    if (response !== undefined && (success === null || !fits(done, success, request))) return impossible;
    if (!isWrite) return state;
    if (index !== unknownIndex && index <= state.index) return impossible;
    return { index: Math.max(index, state.index), nodes: done.nodes, hash: done.hash };
  },
  key: ({ index, hash }) => hash ^ Math.imul(index, 0x9e3779b1),
  equal: isSameV2,
  writes: ({ kind }, response) => kind !== 'get' && (response === undefined || response.error === null),
  describe: (request, response) =>
    describeInput(request) + (response === undefined ? '' : describeOutput(request, response)),
  describeState: ({ index, nodes }) =>
    nodes.size === 0
      ? msg('state/store-empty', 'the store is empty')
      : msg('state/v2-store', 'the store at index {index} holds {nodes}', {
          index,
          nodes: [...nodes]
            .map(([path, { value }]) => (value === null ? path : `${path} = ${JSON.stringify(value)}`))
            .join(', '),
        }),
} satisfies Model<V2State, V2Request, V2Response>;

function nameOf({ key, owner }: V2Request, node: V2NodeView | null, index: number): string {
  if (index !== unknownIndex) return nameInOrder(index);
  const named = node?.key === undefined ? null : cleanPath(node.key);
  // Without a response the name is unknown, so a listing may show the node under any name.
  return named === null ? `${unknownName}${owner}` : named.slice(cleanPath(key).length + 1);
}

const unknownName = '?';

/** The placeholder path for a createInOrder whose node name is unknown. */
function namelessPath(directory: string, owner: number): string {
  return cleanPath(`${directory}/${unknownName}${owner}`);
}

type SuccessfulResponse = Extract<V2Response, { readonly error: null }>;

function fits(
  { path, node, before, nodes }: AppliedEffect,
  response: SuccessfulResponse,
  { kind, recursive }: V2Request,
): boolean {
  const isRemoval = node === null;
  const shown = response.node;
  if (shown !== null) {
    if (shown.key !== undefined && cleanPath(shown.key) !== path) return false;
    // The response to a removal omits the node's value and reports the removal's index, so only the created
    // index can be compared.
    if (isRemoval && before !== null && !sameIndex(shown.createdIndex, before.created)) return false;
    if (!isRemoval && !looksLike(shown, node)) return false;
    if (kind === 'get' && !listsRightly(shown, path, nodes, recursive === true)) return false;
  }
  if (response.prevNode === null) return true;
  return before !== null && looksLike(response.prevNode, before);
}

function looksLike({ value, dir, createdIndex, modifiedIndex }: V2NodeView, node: V2Node): boolean {
  return (
    (dir === undefined || dir === (node.value === null)) &&
    (value === undefined || value === (node.value ?? '')) &&
    sameIndex(createdIndex, node.created) &&
    sameIndex(modifiedIndex, node.modified)
  );
}

function sameIndex(shown: number | undefined, is: number): boolean {
  return shown === undefined || is === unknownIndex || is === 0 || shown === is;
}

/**
 * Whether a directory listing in a response matches the model's nodes. Children whose name begins with `_`
 * are hidden and must not be listed.
 */
function listsRightly(
  shown: V2NodeView,
  path: string,
  nodes: ReadonlyMap<string, V2Node>,
  deep: boolean,
): boolean {
  if (shown.nodes === undefined) return true;
  const left = new Map<string, V2Node>();
  for (const [each, node] of nodes) {
    if (parentOf(each) === path && !each.startsWith('_', each.lastIndexOf('/') + 1)) left.set(each, node);
  }
  for (const child of shown.nodes) {
    const named = child.key === undefined ? '' : cleanPath(child.key);
    const key = left.has(named) ? named : namelessLike(child, path, left);
    const node = left.get(key);
    if (node === undefined || !looksLike(child, node)) return false;
    if (deep && node.value === null && !listsRightly({ nodes: [], ...child }, key, nodes, true)) return false;
    left.delete(key);
  }
  return left.size === 0;
}

/**
 * Finds a node in `left` whose name is unknown (its createInOrder got no response) and that matches the
 * listed `child`. Returns its placeholder path, or the empty string if there is none.
 */
function namelessLike(child: V2NodeView, path: string, left: ReadonlyMap<string, V2Node>): string {
  const prefix = cleanPath(`${path}/${unknownName}`);
  for (const [key, node] of left) if (key.startsWith(prefix) && looksLike(child, node)) return key;
  return '';
}

// --- Formatting requests and responses for violation messages

function describeInput({ kind, key, value, prevValue, prevIndex, recursive, stale }: V2Request): string {
  const parts = [
    key,
    ...(value === undefined ? [] : [JSON.stringify(value)]),
    ...(prevValue === undefined ? [] : [`if ${JSON.stringify(prevValue)}`]),
    ...(prevIndex === undefined ? [] : [`if index ${prevIndex}`]),
    ...(recursive === true ? ['recursive'] : []),
    ...(stale === true ? ['stale'] : []),
  ];
  return `${kind}(${parts.join(', ')})`;
}

function describeOutput({ kind }: V2Request, response: V2Response): string {
  if (response.error !== null) return `: error ${response.error}`;
  const { node } = response;
  const index = node?.modifiedIndex === undefined ? '' : ` of index ${node.modifiedIndex}`;
  if (kind !== 'get') return index;
  if (node?.nodes !== undefined) return ` = [${node.nodes.map(({ key }) => key ?? '').join(', ')}]`;
  return ` = ${JSON.stringify(node?.value ?? '')}${index}`;
}
