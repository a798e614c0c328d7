/** Formats a node's messages, entries and states exactly as etcd's Raft test transcripts do. */
import { type NodeId, noNode } from '../../../core/base/ids.ts';
import {
  type ConfState,
  type Entry,
  EntryType,
  type HardState,
  isEmptySnapshot,
  quoteBytes,
  type Snapshot,
} from '../../../core/raft/entry.ts';
import { asV2, type ConfChangeSingle } from '../../../core/raft/membership.ts';
import {
  localAppendThread,
  localApplyThread,
  type Message,
  messageCommit,
  messageEntries,
  messageIndex,
  messageLogTerm,
  messageReject,
  messageRejectHint,
  messageResponses,
  messageSnapshot,
  messageTypeName,
  messageVote,
} from '../../../core/raft/message.ts';
import type { ReadState, RoleName } from '../../../core/raft/raft.ts';
import type { Ready, SoftState } from '../../../core/raft/ready.ts';
import { confChangeOf } from '../../../core/raft/wire.ts';

const roleNames: Readonly<Record<RoleName, string>> = {
  follower: 'StateFollower',
  preCandidate: 'StatePreCandidate',
  candidate: 'StateCandidate',
  leader: 'StateLeader',
};

export function describeRole(role: RoleName): string {
  return roleNames[role];
}

function describeSoftState(state: SoftState): string {
  return `Lead:${state.leader} State:${describeRole(state.role)}`;
}

function describeHardState(state: HardState): string {
  const vote = state.vote === noNode ? '' : ` Vote:${state.vote}`;
  return `Term:${state.term}${vote} Commit:${state.commit}`;
}

function describeIds(ids: readonly NodeId[]): string {
  return `[${ids.join(' ')}]`;
}

function describeConfState(state: ConfState): string {
  return [
    `Voters:${describeIds(state.voters)}`,
    `VotersOutgoing:${describeIds(state.votersOutgoing)}`,
    `Learners:${describeIds(state.learners)}`,
    `LearnersNext:${describeIds(state.learnersNext)}`,
    `AutoLeave:${state.autoLeave}`,
  ].join(' ');
}

function describeSnapshot({ metadata }: Snapshot): string {
  const { index, term, confState } = metadata;
  return `Index:${index} Term:${term} ConfState:${describeConfState(confState)}`;
}

const entryTypeNames = ['EntryNormal', 'EntryConfChange', 'EntryConfChangeV2'] as const;

function describeEntry(entry: Entry): string {
  const content =
    entry.type === EntryType.normal
      ? quoteBytes(entry.data)
      : confChangesToString(asV2(confChangeOf(entry)).changes);
  const name = `${entry.term}/${entry.index} ${entryTypeNames[entry.type]}`;
  return content === '' ? name : `${name} ${content}`;
}

const letters = ['v', 'r', 'u', 'l'] as const;

/**
 * Formats conf changes in etcd's short notation: `v1` adds node 1 as a voter, `l2` adds node 2 as a learner,
 * `r3` removes node 3, and `u4` updates node 4.
 */
export function confChangesToString(changes: readonly ConfChangeSingle[]): string {
  return changes.map((change) => `${letters[change.type]}${change.nodeId}`).join(' ');
}

/** Formats each entry on its own line, with a trailing newline. */
export function describeEntries(entries: readonly Entry[]): string {
  return entries.map((entry) => `${describeEntry(entry)}\n`).join('');
}

function describeTarget(id: NodeId): string {
  if (id === noNode) return 'None';
  if (id === localAppendThread) return 'AppendThread';
  if (id === localApplyThread) return 'ApplyThread';
  return id.toString(16);
}

/** Formats a Raft message. The result may have several lines, each prefixed with `indent`. */
export function describeMessage(message: Message, indent = ''): string {
  const { from, to, type, term } = message;
  let out = `${indent}${describeTarget(from)}->${describeTarget(to)} ${messageTypeName(type)}`;
  out += ` Term:${term} Log:${messageLogTerm(message)}/${messageIndex(message)}`;
  if (messageReject(message)) out += ` Rejected (Hint: ${messageRejectHint(message)})`;
  const commit = messageCommit(message);
  if (commit !== 0) out += ` Commit:${commit}`;
  const vote = messageVote(message);
  if (vote !== noNode) out += ` Vote:${vote}`;
  const entries = messageEntries(message);
  const first = entries[0];
  if (first !== undefined && entries.length === 1) {
    out += ` Entries:[${describeEntry(first)}]`;
  } else if (entries.length > 1) {
    out += ' Entries:[';
    for (const entry of entries) out += `\n${indent}  ${describeEntry(entry)}`;
    out += `\n${indent}]`;
  }
  const snapshot = messageSnapshot(message);
  if (snapshot !== null && !isEmptySnapshot(snapshot)) {
    out += `\n${indent}  Snapshot: ${describeSnapshot(snapshot)}`;
  }
  const responses = messageResponses(message);
  if (responses.length > 0) {
    out += ' Responses:[';
    for (const response of responses) out += `\n${describeMessage(response, `${indent}  `)}`;
    out += `\n${indent}]`;
  }
  return out;
}

function describeReadState(state: ReadState): string {
  const bytes = Array.from(state.context, (character) => character.charCodeAt(0));
  return `{${state.index} [${bytes.join(' ')}]}`;
}

/** Formats a Ready. As in etcd, all messages are in one list, with `messagesAfterAppend` last. */
export function describeReady(ready: Ready): string {
  let out = '';
  if (ready.softState !== null) out += `${describeSoftState(ready.softState)}\n`;
  if (ready.hardState !== null) out += `HardState ${describeHardState(ready.hardState)}\n`;
  if (ready.readStates.length > 0) {
    out += `ReadStates [${ready.readStates.map(describeReadState).join(' ')}]\n`;
  }
  if (ready.entries.length > 0) out += `Entries:\n${describeEntries(ready.entries)}`;
  if (ready.snapshot !== null) out += `Snapshot ${describeSnapshot(ready.snapshot)}\n`;
  if (ready.committedEntries.length > 0) {
    out += `CommittedEntries:\n${describeEntries(ready.committedEntries)}`;
  }
  const messages = [...ready.messages, ...ready.messagesAfterAppend];
  if (messages.length > 0) {
    out += `Messages:\n${messages.map((message) => `${describeMessage(message)}\n`).join('')}`;
  }
  return out === '' ? '<empty Ready>' : `Ready MustSync=${ready.mustSync}:\n${out}`;
}
