import { encodeRaftRequest, isRaftRequest } from '../../../core/api/raft_request.ts';
import { nodeId, NodeIdTable } from '../../../core/base/ids.ts';
import { type Entry, EntryType, makeEntry } from '../../../core/raft/entry.ts';
import { makeApp, makeSnap, MessageType } from '../../../core/raft/message.ts';
import type { VirtualDisk } from '../../../sim/world/disk/disk.ts';
import { RandomStream } from '../../../sim/world/random.ts';
import { CrashTestMember } from './crash_test_member.ts';
import { anyWrite } from './random_steps.ts';
import { Reference } from './reference.ts';

const [self, other] = [nodeId(1), nodeId(2)];
const leaderTerm = 2;

export interface SentSnapshot {
  readonly index: number;
  readonly message: ReturnType<typeof makeSnap>;
  readonly database: Uint8Array;
}

/** A leader's log, its state after each entry, and the snapshots it would send. */
export interface Leader {
  readonly reference: Reference;
  readonly log: readonly Entry[];
  /** A snapshot after every third entry. */
  readonly snapshots: readonly SentSnapshot[];
}

/**
 * Builds a leader's log. Like any new cluster's log, it starts with the conf changes that add the members.
 */
export function makeLeader(entries: number, seed: string): Leader {
  const first = new CrashTestMember({ peers: 3 });
  first.single.completeSyncs();
  const random = new RandomStream(seed);
  const reference = new Reference(new NodeIdTable());
  for (const entry of first.log) reference.apply(entry);
  const snapshots: SentSnapshot[] = [];
  while (reference.lastIndex < entries) {
    const index = reference.lastIndex + 1;
    const request = anyWrite(random);
    if (!isRaftRequest(request)) throw new Error('expected a request that goes through the log');
    // A new leader's first entry is empty.
    const data =
      index === first.log.length + 1 ? [] : [encodeRaftRequest({ header: { ID: index }, request })];
    reference.apply(makeEntry(leaderTerm, index, EntryType.normal, ...data));
    if (index % 3 !== 0) continue;
    const { snapshot, database } = reference.snapshot();
    snapshots.push({ index, message: makeSnap(self, other, leaderTerm, snapshot), database });
  }
  return { reference, log: reference.entries, snapshots };
}

/**
 * A follower under test. The test plays the leader, and sends it entries and snapshots from a prepared log.
 */
export class Follower {
  readonly node: CrashTestMember;
  private readonly leader: Leader;
  readonly transferResults: (string | null)[] = [];
  private committed = 0;
  private sentSeen = 0;

  constructor(leader: Leader, from?: VirtualDisk, crashPointEvery = 0) {
    this.leader = leader;
    const disk = from === undefined ? {} : { from };
    this.node = new CrashTestMember({
      ...disk,
      peers: 3,
      leaderLog: leader.log,
      crashPointEvery,
      onCrashPoint: () => this.ackedIndex(),
    });
    if (from === undefined) this.node.log = this.node.log.slice(0, 3);
  }

  /** Returns the highest index that the follower has acknowledged to the leader. */
  private ackedIndex(): number {
    // This method is also called during construction, when `this.node` is not set yet and the member has sent
    // nothing.
    const node = this.node as CrashTestMember | undefined;
    if (node === undefined) return 0;
    const { sent } = node.single;
    for (; this.sentSeen < sent.length; this.sentSeen++) {
      const message = sent[this.sentSeen];
      if (message?.type === MessageType.appResp && !message.reject) {
        node.acked = Math.max(node.acked, message.index);
      }
    }
    return node.acked;
  }

  get lastIndex(): number {
    return this.node.log.length;
  }

  /** Sends the next `count` entries and the leader's commit index. */
  append(count: number, commit: number): void {
    const { log } = this.leader;
    const { lastIndex } = this;
    const entries = log.slice(lastIndex, lastIndex + count);
    this.committed = Math.max(this.committed, commit);
    const logTerm = log[lastIndex - 1]?.term ?? 0;
    this.node.single.member.onMessage(
      makeApp(self, other, leaderTerm, logTerm, lastIndex, entries, this.committed),
    );
  }

  receive({ message, database }: SentSnapshot): void {
    this.node.single.member.onSnapshot(message, database);
  }

  /**
   * Streams a snapshot to the member in two chunks, and calls `between` after the first. The outcome (an
   * error message, or null for success) is added to `transferResults`.
   */
  receiveInPieces({ message, database }: SentSnapshot, between = (): void => undefined): void {
    const { member } = this.node.single;
    const transfer = member.receiveSnapshot(message);
    if (transfer === null) throw new Error('the member refused the snapshot transfer');
    const middle = Math.floor(database.length / 2);
    transfer.write(database.subarray(0, middle));
    between();
    transfer.write(database.subarray(middle));
    member.onSnapshotReceived(message, transfer, (refused) => this.transferResults.push(refused));
  }

  /** Sends the rest of the leader's log until the member has acknowledged it. */
  catchUp(): void {
    const { single } = this.node;
    this.node.crashPointEvery = 0;
    for (let round = 0; round < 10 && this.ackedIndex() < this.leader.log.length; round++) {
      this.append(Infinity, this.leader.log.length);
      single.completeSyncs();
    }
    this.append(0, this.leader.log.length);
    single.completeSyncs();
  }
}
