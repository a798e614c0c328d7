/** Correct solutions that differ from the reference, as its edits. No stage up to their last may fail them. */
import type { StageName } from '../../../scenarios/lab/stages.ts';
import type { Edit } from './reference.ts';

export interface Design {
  readonly id: string;
  /** The last stage that it solves. */
  readonly stage: StageName;
  readonly edits: readonly Edit[];
}

const withoutSnapshots: readonly Edit[] = [
  ['entriesPerSnapshot = 30', 'entriesPerSnapshot = Infinity'],
  [', snapshotIndex: snapshot.index }', ' }'],
];
const withoutSessions: readonly Edit[] = [
  ...withoutSnapshots,
  ['store.sessions[client] = { sequence, response };', ''],
];
const withoutDisk: readonly Edit[] = [
  ...withoutSessions,
  ['openRecordLog<Saved>(machine)', '{ recovered: [], append() {}, sync: (then: () => void) => then() }'],
];
const withoutLog: readonly Edit[] = [
  ...withoutDisk,
  ['vote, log, commitIndex', 'vote'],
  ['onRequest: onCommand,', ''],
];

const timeouts = (heartbeatMs: number, minMs: number, maxMs: number): Edit[] => [
  ['heartbeatMs = 100', `heartbeatMs = ${heartbeatMs}`],
  ['electionMsMin = 300', `electionMsMin = ${minMs}`],
  ['electionMsMax = 600', `electionMsMax = ${maxMs}`],
];
const backOffByOne: Edit = ['false, retryIndex(prevLogIndex))', 'false, prevLogIndex)'];
const wholeSuffix: Edit = ['entriesPerMessage = 10', 'entriesPerMessage = Infinity'];

const noOp: readonly Edit[] = [
  [
    '    }\n    heartbeat();',
    '    }\n    putEntry(lastIndex() + 1, { term, command: null });\n    heartbeat();',
  ],
  ['apply(entry.command)', 'entry.command && apply(entry.command)'],
];

/** A read waits for a round of messages that starts after it has arrived. */
export const readIndex: readonly Edit[] = [
  ...noOp,
  [
    'putEntry(lastIndex() + 1, { term, command });',
    `if (command.op === 'get') {
      if (termAt(commitIndex) !== term) return respond(refused);
      reads.set(++lastRead, { term, key: command.key, respond, voters: new Set([machine.number]) });
      for (const peer of peers) send(peer, { type: 'Confirm', term, id: lastRead });
      return;
    }
    putEntry(lastIndex() + 1, { term, command });`,
  ],
  [
    'let voters: number[] = [];',
    'let voters: number[] = [];\n  const reads = new Map();\n  let lastRead = 0;',
  ],
  [
    "if (message.type === 'RequestVote')",
    `if (message.type === 'Confirm') {
        if (message.term === term) send(from, { type: 'Confirmed', term, id: message.id });
      } else if (message.type === 'Confirmed') {
        const read = reads.get(message.id);
        if (read?.term === term && message.term === term && read.voters.add(from).size >= majority)
          read.respond(store.values[read.key] ?? '');
      } else if (message.type === 'RequestVote')`,
  ],
];

const preVote: readonly Edit[] = [
  ['electionMsMax), startElection);', 'electionMsMax), startPreVote);'],
  [
    'function followLeader() {',
    'function followLeader() {\n    [heardMs, preVoters] = [machine.nowMs(), null];',
  ],
  [
    'let voters: number[] = [];',
    'let voters: number[] = [];\n  let [heardMs, preVoters] = [-Infinity, null];',
  ],
  [
    'function startElection() {',
    `function startPreVote() {
    [role, preVoters] = ['follower', new Set([machine.number])];
    restartElectionTimer();
    for (const peer of peers)
      send(peer, { type: 'PreVote', term, lastLogIndex: lastIndex(), lastLogTerm: lastTerm() });
  }

  function startElection() {
    preVoters = null;`,
  ],
  [
    "if (message.type === 'RequestVote')",
    `if (message.type === 'PreVote') {
        const granted = role !== 'leader' && machine.nowMs() - heardMs >= electionMsMin && isUpToDate(message);
        send(from, { type: 'PreVoteReply', term, granted });
      } else if (message.type === 'PreVoteReply') {
        if (message.granted && message.term === term && preVoters?.add(from).size >= majority) startElection();
      } else if (message.type === 'RequestVote')`,
  ],
];

/** Sends entries only with heartbeats. */
const lazy: readonly Edit[] = [
  wholeSuffix,
  ['respond });\n    for (const peer of peers) replicate(peer);', 'respond });'],
  ['if (nextIndex[from] !== before && nextIndex[from] <= lastIndex()) replicate(from);', ''],
];

export const designs: readonly Design[] = [
  { id: 'only-elections', stage: 'elections', edits: withoutLog },
  { id: 'only-replication', stage: 'replication', edits: withoutDisk },
  { id: 'only-persistence', stage: 'persistence', edits: withoutSessions },
  { id: 'only-clients', stage: 'clients', edits: withoutSnapshots },
  { id: 'back-off-by-one', stage: 'persistence', edits: [...withoutSessions, backOffByOne, wholeSuffix] },
  { id: 'lazy', stage: 'replication', edits: [...withoutDisk, ...lazy, backOffByOne] },
  { id: 'short-timeouts', stage: 'snapshots', edits: timeouts(50, 150, 300) },
  { id: 'long-timeouts', stage: 'snapshots', edits: timeouts(150, 700, 1000) },
  { id: 'no-op', stage: 'persistence', edits: noOp },
  { id: 'read-index', stage: 'snapshots', edits: readIndex },
  { id: 'pre-vote', stage: 'snapshots', edits: preVote },
];
