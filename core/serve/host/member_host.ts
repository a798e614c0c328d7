/**
 * Runs a member on a real machine. The core handles one input at a time and never blocks. Every event on the
 * machine becomes such an input:
 *
 *     timer, sync completion, peer message, request -> InputQueue -> Member -> disk, network, responses
 *
 * Nothing else runs while an input is handled, not even heartbeats. A backlog is handled in 10 ms slices, so
 * that timers and I/O can run in between. Every request gets a response, at the latest when the member stops.
 */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { getHeapStatistics } from 'node:v8';
import { Counter, Histogram, type Registry } from 'prom-client';
import { errors } from '../../api/errors.ts';
import type { AlarmMember } from '../../api/maintenance.ts';
import { isRaftRequest } from '../../api/raft_request.ts';
import type { ClientRequest, ClientResponse } from '../../api/rpcs.ts';
import type { WatchRequest } from '../../api/watch.ts';
import type { ByteString } from '../../base/bytes.ts';
import { requestId } from '../../base/ids.ts';
import type { Clock, DiskErrorCode, Log, Random, StreamId } from '../../ports.ts';
import { type Message, messageTypeName, type SnapMessage } from '../../raft/message.ts';
import { ApplyError } from '../../server/apply.ts';
import { responseSizeBytes, isKvResponse } from '../../server/apply_kv.ts';
import { dbPath } from '../../server/boot.ts';
import type { MemberConfig } from '../../server/config.ts';
import { Member } from '../../server/member.ts';
import type { MemberObserver, RecoveryFacts } from '../../server/observer.ts';
import { MarkedSyncs, type PeerResponse, Timer, type V2Result } from '../../server/ports.ts';
import type { MemberState } from '../../server/state.ts';
import type { TokenProvider } from '../../store/auth/tokens.ts';
import { type V2ReadResult, readV2, type V2Request } from '../../store/v2/request.ts';
import type { V2Watcher } from '../../store/v2/watchers.ts';
import { RequestFailure } from '../config/errors.ts';
import { recordApplyFailure } from '../config/member_config.ts';
import type { Passwords } from '../security/passwords.ts';
import {
  asMember,
  DeduplicatingLog,
  describeErrorWithLocation,
  bindToConnection,
} from '../security/fault_isolation.ts';
import { Backup, backupRefusal } from './backup.ts';
import { DirectoryDisk } from './disk.ts';
import { NodeNetwork, type PeerTransport, type SnapshotReceipt, type WatchSink } from './network.ts';
import { ResponseScheduler, UnreadResponses } from './responses.ts';
import { clockOffsetNs, RealClock } from './ports.ts';

/** The most responses that the member sends on a watch stream before the connection has accepted them. */
export const watchWindowResponses = 32;
/** A placeholder token for transport events that are not the response to any peer call. */
const noToken = -1;

interface StartedSync {
  readonly path: string;
  readonly atMs: number;
}

interface MemberHostOptions {
  readonly directory: string;
  readonly random: Random;
  readonly log: Log;
  readonly peers: PeerTransport;
  /** Called with the duration of each completed sync. */
  readonly onSync: (path: string, seconds: number) => void;
  /** Called when the member fails and stops serving. */
  readonly onFailed: (reason: string) => void;
  /** Creates the token provider, which needs the host's clock to expire tokens. */
  readonly tokens: (clock: RealClock) => TokenProvider;
  readonly passwords: Passwords;
  readonly metrics: RequestMetrics;
}

/** The handle through which a client connection controls one watch stream. */
interface OpenedWatch {
  request(request: WatchRequest): void;
  /** Reports that the connection has room for `count` more responses. */
  taken(count: number): void;
  close(): void;
}

/** The view of a running member that the gRPC and HTTP endpoints use. */
export interface ServedMember extends Pick<
  MemberHost,
  | 'metrics'
  | 'scheduler'
  | 'unread'
  | 'requestsWaiting'
  | 'streamsOpen'
  | 'call'
  | 'request'
  | 'requestV2'
  | 'openWatch'
> {
  readonly member: Pick<Member, 'leader' | 'role' | 'term' | 'commitIndex' | 'appliedIndex'>;
  readonly config: Pick<MemberConfig, 'id' | 'name' | 'clusterId' | 'quotaBytes'> & {
    readonly ids: Pick<MemberConfig['ids'], 'foreign'>;
  };
  readonly clock: Pick<Clock, 'wallNs'>;
  /** Null while the member is recovering from disk. */
  readonly state: ServedState | null;
  /** Reads or watches the local v2 store. Returns null while the member is recovering from disk. */
  readV2(
    request: V2Request,
  ):
    | Exclude<V2ReadResult, { kind: 'watcher' }>
    | { readonly kind: 'watcher'; readonly watcher: ServedV2Watcher }
    | null;
  backup(token: ByteString | undefined): Promise<Pick<Backup, 'sizeBytes' | 'read' | 'close'>>;
}

/** The state that health checks, metrics and the v2 API report. */
export interface ServedState {
  readonly membership: Pick<MemberState['membership'], 'version' | 'list' | 'removed' | 'get'>;
  readonly alarms: { list(type: 'NONE'): readonly AlarmMember[] };
  readonly backend: Pick<MemberState['backend'], 'sizeBytes' | 'sizeInUseBytes' | 'openReaders'>;
  readonly store: Pick<MemberState['store'], 'currentRevision' | 'compactRevision' | 'keyCount'>;
  readonly watches: Pick<MemberState['watches'], 'syncedCount' | 'unsyncedCount' | 'victimCount'>;
  readonly v2: Pick<MemberState['v2'], 'watcherCount' | 'statsJson'>;
  readonly auth: Pick<MemberState['auth'], 'status'>;
}

/** A watch of the v2 store. */
export type ServedV2Watcher = Pick<V2Watcher, 'startIndex' | 'onReady' | 'take' | 'isClosed' | 'remove'>;

export class MemberHost {
  readonly scheduler = new ResponseScheduler();
  readonly unread = new UnreadResponses(isMemoryLow);
  readonly clock: RealClock;
  readonly member: Member;
  private readonly parts: MemberHostOptions;
  readonly config: MemberConfig;
  private readonly inputs = new InputQueue();
  private readonly responses = new ResponseQueue();
  private readonly observer: MemberLog;
  private readonly network: NodeNetwork;
  private readonly disk: DirectoryDisk;
  private readonly timed: MarkedSyncs<StartedSync>;
  private readonly rejectionLog: DeduplicatingLog;
  private lastRequest = 0;
  private lastStream = 0;
  private ended = false;
  private readonly stopListeners: (() => void)[] = [];

  constructor(config: MemberConfig, parts: MemberHostOptions) {
    this.config = config;
    this.parts = parts;
    mkdirSync(parts.directory, { recursive: true, mode: 0o700 });
    this.network = new NodeNetwork(parts.peers);
    const offsetNs = clockOffsetNs(config.ids.foreign(config.id));
    this.clock = new RealClock((token) => this.put(() => this.member.onTimer(token)), offsetNs);
    this.disk = new DirectoryDisk(parts.directory, (token, error) => this.onDisk(token, error));
    this.timed = new MarkedSyncs(this.disk, (path) => ({ path, atMs: performance.now() }));
    const { clock, network, timed: disk } = this;
    const { random, log, passwords: hasher } = parts;
    const ports = { clock, network, disk, random, log };
    this.rejectionLog = new DeduplicatingLog(log);
    this.observer = new MemberLog(log, () => parts.peers.onMembers?.());
    this.member = new Member(config, ports, this.observer, { tokens: parts.tokens(clock), hasher });
  }

  /**
   * Runs one input on the member, at once or after the inputs already queued. Afterwards, cleans up if the
   * member has failed or stopped. The input is dropped if the member is already down.
   */
  private put(input: () => void): void {
    this.inputs.put(() => {
      if (this.ended) return;
      try {
        asMember(input);
      } catch (error) {
        this.fail(error);
      }
      if (this.ended) return;
      if (this.member.failed) this.end();
      else if (this.member.stopped) this.settle();
    });
  }

  private onDisk(token: number, error: DiskErrorCode | null): void {
    const sync = this.timed.completed(token);
    if (sync !== undefined) this.parts.onSync(sync.path, (performance.now() - sync.atMs) / 1000);
    this.put(() => this.member.onDisk(token, error));
  }

  /**
   * Recovers from disk and starts the peer transport. It resolves even if recovery fails, so check `isOver`
   * afterwards.
   */
  async start(): Promise<void> {
    const { peers } = this.parts;
    this.put(() => this.member.start());
    await peers.start({
      onMessage: (message) => this.put(() => this.onPeerMessage(message)),
      receiveSnapshot: (message) => this.receiveSnapshot(message),
      onSnapshotSent: (to, delivered) => this.put(() => this.member.onSnapshotSent(to, delivered)),
      onPeerCall: (id, from, call) => this.put(() => this.member.onPeerCall(id, from, call)),
      onPeerResponse: (token, reply) => this.put(() => this.member.onPeerResponse(token, reply)),
      onUnreachable: (member) => this.report({ kind: 'unreachable', member }),
      onRemoved: () => this.report({ kind: 'removed' }),
      membership: () => this.member.state?.membership ?? null,
    });
  }

  private onPeerMessage(message: Message): void {
    const invalidReason = this.member.invalidMessageReason(message);
    if (invalidReason === null) this.member.onMessage(message);
    else
      this.rejectionLog.line(
        'warning',
        `raft: rejected an invalid ${messageTypeName(message.type)}: ${invalidReason}`,
      );
  }

  /**
   * Starts receiving a snapshot, or returns null to reject it. The database chunks go straight to disk,
   * bypassing the input queue.
   */
  private receiveSnapshot(message: SnapMessage): SnapshotReceipt | null {
    const invalidReason = this.member.invalidMessageReason(message);
    if (invalidReason !== null)
      this.rejectionLog.line('warning', `raft: rejected an invalid snapshot: ${invalidReason}`);
    const receipt = this.ended || invalidReason !== null ? null : this.member.receiveSnapshot(message);
    if (receipt === null) return null;
    return {
      write: (bytes) => {
        if (!this.ended) receipt.write(bytes);
      },
      finish: (callback) => {
        const reply = bindToConnection(callback);
        this.put(() => this.member.onSnapshotReceived(message, receipt, reply));
      },
      abort: () => {
        if (!this.ended) receipt.abort();
      },
    };
  }

  /**
   * Notifies the member of a transport event, such as an unreachable peer. The event is delivered through
   * `onPeerResponse` with a placeholder token.
   */
  private report(reply: PeerResponse): void {
    this.put(() => this.member.onPeerResponse(noToken, reply));
  }

  /** Fast-forwards Raft to one tick before the election timeout (--initial-election-tick-advance). */
  advanceElection(): void {
    this.put(() => {
      this.clock.ignoresTimers = true;
      for (let tick = 1; tick < this.config.electionTicks; tick++) this.member.onTimer(Timer.tick);
      this.clock.ignoresTimers = false;
    });
  }

  /** The member's state, for reading only. Null while the member is recovering from disk. */
  get state(): MemberState | null {
    return this.member.state;
  }

  /** The number of requests that have no response yet. */
  get requestsWaiting(): number {
    return this.network.requests.size + this.network.v2Requests.size;
  }

  get streamsOpen(): number {
    return this.network.streams.size;
  }

  /** Whether the member has stopped or failed. */
  get isOver(): boolean {
    return this.ended;
  }

  get metrics(): RequestMetrics {
    return this.parts.metrics;
  }

  get log(): Log {
    return this.parts.log;
  }

  // --- Submitting client requests, watches and backups

  /**
   * Submits a client request and resolves with its response. It never rejects: a timeout or a stopped member
   * gives an error response.
   */
  request(request: ClientRequest, token: ByteString | undefined): Promise<ClientResponse> {
    return new Promise((resolve) => this.call(request, token, resolve));
  }

  call(
    request: ClientRequest,
    token: ByteString | undefined,
    reply: (response: ClientResponse) => void,
  ): void {
    const callback = bindToConnection(reply);
    this.parts.passwords.prepare(
      request,
      (whenDone) => this.submit(request, token, whenDone),
      (response) => this.responses.put(response, callback),
    );
  }

  private submit(
    request: ClientRequest,
    token: ByteString | undefined,
    reply: (response: ClientResponse) => void,
  ): void {
    if (this.ended) {
      reply(errors.stopped);
      return;
    }
    const id = requestId(++this.lastRequest);
    const count = this.parts.metrics.begin(request);
    const callback = bindToConnection(reply);
    this.network.requests.set(id, (response) => {
      count(response);
      callback(response);
    });
    this.put(() => this.member.onRequest(id, request, token));
  }

  /** Submits a v2 write or quorum read. */
  requestV2(request: V2Request): Promise<V2Result> {
    return new Promise((resolve) => {
      if (this.ended) {
        resolve({ kind: 'refused', reason: errors.stopped });
        return;
      }
      const id = requestId(++this.lastRequest);
      this.network.v2Requests.set(id, resolve);
      this.put(() => this.member.onV2Request(id, request));
    });
  }

  readV2(request: V2Request): V2ReadResult | null {
    return this.state === null ? null : readV2(this.state.v2, request, this.clock.wallNs());
  }

  openWatch(sink: WatchSink, token: ByteString | undefined): OpenedWatch {
    const stream: StreamId = ++this.lastStream;
    const { network, member } = this;
    network.streams.set(stream, {
      onResponse: bindToConnection((response) => sink.onResponse(response)),
      onClosed: bindToConnection((reason) => sink.onClosed(reason)),
    });
    this.put(() => member.onWatchOpen(stream, watchWindowResponses, token));
    if (this.ended) network.closeWatch(stream, errors.stopped.message);
    return {
      request: (request) => this.put(() => member.onWatchRequest(stream, request)),
      taken: (count) => this.put(() => member.onWatchTaken(stream, count)),
      close: () => {
        network.streams.delete(stream);
        this.put(() => member.onWatchClosed(stream));
      },
    };
  }

  /** Opens a backup of the current state. Rejects with RequestFailure if the token lacks permission. */
  async backup(token: ByteString | undefined): Promise<Backup> {
    const refusal = await this.withState((state) => backupRefusal(state, token, this.clock.nowNs()));
    if (refusal !== null) throw new RequestFailure(refusal);
    return Backup.open({
      path: join(this.parts.directory, dbPath),
      withBackend: (work) => this.withState(({ backend }) => work(backend)),
    });
  }

  /**
   * Runs `work` on the member's state through the input queue, so that it never interrupts another input.
   * Rejects with RequestFailure if the member is not ready or has stopped.
   */
  private withState<Result>(work: (state: MemberState) => Result): Promise<Result> {
    return new Promise((resolve, reject) => {
      this.inputs.put(() => {
        const { state } = this;
        try {
          if (this.ended || !this.member.ready || state === null) throw new RequestFailure(errors.stopped);
          resolve(work(state));
        } catch (error) {
          reject(error as Error);
        }
      });
    });
  }

  // --- shutdown

  /**
   * Stops the member gracefully. Resolves when pending syncs are done and the files are closed, even if the
   * member had failed.
   */
  stop(): Promise<void> {
    return new Promise((resolve) => {
      this.stopListeners.push(resolve);
      if (this.ended) this.close();
      else this.put(() => this.member.stop());
    });
  }

  /** Fails the member because of an uncaught internal error. */
  fail(error: unknown): void {
    if (this.ended) return;
    if (error instanceof ApplyError) {
      recordApplyFailure(this.parts.directory, error.index);
      const hint = `to skip this entry, restart with --skip-entry=${error.index} (docs/how-to/serve.md)`;
      this.observer.onFailed(`${error.message}; ${hint}`);
    } else
      this.observer.onFailed(
        `the member stopped after an internal error: ${describeErrorWithLocation(error)}`,
      );
    this.end();
  }

  private settle(): void {
    this.ended = true;
    this.close();
  }

  private end(): void {
    this.ended = true;
    this.failPending();
    if (this.stopListeners.length > 0) this.close();
    this.parts.onFailed(this.observer.failure);
  }

  /**
   * Fails all pending requests and closes all watch streams, so that no client waits for a stopped member.
   */
  private failPending(): void {
    for (const id of this.network.requests.keys()) this.network.respond(id, errors.stopped);
    this.responses.flush();
    for (const id of this.network.v2Requests.keys())
      this.network.respondV2(id, { kind: 'refused', reason: errors.stopped });
    for (const id of this.network.streams.keys()) this.network.closeWatch(id, errors.stopped.message);
  }

  private close(): void {
    this.clock.stop();
    this.parts.passwords.close();
    this.failPending();
    void this.parts.peers.stop().then(() =>
      this.disk.close(() => {
        for (const listener of this.stopListeners.splice(0)) listener();
      }),
    );
  }
}

/**
 * The longest time to work through queued inputs before yielding to the event loop. It is a tenth of the
 * default Raft tick.
 */
const sliceMs = 10;

/**
 * Runs a member's inputs one at a time, in order. An input submitted during another input waits for it to
 * finish. A backlog runs in time slices so that timers and I/O are not starved.
 */
export class InputQueue {
  private readonly waiting: (() => void)[] = [];
  private isBusy = false;
  private isPostponed = false;

  /** Runs the input now if the queue is idle, or else after the earlier inputs. */
  put(input: () => void): void {
    if (this.isBusy || this.isPostponed) {
      this.waiting.push(input);
      return;
    }
    this.isBusy = true;
    try {
      input();
    } finally {
      this.isBusy = false;
    }
    if (this.waiting.length > 0) this.drain();
  }

  private drain(): void {
    const untilMs = performance.now() + sliceMs;
    let count = 0;
    this.isBusy = true;
    this.isPostponed = false;
    try {
      while (count < this.waiting.length && performance.now() < untilMs)
        (this.waiting[count++] as () => void)();
    } finally {
      this.waiting.splice(0, count);
      this.isBusy = false;
    }
    if (this.waiting.length === 0) return;
    this.isPostponed = true;
    setImmediate(() => this.drain());
  }
}

const responsesPerIteration = 4;
const queuedResponseBytesMax = 4096;

/**
 * Whether a response may wait in the `ResponseQueue`. Only small key-value responses may. All others go to
 * their gRPC or HTTP endpoint at once, because only the endpoints limit the memory that unsent responses hold
 * (`UnreadResponses`).
 */
function mayWait(response: ClientResponse): boolean {
  return isKvResponse(response) && responseSizeBytes(response) <= queuedResponseBytesMax;
}

/**
 * Paces small key-value responses, releasing a few per event loop iteration.
 *
 * One sync completes many writes at once, and Node sends nothing until the iteration ends. Without this
 * queue, all clients would get their responses together and send their next requests together. The clients
 * and the member would then alternate instead of working in parallel.
 *
 * A response that has waited for `sliceMs` is released in the next iteration regardless of the limit.
 */
export class ResponseQueue {
  private readonly waiting: { readonly reply: () => void; readonly sinceMs: number }[] = [];
  private countInIteration = 0;

  /**
   * Delivers the response now if this event loop iteration has room or the response must not wait
   * (`mayWait`). Otherwise queues it. `deliver` must not throw.
   */
  put(response: ClientResponse, deliver: (response: ClientResponse) => void): void {
    const reply = (): void => deliver(response);
    const hasRoom = this.countInIteration < responsesPerIteration && this.waiting.length === 0;
    if (hasRoom || !mayWait(response)) this.release(reply);
    else this.waiting.push({ reply, sinceMs: performance.now() });
  }

  /** Delivers all queued responses now. */
  flush(): void {
    for (const { reply } of this.waiting.splice(0)) reply();
  }

  private release(reply: () => void): void {
    if (this.countInIteration++ === 0) asMember(() => setImmediate(() => this.nextIteration()));
    reply();
  }

  private nextIteration(): void {
    this.countInIteration = 0;
    const dueMs = performance.now() - sliceMs;
    const overdue = this.waiting.findLastIndex(({ sinceMs }) => sinceMs <= dueMs) + 1;
    for (const { reply } of this.waiting.splice(0, Math.max(responsesPerIteration, overdue)))
      this.release(reply);
  }
}

/** Logs the member's lifecycle events and records why it failed. */
class MemberLog implements MemberObserver {
  /** The reason the member failed, or empty. */
  failure = '';
  private readonly log: Log;
  private readonly whenMembersChange: () => void;

  constructor(log: Log, whenMembersChange: () => void = () => undefined) {
    this.log = log;
    this.whenMembersChange = whenMembersChange;
  }

  onMembers(): void {
    this.whenMembersChange();
  }

  onAppend(): void {
    // Too frequent to log.
  }

  onApply(): void {
    // Too frequent to log.
  }

  onWriteAcknowledged(): void {
    // Too frequent to log.
  }

  onSnapshotSaved(index: number): void {
    this.log.line('info', `etcdserver: saved snapshot at index ${index}`);
  }

  onSnapshotInstalled(index: number): void {
    this.log.line('info', `etcdserver: applied snapshot at index ${index}`);
  }

  onRecovered({ entries, commitIndex, snapshotIndex, cutBytes }: RecoveryFacts): void {
    if (cutBytes > 0) this.log.line('warning', `wal: repaired: truncated a torn tail of ${cutBytes} bytes`);
    if (commitIndex === 0) return;
    const text = `recovered from snapshot at index ${snapshotIndex} and ${entries.length} entries, commit index ${commitIndex}`;
    this.log.line('info', `etcdserver: ${text}`);
  }

  onFailed(reason: string): void {
    this.failure = reason;
  }
}

/** The errors that etcd counts as failed proposals: timeouts and dropped proposals. */
const failedProposalMessages: ReadonlySet<string> = new Set([
  errors.timeout.message,
  errors.timeoutLeaderFailure.message,
  errors.timeoutConnectionLost.message,
  errors.proposalDropped.message,
]);

/** Returns `count` exponential histogram buckets in seconds, starting at `first`. */
function exponentialBuckets(first: number, count: number): number[] {
  return Array.from({ length: count }, (_, i) => Number((first * 2 ** i).toFixed(3)));
}

/** Metrics derived from the member's responses, with etcd's names. */
export class RequestMetrics {
  private readonly failed: Counter;
  private readonly byKind: ReadonlyMap<string, Histogram>;
  readonly snapshots: Histogram;
  readonly healthy: Counter;
  readonly unhealthy: Counter;

  constructor(registry: Registry) {
    const registers = [registry];
    const counter = (name: string, help: string): Counter =>
      new Counter({ name: `etcd_server_${name}`, help, registers });
    const histogram = (name: string, help: string, buckets: number[]): Histogram =>
      new Histogram({ name: `etcd_${name}_duration_seconds`, help, buckets, registers });
    this.failed = counter('proposals_failed_total', 'Number of proposals that timed out or were dropped.');
    this.healthy = counter('health_success', 'Number of successful health checks.');
    this.unhealthy = counter('health_failures', 'Number of failed health checks.');
    this.byKind = new Map([
      [
        'defragment',
        histogram('disk_backend_defrag', 'Latency of defragmentation.', exponentialBuckets(0.1, 13)),
      ],
      ['hash', histogram('mvcc_hash', 'Latency of hashing the database.', exponentialBuckets(0.01, 15))],
      [
        'hash_kv',
        histogram(
          'mvcc_hash_rev',
          'Latency of hashing the store at a revision.',
          exponentialBuckets(0.01, 15),
        ),
      ],
    ]);
    this.snapshots = histogram(
      'disk_backend_snapshot',
      'Latency of sending a snapshot to a client.',
      exponentialBuckets(0.01, 17),
    );
  }

  /** Records the start of a request. Returns a callback to invoke with its response. */
  begin({ kind }: ClientRequest): (response: ClientResponse) => void {
    const times = this.byKind.get(kind);
    const startedMs = times === undefined ? 0 : performance.now();
    return (response) => {
      if (response.kind === 'error') {
        if (failedProposalMessages.has(response.message) && isRaftRequest({ kind } as ClientRequest))
          this.failed.inc();
      } else times?.observe((performance.now() - startedMs) / 1000);
    };
  }
}

/**
 * Whether V8's used heap (including uncollected garbage) plus external memory, such as Buffers, exceeds half
 * of the heap limit. `UnreadResponses` uses this to decide when to refuse large responses.
 */
function isMemoryLow(): boolean {
  const { used_heap_size, external_memory, heap_size_limit } = getHeapStatistics();
  return used_heap_size + external_memory > heap_size_limit / 2;
}
