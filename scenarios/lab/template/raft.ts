// Your Raft. Start with guides/1-elections.md. The names follow figure 2 of the Raft paper.
import { type Machine, type Program, refused, type Timer } from 'detcd';
import type { Command } from 'detcd/lab';

interface Entry {
  term: number;
  /** The client's request, unchanged. */
  command: Command;
}

interface RequestVote {
  type: 'RequestVote';
  term: number;
  lastLogIndex: number;
  lastLogTerm: number;
}

interface RequestVoteReply {
  type: 'RequestVoteReply';
  term: number;
  granted: boolean;
}

interface AppendEntries {
  type: 'AppendEntries';
  term: number;
  prevLogIndex: number;
  prevLogTerm: number;
  entries: Entry[];
  leaderCommit: number;
}

interface AppendEntriesReply {
  type: 'AppendEntriesReply';
  term: number;
  success: boolean;
  /** After a success, the last index that matches the leader's log. After a rejection, the index to try next. */
  index: number;
}

interface InstallSnapshot {
  type: 'InstallSnapshot';
  term: number;
  lastIncludedIndex: number;
  lastIncludedTerm: number;
  /** The state machine, in a form of your choice. */
  state: unknown;
}

/** The tests never read messages, so you may change these types and add others. */
type Message = RequestVote | RequestVoteReply | AppendEntries | AppendEntriesReply | InstallSnapshot;

/** Starts one member. It is called at every boot, so keep all state inside this function. */
export function raft(machine: Machine): Program {
  /** The numbers of the other members. */
  const peers = machine.members.filter((member) => member !== machine.number);

  let role = 'follower' as 'follower' | 'candidate' | 'leader';
  let term = 0;
  /** The member that this one has voted for in `term`. */
  let vote: number | null = null;
  /** The entries after the snapshot: `log[0]` has the index `snapshotIndex + 1`. */
  let log: Entry[] = [];
  let commitIndex = 0;
  /** It stays 0 until stage 5. */
  let snapshotIndex = 0;
  let electionTimer: Timer | undefined;

  // TODO (stage 3): read the term, the vote and the log from the disk.
  // TODO (stage 5): read the snapshot too.

  // The checks and the viewer call this function after every event.
  machine.show(() => ({ role, term, vote, log, commitIndex, snapshotIndex }));

  function send(to: number, message: Message): void {
    // TODO (stage 3): wait until the state that the message depends on is on the disk.
    machine.send(to, message);
  }

  // TODO (stage 1): start the election timer. When it expires, become a candidate and ask `peers` for votes.

  function onMessage(message: Message, from: number): void {
    // TODO (stage 1): if the message has a higher term, adopt it as a follower.
    switch (message.type) {
      case 'RequestVote':
        // TODO (stage 1): grant at most one vote in a term, and reply.
        // TODO (stage 2): refuse a candidate whose log is behind yours.
        break;
      case 'RequestVoteReply':
        // TODO (stage 1): count the vote. With a majority, become the leader and start sending heartbeats.
        break;
      case 'AppendEntries':
        // TODO (stage 1): follow the leader of your term, and reply.
        // TODO (stage 2): check the previous entry, store the new ones, and advance `commitIndex`.
        break;
      case 'AppendEntriesReply':
        // TODO (stage 2): record the follower's progress, and commit what a majority has.
        break;
      case 'InstallSnapshot':
        // TODO (stage 5): replace your state, unless you are further along, and reply.
        break;
    }
  }

  function onRequest(command: Command, respond: (response: string | typeof refused) => void): void {
    if (role !== 'leader') return respond(refused);
    // TODO (stage 2): append the command, replicate it, and respond once it is committed and applied.
    // TODO (stage 4): serve `get` and `append`, and apply a retried request only once.
    // TODO (stage 5): take a snapshot when the log has grown.
  }

  return { onMessage, onRequest };
}
