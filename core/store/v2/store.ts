/**
 * The store behind etcd's v2 API: a tree of directories and files, with one index that counts changes. etcd
 * 3.4 also keeps the membership in it, and includes the whole store in snapshots.
 *
 * Each change updates the tree at the next index and produces an event, which goes to the watchers and the
 * history. A rejected request changes only the counters.
 */
import type { ByteString } from '../../base/bytes.ts';
import { bareNode, type NodeView, type V2Action, V2Code, V2Error, type V2Event } from './event.ts';
import { recoverStore, saveStore, type StatName, V2Stats } from './snapshot.ts';
import {
  cleanPath,
  isLookupFailure,
  isDirectory,
  Keyspace,
  listNode,
  type NewNode,
  postOrderNodes,
  rootPath,
  type TreeNode,
  viewNode,
} from './tree.ts';
import { type V2Watcher, WatcherHub, type WatchOptions } from './watchers.ts';

/** The root directories for cluster metadata and for client keys. */
const clusterNamespace = '/0' as ByteString;
export const keysNamespace = '/1' as ByteString;

export interface Expiry {
  /** When the node expires, in nanoseconds since 1970. Null means never. */
  readonly expireNs: bigint | null;
  /** If true, only the TTL is updated: the value is kept and no watcher is notified. */
  readonly refresh: boolean;
}

interface Comparison {
  /** The value that the node must currently have. Empty matches any value. */
  readonly prevValue: ByteString;
  /** The modified index that the node must currently have. 0 matches any index. */
  readonly prevIndex: bigint;
}

/**
 * The v2 store. A failed operation throws V2Error and leaves the tree unchanged. `nowNs` (nanoseconds since
 * 1970) is used only to report remaining TTLs. Nodes expire only in `deleteExpiredKeys`.
 */
export class V2Store {
  private readonly keys: Keyspace;
  private readonly hub = new WatcherHub();
  private readonly readOnly: ReadonlySet<ByteString>;
  private readonly namespaces: readonly ByteString[];
  private stats = new V2Stats();
  private formatVersion = 2;
  /** The last result of `save`. Most snapshots find the store unchanged, because few clusters use v2. */
  private saved: { readonly index: number; readonly stats: string; readonly bytes: Uint8Array } | null = null;

  /** `namespaces` are directories directly under the root. They and the root are read-only. */
  constructor(namespaces: readonly ByteString[] = [clusterNamespace, keysNamespace]) {
    this.namespaces = namespaces;
    this.readOnly = new Set([rootPath, ...namespaces]);
    this.keys = new Keyspace(namespaces);
  }

  /** The index of the last change. */
  get currentIndex(): number {
    return this.keys.currentIndex;
  }

  get version(): number {
    return this.formatVersion;
  }

  /** The oldest index that a watch can start at. */
  get historyStartIndex(): number {
    return this.hub.history.startIndex;
  }

  get watcherCount(): number {
    return this.hub.count;
  }

  /** Approximate size of the tree in a snapshot. */
  get treeBytes(): number {
    return this.keys.bytes;
  }

  /** Upper bound on how much a write increases `treeBytes`. */
  bytesToWrite(path: ByteString, value: ByteString): number {
    return this.keys.bytesToWrite(cleanPath(path), value);
  }

  /** Whether any node has a TTL. */
  hasExpiringKeys(): boolean {
    return this.keys.hasExpiring;
  }

  /** Returns the store's counters as UTF-8 JSON, the response to `/v2/stats/store`. */
  statsJson(): ByteString {
    return this.stats.json(this.hub.count);
  }

  /** Reads a node. A directory includes its sorted children, or all descendants if `recursive`. */
  get(path: ByteString, recursive: boolean, nowNs: bigint): V2Event {
    const node = this.find(cleanPath(path), 'getsFail');
    this.stats.add('getsSuccess');
    const shown = { ...listNode(node, recursive, nowNs), key: cleanPath(path) };
    return this.event('get', shown, null);
  }

  /**
   * Creates a file or directory, and any missing parents. With `unique`, `path` is the parent directory and
   * the node is named after its index, so names sort in creation order.
   */
  create(
    path: ByteString,
    options: {
      readonly dir: boolean;
      readonly value: ByteString;
      readonly unique: boolean;
      readonly expireNs: bigint | null;
    },
    nowNs: bigint,
  ): V2Event {
    const { dir, value, unique, expireNs } = options;
    const name = `${path}/${`${this.currentIndex + 1}`.padStart(20, '0')}` as ByteString;
    const wanted: NewNode = { path: cleanPath(unique ? name : path), dir, value, expireNs, replace: false };
    const made = this.make(wanted, 'createFail');
    this.stats.add('createSuccess');
    return this.publish(this.event('create', viewNode(made, nowNs), null));
  }

  /** Creates a file or directory, replacing any existing file at the path. */
  set(
    path: ByteString,
    options: Expiry & { readonly dir: boolean; readonly value: ByteString },
    nowNs: bigint,
  ): V2Event {
    const clean = cleanPath(path);
    const { dir, expireNs, refresh } = options;
    const before = this.keys.find(clean);
    const missing = isLookupFailure(before) && before.kind === 'missing';
    const node = missing && !refresh ? null : this.find(clean, 'setsFail');
    const value = refresh && node !== null ? node.value : options.value;
    const prevNode = node === null ? null : viewNode(node, nowNs);
    const made = this.make({ path: clean, dir, value, expireNs, replace: true }, 'setsFail');
    this.stats.add('setsSuccess');
    return this.publish(this.event('set', viewNode(made, nowNs), prevNode, refresh));
  }

  /**
   * Updates a file's value and expiry. For a directory, updates only the expiry and requires an empty
   * `value`.
   */
  update(path: ByteString, options: Expiry & { readonly value: ByteString }, nowNs: bigint): V2Event {
    const clean = cleanPath(path);
    // etcd 3.4 counts two kinds of failure as `updateSuccess`: updating a read-only path, and giving a
    // directory a value. Do the same, because snapshots include the counters.
    this.refuseReadOnly(clean, 'updateSuccess');
    const node = this.find(clean, 'updateFail');
    if (isDirectory(node) && options.value !== '') throw this.refused('updateSuccess', V2Code.notFile, clean);
    this.stats.add('updateSuccess');
    return this.change('update', node, options, nowNs);
  }

  /** Updates a file if it matches `comparison`. */
  compareAndSwap(
    path: ByteString,
    comparison: Comparison,
    options: Expiry & { readonly value: ByteString },
    nowNs: bigint,
  ): V2Event {
    const clean = cleanPath(path);
    this.refuseReadOnly(clean, 'compareAndSwapSuccess');
    const node = this.find(clean, 'compareAndSwapFail');
    if (isDirectory(node)) throw this.refused('compareAndSwapFail', V2Code.notFile, clean);
    this.compare(node, comparison, 'compareAndSwapFail');
    this.stats.add('compareAndSwapSuccess');
    return this.change('compareAndSwap', node, options, nowNs);
  }

  /** Deletes a file, an empty directory if `dir` is set, or any directory if `recursive` is set. */
  delete(
    path: ByteString,
    options: { readonly dir: boolean; readonly recursive: boolean },
    nowNs: bigint,
  ): V2Event {
    const clean = cleanPath(path);
    this.refuseReadOnly(clean, 'deleteSuccess');
    const node = this.find(clean, 'deleteFail');
    if (isDirectory(node)) {
      if (!options.dir && !options.recursive) throw this.refused('deleteFail', V2Code.notFile, clean);
      if (node.children.size > 0 && !options.recursive) {
        throw this.refused('deleteFail', V2Code.dirNotEmpty, clean);
      }
    }
    this.stats.add('deleteSuccess');
    return this.remove('delete', node, nowNs);
  }

  /** Deletes a file if it matches `comparison`. */
  compareAndDelete(path: ByteString, comparison: Comparison, nowNs: bigint): V2Event {
    const clean = cleanPath(path);
    const node = this.find(clean, 'compareAndDeleteFail');
    if (isDirectory(node)) throw this.refused('compareAndDeleteSuccess', V2Code.notFile, clean);
    this.compare(node, comparison, 'compareAndDeleteSuccess');
    this.stats.add('compareAndDeleteSuccess');
    return this.remove('compareAndDelete', node, nowNs);
  }

  /**
   * Deletes the nodes that expire by `cutoffNs`, earliest first, each with its own event and index. Returns
   * the count.
   */
  deleteExpiredKeys(cutoffNs: bigint, nowNs: bigint): number {
    let count = 0;
    for (let node = this.keys.expired(cutoffNs); node !== null; node = this.keys.expired(cutoffNs)) {
      this.stats.add('expireCount');
      this.remove('expire', node, nowNs);
      count++;
    }
    return count;
  }

  /**
   * Watches a path, and its descendants if `recursive`. A `sinceIndex` of 0 starts at the next change. Throws
   * V2Error 401 if `sinceIndex` is older than the history.
   */
  watch(path: ByteString, options: WatchOptions): V2Watcher {
    const sinceIndex = options.sinceIndex === 0 ? this.currentIndex + 1 : options.sinceIndex;
    return this.hub.watch(cleanPath(path), { ...options, sinceIndex }, this.currentIndex);
  }

  /**
   * Serializes the store as JSON for a snapshot, as etcd does. Watchers are not included. The caller must not
   * modify the bytes.
   */
  save(): Uint8Array {
    // Every change of the tree or the history raises the index.
    const [index, stats] = [this.currentIndex, this.stats.json(0)];
    if (this.saved?.index === index && this.saved.stats === stats) return this.saved.bytes;
    const bytes = saveStore({
      root: this.keys.root,
      history: this.hub.history.state(),
      currentIndex: this.currentIndex,
      stats: this.stats,
      version: this.formatVersion,
    });
    this.saved = { index, stats, bytes };
    return bytes;
  }

  /**
   * Restores the output of `save` and keeps the watchers. On invalid input, throws V2SnapshotError and
   * changes nothing.
   */
  recovery(bytes: Uint8Array): void {
    const saved = recoverStore(bytes, this.namespaces);
    this.keys.reset(saved.root, saved.currentIndex);
    this.hub.history.restore(saved.history);
    this.stats = saved.stats;
    this.saved = null;
    this.formatVersion = saved.version;
  }

  private refused(counter: StatName, code: V2Code, reason: ByteString): V2Error {
    this.stats.add(counter);
    return new V2Error(code, reason, this.currentIndex);
  }

  private refuseReadOnly(path: ByteString, counter: StatName): void {
    if (this.readOnly.has(path)) throw this.refused(counter, V2Code.rootReadOnly, rootPath);
  }

  private find(path: ByteString, counter: StatName): TreeNode {
    const found = this.keys.find(path);
    if (!isLookupFailure(found)) return found;
    throw this.refused(counter, found.kind === 'missing' ? V2Code.keyNotFound : V2Code.notDir, found.at);
  }

  private compare(node: TreeNode, { prevValue, prevIndex }: Comparison, counter: StatName): void {
    const failures: string[] = [];
    if (prevValue !== '' && prevValue !== node.value) failures.push(`[${prevValue} != ${node.value}]`);
    if (prevIndex !== 0n && prevIndex !== BigInt(node.modifiedIndex)) {
      failures.push(`[${prevIndex} != ${node.modifiedIndex}]`);
    }
    if (failures.length > 0) throw this.refused(counter, V2Code.testFailed, failures.join(' ') as ByteString);
  }

  private make(wanted: NewNode, counter: StatName): TreeNode {
    this.refuseReadOnly(wanted.path, counter);
    const made = this.keys.make(wanted);
    if (!('kind' in made)) return made;
    if (made.kind === 'taken') throw this.refused(counter, V2Code.nodeExist, wanted.path);
    if (made.kind === 'isDirectory') throw this.refused(counter, V2Code.notFile, wanted.path);
    // An ancestor is a file. Only `create` gets here, because `set` has already looked up the path. etcd
    // counts this as both a failed create and a failed set.
    this.stats.add('setsFail');
    throw this.refused(counter, V2Code.notDir, made.at);
  }

  private change(
    action: V2Action,
    node: TreeNode,
    { value, expireNs, refresh }: Expiry & { readonly value: ByteString },
    nowNs: bigint,
  ): V2Event {
    const prevNode = viewNode(node, nowNs);
    const changed = this.keys.change(node.path, refresh ? node.value : value, expireNs);
    // The event carries the store's new index, even for a directory, whose own `modifiedIndex` does not
    // change.
    const view = { ...viewNode(changed, nowNs), modifiedIndex: this.currentIndex };
    return this.publish(this.event(action, view, prevNode, refresh));
  }

  /**
   * Removes a node and notifies the watchers. Watchers of a deleted directory's descendants receive the
   * directory's event. As in etcd, a streaming watcher of the deleted node itself receives the event twice.
   */
  private remove(action: V2Action, node: TreeNode, nowNs: bigint): V2Event {
    this.keys.remove(node);
    const bare = bareNode(node.path, this.currentIndex, node.createdIndex);
    const event = this.event(action, { ...bare, dir: isDirectory(node) }, viewNode(node, nowNs));
    for (const gone of postOrderNodes(node)) this.hub.notifyAt(event, gone.path, true);
    return this.publish(event);
  }

  private event(action: V2Action, node: NodeView, prevNode: NodeView | null, refresh = false): V2Event {
    return { action, node, prevNode, etcdIndex: this.currentIndex, refresh };
  }

  private publish(event: V2Event): V2Event {
    if (event.refresh) this.hub.history.add(event);
    else this.hub.notify(event);
    return event;
  }
}
