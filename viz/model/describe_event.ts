/** Formats events and their arguments for tooltips, the inspector and screen readers. */
import type { LaneId } from '../../sim/base/lane.ts';
import { formatShortDuration } from '../../sim/faults/fault.ts';
import { isFalseSync } from '../../sim/trace/facts/files.ts';
import {
  argument,
  argumentNames,
  crashModeNames,
  diskErrorNames,
  Kind,
  kindSchemas,
  logLevelNames,
  processChangeNames,
  roleNames,
  textArguments,
} from '../../sim/trace/kinds.ts';
import { describeLoss, describeStorage } from './describe_log.ts';
import { isEtcdMember } from './lanes.ts';
import { type GapSpan, Role, type RoleSpan, spanAt } from './members.ts';
import { describeMessageRow, isOwn, typeOf } from './messages.ts';
import { parseClientLog, describeClientLog, formatLogLine } from './logs.ts';
import { isSuccessfulGet, fieldsOf, type Operation } from './operations.ts';
import { flagOfEvent } from './flags.ts';
import type { RunModel } from './run_model.ts';
import { eventsOf } from './trace.ts';
import { formatCount, plainName, t, translated, translatedMessage } from './text.ts';

export function laneName(model: RunModel, lane: LaneId): string {
  return model.info.lanes.find((candidate) => candidate.id === lane)?.name ?? t`lane ${lane}`;
}

const at = (kind: string, name: string): number => argument(kind as never, name);

/** Describes an event in one line. */
export function describeTraceEvent(model: RunModel, event: number): string {
  const { trace, messages } = model;
  const lane = laneName(model, trace.lanes[event] as number);
  const row = messages.rowOfEvent[event] as number;
  if (row >= 0) return describeMessageRow(trace, messages, row, (id) => laneName(model, id));
  const arg = (position: number): number => trace.arg(event, position);
  switch (trace.kinds[event]) {
    case Kind.boot:
      return isRestart(model, event) ? t`${lane} starts again` : t`${lane} starts`;
    case Kind.recovered:
      return t`${lane} recovered ${arg(0)} entries from its log${arg(3) > 0 ? t` after its snapshot at ${arg(3)}` : ''}, commit ${arg(1)}${arg(2) > 0 ? t`; ${arg(2)} bytes of torn tail cut off` : ''}`;
    case Kind.crash:
      return t`${lane} crashes (${crashModeNames[arg(3)] ?? t`unknown mode`}): ${arg(0)} unsynced sectors kept, ${arg(1)} lost, ${arg(2)} files torn${trace.text(event, 4) === '' ? '' : `: ${trace.text(event, 4)}`}`;
    case Kind.pause:
      return t`${lane} is paused`;
    case Kind.resume:
      return t`${lane} resumes`;
    case Kind.stopped:
      return isOfEtcd(model, trace.lanes[event] as number)
        ? t`${lane} shuts down cleanly`
        : t`${lane} exits with code 0`;
    case Kind.process: {
      const name = `${lane}/${trace.text(event, 0)}`;
      return {
        started: t`${name} starts`,
        exited: t`${name} exits with code ${arg(2)}`,
        killed: t`${name} is killed`,
        paused: t`${name} is paused`,
        resumed: t`${name} resumes`,
      }[processChangeNames[arg(1)] ?? 'started'];
    }
    case Kind.failed:
      return t`${lane} failed: ${trace.text(event, 0)}`;
    default:
      return (
        describeRaftEvent(model, event, lane) ??
        describeFactEvent(model, event, lane) ??
        describeDiskEvent(model, event, lane) ??
        describeOtherEvent(model, event, lane)
      );
  }
}

function isRestart({ trace }: RunModel, boot: number): boolean {
  return eventsOf(trace, 'boot').some((event) => event < boot && trace.lanes[event] === trace.lanes[boot]);
}

function isOfEtcd({ info }: RunModel, lane: LaneId): boolean {
  const declared = info.lanes[lane];
  return declared !== undefined && isEtcdMember(declared);
}

/** Names the state of a machine that is not running: "paused", "down", "stopped" or "exited with 0". */
export function describeGap(model: RunModel, lane: LaneId, { kind, isClean }: GapSpan): string {
  if (!isClean) return translated(kind);
  return isOfEtcd(model, lane) ? t`stopped` : t`exited with 0`;
}

/** Names a running machine's role, or says "running" if it has none. */
export function describeRole({ role }: Pick<RoleSpan, 'role'>): string {
  return role === Role.none ? t`running` : translated(plainName(roleNames[role] ?? t`role ${role}`));
}

/**
 * Describes a term, such as "term 3". Outside Raft it is an epoch, and '' if the process has published none.
 */
export function describeTerm(model: RunModel, lane: LaneId, term: number): string {
  if (isOfEtcd(model, lane)) return t`term ${term}`;
  if (term === 0) return '';
  return model.info.lanes[lane]?.hasTerms === true ? t`term ${term}` : t`epoch ${term}`;
}

/** Describes a running machine's state, such as "follower of n1 in term 3". */
function describeStatus(
  model: RunModel,
  lane: LaneId,
  status: Pick<RoleSpan, 'role' | 'term' | 'leader'>,
): string {
  const leader =
    status.leader > 0 && status.role !== Role.leader ? t` of ${laneName(model, status.leader)}` : '';
  const term = describeTerm(model, lane, status.term);
  const role = `${describeRole(status)}${leader}`;
  return term === '' ? role : t`${role} in ${term}`;
}

function describeRaftEvent(model: RunModel, event: number, lane: string): string | null {
  const { trace } = model;
  const arg = (position: number): number => trace.arg(event, position);
  switch (trace.kinds[event]) {
    case Kind.role: {
      const status = { role: arg(0), term: arg(1), leader: arg(2) };
      return t`${lane} is ${describeStatus(model, trace.lanes[event] as number, status)}`;
    }
    case Kind.vote:
      return arg(1) === 0
        ? t`${lane} has no vote in term ${arg(0)} yet`
        : t`${lane} votes for ${laneName(model, arg(1))} in term ${arg(0)}`;
    case Kind.append: {
      const last = arg(0) + arg(1) - 1;
      const range = arg(1) === 1 ? t`entry ${arg(0)}` : t`entries ${arg(0)} to ${last}`;
      return t`${lane} appends ${range} of term ${arg(2)} to its log (${arg(3)} bytes)`;
    }
    case Kind.commit:
      return t`${lane} knows that entries up to ${arg(0)} are committed`;
    case Kind.apply:
      return t`${lane} has applied entries up to ${arg(0)}; revision ${arg(1)}`;
    case Kind.snapshotSaved:
      return t`${lane} has a durable snapshot of its state at index ${arg(0)}, term ${arg(1)}`;
    case Kind.snapshotInstalled:
      return t`a snapshot from the leader replaces the state of ${lane}: index ${arg(0)}, term ${arg(1)}, revision ${arg(2)}`;
    default:
      return null;
  }
}

/** Describes the events that sim/trace/facts reads. */
function describeFactEvent(model: RunModel, event: number, lane: string): string | null {
  const { trace } = model;
  const arg = (position: number): number => trace.arg(event, position);
  const entries = (): string =>
    arg(1) === 1 ? t`entry ${arg(0)}` : t`entries ${arg(0)} to ${arg(0) + arg(1) - 1}`;
  const run = (): string => (arg(2) === 0 ? entries() : t`${entries()} of term ${arg(2)}`);
  switch (trace.kinds[event]) {
    case Kind.logLoss:
      return t`${lane} loses ${run()}`;
    case Kind.logGain:
      return t`${lane} now has ${run()}`;
    case Kind.logSynced:
      return arg(1) < 0 || arg(0) === arg(1)
        ? t`${lane} has synced its log up to entry ${arg(0)}`
        : t`${lane} has synced its log up to entry ${arg(0)}, but it is durable up to entry ${arg(1)}`;
    case Kind.logUnreadable:
      return t`${lane} could not start from its disk`;
    case Kind.storeLoaded:
      return t`${lane} has applied entries up to ${arg(0)}; revision ${arg(1)}`;
    case Kind.snapshotWritten:
      return t`${lane} replaces its log with a snapshot at index ${arg(0)}, term ${arg(1)}`;
    case Kind.newCluster:
      return t`a restore replaces the cluster of ${lane}`;
    case Kind.operationEntry:
      return t`entry ${arg(1)} of term ${arg(2)} carries operation ${arg(0)}`;
    case Kind.operationMessage:
      return t`${lane} forwards operation ${arg(0)} to the leader`;
    case Kind.readWait:
      return t`operation ${arg(0)} waits for ReadIndex round ${arg(1)} on ${lane}`;
    case Kind.readMessage:
      return t`${lane} sends a message of ReadIndex round ${arg(0)}`;
    case Kind.readIndex:
      return t`ReadIndex round ${arg(0)} returns index ${arg(1)} to ${lane}`;
    case Kind.memberChange:
      return arg(3) < 0
        ? t`${lane} applies the membership change in entry ${arg(2)}`
        : t`${lane} refuses a membership change: ${trace.text(event, 3)}`;
    default:
      return null;
  }
}

function describeDiskEvent(model: RunModel, event: number, lane: string): string | null {
  const { trace, effects } = model;
  const arg = (position: number): number => trace.arg(event, position);
  const file = (): string => shortPath(trace.text(event, 0));
  switch (trace.kinds[event]) {
    case Kind.write:
      return t`${lane} writes ${arg(2)} bytes to ${file()} at ${arg(1)}: not durable yet`;
    case Kind.syncStart: {
      const done = effects.of(event).find((effect) => trace.kinds[effect] === Kind.syncDone);
      const took = done === undefined ? t`never done` : t`takes ${between(model, event, done)}`;
      return t`${lane} syncs ${file()} (${arg(1)} bytes), ${took}`;
    }
    case Kind.syncDone:
      if (arg(1) === 0 && isFalseSync(trace, event))
        return t`sync of ${file()} reports success on ${lane}, but it is not durable`;
      return arg(1) === 0
        ? t`${file()} is durable on ${lane}`
        : t`sync of ${file()} failed on ${lane}: ${diskErrorNames[arg(1)] ?? t`error`}`;
    case Kind.rename:
      return t`${lane} renames ${file()} to ${shortPath(trace.text(event, 1))}`;
    case Kind.truncate:
      return t`${lane} truncates ${file()} to ${arg(1)} bytes`;
    case Kind.remove:
      return t`${lane} removes ${file()}`;
    case Kind.diskFault:
      return describeDiskFault(lane, trace.text(event, 0), trace.text(event, 1), arg(2), arg(3));
    default:
      return null;
  }
}

function describeDiskFault(lane: string, fault: string, path: string, offset: number, bytes: number): string {
  const place = path === '' ? '' : t` in ${shortPath(path)}`;
  const size = t`${bytes} bytes`;
  const range = bytes === 0 ? '' : offset === 0 ? `, ${size}` : t`, ${size} at ${offset}`;
  return t`disk fault on ${lane}: ${fault}${place}${range}`;
}

function describeOtherEvent(model: RunModel, event: number, lane: string): string {
  const { trace } = model;
  switch (trace.kinds[event]) {
    case Kind.invoke:
    case Kind.return: {
      const id = trace.arg(event, at('invoke', 'operation'));
      return describeOperationById(model, id);
    }
    case Kind.fault:
    case Kind.violation:
    case Kind.sometimes:
    case Kind.note: {
      const noted = trace.kinds[event] === Kind.note ? parseClientLog(trace.text(event, 0)) : null;
      if (noted !== null) return describeClientLog(noted);
      const flag = flagOfEvent(model.flags, event);
      const head = {
        fault: t`fault`,
        repair: t`repair`,
        violation: t`violation`,
        goal: t`reached`,
        note: t`note`,
      };
      if (flag === undefined) return lane;
      const isRequest = flag.kind === 'note' && trace.kinds[event] === Kind.fault;
      return `${isRequest ? t`requested` : head[flag.kind]}: ${flag.description === undefined ? translated(flag.label) : translatedMessage(flag.description)}`;
    }
    case Kind.peerRequest:
      return t`${lane} calls ${laneName(model, trace.arg(event, 0))}: ${trace.text(event, 1)}`;
    case Kind.peerResponse:
      return t`${lane} responds to ${laneName(model, trace.arg(event, 0))}: ${trace.text(event, 1)}`;
    case Kind.watched: {
      const events = t`${trace.arg(event, 2)} events`;
      return t`${lane} receives ${events} on watch ${trace.arg(event, 0)}, up to revision ${trace.arg(event, 1)}`;
    }
    case Kind.log:
      return t`${lane} logs (${logLevelNames[trace.arg(event, 0)] ?? ''}): ${formatLogLine(trace.text(event, 1))}`;
    default:
      return `${lane}: ${translated(plainName(kindSchemas[trace.kinds[event] as number]?.name ?? 'event'))}`;
  }
}

export function describeOperationById(model: RunModel, id: number): string {
  const operation = model.operations.byId(id);
  if (operation === undefined) return t`operation ${id}`;
  const illegal = operation.illegal === null ? '' : t`. Illegal: ${translatedMessage(operation.illegal)}`;
  return `${describeRequestAndResult(model, operation)}${illegal}`;
}

/**
 * Describes an operation's request and result. Unlike `describeOperationById`, it does not mention a
 * violation that the operation caused.
 */
export function describeRequestAndResult(model: RunModel, operation: Operation): string {
  const took = formatShortDuration(operation.endNs - operation.startNs);
  const outcome = isSuccessfulGet(operation) ? ` ${operation.result}` : `: ${translated(operation.result)}`;
  const result = operation.returnEvent < 0 ? t`, no response` : t`${outcome}, after ${took}`;
  const order =
    operation.order > 0 ? t`; number ${operation.order} of ${operation.orderOf} in the linearization` : '';
  return `${laneName(model, operation.lane)}: ${operation.label}${result}${order}`;
}

function between(model: RunModel, a: number, b: number): string {
  return formatShortDuration((model.trace.timesNs[b] as number) - (model.trace.timesNs[a] as number));
}

/** Shortens a path to its last two segments. */
function shortPath(path: string): string {
  return path === '' ? t`its directory` : path.split('/').slice(-2).join('/');
}

/** Describes a member's state at a time, such as "n2 is follower of n1 in term 3 for 1.2 s; log 8 behind". */
export function describeSpan(model: RunModel, lane: LaneId, atNs: number, name: string): string {
  const down = spanAt(model.lives.get(lane)?.gaps ?? [], atNs);
  const losses = (model.losses ?? []).filter(({ event }) => event === down?.event).map(describeLoss);
  return [describeLife(model, lane, atNs, name), ...losses, ...describeStorage(model, lane, atNs)].join('; ');
}

function describeLife(model: RunModel, lane: LaneId, atNs: number, name: string): string {
  const life = model.lives.get(lane);
  const gap = life?.gaps.find((candidate) => candidate.startNs <= atNs && candidate.endNs > atNs);
  if (gap !== undefined)
    return t`${name} is ${describeGap(model, lane, gap)} for ${formatShortDuration(gap.endNs - gap.startNs)}`;
  const span = life && spanAt(life.roles, atNs);
  if (span === undefined) return t`${name} has not started`;
  const lasts = formatShortDuration(span.endNs - span.startNs);
  return (
    t`${name} is ${describeStatus(model, lane, span)} for ${lasts}` + describePartition(model, lane, atNs)
  );
}

function describePartition(model: RunModel, lane: LaneId, atNs: number): string {
  const cut = model.cuts.find((candidate) => candidate.startNs <= atNs && candidate.endNs > atNs);
  return cut?.cutOff.includes(lane) === true ? t`; partition: ${translated(cut.label)}` : '';
}

const lanes = new Set(['from', 'to']);
/** The fields of a fault that hold one or more machine or client numbers. They are displayed as names. */
const endpoints = new Set(['from', 'to', 'member', 'members', 'machine', 'machines']);
const members = new Set(['leader', 'votedFor']);

/**
 * Returns an event's arguments as name and value pairs. Lane ids and enum values are replaced by their names.
 */
export function argumentRows(model: RunModel, event: number): (readonly [string, string])[] {
  const { trace } = model;
  const schema = kindSchemas[trace.kinds[event] as number];
  if (schema === undefined) return [];
  const args: readonly string[] = schema.args;
  // Other messages share the layout of Raft's, but leave Raft's arguments empty.
  const isOwnSend = trace.kinds[event] === Kind.send && isOwn(trace.arg(event, at('send', 'type')));
  return args.flatMap((name, position) => {
    if (isOwnSend && !['to', 'type', 'bytes'].includes(name)) return [];
    if (name === 'revision' && trace.kinds[event] === Kind.return && trace.arg(event, position) === 0)
      return [];
    const lane = trace.lanes[event] as number;
    if (name === 'term' && !isOfEtcd(model, lane) && model.info.lanes[lane]?.hasTerms !== true)
      return trace.arg(event, position) === 0
        ? []
        : [[t`epoch`, String(trace.arg(event, position))] as const];
    const text = (): string => trace.text(event, position);
    const fields = name === 'text' && text().startsWith('{') ? Object.entries(fieldsOf(text())) : [];
    if (fields.length > 0)
      return fields
        .filter(([field]) => field !== 'kind' || !args.includes('operationKind'))
        .map(([field, value]) => [plainName(field), fieldText(model, field, value)] as const);
    return [[plainName(name), valueText(model, name, trace.arg(event, position), text)] as const];
  });
}

/** Avoids `toLocaleString` for integers, because it would take most of a search's time. */
function formatNumber(value: number): string {
  return Number.isSafeInteger(value) ? formatCount(value) : value.toLocaleString('en-US');
}

function fieldText(model: RunModel, field: string, value: unknown): string {
  const ends = [value].flat();
  if (endpoints.has(field) && ends.every((end) => typeof end === 'number'))
    return ends.map((end) => laneName(model, end)).join(' ');
  if (typeof value === 'number') return formatNumber(value);
  return typeof value === 'string' ? value : JSON.stringify(value);
}

function valueText(model: RunModel, name: string, value: number, text: () => string): string {
  if (textArguments.has(name)) return text() === '' ? t`none` : text();
  if (name === 'type') return typeOf(value, model.messages.ownTypes).name;
  if (lanes.has(name)) return laneName(model, value);
  if (members.has(name)) return value === 0 ? t`none` : laneName(model, value);
  if (name === 'reject') return value === 1 ? t`yes` : t`no`;
  return argumentNames[name]?.[value] ?? formatNumber(value);
}
