/**
 * Bugs that students are known to write, as edits of the reference solution. Each breaks a rule of its
 * stage's guide. Do not change or drop one because it is hard to find.
 */
import type { StageName } from '../../../scenarios/lab/stages.ts';
import { readIndex } from './designs.ts';
import type { Edit } from './reference.ts';

export interface Mutant {
  readonly id: string;
  readonly description: string;
  /** The earliest stage that should find it. */
  readonly stage: StageName;
  readonly edits: readonly Edit[];
}

export const mutants: readonly Mutant[] = [
  {
    id: 'vote-reset',
    description: 'A member clears its vote whenever it follows a leader, also within one term.',
    stage: 'elections',
    edits: [['function followLeader() {', 'function followLeader() {\n    vote = null;']],
  },
  {
    id: 'stale-vote',
    description: 'A candidate counts a vote from one of its earlier terms.',
    stage: 'elections',
    edits: [["role !== 'candidate' || reply.term !== term ||", "role !== 'candidate' ||"]],
  },
  {
    id: 'duplicate-vote',
    description: 'A candidate counts replies instead of voters, so a duplicate counts twice.',
    stage: 'elections',
    edits: [['if (!voters.includes(from)) voters.push(from);', 'voters.push(from);']],
  },
  {
    id: 'candidate-timer',
    description: 'A candidate does not restart its election timer, so a split vote is never retried.',
    stage: 'elections',
    edits: [['restartElectionTimer();\n    for (const peer of peers)', 'for (const peer of peers)']],
  },
  {
    id: 'longer-log-wins',
    description: 'A voter accepts a longer log even if its last term is older.',
    stage: 'replication',
    edits: [
      [
        'lastLogTerm === lastTerm() ? lastLogIndex >= lastIndex() : lastLogTerm > lastTerm()',
        'lastLogTerm > lastTerm() || lastLogIndex >= lastIndex()',
      ],
    ],
  },
  {
    id: 'always-truncate',
    description: 'A follower truncates its log after prevLogIndex even without a conflict.',
    stage: 'replication',
    edits: [
      [
        'for (const [offset, entry] of entries.entries()) {',
        'log.splice(Math.max(0, prevLogIndex - snapshot.index));\n    for (const [offset, entry] of entries.entries()) {',
      ],
    ],
  },
  {
    id: 'commit-past-new-entries',
    description: 'A follower limits its commit index to its last entry instead of the last new one.',
    stage: 'replication',
    edits: [['Math.min(leaderCommit, lastNewIndex)', 'Math.min(leaderCommit, lastIndex())']],
  },
  {
    id: 'match-from-log-length',
    description: 'A leader sets matchIndex from the length of its log when the reply arrives.',
    stage: 'replication',
    edits: [['Math.max(matchIndex[from], reply.index)', 'lastIndex()']],
  },
  {
    id: 'stale-append-reply',
    description: 'A leader accepts an AppendEntries reply from one of its earlier terms.',
    stage: 'replication',
    edits: [["if (role !== 'leader' || reply.term !== term) return;", "if (role !== 'leader') return;"]],
  },
  {
    id: 'figure-8',
    description: 'A leader commits an entry of an earlier term by counting its replicas.',
    stage: 'replication',
    edits: [['if (termAt(index) === term) commit(index);', 'commit(index);']],
  },
  {
    id: 'heartbeat-unchecked',
    description: 'A follower checks only the length of its log for a heartbeat, and not prevLogTerm.',
    stage: 'replication',
    edits: [
      ['if (!matches) return', 'if (entries.length === 0 ? prevLogIndex > lastIndex() : !matches) return'],
    ],
  },
  {
    id: 'respond-by-index',
    description: "A former leader responds to a client when another leader's entry is applied at its index.",
    stage: 'replication',
    edits: [['client.term === entry.term ? response : refused', 'response']],
  },
  {
    id: 'stale-leader-followed',
    description: 'A follower accepts entries from the leader of an earlier term.',
    stage: 'replication',
    edits: [
      [
        '= request;\n    if (request.term < term) return sendReply(from, false, lastIndex() + 1);',
        '= request;',
      ],
    ],
  },
  {
    id: 'refuse-on-step-down',
    description: 'A leader that steps down refuses the requests that it has not committed.',
    stage: 'replication',
    edits: [
      [
        'term = newTerm;',
        'term = newTerm;\n    for (const client of waiting.values()) client.respond(refused);',
      ],
    ],
  },
  {
    id: 'vote-not-saved',
    description: 'A voter saves a new term, but not the vote that it grants.',
    stage: 'persistence',
    edits: [['vote = from;\n      saveTerm();', 'vote = from;']],
  },
  {
    id: 'reply-before-sync',
    description: 'A follower acknowledges entries before they are synced.',
    stage: 'persistence',
    edits: [
      [
        "send(to, { type: 'AppendEntriesReply', term, success, index });",
        "records.sync(() => {});\n    machine.send(to, { type: 'AppendEntriesReply', term, success, index });",
      ],
    ],
  },
  {
    id: 'truncation-not-saved',
    description: 'A restart brings back the entries that a conflict had removed.',
    stage: 'persistence',
    edits: [
      [
        'log.splice(record.index - snapshot.index - 1, Infinity, record.entry);',
        'log[record.index - snapshot.index - 1] = record.entry;',
      ],
    ],
  },
  {
    id: 'vote-before-sync',
    description: 'A voter replies before its vote is synced.',
    stage: 'persistence',
    edits: [
      [
        "send(from, { type: 'RequestVoteReply'",
        "records.sync(() => {});\n    machine.send(from, { type: 'RequestVoteReply'",
      ],
    ],
  },
  {
    id: 'leader-counts-unsynced',
    description: 'A leader sends entries while it syncs them, and counts its own copy at once.',
    stage: 'persistence',
    edits: [['send(peer, {\n', 'records.sync(() => {});\n    machine.send(peer, {\n']],
  },
  {
    id: 'repeat-before-sync',
    description: 'A follower acknowledges repeated entries at once, while their first copy is being synced.',
    stage: 'persistence',
    edits: [
      [
        'for (const [offset, entry] of entries.entries()) {',
        `const index = prevLogIndex + entries.length;
    if (entries.length > 0 && termAt(index) === entries.at(-1).term)
      machine.send(from, { type: 'AppendEntriesReply', term, success: true, index });
    for (const [offset, entry] of entries.entries()) {`,
      ],
    ],
  },
  {
    id: 'local-read',
    description: 'A leader serves reads from its own state, once it has committed an entry of its term.',
    stage: 'clients',
    edits: [
      [
        'putEntry(lastIndex() + 1, { term, command });',
        `if (command.op === 'get' && termAt(commitIndex) === term) return respond(store.values[command.key] ?? '');
    putEntry(lastIndex() + 1, { term, command });`,
      ],
    ],
  },
  {
    id: 'lease-in-heartbeats',
    description:
      'A leader serves reads from its own state if a majority has replied since its last heartbeat but one.',
    stage: 'clients',
    edits: [
      ['let voters: number[] = [];', 'let voters: number[] = [];\n  const repliedAt = [];\n  let beats = 0;'],
      ['function heartbeat() {', 'function heartbeat() {\n    beats++;'],
      ['const before = nextIndex[from];', 'const before = nextIndex[from];\n    repliedAt[from] = beats;'],
      [
        'putEntry(lastIndex() + 1, { term, command });',
        `const hasLease = repliedAt.filter((at) => at >= beats - 1).length + 1 >= majority;
    if (command.op === 'get' && hasLease && termAt(commitIndex) === term)
      return respond(store.values[command.key] ?? '');
    putEntry(lastIndex() + 1, { term, command });`,
      ],
    ],
  },
  {
    id: 'deduplicate-on-arrival',
    description: 'A leader looks for a duplicate when a request arrives, and not when it is applied.',
    stage: 'clients',
    edits: [
      [
        `const session = store.sessions[client];
    if (session !== undefined && sequence <= session.sequence) return session.response;`,
        '',
      ],
      [
        'putEntry(lastIndex() + 1, { term, command });',
        `const session = store.sessions[command.client];
    if (session !== undefined && command.sequence <= session.sequence) return respond(session.response);
    putEntry(lastIndex() + 1, { term, command });`,
      ],
    ],
  },
  {
    id: 'only-last-duplicate',
    description: "Only a client's last request counts as a duplicate, so a late one is applied again.",
    stage: 'clients',
    edits: [['sequence <= session.sequence', 'sequence === session.sequence']],
  },
  {
    id: 'sessions-on-leader',
    description: 'Only the leader keeps the table of sessions.',
    stage: 'clients',
    edits: [['store.sessions[client] = {', "if (role === 'leader') store.sessions[client] = {"]],
  },
  {
    id: 'retry-reads-again',
    description: "A retry returns the key's current value instead of the stored response.",
    stage: 'clients',
    edits: [['return session.response;', 'return store.values[key];']],
  },
  {
    id: 'read-before-own-commit',
    description: 'A new leader serves ReadIndex before it has committed an entry of its term.',
    stage: 'clients',
    edits: [...readIndex, ['if (termAt(commitIndex) !== term) return respond(refused);', '']],
  },
  {
    id: 'read-with-old-round',
    description: 'ReadIndex counts replies to a round that began before the read arrived.',
    stage: 'clients',
    edits: [
      ...readIndex,
      ['const read = reads.get(message.id);', 'for (const read of [...reads.values()].slice(-5))'],
    ],
  },
  {
    id: 'snapshot-without-sessions',
    description: "A snapshot has the values, but not the table of the clients' last requests.",
    stage: 'snapshots',
    edits: [['store: copyOf(store) });', 'store: { values: { ...store.values }, sessions: {} } });']],
  },
  {
    id: 'stale-snapshot',
    description: 'A follower installs a snapshot that is older than its own state.',
    stage: 'snapshots',
    edits: [['if (request.snapshot.index > commitIndex) {', '{']],
  },
  {
    id: 'snapshot-shares-values',
    description: 'A snapshot shares its values with the state machine, which goes on changing.',
    stage: 'snapshots',
    edits: [['store: copyOf(store) });', 'store: { ...copyOf(store), values: store.values } });']],
  },
  {
    id: 'snapshot-term-forgotten',
    description: 'In an election, a log that a snapshot has emptied counts as ending in term 0.',
    stage: 'snapshots',
    edits: [['log.at(-1)?.term ?? snapshot.term', 'log.at(-1)?.term ?? 0']],
  },
  {
    id: 'snapshot-keeps-conflict',
    description: 'A follower keeps the entries after a snapshot without comparing the terms.',
    stage: 'snapshots',
    edits: [['termAt(next.index) === next.term ?', 'next.index <= lastIndex() ?']],
  },
  {
    id: 'snapshot-discards-log',
    description: 'A follower discards its whole log whenever it installs a snapshot.',
    stage: 'snapshots',
    edits: [['compact(request.snapshot);', 'log = [];\n      compact(request.snapshot);']],
  },
];
