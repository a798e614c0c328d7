/**
 * Observes upstream members from outside, and traces what detcd's own members report themselves:
 *
 *     send, deliver, drop   the Raft messages on the peer port, in place of the TCP segments that carry them
 *     vote                  a MsgVote (for the sender itself), or a MsgVoteResp that grants one
 *     append                the entries that a member writes to its WAL
 *     commit                of a leader: the commit index in its messages. Of a follower: the index that the
 *                           leader has announced to it, as far as the follower has acknowledged the log
 *
 * A member's commit index is therefore a lower bound, and stays 0 in a cluster of one. Observing changes
 * nothing in the run.
 *
 * The records and syncs of the WAL also go to `DurableLogs`. A sync counts even if the disk lies or fails,
 * and so does the log that a member finds at its start.
 */
import { NodeIdTable } from '../../../../core/base/ids.ts';
import { ProtobufError, ProtobufReader } from '../../../../core/base/protobuf.ts';
import type { Entry } from '../../../../core/raft/entry.ts';
import {
  type Message,
  messageCommit,
  messageEntries,
  messageIndex,
  messageLogTerm,
  messageReject,
  messageRejectHint,
  MessageType,
} from '../../../../core/raft/message.ts';
import { ByteFeed, type FrameReader } from '../../../../core/raft/peer_streams.ts';
import { readEntry } from '../../../../core/raft/wire.ts';
import {
  frameLength,
  hardStateCodec,
  lengthFieldBytes,
  parseRecord,
  readSnapshotMark,
  RecordType,
} from '../../../../core/storage/wal/record.ts';
import type { ProcessHost } from '../../../run/machines/process.ts';
import type { World } from '../../../run/world/world.ts';
import { Kind } from '../../../trace/kinds.ts';
import type { CarriedMessage, ConnectionEnd, SegmentDecoder, TcpPath } from '../../../world/tcp_segment.ts';
import type { Invariants } from '../invariants/invariants.ts';
import type { Voters } from '../invariants/quorum_invariants.ts';
import { PeerConnection, type PeerMessage, SeenIds } from './peer_connection.ts';
import { PeerInvariants, type RaftSettings } from './peer_invariants.ts';

const peerPort = 2380;

/** The peer traffic and the logs of one cluster. */
export class PeerTraffic {
  /** Called with each entry that a member sends or writes to its WAL. */
  onEntry: (entry: Entry, machine: number) => void = () => undefined;
  private readonly invariants: Invariants;
  private readonly peerInvariants: PeerInvariants;
  private readonly ids = new SeenIds();
  private readonly connections = new WeakMap<TcpPath, PeerConnection>();
  /** By machine: its latest process. */
  private readonly members = new Map<number, ObservedMember>();
  /** The highest index that a member has applied, or has found committed at its start. */
  private settledIndex = 0;
  /** By index: the time at which a member first began to apply the entry. */
  private readonly appliedNs = new Map<number, number>();
  private readonly clock: { readonly nowNs: number };
  /** The voters over time. Those before the last change may have committed entries that follow it. */
  private voters: Voters[] = [];

  /** Reports violations to `invariants`. */
  constructor(world: World, invariants: Invariants, settings: RaftSettings) {
    this.clock = world.scheduler;
    this.invariants = invariants;
    this.peerInvariants = new PeerInvariants(invariants, (machine) => world.nameOf(machine), settings);
    // A member has one sync of its WAL at a time, so the syncs need no ids.
    world.boundaries.listen(({ kind, machine, target }) => {
      if (!target.endsWith('.wal') || !this.members.has(machine)) return;
      if (kind === 'sync') invariants.logs.onSyncStarted(machine, 0);
      else if (kind === 'synced') invariants.logs.onSyncDone(machine, 0, target, false);
    });
  }

  /**
   * Observes a member's process. Call it at each start, before the process runs. `other` decodes the
   * connections that are not between peers.
   */
  attach(host: ProcessHost, other?: SegmentDecoder): void {
    const { number } = host.machine;
    const member = new ObservedMember(host, this.invariants, this.members.get(number)?.log ?? []);
    this.members.set(number, member);
    host.tcp.decoder = (sender, bytes) => this.decode(member, sender, bytes) ?? other?.(sender, bytes);
    host.files.onWrite = (path, offsetBytes, bytes) => {
      for (const entry of member.onFileWrite(path, offsetBytes, bytes)) this.onEntry(entry, number);
    };
  }

  /** Forgets the logs and the messages so far, because a new cluster starts. */
  reset(): void {
    this.members.clear();
    this.peerInvariants.reset();
    this.settledIndex = 0;
    this.appliedNs.clear();
    this.voters = [];
  }

  /** Called when a starting member has read its WAL. */
  onRecovered(machine: number, lastIndex: number, commitIndex: number): void {
    this.invariants.logs.onRecovered(machine, lastIndex, [], true);
    this.settledIndex = Math.max(this.settledIndex, commitIndex);
  }

  /**
   * Called before a member applies an entry, which it must do before it responds to the entry's client.
   * Checks that a quorum has synced the entry. The member itself need not be among them.
   */
  onApply(machine: number, memberTerm: number, index: number, voters: readonly number[]): void {
    if (index <= this.settledIndex) return;
    this.settledIndex = index;
    this.appliedNs.set(index, this.clock.nowNs);
    if (String(voters) !== String(this.voters.at(-1)?.voters)) this.voters.push({ voters, outgoing: [] });
    const [before, after = before] = this.voters.slice(-2) as [Voters, Voters?];
    const term = this.logsByRecency().findLast((log) => index in log)?.[index]?.term ?? memberTerm;
    // The entries of term 1 add the founding members, and are committed from the start.
    if (term > 1) this.invariants.onQuorum(machine, index, term, before, after);
  }

  /** Returns the highest index that some member had begun to apply before a time, or 0. */
  committedBefore(ns: number): number {
    let index = this.settledIndex;
    while (index > 0 && (this.appliedNs.get(index) ?? Infinity) >= ns) index--;
    return index;
  }

  /** The highest index that the machine's latest process is known to have committed, or 0. */
  commitIndexOf(machine: number): number {
    return this.members.get(machine)?.commitIndex ?? 0;
  }

  /** The index of the last entry that the machine has written to its WAL, or 0. */
  lastIndexOf(machine: number): number {
    return Math.max(0, (this.members.get(machine)?.log.length ?? 0) - 1);
  }

  /**
   * Returns the most up-to-date log (Raft paper 5.4.1), by index. The other logs supply the entries that its
   * member skipped with a snapshot.
   */
  newestLog(): readonly Entry[] {
    const logs = this.logsByRecency();
    return (Object.assign([], ...logs) as Entry[]).slice(0, logs.at(-1)?.length);
  }

  private logsByRecency(): Entry[][] {
    const logs = [...this.members.values()].map(({ log }) => log);
    return logs.sort((a, b) => (a.at(-1)?.term ?? 0) - (b.at(-1)?.term ?? 0) || a.length - b.length);
  }

  private decode(member: ObservedMember, sender: ConnectionEnd, bytes: Uint8Array) {
    const { local, remote, isAccepted, path } = sender;
    if ((isAccepted ? local : remote).port !== peerPort) return undefined;
    const connection = this.connections.getOrInsertComputed(path, () => new PeerConnection(this.ids));
    const found = connection.push(isAccepted ? 'server' : 'client', bytes);
    for (const { message } of found) {
      for (const entry of messageEntries(message)) this.onEntry(entry, local.machine);
      member.onSend(remote.machine, message);
      this.peerInvariants.onSend(local.machine, remote.machine, message);
    }
    return found.length === 0 ? undefined : found.map((each) => this.carried(remote.machine, each));
  }

  private carried(to: number, { message, snapshotBytes }: PeerMessage): CarriedMessage {
    const entries = messageEntries(message);
    const { type, term } = message;
    const commit = messageCommit(message);
    return {
      type,
      details: [
        term,
        messageLogTerm(message),
        messageIndex(message),
        commit,
        entries.length,
        messageReject(message) ? 1 : 0,
        messageRejectHint(message),
        snapshotBytes + dataBytes(entries),
      ],
      onArrival: () => this.members.get(to)?.onCommitAnnounced(type, term, commit),
    };
  }
}

function dataBytes(entries: readonly Entry[]): number {
  return entries.reduce((sum, { data }) => sum + data.length, 0);
}

/** The Raft state of one process of a member, as inferred from outside. */
class ObservedMember {
  commitIndex = 0;
  /** The entries that the machine has written, by index. Its next process continues the list. */
  readonly log: Entry[];
  private readonly host: ProcessHost;
  private readonly invariants: Invariants;
  private readonly hardStates = hardStateCodec(new NodeIdTable());
  private voteTerm = 0;
  /** Its replication progress with the leader of the latest term. */
  private following = { term: 0, announced: 0, matched: 0 };
  /** The WAL file that it writes, and the offset at which its next write continues that file. */
  private wal: { readonly path: string; readonly feed: ByteFeed; end: number } | null = null;
  private written: Entry[] = [];

  constructor(host: ProcessHost, invariants: Invariants, log: Entry[]) {
    this.host = host;
    this.invariants = invariants;
    this.log = log;
  }

  onSend(to: number, message: Message): void {
    const { type, term } = message;
    if (type === MessageType.vote) this.vote(term, this.host.machine.number);
    else if (type === MessageType.voteResp && !message.reject) this.vote(term, to);
    else if (type === MessageType.app || type === MessageType.heartbeat) this.commit(message.commit);
    else if (type === MessageType.appResp || type === MessageType.heartbeatResp) {
      const { following } = this;
      // A later leader may have replaced the entries while the acknowledgement waited.
      if (term !== following.term) return;
      if (type === MessageType.appResp && !message.reject) {
        const [{ logs, ordering }, { number }] = [this.invariants, this.host.machine];
        ordering.onAcknowledgementSent(number, message.index, logs.holds(number, message.index));
        following.matched = Math.max(following.matched, message.index);
      }
      this.commit(Math.min(following.announced, following.matched));
    }
  }

  /** Called when a message reaches the member's machine. Only a leader's messages have a commit index. */
  onCommitAnnounced(type: MessageType, term: number, commit: number): void {
    if (commit === 0 || term < this.following.term) return;
    if (term > this.following.term) this.following = { term, announced: 0, matched: 0 };
    const { following } = this;
    following.announced = Math.max(following.announced, commit);
    // The commit index of a heartbeat never exceeds what the follower has acknowledged.
    if (type === MessageType.heartbeat) following.matched = Math.max(following.matched, commit);
  }

  private vote(term: number, candidate: number): void {
    const [{ logs, ordering }, { number }] = [this.invariants, this.host.machine];
    ordering.onVoteSent(number, term, logs.holdsVote(number, term));
    if (term <= this.voteTerm) return;
    this.voteTerm = term;
    this.trace(Kind.vote, term, candidate);
  }

  private commit(index: number): void {
    if (index <= this.commitIndex) return;
    this.commitIndex = index;
    this.trace(Kind.commit, index, this.log[index]?.term ?? 0);
  }

  /** etcd writes each WAL file in order, and starts at a record. A write may end in the middle of one. */
  onFileWrite(path: string, offsetBytes: number, bytes: Uint8Array): readonly Entry[] {
    if (!path.endsWith('.wal')) return [];
    if (this.wal?.path !== path || this.wal.end !== offsetBytes)
      this.wal = { path, end: offsetBytes, feed: new ByteFeed(readWal(this.onRecord)) };
    this.wal.end += bytes.length;
    this.wal.feed.push(new Uint8Array(bytes));
    const entries = this.written.splice(0);
    // An `append` event has one term and consecutive indexes.
    for (let first = 0, next = 1; first < entries.length; next++) {
      const { index, term } = entries[first] as Entry;
      if (entries[next]?.term === term && entries[next]?.index === index + next - first) continue;
      this.log.length = index;
      for (let at = first; at < next; at++) this.log.push(entries[at] as Entry);
      this.trace(Kind.append, index, next - first, term, dataBytes(entries.slice(first, next)));
      first = next;
    }
    return entries;
  }

  private readonly onRecord = (type: number, reader: ProtobufReader): void => {
    const [{ logs }, { number }] = [this.invariants, this.host.machine];
    if (type === RecordType.state) {
      const { term, vote } = this.hardStates.read(reader);
      logs.onHardState(number, term, vote);
    } else if (type === RecordType.entry) {
      const entry = readEntry(reader);
      this.written.push(entry);
      logs.onAppend(number, entry.index, entry.term);
    } else if (type === RecordType.snapshot) {
      const { index, term } = readSnapshotMark(reader);
      logs.onSnapshotRecord(number, index, term);
    }
    logs.onWrite(number);
  };

  private trace(kind: number, ...values: [number, number, number?, number?]): void {
    const { world, machine } = this.host;
    world.trace.add(kind, machine.number, machine.cause, ...values);
  }
}

/** Parses WAL frames, and passes on the records. It ends at the first thing that is not a record. */
function* readWal(onRecord: (type: number, reader: ProtobufReader) => void): FrameReader {
  for (;;) {
    const length = frameLength(yield lengthFieldBytes, 0);
    if (length <= 0) return;
    const frame = yield Math.ceil(length / lengthFieldBytes) * lengthFieldBytes;
    const record = parseRecord(frame, 0, length);
    if (record === null) return;
    try {
      onRecord(record.type, new ProtobufReader(frame, record.dataStart, record.dataEnd));
    } catch (error) {
      if (error instanceof ProtobufError) return;
      throw error;
    }
  }
}
