/**
 * What nobody may do too early. The cluster may get away with it for years, so it is looked at by itself:
 *
 *     n3 (leader)   a read comes      heartbeat 7 leaves                          confirms the read: broken. Who answered 6 may have
 *     n1                                            answers heartbeat 6           voted for another leader before the read came
 *
 * Likewise: a member stands for election before it has applied a change of the voters; votes while its leader is alive; renews leases long after
 * somebody else was elected; is done with a compaction before all is removed. A client counts on its lease for longer than it surely lasts.
 * What must happen in time is in liveness.ts.
 */
import { type ByteString, emptyByteString } from '../../core/base/bytes.ts';
import { nsPerMs } from '../../core/limits.ts';
import type { Backend } from '../../core/storage/backend/backend.ts';
import { Buckets } from '../../core/storage/backend/bucket_names.ts';
import { decodeKey, parseRevisionKey, revisionKey } from '../../core/store/mvcc/revision.ts';
import type { Guarantee } from '../checkers/linearizability/report.ts';
import type { Voters } from './quorums.ts';

export const conductGuarantees = {
  appliedBeforeCampaign: {
    name: 'candidates know the voters',
    guarantee:
      'Nobody stands for election before it has applied every change of the members that it knows to be committed (etcd: pending configuration changes).',
  },
  shownEntries: {
    name: 'followers go by what was sent',
    guarantee:
      'A follower commits and acknowledges only entries that its leader has shown to be the leader’s own (Raft paper, figure 2: AppendEntries).',
  },
  logFirst: {
    name: 'the log comes first',
    guarantee:
      'A member applies an entry only when its own disk holds it, and goes on with a torn log only when the torn end is cut off (etcd: issue 14370, wal.Repair).',
  },
  leaderStays: {
    name: 'a healthy leader stays',
    guarantee:
      'Who has just heard from its leader votes for nobody else, unless the leader itself hands over (Raft thesis 4.2.3).',
  },
  confirmedReads: {
    name: 'reads are confirmed after they came',
    guarantee:
      'A leader serves a read only when a quorum has answered it since the read came (Raft thesis 6.4, ReadIndex).',
  },
  leadersRenew: {
    name: 'leases are renewed by who leads',
    guarantee:
      'A leader that was deposed renews no lease once the next one may have let it run out (etcd: Lease API).',
  },
  claimedLeases: {
    name: 'clients claim no lease too long',
    guarantee:
      'A client counts on its lease from when it asked for the renewal, not from when it heard of it.',
  },
  compactionRemoves: {
    name: 'compactions remove what they should',
    guarantee:
      'When a compaction is done, of each key at most one change up to its revision is left (etcd: Compact).',
  },
  duties: {
    name: 'nobody stands still without a reason',
    guarantee:
      'As long as nothing stands in the way: a quorum has a leader, a leader without one steps down, transfers end, members apply, compact and catch up.',
  },
} as const satisfies Record<string, Guarantee>;

type ConductInvariant = keyof typeof conductGuarantees;
type Tell = (invariant: ConductInvariant, sentence: string, members: readonly number[]) => void;

/** A follower trusts its leader for ten ticks of 100 ms; the first may come at once, and the answer is a little older than the vote. */
const leaderTrustedNs = 800 * nsPerMs;
/** Within two election timeouts a leader that nobody hears finds that out; the next one lets leases run longer meanwhile. */
const deposedLeaderNs = 2500 * nsPerMs;
/** Older ones are not judged. */
const readsRemembered = 512;

/** What a leader was asked to confirm in its term, and who has answered what. */
interface Confirmations {
  term: number;
  /** The newest number that a heartbeat had. Each read gives heartbeats a new one, and they compare as texts do. */
  newest: ByteString;
  /** Reads in the order in which they came: who passed each on, what he calls it, and the newest number before. He may ask again. */
  readonly asked: { readonly read: string; readonly before: ByteString }[];
  /** By member: the newest number that it has answered. */
  readonly answered: Map<number, ByteString>;
}

export class Conduct {
  /** Log indexes of the changes of the members that somebody has applied. */
  readonly changes = new Set<number>();
  private readonly nameOf: (member: number) => string;
  private readonly tell: Tell;
  private readonly looked: Record<ConductInvariant, number>;
  private readonly confirmations = new Map<number, Confirmations>();
  /** By follower: the last entry that the leader of the newest term has sent or named to it. */
  private readonly shown: { readonly term: number; index: number }[] = [];
  private newestTerm = 0;
  private newestLeader = 0;
  private electedNs = 0;

  constructor(nameOf: (member: number) => string, tell: Tell, looked: Record<ConductInvariant, number>) {
    this.nameOf = nameOf;
    this.tell = tell;
    this.looked = looked;
  }

  /** `unapplied`: the log index of a committed change of the members that it has not applied; 0: there is none. */
  onCampaign(member: number, term: number, unapplied: number): void {
    this.looked.appliedBeforeCampaign++;
    if (unapplied === 0) return;
    const sentence = `${this.nameOf(member)} stands for election after term ${term}, but has not applied the change of the members at entry ${unapplied}, which is committed`;
    this.tell('appliedBeforeCampaign', sentence, [member]);
  }

  /** An append that ends at entry `index` has come to a follower. */
  onShown(member: number, term: number, index: number): void {
    const shown = this.shown[member];
    if (shown === undefined || shown.term < term) this.shown[member] = { term, index };
    else if (shown.term === term) shown.index = Math.max(shown.index, index);
  }

  /** Such an append has moved its commit index. What it has behind the append may be left from another term. */
  onFollowerCommit(member: number, commitIndex: number, shownIndex: number): void {
    this.looked.shownEntries++;
    if (commitIndex <= shownIndex) return;
    this.tell(
      'shownEntries',
      `${this.nameOf(member)} commits entry ${commitIndex} by an append that ends at ${shownIndex}`,
      [member],
    );
  }

  /** It acknowledges an entry that it does not know to be committed. */
  onAcknowledged(member: number, term: number, index: number): void {
    const shown = this.shown[member];
    this.looked.shownEntries++;
    if (shown?.term !== term || index <= shown.index) return;
    this.tell(
      'shownEntries',
      `${this.nameOf(member)} acknowledges entry ${index}, and the leader of term ${term} has sent it none beyond ${shown.index}`,
      [member],
    );
  }

  onApply(member: number, index: number, isDurable: boolean): void {
    this.looked.logFirst++;
    if (!isDurable)
      this.tell(
        'logFirst',
        `${this.nameOf(member)} applies entry ${index}, which its own log could still lose`,
        [member],
      );
  }

  /** A start found `tornBytes` behind the log's last whole record, and has made the log `cutBytes` shorter. */
  onRepaired(member: number, tornBytes: number, cutBytes: number): void {
    this.looked.logFirst++;
    if (cutBytes < tornBytes)
      this.tell(
        'logFirst',
        `${this.nameOf(member)} leaves ${tornBytes - cutBytes} torn bytes at the end of its log`,
        [member],
      );
  }

  /** A member voted, and not because its leader hands over. `heardNs`: how long ago its leader said something to it; Infinity: it knew none. */
  onVote(member: number, term: number, candidate: number, heardNs: number): void {
    this.looked.leaderStays++;
    if (heardNs >= leaderTrustedNs) return;
    const sentence = `${this.nameOf(member)} votes for ${this.nameOf(candidate)} in term ${term}, ${Math.round(heardNs / nsPerMs)} ms after it heard from its leader`;
    this.tell('leaderStays', sentence, [member]);
  }

  onLeader(member: number, term: number, nowNs: number): void {
    if (term <= this.newestTerm) return;
    this.newestTerm = term;
    this.newestLeader = member;
    this.electedNs = nowNs;
  }

  /** A member that takes itself for the leader renewed a lease. */
  onRenewal(member: number, term: number, nowNs: number): void {
    this.looked.leadersRenew++;
    const sinceNs = nowNs - this.electedNs;
    if (term >= this.newestTerm || sinceNs < deposedLeaderNs) return;
    const sentence = `${this.nameOf(member)} renewed a lease as the leader of term ${term}; ${this.nameOf(this.newestLeader)} was elected in term ${this.newestTerm} ${Math.round(sinceNs / nsPerMs)} ms before`;
    this.tell('leadersRenew', sentence, [member]);
  }

  /** `untilNs`: how long a client counts on its lease; `renewedUntilNs`: how long it surely lasts. */
  onClaim(client: number, lease: bigint, untilNs: number, renewedUntilNs: number): void {
    this.looked.claimedLeases++;
    if (untilNs <= renewedUntilNs) return;
    const sentence = `${this.nameOf(client)} counts on lease ${lease} for ${Math.ceil((untilNs - renewedUntilNs) / nsPerMs)} ms longer than it surely lasts`;
    this.tell('claimedLeases', sentence, []);
  }

  /** `left`: changes that are still stored, and that no read can reach since the compaction at `revision`. */
  onCompacted(member: number, revision: number, left: number): void {
    this.looked.compactionRemoves++;
    if (left === 0) return;
    const sentence = `${this.nameOf(member)} is done with the compaction at revision ${revision}, and still stores ${left} of the changes that it removes`;
    this.tell('compactionRemoves', sentence, [member]);
  }

  // --- reads that others pass on to the leader

  private confirmationsOf(leader: number, term: number): Confirmations {
    let known = this.confirmations.get(leader);
    if (known === undefined || known.term !== term) {
      known = { term, newest: emptyByteString, asked: [], answered: new Map() };
      this.confirmations.set(leader, known);
    }
    return known;
  }

  onReadAsked(leader: number, term: number, from: number, context: ByteString): void {
    const { asked, newest } = this.confirmationsOf(leader, term);
    asked.push({ read: `${from} ${context}`, before: newest });
    if (asked.length > readsRemembered) asked.shift();
  }

  onHeartbeat(leader: number, term: number, number: ByteString): void {
    const confirmations = this.confirmationsOf(leader, term);
    if (number > confirmations.newest) confirmations.newest = number;
  }

  onHeartbeatAnswer(leader: number, term: number, from: number, number: ByteString): void {
    const { answered } = this.confirmationsOf(leader, term);
    if (number > (answered.get(from) ?? emptyByteString)) answered.set(from, number);
  }

  /** The leader tells the one who passed it on that the read may be served. */
  onReadConfirmed(leader: number, term: number, to: number, context: ByteString, voters: Voters): void {
    const { asked, answered } = this.confirmationsOf(leader, term);
    const at = asked.findIndex(({ read }) => read === `${to} ${context}`);
    const [confirmed] = at < 0 ? [] : asked.splice(at, 1);
    if (confirmed === undefined) return;
    const { before } = confirmed;
    this.looked.confirmedReads++;
    const silent = (list: readonly number[]): number[] =>
      list.filter((voter) => voter !== leader && (answered.get(voter) ?? emptyByteString) <= before);
    const lists = [voters.voters, voters.outgoing].filter(({ length }) => length > 0);
    const missing = lists.find((list) => silent(list).length * 2 >= list.length);
    if (missing === undefined) return;
    const names = silent(missing).map((each) => this.nameOf(each));
    const sentence = `${this.nameOf(leader)} confirms a read of ${this.nameOf(to)}, and since it came nothing was heard from ${names.join(', ')}`;
    this.tell('confirmedReads', sentence, [leader]);
  }
}

/** Stored changes up to a revision that no read from it on can find: all but the newest of each key, and that one, too, if it is an older delete. */
export function unreadableIn(backend: Backend, revision: number): number {
  /** Per key, whether its newest change is a delete that nobody can ask for any more. */
  const newest = new Map<ByteString, boolean>();
  let stored = 0;
  const view = backend.read();
  const end = revisionKey({ main: revision + 1, sub: 0 });
  view.visit(Buckets.key, emptyByteString, end, (key, value) => {
    const { revision: at, tombstone } = parseRevisionKey(key);
    newest.set(decodeKey(value), tombstone && at.main < revision);
    stored++;
    return true;
  });
  view.end();
  return stored - [...newest.values()].filter((isGone) => !isGone).length;
}
