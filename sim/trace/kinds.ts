/**
 * The event kinds of a trace. A kind's number and its argument names are part of the file format. Append new
 * kinds and arguments at the end, and never reorder them. Any change needs a new version of the trace.
 *
 * Explanations follow the causes of events, so record each event where it happens, and give it its cause:
 *
 *     a delivery                                   its send
 *     what a process does as it handles an input   that input
 *     a program's timer                            the cause of the code that set it
 *
 * A member can learn of a commit before its own append or sync, because the others may form the quorum.
 * Upstream etcd is observed from outside, so its `commit` appears only when a message reveals it.
 */
import type { CrashMode } from '../world/disk/faults.ts';
import type { DropReason } from '../world/network.ts';

interface KindSchema {
  readonly name: string;
  /**
   * Names of the integer arguments, in file order. `text` is an index into the trace's string table, -1 for
   * none.
   */
  readonly args: readonly string[];
  /**
   * The kind of event that this event's `cause` refers to. An event whose cause is a `subject` is no step of
   * its own: it states a fact about that event, which holds from that event on.
   */
  readonly cause: 'none' | 'input' | 'send' | 'start' | 'invoke' | 'subject';
}

const schema = <const Name extends string, const Args extends readonly string[]>(
  name: Name,
  cause: KindSchema['cause'],
  args: Args,
) => ({ name, cause, args });

export const kindSchemas = [
  // Process lifecycle. `incarnation` counts the machine's starts. A crash's `text` lists how many unsynced
  // sectors of each file were kept and lost.
  schema('boot', 'none', ['incarnation']),
  schema('recovered', 'input', ['entries', 'commit', 'cutBytes', 'snapshot']),
  schema('crash', 'input', ['keptSectors', 'droppedSectors', 'tornFiles', 'mode', 'text']),
  schema('pause', 'input', []),
  schema('resume', 'input', []),
  schema('failed', 'input', ['text']),
  // A member's Raft state, recorded on its lane when the state changes. `role` is an index into `roleNames`.
  schema('role', 'input', ['role', 'term', 'leader']),
  schema('vote', 'input', ['term', 'votedFor']),
  // The entries have one term, and replace any from `firstIndex` on.
  schema('append', 'input', ['firstIndex', 'count', 'term', 'bytes']),
  schema('commit', 'input', ['index', 'term']),
  schema('apply', 'input', ['index', 'revision']),
  // Raft messages. `type` is etcd's raftpb number; `send` is on the sender's lane, the others on the
  // receiver's.
  schema('send', 'input', [
    'to',
    'type',
    'term',
    'logTerm',
    'index',
    'commit',
    'entries',
    'reject',
    'hint',
    'bytes',
  ]),
  schema('deliver', 'send', ['from', 'type']),
  schema('drop', 'send', ['from', 'type', 'reason']),
  schema('duplicate', 'send', ['from', 'type']),
  // Client requests and responses on the network, by operation id.
  schema('requestSend', 'invoke', ['to', 'operation']),
  schema('requestDeliver', 'send', ['from', 'operation']),
  schema('responseSend', 'input', ['to', 'operation']),
  schema('responseDeliver', 'send', ['from', 'operation']),
  schema('requestDrop', 'send', ['from', 'operation', 'reason']),
  // Disk operations. `file` is an index into the string table. The data that a `syncStart` covers is durable
  // from its `syncDone` on.
  schema('write', 'input', ['file', 'offset', 'bytes']),
  schema('syncStart', 'input', ['file', 'bytes']),
  schema('syncDone', 'start', ['file', 'error']),
  schema('rename', 'input', ['file', 'toFile']),
  schema('truncate', 'input', ['file', 'size']),
  schema('remove', 'input', ['file']),
  schema('diskFault', 'input', ['text', 'file', 'offset', 'bytes']),
  // Client operations on the client's lane. `status` is an index into `statusNames`; `text` is JSON.
  schema('invoke', 'none', ['operation', 'process', 'operationKind', 'text']),
  schema('return', 'invoke', ['operation', 'status', 'revision', 'text']),
  // Events on lane 0, which belongs to the simulation as a whole. `text` holds a fault's JSON, a reached
  // goal, a violated property's id, or a script's note.
  schema('fault', 'none', ['text']),
  schema('sometimes', 'none', ['text']),
  schema('violation', 'input', ['text']),
  schema('note', 'none', ['text']),
  // A log line. `level` is an index into `logLevelNames`.
  schema('log', 'input', ['level', 'text']),
  // The member's own snapshot has become durable, or a snapshot from the leader has replaced its state.
  schema('snapshotSaved', 'input', ['index', 'term']),
  schema('snapshotInstalled', 'input', ['index', 'term', 'revision']),
  // Peer RPCs other than raft messages, on the sender's lane. `text` describes the call.
  schema('peerRequest', 'input', ['to', 'text']),
  schema('peerResponse', 'input', ['to', 'text']),
  // What a watch received, on the client's lane: the header's `revision`, the event `count`, and JSON in
  // `text`.
  schema('watched', 'none', ['watch', 'revision', 'count', 'text']),
  // The process exited cleanly, for example after SIGTERM. No disk writes were lost.
  schema('stopped', 'input', []),
  // One of a machine's several processes changed. `text` is its name, `change` is an index into
  // `processChangeNames`, and `code` is an exit code.
  schema('process', 'input', ['text', 'change', 'code']),
  // The remaining kinds are new in version 5. Only the built-in etcd records them, and facts/ reads them.
  // A run of entries with one term leaves a member's log, or enters it without an `append`. `by` is an index
  // into `logChangeNames`. The `term` is 0 if no member has ever had the entries outside a snapshot.
  schema('logLoss', 'subject', ['firstIndex', 'count', 'term', 'by']),
  schema('logGain', 'subject', ['firstIndex', 'count', 'term', 'by']),
  // The last index that a successful fsync has covered, and the last that would survive a power loss.
  // `durable` is -1 if damage to the WAL has made it unknown.
  schema('logSynced', 'subject', ['synced', 'durable']),
  // A member that is down could not read its log if it started now.
  schema('logUnreadable', 'subject', []),
  // The last entry whose effects a starting member found in its backend, and its store's revision.
  schema('storeLoaded', 'subject', ['index', 'revision']),
  // The member writes the WAL record of a snapshot from the leader, which replaces its log.
  schema('snapshotWritten', 'input', ['index', 'term']),
  // A restore has replaced the member's cluster. Terms and indexes may repeat from here on.
  schema('newCluster', 'none', []),
  // The log entry that carries an operation. Its subject is the first `append` of that entry.
  schema('operationEntry', 'subject', ['operation', 'index', 'term']),
  // Its subject is the `send` of a MsgProp that forwards the operation.
  schema('operationMessage', 'subject', ['operation']),
  // An operation joins a ReadIndex round, a `send` serves that round, and the round returns its index.
  schema('readWait', 'input', ['operation', 'round']),
  schema('readMessage', 'subject', ['round']),
  schema('readIndex', 'input', ['round', 'index']),
  // A member applies or refuses a membership change. `action` is an index into `memberActionNames`, and
  // `text` is the error of a refusal. `index` is -1 if the change never entered the log, and `member` is -1
  // if the request names an unknown id.
  schema('memberChange', 'input', ['action', 'member', 'index', 'text']),
] as const;

/**
 * The causes of a `logLoss` or `logGain`. A `wipe` replaces the disk. At a `start`, a member finds another
 * log than it had.
 */
export const logChangeNames = ['crash', 'append', 'snapshot', 'wipe', 'start'] as const;
export type LogChangeName = (typeof logChangeNames)[number];

export const memberActionNames = ['add', 'addLearner', 'promote', 'update', 'remove'] as const;
export type MemberActionName = (typeof memberActionNames)[number];

export const processChangeNames = ['started', 'exited', 'killed', 'paused', 'resumed'] as const;

/** One element of `events` in the JSON of a `watched` event. A delete has no `value`. */
export interface WatchedChange {
  readonly type: 'put' | 'delete';
  readonly key: string;
  readonly value?: string;
  readonly revision: number;
}

export type KindName = (typeof kindSchemas)[number]['name'];

/** Kind numbers by name: `Kind.send`. */
export const Kind = Object.freeze(
  Object.fromEntries(kindSchemas.map((kind, number) => [kind.name, number])),
) as Readonly<Record<KindName, number>>;

export const arityOfKind = Uint8Array.from(kindSchemas, (kind) => kind.args.length);

/**
 * Returns the position of a named argument: `argument('send', 'term')`. Throws RangeError if there is none.
 */
export function argument(kind: KindName, name: string): number {
  const found = kindSchemas.find((candidate) => candidate.name === kind);
  const position = (found?.args as readonly string[] | undefined)?.indexOf(name) ?? -1;
  if (position < 0) throw new RangeError(`trace kind ${kind} has no argument ${name}`);
  return position;
}

export const roleNames = ['follower', 'preCandidate', 'candidate', 'leader', 'learner'] as const;
export type RoleName = (typeof roleNames)[number];

export const dropReasons = [
  'loss',
  'partition',
  'targetDown',
  'queueFull',
  'corrupt',
  'restarted',
  'reset',
  'blackhole',
  'stall',
  'forgotten',
  'senderDown',
  'closed',
] as const satisfies readonly DropReason[];

export const statusNames = ['ok', 'fail', 'unknown'] as const;

export const operationKindNames = ['put', 'get', 'delete', 'compareAndSwap', 'other'] as const;

export const crashModeNames = ['keep', 'drop', 'tear', 'random'] as const satisfies readonly CrashMode[];

/** The possible results of a sync. A `syncDone` event's `error` is an index into this list. */
export const diskErrorNames = ['none', 'EIO', 'ENOSPC', 'ENOENT', 'EROFS'] as const;

export const logLevelNames = ['debug', 'info', 'warning', 'error'] as const;

/** Arguments that are indexes into the trace's string table. */
export const textArguments: ReadonlySet<string> = new Set(['text', 'file', 'toFile']);

/** Enum arguments, with the name of each value. The names of `type` are in core/raft/message_names.ts. */
export const argumentNames: Readonly<Record<string, readonly string[]>> = {
  role: roleNames,
  reason: dropReasons,
  status: statusNames,
  operationKind: operationKindNames,
  mode: crashModeNames,
  level: logLevelNames,
  error: diskErrorNames,
  by: logChangeNames,
  action: memberActionNames,
};

/** The range of message type numbers that services and programs can name themselves. */
export const customMessageTypes = { first: 64, count: 128 } as const;

/** For each kind, the positions of its string arguments. */
export const textPositions = kindSchemas.map((kind) =>
  kind.args.flatMap((name: string, position: number) => (textArguments.has(name) ? [position] : [])),
);
