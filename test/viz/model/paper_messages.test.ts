import { expect, it } from 'vitest';
import { messageTypeNames } from '../../../core/raft/message_names.ts';
import { customMessageTypes } from '../../../sim/trace/kinds.ts';
import { paperMessage } from '../../../viz/model/paper_messages.ts';
import { TraceBuilder } from '../trace_builder.ts';

function described(type: number, fields: Record<string, number> = {}): string | undefined {
  const builder = new TraceBuilder();
  const send = builder.at(1, 1, 'send', { to: 2, type, term: 5, ...fields });
  const message = paperMessage(builder.trace, send, (lane) => `n${lane}`);
  return (
    message && `${message.name}: ${message.fields.map(({ name, value }) => `${name}=${value}`).join(' ')}`
  );
}

it.for([
  [
    'MsgApp',
    { index: 7, logTerm: 4, entries: 3, commit: 6 },
    'AppendEntries (MsgApp): term=5 leaderId=n1 prevLogIndex=7 prevLogTerm=4 entries=8–10 leaderCommit=6',
  ],
  ['MsgAppResp', { index: 10 }, 'AppendEntries response (MsgAppResp): term=5 success=true index=10'],
  ['MsgAppResp', {}, 'AppendEntries response (MsgAppResp): term=5'],
  [
    'MsgAppResp',
    { index: 7, reject: 1, hint: 4, logTerm: 2 },
    'AppendEntries response (MsgAppResp): term=5 success=false index=7 rejectHint=4 logTerm=2',
  ],
  [
    'MsgVote',
    { index: 7, logTerm: 4 },
    'RequestVote (MsgVote): term=5 candidateId=n1 lastLogIndex=7 lastLogTerm=4',
  ],
  ['MsgVoteResp', { reject: 1 }, 'RequestVote response (MsgVoteResp): term=5 voteGranted=false'],
  ['MsgHeartbeat', { commit: 6 }, 'AppendEntries (MsgHeartbeat): term=5 leaderId=n1 leaderCommit=6'],
  ['MsgProp', { entries: 1 }, 'MsgProp: entries=1'],
] as const)('%s has the names and fields of the paper: %o', ([type, fields, expected]) => {
  expect(described(messageTypeNames.indexOf(type), fields)).toBe(expected);
});

it('does not describe a program’s own message', () => {
  expect(described(customMessageTypes.first)).toBeUndefined();
});
