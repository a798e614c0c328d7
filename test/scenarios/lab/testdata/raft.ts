// The reference solution of the lab. It is a test fixture, and must never be shipped.
import { type Machine, openRecordLog, type Program, refused, type Timer } from 'detcd';
import type { Command } from 'detcd/lab';

const heartbeatMs = 100;
const electionMsMin = 300;
const electionMsMax = 600;
const entriesPerMessage = 10;
const entriesPerSnapshot = 30;

interface Entry {
  term: number;
  command: Command;
}

/** The state machine. */
interface Store {
  values: Record<string, string>;
  /** By client: its last request, and the response. */
  sessions: Record<string, { sequence: number; response: string }>;
}

interface Snapshot {
  index: number;
  term: number;
  store: Store;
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
  /** After a success, the last index that matches. After a rejection, the index to try next. */
  index: number;
}

interface InstallSnapshot {
  type: 'InstallSnapshot';
  term: number;
  snapshot: Snapshot;
}

type Message = RequestVote | RequestVoteReply | AppendEntries | AppendEntriesReply | InstallSnapshot;

/** A record on the disk. An entry replaces the log from its index on. */
type Saved =
  | { kind: 'term'; term: number; vote: number | null }
  | { kind: 'entry'; index: number; entry: Entry }
  | { kind: 'snapshot'; snapshot: Snapshot };

const copyOf = (store: Store): Store => ({ values: { ...store.values }, sessions: { ...store.sessions } });

export function raft(machine: Machine): Program {
  const peers = machine.members.filter((member) => member !== machine.number);
  const majority = Math.floor(machine.members.length / 2) + 1;
  const records = openRecordLog<Saved>(machine);

  let term = 0;
  let vote: number | null = null;
  let snapshot: Snapshot = { index: 0, term: 0, store: { values: {}, sessions: {} } };
  /** The entries after the snapshot. */
  let log: Entry[] = [];
  for (const record of records.recovered) {
    if (record.kind === 'term') ({ term, vote } = record);
    else if (record.kind === 'snapshot') snapshot = record.snapshot;
    else log.splice(record.index - snapshot.index - 1, Infinity, record.entry);
  }

  let role: 'follower' | 'candidate' | 'leader' = 'follower';
  let store = copyOf(snapshot.store);
  let commitIndex = snapshot.index;
  /** The election timer, or the leader's heartbeat timer. */
  let timer: Timer | undefined;
  let voters: number[] = [];
  const nextIndex: number[] = [];
  const matchIndex: number[] = [];
  /** The clients that wait for their entries, by index. */
  const waiting = new Map<number, { term: number; respond: (response: unknown) => void }>();

  // --- The log and the disk

  const lastIndex = () => snapshot.index + log.length;
  const entryAt = (index: number): Entry | undefined => log[index - snapshot.index - 1];
  const termAt = (index: number) => (index === snapshot.index ? snapshot.term : entryAt(index)?.term);
  const lastTerm = () => log.at(-1)?.term ?? snapshot.term;

  function saveTerm() {
    records.append({ kind: 'term', term, vote });
  }

  /** Puts an entry at an index, and removes all entries after it. */
  function putEntry(index: number, entry: Entry) {
    log.splice(index - snapshot.index - 1, Infinity, entry);
    records.append({ kind: 'entry', index, entry });
  }

  /** Sends a message once all state that it may depend on is on the disk. */
  function send(to: number, message: Message) {
    records.sync(() => machine.send(to, message));
  }

  // --- Elections

  function restartElectionTimer() {
    timer?.cancel();
    timer = machine.after(machine.random.between(electionMsMin, electionMsMax), startElection);
  }

  function adoptTerm(newTerm: number) {
    if (role === 'leader') restartElectionTimer();
    role = 'follower';
    term = newTerm;
    vote = null;
    saveTerm();
  }

  function followLeader() {
    role = 'follower';
    restartElectionTimer();
  }

  function startElection() {
    role = 'candidate';
    term++;
    vote = machine.number;
    voters = [machine.number];
    saveTerm();
    restartElectionTimer();
    for (const peer of peers)
      send(peer, { type: 'RequestVote', term, lastLogIndex: lastIndex(), lastLogTerm: lastTerm() });
  }

  function isUpToDate({ lastLogIndex, lastLogTerm }: RequestVote) {
    return lastLogTerm === lastTerm() ? lastLogIndex >= lastIndex() : lastLogTerm > lastTerm();
  }

  function onRequestVote(request: RequestVote, from: number) {
    const granted = request.term === term && (vote === null || vote === from) && isUpToDate(request);
    if (granted) {
      vote = from;
      saveTerm();
      restartElectionTimer();
    }
    send(from, { type: 'RequestVoteReply', term, granted });
  }

  function onRequestVoteReply(reply: RequestVoteReply, from: number) {
    if (role !== 'candidate' || reply.term !== term || !reply.granted) return;
    if (!voters.includes(from)) voters.push(from);
    if (voters.length >= majority) becomeLeader();
  }

  function becomeLeader() {
    role = 'leader';
    for (const peer of peers) {
      nextIndex[peer] = lastIndex() + 1;
      matchIndex[peer] = 0;
    }
    heartbeat();
  }

  // --- Replication

  function heartbeat() {
    timer?.cancel();
    timer = machine.after(heartbeatMs, heartbeat);
    for (const peer of peers) replicate(peer);
  }

  function replicate(peer: number) {
    const prevLogIndex = nextIndex[peer] - 1;
    if (prevLogIndex < snapshot.index) return send(peer, { type: 'InstallSnapshot', term, snapshot });
    const start = prevLogIndex - snapshot.index;
    send(peer, {
      type: 'AppendEntries',
      term,
      prevLogIndex,
      prevLogTerm: termAt(prevLogIndex) ?? 0,
      entries: log.slice(start, start + entriesPerMessage),
      leaderCommit: commitIndex,
    });
  }

  function sendReply(to: number, success: boolean, index: number) {
    send(to, { type: 'AppendEntriesReply', term, success, index });
  }

  /** Returns where the leader should go on after a conflict at an index: the start of that entry's term. */
  function retryIndex(conflict: number) {
    if (conflict > lastIndex()) return lastIndex() + 1;
    let index = conflict;
    while (index > commitIndex + 1 && termAt(index - 1) === termAt(conflict)) index--;
    return index;
  }

  function onAppendEntries(request: AppendEntries, from: number) {
    const { prevLogIndex, prevLogTerm, entries, leaderCommit } = request;
    if (request.term < term) return sendReply(from, false, lastIndex() + 1);
    followLeader();
    // The entries in a snapshot are committed, so they match those of the leader.
    const matches = prevLogIndex < snapshot.index || termAt(prevLogIndex) === prevLogTerm;
    if (!matches) return sendReply(from, false, retryIndex(prevLogIndex));
    for (const [offset, entry] of entries.entries()) {
      const index = prevLogIndex + 1 + offset;
      if (index > snapshot.index && termAt(index) !== entry.term) putEntry(index, entry);
    }
    const lastNewIndex = prevLogIndex + entries.length;
    commit(Math.min(leaderCommit, lastNewIndex));
    sendReply(from, true, lastNewIndex);
  }

  function onAppendEntriesReply(reply: AppendEntriesReply, from: number) {
    if (role !== 'leader' || reply.term !== term) return;
    const before = nextIndex[from];
    if (reply.success) {
      matchIndex[from] = Math.max(matchIndex[from], reply.index);
      nextIndex[from] = matchIndex[from] + 1;
      advanceCommitIndex();
    } else nextIndex[from] = Math.max(matchIndex[from] + 1, Math.min(before, reply.index));
    // Only news cause another message. Otherwise each duplicate would start an endless exchange.
    if (nextIndex[from] !== before && nextIndex[from] <= lastIndex()) replicate(from);
  }

  function advanceCommitIndex() {
    // The leader has synced every entry that it has sent.
    const indexes = [lastIndex(), ...peers.map((peer) => matchIndex[peer])].sort((a, b) => b - a);
    const index = indexes[majority - 1];
    if (termAt(index) === term) commit(index);
  }

  // --- The state machine

  function commit(index: number) {
    while (commitIndex < index) {
      const entry = entryAt(++commitIndex) as Entry;
      const response = apply(entry.command);
      const client = waiting.get(commitIndex);
      waiting.delete(commitIndex);
      client?.respond(client.term === entry.term ? response : refused);
    }
    if (commitIndex - snapshot.index >= entriesPerSnapshot)
      compact({ index: commitIndex, term: termAt(commitIndex) ?? 0, store: copyOf(store) });
  }

  function apply({ op, key, value, client, sequence }: Command) {
    const session = store.sessions[client];
    if (session !== undefined && sequence <= session.sequence) return session.response;
    const before = store.values[key] ?? '';
    const response = op === 'put' ? value : op === 'append' ? before + value : before;
    store.values[key] = response;
    store.sessions[client] = { sequence, response };
    return response;
  }

  function onCommand(command: Command, respond: (response: unknown) => void) {
    if (role !== 'leader') return respond(refused);
    putEntry(lastIndex() + 1, { term, command });
    waiting.set(lastIndex(), { term, respond });
    for (const peer of peers) replicate(peer);
  }

  // --- Snapshots

  function compact(next: Snapshot) {
    log = termAt(next.index) === next.term ? log.slice(next.index - snapshot.index) : [];
    snapshot = next;
    records.replace([
      { kind: 'term', term, vote },
      { kind: 'snapshot', snapshot },
      ...log.map((entry, offset): Saved => ({ kind: 'entry', index: snapshot.index + 1 + offset, entry })),
    ]);
  }

  function onInstallSnapshot(request: InstallSnapshot, from: number) {
    if (request.term < term) return sendReply(from, false, lastIndex() + 1);
    followLeader();
    if (request.snapshot.index > commitIndex) {
      compact(request.snapshot);
      store = copyOf(snapshot.store);
      commitIndex = snapshot.index;
    }
    sendReply(from, true, request.snapshot.index);
  }

  machine.show(() => ({ role, term, vote, log, commitIndex, snapshotIndex: snapshot.index }));
  restartElectionTimer();

  return {
    onMessage(message: Message, from) {
      if (message.term > term) adoptTerm(message.term);
      if (message.type === 'RequestVote') onRequestVote(message, from);
      else if (message.type === 'RequestVoteReply') onRequestVoteReply(message, from);
      else if (message.type === 'AppendEntries') onAppendEntries(message, from);
      else if (message.type === 'AppendEntriesReply') onAppendEntriesReply(message, from);
      else onInstallSnapshot(message, from);
    },
    onRequest: onCommand,
  };
}
