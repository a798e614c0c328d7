/**
 * A member on a real machine. The core takes one input at a time and never waits; whatever happens on the machine becomes such an input:
 *
 *     timer, completed sync, message of a member, request of a client  ->  InputQueue  ->  Member  ->  disk, network, answers
 *
 * While an input is handled nothing else happens: no heartbeat, no answer. When many wait, they are handled in slices of 10 ms, between which
 * timers, disk and connections get their turn. Whoever asks is answered, at the latest when the member ends.
 */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { getHeapStatistics } from 'node:v8';
import { Counter, Histogram, type Registry } from 'prom-client';
import { errors } from '../../api/errors.ts';
import { isRaftRequest } from '../../api/raft_request.ts';
import type { ClientRequest, ClientResponse } from '../../api/rpcs.ts';
import type { WatchRequest } from '../../api/watch.ts';
import type { ByteString } from '../../base/bytes.ts';
import { requestId } from '../../base/ids.ts';
import type { Clock, DiskErrorCode, Log, Random, StreamId } from '../../ports.ts';
import { type Message, messageTypeName, type SnapMessage } from '../../raft/message.ts';
import { ApplyError } from '../../server/apply.ts';
import { answerBytes, isOfKeys } from '../../server/apply_kv.ts';
import { dbPath } from '../../server/boot.ts';
import type { MemberConfig } from '../../server/config.ts';
import { Member } from '../../server/member.ts';
import type { MemberObserver, RecoveryFacts } from '../../server/observer.ts';
import { MarkedSyncs, type PeerAnswer, Timer, type V2Answer } from '../../server/ports.ts';
import type { MemberState } from '../../server/state.ts';
import type { TokenProvider } from '../../store/auth/tokens.ts';
import { type ReadV2, readV2, type V2Request } from '../../store/v2/request.ts';
import type { V2Watcher } from '../../store/v2/watchers.ts';
import { RequestFailure } from '../config/errors.ts';
import { noteUnapplied } from '../config/member_config.ts';
import type { Passwords } from '../security/passwords.ts';
import { asMember, FewLines, placedReason, toStranger } from '../security/strangers.ts';
import { Backup, backupRefusal } from './backup.ts';
import { DirectoryDisk } from './disk.ts';
import { NodeNetwork, type PeerTransport, type SnapshotReceipt, type WatchSink } from './network.ts';
import { ResponseScheduler, UnreadResponses } from './responses.ts';
import { clockOffsetNs, RealClock } from './ports.ts';

/** Answers of a watch stream that may wait in its connection. */
export const watchWindowAnswers = 32;
/** No question has it. */
const noToken = -1;

interface BegunSync {
  readonly path: string;
  readonly atMs: number;
}

interface MemberHostParts {
  readonly directory: string;
  readonly random: Random;
  readonly log: Log;
  readonly peers: PeerTransport;
  /** Told of each completed sync and the seconds that it took. */
  readonly onSync: (path: string, seconds: number) => void;
  /** The member can't go on; nothing is answered any more. */
  readonly onFailed: (reason: string) => void;
  /** Made when the clock is there: tokens expire by it. */
  readonly tokens: (clock: RealClock) => TokenProvider;
  readonly passwords: Passwords;
  readonly figures: RequestFigures;
}

/** One client's watch stream, as its connection sees it. */
interface OpenedWatch {
  request(request: WatchRequest): void;
  /** The connection has room for `count` more answers. */
  taken(count: number): void;
  close(): void;
}

/** A member, as its endpoints see it. */
export interface ServedMember extends Pick<
  MemberHost,
  | 'figures'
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
  /** Null while the member reads its disk. */
  readonly state: ServedState | null;
  /** Reads or watches the member's own v2 store. Null while it reads its disk. */
  readV2(
    request: V2Request,
  ):
    | Exclude<ReadV2, { kind: 'watcher' }>
    | { readonly kind: 'watcher'; readonly watcher: ServedV2Watcher }
    | null;
  backup(token: ByteString | undefined): Promise<Pick<Backup, 'sizeBytes' | 'read' | 'close'>>;
}

/** The state that health checks, metrics and the v2 API report. */
export interface ServedState {
  readonly membership: Pick<MemberState['membership'], 'version' | 'list' | 'removed' | 'get'>;
  readonly alarms: { list(type: 'NONE'): readonly unknown[] };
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
  private readonly parts: MemberHostParts;
  readonly config: MemberConfig;
  private readonly inputs = new InputQueue();
  private readonly answers = new AnswerQueue();
  private readonly observer: MemberLog;
  private readonly network: NodeNetwork;
  private readonly disk: DirectoryDisk;
  private readonly timed: MarkedSyncs<BegunSync>;
  private readonly doubts: FewLines;
  private lastRequest = 0;
  private lastStream = 0;
  private ended = false;
  private readonly stopListeners: (() => void)[] = [];

  constructor(config: MemberConfig, parts: MemberHostParts) {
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
    this.doubts = new FewLines(log);
    this.observer = new MemberLog(log, () => parts.peers.onMembers?.());
    this.member = new Member(config, ports, this.observer, { tokens: parts.tokens(clock), hasher });
  }

  /** Handles one input of the member, unless the host has ended; then sees whether the member has failed. */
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

  /** Reads the disk and takes part. The member may have failed afterwards: `member.failed`. */
  async start(): Promise<void> {
    const { peers } = this.parts;
    this.put(() => this.member.start());
    await peers.start({
      onMessage: (message) => this.put(() => this.hear(message)),
      receiveSnapshot: (message) => this.receiveSnapshot(message),
      onSnapshotSent: (to, delivered) => this.put(() => this.member.onSnapshotSent(to, delivered)),
      onPeerCall: (id, from, call) => this.put(() => this.member.onPeerCall(id, from, call)),
      onPeerAnswer: (token, answer) => this.put(() => this.member.onPeerAnswer(token, answer)),
      onUnreachable: (member) => this.report({ kind: 'unreachable', member }),
      onRemoved: () => this.report({ kind: 'removed' }),
      membership: () => this.member.state?.membership ?? null,
    });
  }

  private hear(message: Message): void {
    const untruth = this.member.untruthOf(message);
    if (untruth === null) this.member.onMessage(message);
    else
      this.doubts.line(
        'warning',
        `raft: refused a ${messageTypeName(message.type)} that can't be true: ${untruth}`,
      );
  }

  /** The pieces go to the disk at once: they are no inputs of the member. */
  private receiveSnapshot(message: SnapMessage): SnapshotReceipt | null {
    const untruth = this.member.untruthOf(message);
    if (untruth !== null)
      this.doubts.line('warning', `raft: refused a snapshot that can't be true: ${untruth}`);
    const receipt = this.ended || untruth !== null ? null : this.member.receiveSnapshot(message);
    if (receipt === null) return null;
    return {
      write: (bytes) => {
        if (!this.ended) receipt.write(bytes);
      },
      finish: (told) => {
        const answer = toStranger(told);
        this.put(() => this.member.onSnapshotReceived(message, receipt, answer));
      },
      abort: () => {
        if (!this.ended) receipt.abort();
      },
    };
  }

  /** What the peers' connections say without being asked. */
  private report(answer: PeerAnswer): void {
    this.put(() => this.member.onPeerAnswer(noToken, answer));
  }

  /** Lets time pass for raft up to one tick before an election (etcd --initial-election-tick-advance). */
  advanceElection(): void {
    this.put(() => {
      this.clock.ignoresTimers = true;
      for (let tick = 1; tick < this.config.electionTicks; tick++) this.member.onTimer(Timer.tick);
      this.clock.ignoresTimers = false;
    });
  }

  /** The state, to be looked at; null while the disk is being read. */
  get state(): MemberState | null {
    return this.member.state;
  }

  /** Requests without an answer so far. */
  get requestsWaiting(): number {
    return this.network.requests.size + this.network.v2Requests.size;
  }

  get streamsOpen(): number {
    return this.network.streams.size;
  }

  /** The member has stopped or failed. */
  get isOver(): boolean {
    return this.ended;
  }

  get figures(): RequestFigures {
    return this.parts.figures;
  }

  get log(): Log {
    return this.parts.log;
  }

  // --- requests

  /** Whoever asks is always answered, at the latest when the member's own time is up. */
  request(request: ClientRequest, token: ByteString | undefined): Promise<ClientResponse> {
    return new Promise((resolve) => this.call(request, token, resolve));
  }

  call(
    request: ClientRequest,
    token: ByteString | undefined,
    answer: (response: ClientResponse) => void,
  ): void {
    const told = toStranger(answer);
    this.parts.passwords.prepare(
      request,
      (whenDone) => this.submit(request, token, whenDone),
      (response) => this.answers.put(response, told),
    );
  }

  private submit(
    request: ClientRequest,
    token: ByteString | undefined,
    answer: (response: ClientResponse) => void,
  ): void {
    if (this.ended) {
      answer(errors.stopped);
      return;
    }
    const id = requestId(++this.lastRequest);
    const count = this.parts.figures.begin(request);
    const told = toStranger(answer);
    this.network.requests.set(id, (response) => {
      count(response);
      told(response);
    });
    this.put(() => this.member.onRequest(id, request, token));
  }

  /** A write of the v2 API, or a read that goes through the log. */
  requestV2(request: V2Request): Promise<V2Answer> {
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

  readV2(request: V2Request): ReadV2 | null {
    return this.state === null ? null : readV2(this.state.v2, request, this.clock.wallNs());
  }

  openWatch(sink: WatchSink, token: ByteString | undefined): OpenedWatch {
    const stream: StreamId = ++this.lastStream;
    const { network, member } = this;
    network.streams.set(stream, {
      onAnswer: toStranger((response) => sink.onAnswer(response)),
      onClosed: toStranger((reason) => sink.onClosed(reason)),
    });
    this.put(() => member.onWatchOpen(stream, watchWindowAnswers, token));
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

  /** A database file of the state as it is now. Rejects with RequestFailure if the owner of this token may not have it. */
  async backup(token: ByteString | undefined): Promise<Backup> {
    const refusal = await this.turn((state) => backupRefusal(state, token, this.clock.nowNs()));
    if (refusal !== null) throw new RequestFailure(refusal);
    return Backup.open({
      path: join(this.parts.directory, dbPath),
      turn: (work) => this.turn(({ backend }) => work(backend)),
    });
  }

  /** Looks at the state between two inputs. Rejects with RequestFailure when there is none, or not any more. */
  private turn<Result>(work: (state: MemberState) => Result): Promise<Result> {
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

  // --- the end

  /** The clean stop: resolves when everything is durable and the files are closed, also of a member that had failed. */
  stop(): Promise<void> {
    return new Promise((resolve) => {
      this.stopListeners.push(resolve);
      if (this.ended) this.close();
      else this.put(() => this.member.stop());
    });
  }

  /** An error of the member's own that nothing in it has caught. */
  fail(error: unknown): void {
    if (this.ended) return;
    if (error instanceof ApplyError) {
      noteUnapplied(this.parts.directory, error.index);
      const way = `to start past it: --skip-entry=${error.index} (docs/how-to/serve.md)`;
      this.observer.onFailed(`${error.message}; ${way}`);
    } else this.observer.onFailed(`the member can't go on after an error of its own: ${placedReason(error)}`);
    this.end();
  }

  private settle(): void {
    this.ended = true;
    this.close();
  }

  private end(): void {
    this.ended = true;
    this.answerAll();
    this.parts.onFailed(this.observer.failure);
  }

  /** Nobody is to wait for a member that is gone. */
  private answerAll(): void {
    for (const id of this.network.requests.keys()) this.network.respond(id, errors.stopped);
    this.answers.flush();
    for (const id of this.network.v2Requests.keys())
      this.network.respondV2(id, { kind: 'refused', reason: errors.stopped });
    for (const id of this.network.streams.keys()) this.network.closeWatch(id, errors.stopped.message);
  }

  private close(): void {
    this.clock.stop();
    this.parts.passwords.close();
    this.answerAll();
    void this.parts.peers.stop().then(() =>
      this.disk.close(() => {
        for (const listener of this.stopListeners.splice(0)) listener();
      }),
    );
  }
}

/** The longest that inputs are handled without letting anything else in: a tenth of a tick. */
const sliceMs = 10;

/**
 * A member's inputs, one at a time and in order: what comes while one is being handled, such as an answer that frees a stream at
 * once, waits until that is done. Many of them are handled in slices, so that timers, disk and connections get their turn.
 */
export class InputQueue {
  private readonly waiting: (() => void)[] = [];
  private isBusy = false;
  private isPostponed = false;

  /** Handles the input now, or after those that came before. */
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

const answersPerTurn = 4;
const waitingAnswerBytesMax = 4096;

/** A large answer does not wait: only its face knows whether there is room for it (`UnreadResponses`). */
function mayWait(response: ClientResponse): boolean {
  return isOfKeys(response) && answerBytes(response) <= waitingAnswerBytesMax;
}

/**
 * Answers leave a few in each turn of the event loop. One sync ends many writes at once, and Node sends nothing before a turn is over: their
 * clients would wait for the last of them, ask again all together, and so take turns with the member instead of working beside it.
 * Where turns are long, more leave in each: all that have waited for a slice.
 */
export class AnswerQueue {
  private readonly waiting: { readonly answer: () => void; readonly sinceMs: number }[] = [];
  private countInTurn = 0;

  /** Tells it now, or after those that came before. `tell` must not throw. */
  put(response: ClientResponse, tell: (response: ClientResponse) => void): void {
    const answer = (): void => tell(response);
    const hasRoom = this.countInTurn < answersPerTurn && this.waiting.length === 0;
    if (hasRoom || !mayWait(response)) this.give(answer);
    else this.waiting.push({ answer, sinceMs: performance.now() });
  }

  /** All that wait, now. */
  flush(): void {
    for (const { answer } of this.waiting.splice(0)) answer();
  }

  private give(answer: () => void): void {
    if (this.countInTurn++ === 0) asMember(() => setImmediate(() => this.nextTurn()));
    answer();
  }

  private nextTurn(): void {
    this.countInTurn = 0;
    const dueMs = performance.now() - sliceMs;
    const overdue = this.waiting.findLastIndex(({ sinceMs }) => sinceMs <= dueMs) + 1;
    for (const { answer } of this.waiting.splice(0, Math.max(answersPerTurn, overdue))) this.give(answer);
  }
}

/** Says in the log what a person wants to know of a member's life, and keeps why it ended. */
class MemberLog implements MemberObserver {
  /** Why the member can't go on; empty as long as it can. */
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
    // Too often for the log.
  }

  onApply(): void {
    // Too often for the log.
  }

  onWriteAcknowledged(): void {
    // Too often for the log.
  }

  onSnapshotSaved(index: number): void {
    this.log.line('info', `etcdserver: saved snapshot at index ${index}`);
  }

  onSnapshotInstalled(index: number): void {
    this.log.line('info', `etcdserver: applied snapshot at index ${index}`);
  }

  onRecovered({ entries, commitIndex, snapshotIndex, cutBytes }: RecoveryFacts): void {
    if (cutBytes > 0)
      this.log.line('warning', `wal: repaired: ${cutBytes} bytes of a torn tail were cut off`);
    if (commitIndex === 0) return;
    const text = `recovered from snapshot at index ${snapshotIndex} and ${entries.length} entries, commit index ${commitIndex}`;
    this.log.line('info', `etcdserver: ${text}`);
  }

  onFailed(reason: string): void {
    this.failure = reason;
  }
}

/** Whose outcome nobody knows: to etcd these are proposals that failed. */
const failedTexts: ReadonlySet<string> = new Set([
  errors.timeout.message,
  errors.timeoutLeaderFailure.message,
  errors.timeoutConnectionLost.message,
  errors.proposalDropped.message,
]);

/** Seconds: `count` of them, each twice the one before. */
function doubled(first: number, count: number): number[] {
  return Array.from({ length: count }, (_, i) => Number((first * 2 ** i).toFixed(3)));
}

/** What the answers of a member tell of its work, under etcd's names. */
export class RequestFigures {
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
    this.failed = counter('proposals_failed_total', 'Writes of which nobody knows what became of them.');
    this.healthy = counter('health_success', 'Questions to /health that were answered with yes.');
    this.unhealthy = counter('health_failures', 'Questions to /health that were answered with no.');
    this.byKind = new Map([
      ['defragment', histogram('disk_backend_defrag', 'How long defragmentations take.', doubled(0.1, 13))],
      ['hash', histogram('mvcc_hash', 'How long hashing the database takes.', doubled(0.01, 15))],
      ['hash_kv', histogram('mvcc_hash_rev', 'How long hashing a revision takes.', doubled(0.01, 15))],
    ]);
    this.snapshots = histogram(
      'disk_backend_snapshot',
      'How long clients take snapshots.',
      doubled(0.01, 17),
    );
  }

  /** Asked for every request: what to call with its answer. */
  begin({ kind }: ClientRequest): (response: ClientResponse) => void {
    const times = this.byKind.get(kind);
    const startedMs = times === undefined ? 0 : performance.now();
    return (response) => {
      if (response.kind === 'error') {
        if (failedTexts.has(response.message) && isRaftRequest({ kind } as ClientRequest)) this.failed.inc();
      } else times?.observe((performance.now() - startedMs) / 1000);
    };
  }
}

/** Whether live data and garbage together take more than half of V8's heap limit. */
function isMemoryLow(): boolean {
  const { used_heap_size, external_memory, heap_size_limit } = getHeapStatistics();
  return used_heap_size + external_memory > heap_size_limit / 2;
}
