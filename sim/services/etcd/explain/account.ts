/** Collects the steps and figures of an explanation, and keeps as many as fit one screen. */
import { type ByteString, printable, toText } from '../../../../core/base/bytes.ts';
import type { Entry } from '../../../../core/raft/entry.ts';
import { msg, type StructuredMessage, verbatim } from '../../../base/message.ts';
import type { ServiceAccount, ServiceStep } from '../../../run/scenario/service.ts';
import type { Figure } from '../../../trace/figure.ts';
import { messageTypeNames } from '../../../../core/raft/message_names.ts';
import type { ClientRequest } from '../../../../core/api/rpcs.ts';
import { operationLabel } from '../../../trace/operation_label.ts';
import { commandOf } from '../builtin/member/member_view.ts';
import { commandText } from '../checkers/history/call_format.ts';
import { isCheckedRequest, type Pair } from '../checkers/history/etcd_history.ts';
import { type Place, requestOf } from '../state/journal.ts';
import type { Past, RaftMessage } from './past.ts';

/** How much a step matters. Steps of the lowest rank are the first to be left out. */
export const Rank = {
  /** The step breaks a rule by itself, as does an acknowledgement of an entry that is not synced. */
  flaw: 4,
  /** The step changes the object's life in a way that the violation needs. */
  pivot: 3,
  /** A regular stage of its life. */
  stage: 2,
  context: 1,
} as const;
export type Rank = (typeof Rank)[keyof typeof Rank];

/** With the faults and the violation, this many rows fit one screen. */
const rowsMax = 11;
const figuresMax = 2;

/** The explanation so far. Of two labels for the same moment, it keeps the one of higher rank. */
export class Account {
  readonly past: Past;
  readonly figures: Figure[] = [];
  private readonly steps = new Map<number, ServiceStep & { readonly rank: Rank }>();
  private readonly operations = new Set<number>();

  constructor(past: Past) {
    this.past = past;
  }

  /** Whether a pivotal step in the life of some object has been found. */
  get hasPivot(): boolean {
    return [...this.steps.values()].some(({ rank }) => rank >= Rank.pivot);
  }

  /** Adds a step at a journal record or a trace event. Does nothing for undefined and for -1. */
  add(at: Place | number | undefined, rank: Rank, label: StructuredMessage, isMessage = false): void {
    if (at === undefined || at === -1) return;
    const { lane, atNs, order } = typeof at === 'number' ? this.past.placeOf(at) : at;
    if ((this.steps.get(order)?.rank ?? 0) < rank)
      this.steps.set(order, { lane, atNs, order, label, isMessage, isFlaw: rank === Rank.flaw, rank });
  }

  /** Adds the arrow of a Raft message, by its `send` event. A TCP segment of upstream gets none. */
  addMessage(send: number | undefined, rank: Rank, label = (text: string) => verbatim(text)): void {
    if (send === undefined || send < 0) return;
    const message = this.past.messageOf(send);
    if (messageTypeNames.includes(message.type)) this.add(send, rank, label(describeMessage(message)), true);
  }

  /** Adds the arrows of a client's operation. */
  addOperation(operation: number | undefined): void {
    if (operation !== undefined && operation > 0) this.operations.add(operation);
  }

  /** Adds the operation that a member proposed as the entry at `index`, if it was acknowledged. */
  addOperationOf(index: number, upTo = this.past.end): void {
    this.addOperation(
      this.past.records('response').findLast((each) => each.index === index && each.order < upTo)?.operation,
    );
  }

  /** Returns the account, with up to `operationsMax` operations besides those that the violation cites. */
  finish(firings: ServiceAccount['firings'], operationsMax = 3): ServiceAccount {
    const cited = this.past.violation.operations.slice(0, 5);
    const operations = [...this.operations].filter((each) => !cited.includes(each)).slice(0, operationsMax);
    // An operation is higher than other rows, and its response may need a row of its own.
    const room = Math.max(6, rowsMax - Math.floor(1.3 * (cited.length + operations.length)));
    const ranked = [...this.steps.values()]
      .filter(({ order }) => !firings.some(({ event }) => event === order))
      .sort((a, b) => b.rank - a.rank);
    return { steps: ranked.slice(0, room), operations, firings, figures: this.figures.slice(0, figuresMax) };
  }
}

// --- Descriptions

const shorten = (text: string, length: number): string =>
  printable(text.length <= length ? text : `${text.slice(0, length - 1)}\u2026`);

/** Formats a key or a value. */
export const textOf = (bytes: ByteString): string => shorten(toText(bytes.slice(0, 80) as ByteString), 20);

/** Formats a request without its passwords: `put x = 1`. */
function describeRequest(request: ClientRequest): string {
  if (request.kind === 'put' && (request.put.value?.length ?? 0) > 20)
    return `put ${textOf(request.put.key)} (${request.put.value?.length} bytes)`;
  if (isCheckedRequest(request)) return shorten(operationLabel(commandText(request)), 60);
  if (request.kind === 'user_grant_role')
    return `grant role ${textOf(request.user_grant_role.role)} to ${textOf(request.user_grant_role.user)}`;
  if (request.kind !== 'role_grant_permission') return request.kind.replaceAll('_', ' ');
  const { name, perm } = request.role_grant_permission;
  const keys = perm ? `${perm.permType} on ${describeKeys(perm.key, perm.range_end)}` : 'nothing';
  return `grant ${keys} to role ${textOf(name)}`;
}

/** Formats the `key` and `range_end` of a request: `a`, `a..c`, or `a..` for all keys from a on. */
export function describeKeys(key: ByteString, end: ByteString | undefined): string {
  if (end === undefined || end === '') return textOf(key);
  return `${textOf(key)}..${end === '\0' ? ' (no end)' : textOf(end)}`;
}

/** Formats the contents of an entry: `put x = 1`, `add n4`, `no-op`. */
function describeEntry({ journal: { ids } }: Past, entry: Entry): string {
  const request = requestOf(entry);
  if (request === undefined) return ids === undefined ? '' : (commandOf(entry, { ids }).command ?? '');
  if (request.kind === 'lease_grant')
    return `grant lease ${request.lease_grant.ID} for ${request.lease_grant.TTL} s`;
  return describeRequest(request as ClientRequest);
}

/** Formats the changes of one revision, in their order: `put a = 1, delete b`. */
export function describeChanges(changes: readonly { tombstone: boolean; kv: Pair }[]): string {
  const texts = changes.map(({ tombstone, kv }) =>
    tombstone ? `delete ${textOf(kv.key)}` : `put ${textOf(kv.key)} = ${textOf(kv.value)}`,
  );
  return texts.slice(0, 3).join(', ') + (texts.length > 3 ? ', \u2026' : '');
}

/** Names an entry with its contents, as far as they are known. */
export function nameEntry(past: Past, index: number, entry: Entry | undefined): StructuredMessage {
  return entry === undefined
    ? msg('etcd-step/entry', 'entry {index}', { index })
    : msg('etcd-step/entry-with', 'entry {index} ({command})', {
        index,
        command: describeEntry(past, entry),
      });
}

/** Formats a Raft message: `MsgHeartbeat (term 2, commit 7)`. */
export function describeMessage({
  type,
  term,
  logTerm,
  index,
  commit,
  entries,
  isRejection,
}: Omit<RaftMessage, keyof Place>): string {
  const fields = {
    MsgApp: `${entries === 0 ? 'no entries' : `entries ${index + 1} to ${index + entries}`}, commit ${commit}`,
    MsgAppResp: `${isRejection ? 'rejects' : 'has'} entry ${index}`,
    MsgHeartbeat: `commit ${commit}`,
    MsgVote: `last entry ${index} of term ${logTerm}`,
    MsgPreVote: `last entry ${index} of term ${logTerm}`,
    MsgVoteResp: isRejection ? 'rejected' : 'granted',
    MsgPreVoteResp: isRejection ? 'rejected' : 'granted',
    MsgReadIndexResp: `read index ${index}`,
    MsgSnap: index > 0 ? `entry ${index}` : '',
  }[type as string];
  const parts = [term > 0 ? `term ${term}` : '', fields ?? ''].filter((part) => part !== '');
  return parts.length === 0 ? type : `${type} (${parts.join(', ')})`;
}
