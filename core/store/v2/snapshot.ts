/**
 * The v2 store's JSON form, which etcd 3.4 snapshots contain: the tree, the event history, the index and the
 * counters. The output matches etcd byte for byte. Missing input fields get the same defaults as in etcd.
 */
import { type ByteString, emptyByteString, toBytes } from '../../base/bytes.ts';
import { eventJson, type NodeView, v2Actions, type V2Event, viewTree } from './event.ts';
import {
  formatTime,
  jsonObject,
  JsonCursor,
  jsonString,
  nestedText,
  objectPieces,
  parseTime,
  type Pieces,
  zeroTimeText,
} from './json.ts';
import {
  childPath,
  type DirectoryNode,
  isDirectory,
  makeDirectory,
  pathParts,
  rootPath,
  sortedChildren,
  type TreeNode,
} from './tree.ts';
import { EventHistory, type HistoryState } from './watchers.ts';

/** The contents of a snapshot: the store without its watchers. */
interface SavedStore {
  readonly root: DirectoryNode;
  readonly history: HistoryState;
  readonly currentIndex: number;
  readonly stats: V2Stats;
  readonly version: number;
}

/** The JSON that etcd 3.4 writes for the same store, byte for byte. */
export function saveStore(store: SavedStore): Uint8Array {
  const { slots, size, front, back, startIndex, lastIndex } = store.history;
  const queue = jsonObject([
    ['Events', `[${slots.map((event) => (event === null ? 'null' : eventJson(event))).join(',')}]`],
    ['Size', `${size}`],
    ['Front', `${front}`],
    ['Back', `${back}`],
    ['Capacity', `${slots.length}`],
  ]);
  const history = jsonObject([
    ['Queue', queue],
    ['StartIndex', `${startIndex}`],
    ['LastIndex', `${lastIndex}`],
  ]);
  const text = jsonObject([
    ['Root', nestedText<TreeNode>(store.root, nodePieces)],
    ['WatcherHub', jsonObject([['EventHistory', history]])],
    ['CurrentIndex', `${store.currentIndex}`],
    ['Stats', store.stats.json(0)],
    ['CurrentVersion', `${store.version}`],
  ]);
  return toBytes(text);
}

function nodePieces(node: TreeNode): Pieces<TreeNode> {
  return objectPieces<TreeNode>([
    ['Path', jsonString(node.path)],
    ['CreatedIndex', `${node.createdIndex}`],
    ['ModifiedIndex', `${node.modifiedIndex}`],
    ['ExpireTime', `"${node.expireNs === null ? zeroTimeText : formatTime(node.expireNs)}"`],
    ['Value', jsonString(node.value)],
    ['Children', isDirectory(node) ? childrenPieces(node) : 'null'],
  ]);
}

function childrenPieces(node: DirectoryNode): Pieces<TreeNode> {
  return objectPieces<TreeNode>(
    sortedChildren(node).map(([name, child]) => [jsonString(name).slice(1, -1), [child]]),
  );
}

const currentFormat = 2;

/**
 * Parses the output of etcd 3.4 or `saveStore`. As in etcd, missing fields get a new store's values, so only
 * the root is required. Throws V2SnapshotError.
 */
export function recoverStore(bytes: Uint8Array, namespaces: readonly ByteString[]): SavedStore {
  const whole = JsonCursor.parse(bytes);
  return {
    root: readRoot(whole.field('Root'), namespaces),
    history: readHistory(whole.field('WatcherHub')),
    currentIndex: whole.field('CurrentIndex').count(0),
    stats: readStats(whole.field('Stats')),
    version: whole.field('CurrentVersion').count(currentFormat),
  };
}

function readRoot(place: JsonCursor, namespaces: readonly ByteString[]): DirectoryNode {
  const root = readNode(place, rootPath);
  if (!isDirectory(root)) throw place.field('Children').fail('the children of the root');
  for (const path of namespaces) {
    const name = pathParts(path)[0] ?? emptyByteString;
    if (!root.children.has(name)) root.children.set(name, makeDirectory(path, 0, null));
  }
  return root;
}

/** Reads a node and its descendants without recursion, because directories can nest arbitrarily deep. */
function readNode(place: JsonCursor, path: ByteString): TreeNode {
  const open: { readonly node: TreeNode; readonly below: JsonCursor }[] = [];
  const read = (at: JsonCursor, ownPath: ByteString): TreeNode => {
    const node = readOne(at, ownPath);
    if (isDirectory(node)) open.push({ node, below: at.field('Children') });
    return node;
  };
  const whole = read(place, path);
  for (const { node, below } of open)
    for (const [name, child] of below.fields())
      node.children?.set(name, read(child, childPath(node.path, name)));
  return whole;
}

function readOne(place: JsonCursor, path: ByteString): TreeNode {
  const written = place.field('Path').text(path);
  if (written !== path) throw place.field('Path').fail(JSON.stringify(path));
  return {
    path,
    createdIndex: place.field('CreatedIndex').count(0),
    modifiedIndex: place.field('ModifiedIndex').count(0),
    expireNs: readTime(place.field('ExpireTime')),
    value: place.field('Value').text(emptyByteString),
    children: place.field('Children').isNull ? null : new Map<ByteString, TreeNode>(),
  };
}

function readTime(place: JsonCursor): bigint | null {
  const text = place.text(zeroTimeText as ByteString);
  if (text === zeroTimeText) return null;
  const ns = parseTime(text);
  if (ns === null) throw place.fail('a time as in RFC 3339');
  return ns;
}

function readHistory(hub: JsonCursor): HistoryState {
  const history = hub.isNull ? hub : hub.field('EventHistory');
  if (history.isNull) return new EventHistory().state();
  const queue = history.field('Queue');
  const slots = queue.field('Events').items().map(readSlot);
  const size = queue.field('Size').count(0);
  const front = queue.field('Front').count(0);
  const back = queue.field('Back').count(0);
  const capacity = queue.field('Capacity').count(0);
  if (capacity === 0 || slots.length !== capacity)
    throw queue.field('Capacity').fail(`${slots.length} events`);
  if (size > capacity) throw queue.field('Size').fail(`at most ${capacity}`);
  if (front >= capacity) throw queue.field('Front').fail(`less than ${capacity}`);
  if (back !== (front + size) % capacity) throw queue.field('Back').fail(`${(front + size) % capacity}`);
  for (let i = 0; i < size; i++) {
    const at = (front + i) % capacity;
    if (slots[at] === null) throw queue.field('Events').items()[at]?.fail('an event') ?? queue.fail('events');
  }
  return {
    slots,
    size,
    front,
    back,
    startIndex: history.field('StartIndex').count(0),
    lastIndex: history.field('LastIndex').count(0),
  };
}

function readSlot(place: JsonCursor): V2Event | null {
  if (place.isNull) return null;
  const name = place.field('action').text(emptyByteString);
  const action = v2Actions.find((known) => known === (name as string));
  if (action === undefined) throw place.field('action').fail('an action');
  const before = place.field('prevNode');
  return {
    action,
    node: readView(place.field('node')),
    prevNode: before.isNull ? null : readView(before),
    // Snapshots do not store `etcdIndex`, in etcd either. It is filled in when a watch receives the event.
    etcdIndex: 0,
    refresh: place.field('refresh').flag(),
  };
}

function readView(whole: JsonCursor): NodeView {
  return viewTree(whole, readOneView, (place) => {
    const nodes = place.field('nodes');
    return nodes.isNull ? [] : nodes.items();
  });
}

function readOneView(place: JsonCursor): NodeView {
  const value = place.field('value');
  return {
    key: place.field('key').text(emptyByteString),
    value: value.isNull ? null : value.text(emptyByteString),
    dir: place.field('dir').flag(),
    expirationNs: readTime(place.field('expiration')),
    ttlSeconds: place.field('ttl').integer(0),
    nodes: [],
    modifiedIndex: place.field('modifiedIndex').count(0),
    createdIndex: place.field('createdIndex').count(0),
  };
}

function readStats(place: JsonCursor): V2Stats {
  const stats = new V2Stats();
  if (!place.isNull) for (const name of statNames) stats.set(name, place.field(name).count(0));
  return stats;
}

/** The counters by their names in JSON, in the order in which etcd prints them. */
const statNames = [
  'getsSuccess',
  'getsFail',
  'setsSuccess',
  'setsFail',
  'deleteSuccess',
  'deleteFail',
  'updateSuccess',
  'updateFail',
  'createSuccess',
  'createFail',
  'compareAndSwapSuccess',
  'compareAndSwapFail',
  'compareAndDeleteSuccess',
  'compareAndDeleteFail',
  'expireCount',
] as const;
export type StatName = (typeof statNames)[number];

/**
 * Counts of successful and failed operations. They include reads, so they differ between members. No
 * behaviour depends on them.
 */
export class V2Stats {
  private readonly counts = new Map<StatName, number>();

  get(name: StatName): number {
    return this.counts.get(name) ?? 0;
  }

  set(name: StatName, count: number): void {
    this.counts.set(name, count);
  }

  add(name: StatName): void {
    this.set(name, this.get(name) + 1);
  }

  /** The JSON for `/v2/stats/store`. `watchers` is the current watcher count, and always 0 in a snapshot. */
  json(watchers: number): ByteString {
    const fields = statNames.map((name) => [name, `${this.get(name)}`] as const);
    return jsonObject([...fields, ['watchers', `${watchers}`]]);
  }
}
