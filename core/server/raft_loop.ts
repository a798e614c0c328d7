/**
 * The Ready loop that drives Raft, in the same order as etcd's raftNode.start:
 *
 *     1  apply the committed entries that are already on this disk
 *     2  a leader sends its appends now, in parallel with its own write (Raft thesis, section 10.2.1)
 *     3  write and sync the snapshot file, if any, then write its WAL record
 *     4  write new entries, term and vote to the WAL, and sync
 *     5  after the sync: install a received snapshot; send non-leader messages, votes and acknowledgements
 *
 * One Ready is processed at a time. During its sync, Raft keeps accepting messages and ticks. Their effects
 * go into the next Ready, which batches writes automatically.
 */
import { assert, assertDefined } from '../base/assert.ts';
import type { BugSwitches } from '../bugs.ts';
import type { Failpoint, Token } from '../ports.ts';
import { type Entry, EntryType, type Snapshot } from '../raft/entry.ts';
import type { MemoryStorage } from '../raft/log.ts';
import { type Message, MessageType, type SnapMessage } from '../raft/message.ts';
import type { RawNode } from '../raft/node.ts';
import type { ReadState } from '../raft/raft.ts';
import type { Ready, SoftState } from '../raft/ready.ts';
import type { Snapshotter } from '../storage/snap/snapshotter.ts';
import type { Wal } from '../storage/wal/wal.ts';
import type { FailpointSite } from './config.ts';
import type { MemberObserver } from './observer.ts';
import { Owner, type Tokens } from './ports.ts';

/** The callbacks through which the loop delivers the contents of a Ready. */
export interface RaftLoopHost {
  /** Applies entries that are committed and on this member's disk. */
  readonly applier: { apply(entries: readonly Entry[]): void };
  readonly reads: { onReadState(state: ReadState): void };
  onSoftState(state: SoftState): void;
  /** Replaces the state machine with a snapshot that is now durable. */
  applySnapshot(snapshot: Snapshot): void;
  /** Called after each Ready, when all applied entries are in the stable log. */
  onStored(): void;
  send(message: Message): void;
  /** Sends a MsgSnap together with the state that it describes. */
  sendSnapshot(message: SnapMessage): void;
}

interface RaftLoopParts {
  readonly node: RawNode;
  readonly storage: MemoryStorage;
  readonly wal: Wal;
  readonly snapshotter: Snapshotter;
  readonly tokens: Tokens;
  readonly host: RaftLoopHost;
  readonly bugs: BugSwitches;
  readonly failpoint: Failpoint<FailpointSite>;
  readonly observer: MemberObserver | null;
}

const noToken: Token = -1;

/** The sync that the current Ready is waiting for: the snapshot file or the WAL. */
type Stage = 'snapshotFile' | 'log';

export class RaftLoop {
  private readonly parts: RaftLoopParts;
  private current: Ready | null = null;
  private stage: Stage = 'log';
  private token: Token = noToken;
  private recoveryToken: Token = noToken;
  /** Whether this node was the leader when it started the current Ready. */
  private wasLeader = false;
  /**
   * Committed entries that `applyLate` has held back. Always empty unless the bug `ack-before-conf-change` is
   * injected.
   */
  private readonly late: Entry[] = [];

  constructor(parts: RaftLoopParts) {
    this.parts = parts;
  }

  /**
   * Starts the loop. Call it once, before any other method. If the member `recovered` from an existing WAL,
   * that WAL is synced before the first Ready, because its contents may exist only in the page cache.
   */
  start(recovered: boolean): void {
    if (recovered) {
      this.recoveryToken = this.parts.tokens.next(Owner.raftLoop);
      this.parts.wal.sync(this.recoveryToken);
    }
    this.pump();
  }

  /**
   * Processes Readys until one must wait for the disk. Call it after every input. Returns whether it did any
   * work.
   */
  pump(): boolean {
    if (this.recoveryToken !== noToken) return false;
    const { node } = this.parts;
    let worked = false;
    for (; this.current === null && node.hasReady(); worked = true) this.begin(node.ready());
    return worked;
  }

  private begin(ready: Ready): void {
    const { host, node, snapshotter, tokens, failpoint, observer } = this.parts;
    this.current = ready;
    observer?.onReady?.();
    if (ready.softState !== null) host.onSoftState(ready.softState);
    const readState = ready.readStates.at(-1);
    if (readState !== undefined) host.reads.onReadState(readState);
    // Entries that follow a snapshot are applied after the snapshot is installed.
    if (ready.snapshot === null && ready.committedEntries.length > 0) this.apply(ready, 'on disk');
    // The leader may send its appends in parallel with writing them itself (Raft thesis, section 10.2.1).
    this.wasLeader = node.role === 'leader';
    if (this.wasLeader) {
      failpoint('raftBeforeLeaderSend');
      this.send(ready.messages);
    }
    if (ready.snapshot === null) {
      this.saveLog(ready);
      return;
    }
    this.stage = 'snapshotFile';
    this.token = tokens.next(Owner.raftLoop);
    failpoint('raftBeforeSaveSnap');
    snapshotter.save(ready.snapshot, this.token);
  }

  /**
   * Applies part of a Ready's committed entries. For a Ready without a snapshot it is called twice: first for
   * the entries that are already on disk, and after the WAL sync for the rest.
   *
   * The first call precedes all sends of this Ready. Raft requires a member to apply every committed conf
   * change before it acknowledges entries (etcd: raftNode.start waits for them). Entries that are both new
   * and committed wait for the sync, because the backend must never persist an entry that the WAL may lose
   * (etcd: shouldWaitWALSync, issue 14370).
   */
  private apply(ready: Ready, which: 'on disk' | 'just synced'): void {
    const { host, bugs } = this.parts;
    const { entries, committedEntries } = ready;
    if (committedEntries.length === 0) return;
    const firstNew = entries[0]?.index ?? Infinity;
    const split = committedEntries.findIndex(({ index }) => index >= firstNew);
    const end = split < 0 ? committedEntries.length : split;
    const chosen = which === 'on disk' ? committedEntries.slice(0, end) : committedEntries.slice(end);
    if (chosen.length === 0) return;
    if (bugs.has('ack-before-conf-change')) this.applyLate(ready, chosen);
    else host.applier.apply(chosen);
  }

  /**
   * Injected bug: a follower acknowledges entries before applying a committed conf change. It applies the
   * change only when the next committed entries arrive.
   */
  private applyLate({ committedEntries, messagesAfterAppend }: Ready, durable: readonly Entry[]): void {
    const { host, node } = this.parts;
    const acknowledges = node.role !== 'leader' && messagesAfterAppend.length > 0;
    const change = committedEntries.find(({ type }) => type !== EntryType.normal);
    this.late.push(...durable);
    const held = acknowledges && change !== undefined ? this.late.indexOf(change) : -1;
    host.applier.apply(this.late.splice(0, held < 0 ? this.late.length : held));
  }

  private saveLog(ready: Ready): void {
    const { wal, tokens, bugs, failpoint, observer } = this.parts;
    const { entries, hardState, snapshot } = ready;
    this.stage = 'log';
    // Write the snapshot record first. Without it, the new commit index would point past the end of the WAL.
    const recordsLate = bugs.has('hardstate-before-snapshot-record');
    if (snapshot !== null) observer?.onSaveSnapshot?.(snapshot.metadata.index, snapshot.metadata.term);
    if (snapshot !== null && !recordsLate) this.saveRecord(snapshot);
    failpoint('raftBeforeSave');
    if (entries.length > 0) observer?.onSave?.(entries);
    if (entries.length > 0 || hardState !== null) wal.save(hardState, entries);
    if (snapshot !== null && recordsLate) this.saveRecord(snapshot);
    if (snapshot === null) this.store(ready);
    // No sync is needed if only the commit index changed, because it can be relearned (etcd: raft.MustSync).
    const mustSync = ready.mustSync || snapshot !== null;
    if (mustSync) {
      this.token = tokens.next(Owner.raftLoop);
      failpoint('walBeforeSync');
      wal.sync(this.token);
    }
    const respondsEarly = bugs.has('respond-before-fsync') && snapshot === null;
    if (!mustSync || respondsEarly) this.finish(ready);
  }

  private saveRecord({ metadata }: Snapshot): void {
    this.parts.failpoint('raftBeforeWALSaveSnapshot');
    this.parts.wal.saveSnapshot(metadata);
  }

  /** Updates Raft's in-memory storage to match the WAL. */
  private store({ entries, hardState }: Ready): void {
    const { storage, observer } = this.parts;
    if (hardState !== null) storage.setHardState(hardState);
    const first = entries[0];
    if (first === undefined) return;
    observer?.onAppend(entries, this.termBefore(first.index));
    storage.append(entries);
  }

  private termBefore(index: number): number {
    const term = this.parts.storage.term(index - 1);
    return typeof term === 'number' ? term : 0;
  }

  /** Handles the completion of a sync that the loop started. */
  onSynced(token: Token): void {
    if (token === this.recoveryToken) {
      this.recoveryToken = noToken;
    } else if (token === this.token) {
      this.token = noToken;
      const ready = assertDefined(this.current, 'the Ready that was synced');
      if (this.stage === 'snapshotFile') {
        this.parts.failpoint('raftAfterSaveSnap');
        this.saveLog(ready);
      } else {
        this.parts.failpoint('walAfterSync');
        this.finish(ready);
      }
    }
    this.pump();
  }

  private finish(ready: Ready): void {
    const { host, node, failpoint } = this.parts;
    this.token = noToken;
    failpoint('raftAfterSave');
    if (ready.snapshot !== null) this.install(ready, ready.snapshot);
    else this.apply(ready, 'just synced');
    if (!this.wasLeader) {
      failpoint('raftBeforeFollowerSend');
      this.send(ready.messages);
    }
    this.send(ready.messagesAfterAppend);
    failpoint('raftBeforeAdvance');
    this.current = null;
    node.advance();
    host.onStored();
  }

  private install(ready: Ready, snapshot: Snapshot): void {
    const { storage, wal, snapshotter, host, failpoint } = this.parts;
    failpoint('raftBeforeApplySnap');
    const refused = storage.applySnapshot(snapshot);
    assert(refused === null, `snapshot ${snapshot.metadata.index} is older than the log's`);
    this.store(ready);
    this.late.length = 0;
    host.applySnapshot(snapshot);
    failpoint('raftAfterApplySnap');
    wal.release(snapshot.metadata.index);
    snapshotter.release(snapshot.metadata.index);
    failpoint('raftAfterWALRelease');
    if (ready.committedEntries.length > 0) host.applier.apply(ready.committedEntries);
  }

  private send(messages: readonly Message[]): void {
    const { host } = this.parts;
    // Send only the last MsgAppResp, because it supersedes the earlier ones (etcd: processMessages). This is
    // a hot path, so it uses plain loops.
    let lastResponse = messages.length - 1;
    while (lastResponse >= 0 && messages[lastResponse]?.type !== MessageType.appResp) lastResponse--;
    for (let i = 0; i < messages.length; i++) {
      const message = messages[i] as Message;
      if (message.type === MessageType.snap) host.sendSnapshot(message);
      else if (message.type !== MessageType.appResp || i === lastResponse) host.send(message);
    }
  }
}
