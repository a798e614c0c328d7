import { compareNumbers } from '../../../core/base/bytes.ts';
import type { NodeId } from '../../../core/base/ids.ts';
import {
  jointCommittedIndex,
  jointIds,
  jointVoteResult,
  type JointVoters,
} from '../../../core/raft/quorum.ts';
import { type Argument, argumentOf, type TranscriptCase } from './datadriven.ts';

/** Returns the voter ids in the order written, including duplicates. */
function idsOf(argument: Argument | undefined): NodeId[] {
  const words = (argument?.values ?? []).filter((value) => value !== 'zero');
  return words.map((word) => Number(word) as NodeId);
}

/**
 * Pairs the values of an `idx` or `votes` argument with the voters, in the order in which the transcript
 * lists the voters. A voter that is listed twice gets one value.
 */
function assign<T>(
  written: readonly NodeId[],
  values: readonly string[],
  parse: (text: string) => T,
): Map<NodeId, T> {
  const order = [...new Set(written)];
  if (order.length !== values.length) {
    throw new Error(`error: mismatched input for voters ${order.join(' ')}: ${values.join(' ')}`);
  }
  const out = new Map<NodeId, T>();
  order.forEach((id, position) => {
    const text = values[position] as string;
    if (text !== '_') out.set(id, parse(text));
  });
  return out;
}

function sortedSet(ids: readonly NodeId[]): NodeId[] {
  return [...new Set(ids)].sort((a, b) => a - b);
}

export function isQuorumCommand(name: string): boolean {
  return name === 'committed' || name === 'vote';
}

export function runQuorum(one: TranscriptCase): string {
  const written = [...idsOf(argumentOf(one.args, 'cfg')), ...idsOf(argumentOf(one.args, 'cfgj'))];
  const joint: JointVoters = {
    voters: sortedSet(idsOf(argumentOf(one.args, 'cfg'))),
    outgoing: sortedSet(idsOf(argumentOf(one.args, 'cfgj'))),
  };
  if (one.command === 'vote') {
    const votes = assign(written, argumentOf(one.args, 'votes')?.values ?? [], (text) => text === 'y');
    return describeVoteResult(jointVoteResult(joint, votes));
  }
  const values = argumentOf(one.args, 'idx')?.values ?? [];
  const acked = assign(written, values, (text) => ({ match: Number(text) }));
  const isJoint = argumentOf(one.args, 'cfgj') !== undefined;
  const text = describeCommitted(isJoint ? jointIds(joint) : joint.voters, acked);
  return `${text}${describeIndex(jointCommittedIndex(joint, acked))}\n`;
}

interface Row {
  readonly id: NodeId;
  readonly index: number;
  readonly known: boolean;
}

/** Draws one row per voter. A bar's length is the number of voters with a lower match index. */
function describeCommitted(
  voters: readonly NodeId[],
  acked: ReadonlyMap<NodeId, { readonly match: number }>,
): string {
  const count = voters.length;
  if (count === 0) return '<empty majority quorum>';
  const rows = [...voters].sort(compareNumbers).map((id): Row => {
    const match = acked.get(id)?.match;
    return { id, index: match ?? 0, known: match !== undefined };
  });
  let out = `${' '.repeat(count)}    idx\n`;
  for (const row of rows) {
    const behind = rows.filter((other) => other.index < row.index).length;
    const bar = row.known ? `${'x'.repeat(behind)}>${' '.repeat(count - behind)}` : `?${' '.repeat(count)}`;
    out += `${bar} ${String(row.index).padStart(5)}    (id=${row.id})\n`;
  }
  return out;
}

/** Formats a committed index. An empty set of voters gives infinity. */
function describeIndex(index: number): string {
  return index === Infinity ? '∞' : String(index);
}

const resultNames = { pending: 'VotePending', lost: 'VoteLost', won: 'VoteWon' } as const;

function describeVoteResult(result: keyof typeof resultNames): string {
  return resultNames[result];
}
