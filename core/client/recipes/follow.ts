/**
 * A local replica of all keys under a prefix (`Follower`, unrelated to a Raft follower), and the recipes
 * built on it: configuration, service discovery and machine metadata.
 *
 *     snapshot        all pairs at revision 40, read in pages
 *     watch from 41   41, 42, 43 ...: one step per revision, so no state shows half of a txn
 *     compacted       the watch fell behind a compaction: new snapshot at 97, then watch from 98
 */
import type { Compare, RangeResponse, RequestOp } from '../../api/kv.ts';
import { type ByteString, compareStrings } from '../../base/bytes.ts';
import { SortedMap } from '../../base/sorted_map.ts';
import type { KeyValue } from '../../store/mvcc/revision.ts';
import type { WatchEvent } from '../../store/watch/messages.ts';
import type { EtcdClient, Outcome, Task, WatchHandle } from '../api.ts';
import { textPrefixRange } from '../keys.ts';
import {
  type RecipeResult,
  deadlineNs,
  done,
  failure,
  retryUntil,
  leftMs,
  refusedPauseMs,
} from './attempt.ts';
import type { Session } from './session.ts';

/** Page size for reading a snapshot. */
const pageKeys = 500;

/** A change to one key. */
export interface PairChange {
  /** The key that changed. */
  readonly key: ByteString;
  /** Null if the key did not exist. */
  readonly before: KeyValue | null;
  /** Null if the key was deleted. */
  readonly after: KeyValue | null;
}

/** A transition from one state of the prefix to a later one. */
export interface FollowerUpdate {
  /** `snapshot` means that the whole prefix was reread, so intermediate changes are unknown. */
  readonly kind: 'snapshot' | 'events';
  /** The revision of the new state. */
  readonly revision: number;
  /** For `snapshot`, sorted by key. For `events`, the changes of one revision in order. */
  readonly changes: readonly PairChange[];
}

/** The pairs under a prefix at one revision, from which a `Follower` can resume. */
export interface FollowedState {
  /** The store revision of `pairs`. */
  readonly revision: number;
  /** All pairs under the prefix at that revision. */
  readonly pairs: readonly KeyValue[];
}

/**
 * A local replica of all keys under a prefix. It reads a snapshot, then applies each later revision from a
 * watch. If the history is compacted, it reads a new snapshot.
 *
 * Guaranteed: each state equals the store's state at the reported revision. Revisions never go backwards. The
 * replica catches up once it can reach the cluster.
 *
 * Not guaranteed: that every state appears (a new snapshot skips some), or that the state is current.
 */
export class Follower {
  /** The revision of `pairs`, or 0 before the first snapshot. */
  revision: number;
  /** The number of times that the whole prefix was read. */
  snapshots = 0;
  /** The local copy of the prefix, by key. */
  readonly pairs = new SortedMap<ByteString, KeyValue>();
  private readonly client: EtcdClient;
  private readonly prefix: ByteString;
  private watch: WatchHandle | null = null;
  private readonly pending: WatchEvent[] = [];

  constructor(client: EtcdClient, prefix: ByteString, from: FollowedState | null = null) {
    this.client = client;
    this.prefix = prefix;
    this.revision = from?.revision ?? 0;
    for (const pair of from?.pairs ?? []) this.pairs.set(pair.key, pair);
  }

  /** Waits for the next update, applies it to the local copy and returns it. Returns null on timeout. */
  *next(timeoutMs: number): Task<FollowerUpdate | null> {
    const untilNs = yield* deadlineNs(this.client, timeoutMs);
    for (;;) {
      if (this.pending.length > 0) return this.takeRevision();
      if (this.revision === 0) return yield* this.snapshotInTime(untilNs);
      this.watch ??= yield* this.client.watch({
        ...textPrefixRange(this.prefix),
        start_revision: this.revision + 1,
        fragment: true,
      });
      const update = yield* this.watch.next(yield* leftMs(this.client, untilNs));
      if (update === null) return null;
      if (update.kind === 'events') this.pending.push(...update.events);
      if (update.kind !== 'compacted' && update.kind !== 'canceled') continue;
      yield* this.stop();
      return yield* this.snapshotInTime(untilNs);
    }
  }

  /** Cancels the watch. Calling `next` restarts it. */
  *stop(): Task {
    if (this.watch !== null) yield* this.watch.cancel();
    this.watch = null;
  }

  /** All pairs, in key order. */
  all(): KeyValue[] {
    const all: KeyValue[] = [];
    this.pairs.visit('' as ByteString, undefined, (pair) => all.push(pair) > 0);
    return all;
  }

  /**
   * Applies the buffered events of the next revision together, so that the local copy never shows half of a
   * txn.
   */
  private takeRevision(): FollowerUpdate {
    const revision = (this.pending[0] as WatchEvent).kv.mod_revision;
    const count = this.pending.findIndex(({ kv }) => kv.mod_revision !== revision);
    const events = this.pending.splice(0, count < 0 ? this.pending.length : count);
    const changes = events.map(({ type, kv }) => this.change(kv.key, type === 'PUT' ? kv : null));
    this.revision = revision;
    return { kind: 'events', revision, changes };
  }

  private change(key: ByteString, after: KeyValue | null): PairChange {
    const before = this.pairs.get(key) ?? null;
    if (after === null) this.pairs.delete(key);
    else this.pairs.set(key, after);
    return { key, before, after };
  }

  private *snapshotInTime(untilNs: number): Task<FollowerUpdate | null> {
    for (;;) {
      const step = yield* this.snapshot(untilNs);
      const ms = yield* leftMs(this.client, untilNs);
      if (step !== null || ms <= 0) return step;
      yield* this.client.sleep(Math.min(ms, refusedPauseMs));
    }
  }

  private *snapshot(untilNs: number): Task<FollowerUpdate | null> {
    const read = yield* readAll(this.client, this.prefix, untilNs);
    // The read failed. Keep the current state, so that the caller can retry.
    if (read === null) return null;
    const found = new Set(read.pairs.map(({ key }) => key));
    const gone = this.all().filter(({ key }) => !found.has(key));
    const changes = gone.map(({ key }) => this.change(key, null));
    for (const pair of read.pairs) {
      if (this.pairs.get(pair.key)?.mod_revision !== pair.mod_revision)
        changes.push(this.change(pair.key, pair));
    }
    changes.sort((a, b) => compareStrings(a.key, b.key));
    this.revision = read.revision;
    this.snapshots++;
    return { kind: 'snapshot', revision: read.revision, changes };
  }
}

/** Reads all pairs under a prefix at one revision, in pages. Returns null on timeout or a permanent error. */
export function* readAll(
  client: EtcdClient,
  prefix: ByteString,
  untilNs: number,
): Task<FollowedState | null> {
  for (;;) {
    const pairs: KeyValue[] = [];
    let revision = 0;
    let page: Outcome<RangeResponse>;
    do {
      const { key, range_end } = textPrefixRange(prefix);
      const last = pairs[pairs.length - 1];
      // The first key after `last`.
      const from = last === undefined ? key : (`${last.key}\0` as ByteString);
      page = yield* retryUntil(client, untilNs, () =>
        client.range({ key: from, range_end, limit: pageKeys, revision }),
      );
      if (page.status !== 'ok') break;
      pairs.push(...page.response.kvs);
      if (revision === 0) revision = page.response.header.revision;
    } while (page.response.more);
    if (page.status === 'ok') return { revision, pairs };
    // The revision may have been compacted between two pages. In that case start over.
    if (revision === 0 || page.error === null || (yield* leftMs(client, untilNs)) <= 0) return null;
  }
}

/** A configuration at one revision. `values` is keyed and sorted by name relative to the prefix. */
export interface Configuration {
  /** The store revision of this version. */
  readonly revision: number;
  /** The settings, by name. */
  readonly values: ReadonlyMap<ByteString, ByteString>;
}

/**
 * Atomically updates several configuration values; null deletes one. With `expectedRevision`, writes only if
 * no key under the prefix was put after that revision (deletes are not detected). The result's value is the
 * new revision, or null on a conflict.
 */
export function* publish(
  client: EtcdClient,
  prefix: ByteString,
  values: ReadonlyMap<ByteString, ByteString | null>,
  expectedRevision: number | null = null,
): Task<RecipeResult<number | null>> {
  const success = [...values].map(([name, value]): RequestOp => {
    const key = `${prefix}${name}` as ByteString;
    return value === null
      ? { kind: 'delete_range', delete_range: { key } }
      : { kind: 'put', put: { key, value } };
  });
  const written = yield* client.txn({
    compare: expectedRevision === null ? [] : [unchangedSince(prefix, expectedRevision)],
    success,
    failure: [],
  });
  if (written.status !== 'ok') return failure(written);
  return done(written.response.succeeded ? written.response.header.revision : null);
}

/**
 * Returns a txn compare that holds if no key under `prefix` was put after `revision`. A compare on a range
 * must hold for every key in the range.
 */
function unchangedSince(prefix: ByteString, revision: number): Compare {
  return { target: 'MOD', result: 'LESS', ...textPrefixRange(prefix), mod_revision: revision + 1 };
}

/**
 * Follows a configuration, as confd does. It reads all values, then applies each change, and rereads
 * everything after a compaction.
 *
 * Guaranteed: configurations arrive in revision order, each is consistent at one revision, and the latest
 * eventually arrives.
 *
 * Not guaranteed: that every configuration arrives, or how soon. A partitioned client keeps its last one.
 */
export class ConfigFollower {
  private readonly follower: Follower;
  private readonly client: EtcdClient;
  private readonly prefix: ByteString;

  constructor(client: EtcdClient, prefix: ByteString) {
    this.client = client;
    this.prefix = prefix;
    this.follower = new Follower(client, prefix);
  }

  /** Number of full reads so far. */
  get snapshots(): number {
    return this.follower.snapshots;
  }

  /** Returns the configuration once it changes, or null on timeout. */
  *next(timeoutMs: number): Task<Configuration | null> {
    const { follower, prefix } = this;
    const untilNs = yield* deadlineNs(this.client, timeoutMs);
    for (;;) {
      const step = yield* follower.next(yield* leftMs(this.client, untilNs));
      if (step === null) return null;
      if (step.changes.length === 0 && follower.snapshots > 1) continue;
      const values = new Map(
        follower.all().map(({ key, value }) => [key.slice(prefix.length) as ByteString, value]),
      );
      return { revision: step.revision, values };
    }
  }
}

function folderOf(service: ByteString): ByteString {
  return `${service}/` as ByteString;
}

/**
 * Registers a service instance for the lifetime of the session. Call it again to change the address.
 *
 * Guaranteed: a crashed or partitioned instance is removed once its session's TTL has passed and the cluster
 * has a leader.
 *
 * Not guaranteed: that a listed instance is alive, because it stays listed until its lease expires. An
 * unlisted instance may be alive but partitioned.
 */
export function* register(
  session: Session,
  service: ByteString,
  instance: ByteString,
  address: ByteString,
  timeoutMs: number,
): Task<RecipeResult<{ readonly revision: number }>> {
  const { client, lease } = session;
  const untilNs = yield* deadlineNs(client, timeoutMs);
  const key = `${folderOf(service)}${instance}` as ByteString;
  const put = yield* retryUntil(client, untilNs, () => client.put(key, address, { lease }));
  return put.status === 'ok' ? done({ revision: put.response.header.revision }) : failure(put);
}

/**
 * Removes the instance if this session registered it. The result's value is false if the instance is absent
 * or belongs to another session. An earlier `register` with an unknown outcome may still be applied
 * afterwards. Close the session to rule that out.
 */
export function* unregister(
  session: Session,
  service: ByteString,
  instance: ByteString,
  timeoutMs: number,
): Task<RecipeResult<boolean>> {
  const { client, lease } = session;
  const untilNs = yield* deadlineNs(client, timeoutMs);
  const key = `${folderOf(service)}${instance}` as ByteString;
  const deleted = yield* retryUntil(client, untilNs, () =>
    client.txn({
      compare: [{ target: 'LEASE', result: 'EQUAL', key, lease }],
      success: [{ kind: 'delete_range', delete_range: { key } }],
      failure: [],
    }),
  );
  return deleted.status === 'ok' ? done(deleted.response.succeeded) : failure(deleted);
}

/** A registered instance of a service. */
export interface RegisteredInstance {
  /** The name under which the instance registered. */
  readonly name: ByteString;
  /** The address that the instance registered. */
  readonly address: ByteString;
}

/** A live list of a service's instances, with the same guarantees as `Follower`. */
export class ServiceView {
  private readonly follower: Follower;
  private readonly folder: ByteString;

  constructor(client: EtcdClient, service: ByteString) {
    this.folder = folderOf(service);
    this.follower = new Follower(client, this.folder);
  }

  /** The store revision that the local copy reflects. */
  get revision(): number {
    return this.follower.revision;
  }

  /** Waits for a change. Returns null on timeout. */
  next(timeoutMs: number): Task<FollowerUpdate | null> {
    return this.follower.next(timeoutMs);
  }

  /** The instances, sorted by name. */
  instances(): RegisteredInstance[] {
    return this.follower
      .all()
      .map(({ key, value }) => ({ name: key.slice(this.folder.length) as ByteString, address: value }));
  }
}

/**
 * Serves each machine its own metadata, selected by its address, as metad does. The prefix contains
 * `data/...` and `mapping/<address>/<name>`, whose value is a path under `data/`.
 *
 * Guaranteed: a response combines mapping and data from one revision, and contains only what the address is
 * mapped to. One server's responses never go back in time.
 *
 * Not guaranteed: freshness, because a partitioned server returns its last state and that state's revision.
 * Addresses are not authenticated; the network must prevent spoofing.
 */
export class SelfMetadata {
  private readonly follower: Follower;
  private readonly dataFolder: ByteString;
  private readonly mappingFolder: ByteString;

  constructor(client: EtcdClient, prefix: ByteString) {
    this.dataFolder = `${prefix}data/` as ByteString;
    this.mappingFolder = `${prefix}mapping/` as ByteString;
    // Use one `Follower` for both the data and the mappings, because two could be at different revisions.
    this.follower = new Follower(client, prefix);
  }

  /** The store revision that the local copy reflects. */
  get revision(): number {
    return this.follower.revision;
  }

  /** The number of full reads so far. */
  get snapshots(): number {
    return this.follower.snapshots;
  }

  /** Waits for a change and applies it. Returns null on timeout. */
  next(timeoutMs: number): Task<FollowerUpdate | null> {
    return this.follower.next(timeoutMs);
  }

  /**
   * The metadata for an address, keyed by mapped name. If a mapping points to a folder, the keys are
   * `<name>/<rest of path>`. Empty if the address has no mappings.
   */
  self(address: ByteString): ReadonlyMap<ByteString, ByteString> {
    const { pairs } = this.follower;
    const found = new Map<ByteString, ByteString>();
    const folder = `${this.mappingFolder}${address}/` as ByteString;
    this.visit(folder, (name, target) => {
      const key = `${this.dataFolder}${target}` as ByteString;
      const value = pairs.get(key)?.value;
      if (value !== undefined) found.set(name, value);
      this.visit(`${key}/` as ByteString, (rest, below) => found.set(`${name}/${rest}` as ByteString, below));
    });
    return found;
  }

  private visit(folder: ByteString, visitor: (rest: ByteString, value: ByteString) => void): void {
    this.follower.pairs.visit(folder, undefined, ({ key, value }) => {
      if (!key.startsWith(folder)) return false;
      visitor(key.slice(folder.length) as ByteString, value);
      return true;
    });
  }
}
