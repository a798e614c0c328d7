/**
 * Election safety, log matching and leader completeness, for any implementation. Each call costs O(1): log
 * matching, for example, uses one table of the (index, term) pairs that any member has held.
 *
 *     index     1  2  3
 *     n1        1  1  2      <- the term of each entry
 *     n2        1  2  2         violates log matching: entry 3 is equal, but entry 2 differs
 */
import { msg, type StructuredMessage } from '../../base/message.ts';
import { about } from '../../trace/subject.ts';

/** The value that a `LogReader` returns for an entry that was compacted into the member's snapshot. */
export const inSnapshot = -2;

/**
 * Reads a member's log: the term of the entry at an index, -1 if the log does not hold it, or `inSnapshot`.
 */
export type LogReader = (index: number) => number;

/** An entry that every leader of a term after `duringTerm` must have. Index 0 stands for none. */
export type SettledEntry = readonly [index: number, term: number, duringTerm: number];

/** A violation, and the members that it is about. */
export interface SafetyViolation {
  readonly description: StructuredMessage;
  readonly members: readonly number[];
}

interface EntryFact {
  readonly term: number;
  /**
   * The next recorded entry with the same index and a different term, if any. The entries of one index form a
   * linked list.
   */
  readonly rival: EntryFact | undefined;
  readonly previousTerm: number;
  readonly hash: number;
  readonly firstSeenOn: number;
}

/** Describes a second vote in one term. The arguments are the members' names. */
export function describeTwoVotes(
  member: string,
  first: string,
  second: string,
  term: number,
): StructuredMessage {
  const fields = { member, first, second, term };
  return about('doubleVote').msg(
    'raft/two-votes',
    '{member} voted for both {first} and {second} in term {term}',
    fields,
  );
}

/** The leaders and entries that one cluster has had. Each method returns null unless it finds a violation. */
export class RaftSafety {
  /** By term. */
  readonly leaders = new Map<number, number>();
  private readonly entriesByIndex: EntryFact[] = [];
  private readonly nameOf: (member: number) => string;

  constructor(nameOf: (member: number) => string) {
    this.nameOf = nameOf;
  }

  /** Records a leader, and checks that its term has had no other. */
  addLeader(member: number, term: number): SafetyViolation | null {
    const other = this.leaders.get(term) ?? member;
    this.leaders.set(term, member);
    if (other === member) return null;
    const description = about('twoLeaders').msg(
      'raft/two-leaders',
      '{first} and {second} were both leader in term {term}',
      {
        first: this.nameOf(other),
        second: this.nameOf(member),
        term,
      },
    );
    return { description, members: [other, member] };
  }

  /**
   * Records an entry that a member appends or reads at startup, and checks log matching. `previousTerm` is
   * the term of the preceding entry, and `hash` is a hash of the entry's content.
   */
  addEntry(
    member: number,
    index: number,
    term: number,
    previousTerm: number,
    hash: number,
  ): SafetyViolation | null {
    const rival = this.entriesByIndex[index];
    let known = rival;
    while (known !== undefined && known.term !== term) known = known.rival;
    if (known === undefined) {
      this.entriesByIndex[index] = { term, rival, previousTerm, hash, firstSeenOn: member };
      return null;
    }
    if (known.previousTerm === previousTerm && known.hash === hash) return null;
    const difference =
      known.hash !== hash
        ? msg('raft/different-data', 'different data')
        : msg('raft/different-prefix', 'different entries before them');
    const name = this.nameOf(member);
    const second =
      known.firstSeenOn === member ? msg('raft/other-log', 'another log of {name}', { name }) : name;
    const description = about('differentLogs').msg(
      'raft/logs-differ',
      '{first} and {second} hold entry {index} of term {term} with {difference}',
      { first: this.nameOf(known.firstSeenOn), second, index, term, difference },
    );
    return { description, members: [known.firstSeenOn, member] };
  }

  /** Checks that a leader's log has an entry. `status` says why it must (default: it was committed). */
  checkLeaderHas(
    leader: number,
    leaderTerm: number,
    termAt: LogReader,
    [index, term, duringTerm]: SettledEntry,
    status?: StructuredMessage,
  ): SafetyViolation | null {
    // Leader completeness covers only entries committed in earlier terms. A candidate can win an old term
    // after a newer term has already committed entries, and need not have those.
    if (index === 0 || duringTerm >= leaderTerm) return null;
    const held = termAt(index);
    if (held === term || held === inSnapshot) return null;
    const found =
      held < 0
        ? msg('raft/entry-absent', 'does not have it')
        : msg('raft/entry-of-other-term', 'has an entry of term {term} there', { term: held });
    const description = about('leaderWithoutEntry').msg(
      'raft/leader-lacks-entry',
      'entry {index} of term {term} was {status} in term {duringTerm}, but the log of {member}, the leader of term {leaderTerm}, {found}',
      {
        member: this.nameOf(leader),
        leaderTerm,
        found,
        index,
        term,
        status: status ?? msg('raft/committed', 'committed'),
        duringTerm,
      },
    );
    return { description, members: [leader] };
  }
}
