/**
 * The status that a process publishes. A callback program calls `machine.show`, and any other program logs
 * the same fields:
 *
 *     console.log('consensus-state', { role: 'leader', term: 3 });
 *     slog.Info("consensus-state", "role", "leader", "term", 3)
 *
 * The role goes to the timeline and to the nemesis. With a `term`, the status also goes to the consensus
 * checks of the machine's group (sim/checkers/consensus).
 */
import { describeValue, UsageError } from '../../base/input.ts';
import { isEntry, type LogEntry } from '../../checkers/consensus/published_log.ts';
import { dataText } from '../../checkers/linearizability/model.ts';
import { roleNames } from '../../trace/kinds.ts';
import { parseLogLine } from '../../trace/log_formats.ts';
import type { BoundaryKind } from '../../world/boundaries.ts';
import { GroupConsensus } from '../world/consensus.ts';
import type { World } from '../world/world.ts';
import { ProgramError } from './datagrams.ts';

/**
 * A process's state in its cluster. The fields from `term` on turn on the consensus checks, each as far as
 * the fields allow. Publish a change before any message that depends on it can arrive, and after a restart,
 * only once the state has been read from the disk.
 */
export interface NodeStatus {
  /** `leader` is the node that serves writes. */
  readonly role: 'follower' | 'preCandidate' | 'candidate' | 'leader' | 'learner';
  /** A number that grows with each change of leader, and that no check reads (default: `term`). */
  readonly epoch?: number;
  /** The node that it follows, or 0. */
  readonly leader?: number;
  /** Any other state, such as `3 keys locked`. It is logged whenever it changes. */
  readonly description?: string;
  /** Its current term, which has at most one leader. The fields below need it. */
  readonly term?: number;
  /** The node that it has voted for in `term`. Null or 0 means none. */
  readonly vote?: number | null;
  /** Its log from `firstIndex` to the end, synced or not. The entries before that count as unchanged. */
  readonly log?: readonly LogEntry[];
  /** The index of `log[0]` (default: `snapshotIndex` + 1). An entry with the index 0 is ignored. */
  readonly firstIndex?: number;
  /** The index of the last entry that its snapshot covers (default 0). */
  readonly snapshotIndex?: number;
  /** The index of the last entry that it knows to be committed. It needs a `log`. */
  readonly commitIndex?: number;
}

/** The process that publishes a status. */
interface Publisher {
  readonly world: World;
  readonly machine: { readonly number: number; readonly cause: number };
  readonly name: string;
  readonly status: NodeStatus;
  onEnd(callback: () => void): void;
}

const numberFields = ['term', 'firstIndex', 'snapshotIndex', 'commitIndex'] as const;
const consensusFields = ['vote', 'log', ...numberFields] as const;
const fieldNames: ReadonlySet<string> = new Set([
  'role',
  'epoch',
  'leader',
  'description',
  ...consensusFields,
]);

/** Returns what is wrong with a status, or null. It runs after every event, so it does not use a schema. */
function findProblem(status: NodeStatus): string | null {
  const expected = (field: keyof NodeStatus, what: string): string =>
    `expected \`${field}\` in a status to be ${what}, got ${describeValue(status[field])}`;
  if (typeof status !== 'object' || status === null)
    return `expected a status such as { role: 'leader' }, got ${describeValue(status)}`;
  if (!roleNames.includes(status.role))
    return `expected the role in a status to be one of ${roleNames.join(', ')}, got ${String(status.role as unknown)}`;
  for (const name in status)
    if (!fieldNames.has(name)) return `a status has no field \`${name}\`: use ${[...fieldNames].join(', ')}`;
  for (const field of numberFields) {
    const value = status[field];
    if (value !== undefined && !(Number.isInteger(value) && value >= 0 && value < 2 ** 31))
      return expected(field, 'a whole number from 0 on, and below 2^31');
  }
  if (status.log !== undefined && !Array.isArray(status.log)) return expected('log', 'an array');
  const orphan = status.term === undefined && consensusFields.find((field) => status[field] !== undefined);
  return orphan ? `a status with \`${orphan}\` also needs \`term\`` : null;
}

/** Throws ProgramError if a status is invalid. */
export function checkStatus(status: NodeStatus): void {
  const problem = findProblem(status);
  if (problem !== null) throw new ProgramError(problem);
}

const describeBadEntry = (entry: unknown): string =>
  `expected each entry of a status's \`log\` to have a whole number in the field \`term\`, got ${dataText(entry).slice(0, 80)}`;

function rejectEntry(entry: unknown): never {
  throw new ProgramError(describeBadEntry(entry));
}

/** Returns the machines of a machine's group. */
function groupOf({ lanes }: World, machine: number): number[] {
  const { group } = lanes[machine] ?? {};
  return lanes.flatMap((lane) => (group !== undefined && lane.group === group ? lane.id : []));
}

/** The processes whose end the checks will learn of. */
const followed = new WeakSet<Publisher>();

/** Checks a process's new status, and reports its boundaries. `before` is null for the first one. */
export function onStatus(host: Publisher, before: NodeStatus | null): void {
  const { world, machine, status } = host;
  const { number: member } = machine;
  const { group = '' } = world.lanes[member] ?? {};
  // A group's machines have consecutive numbers.
  if (world.lanes[member - 1]?.group !== group && world.lanes[member + 1]?.group !== group) return;
  const { role, epoch = 0, term, vote } = status;
  if (role !== 'follower' || status.epoch !== undefined) world.groupsWithRoles.add(group);
  if (term !== undefined) {
    const members = (): number[] => groupOf(world, member);
    const consensus =
      world.consensus.get(group) ??
      new GroupConsensus(world, members(), world.dns.resolve(group).length === members().length, rejectEntry);
    if (!followed.has(host)) {
      followed.add(host);
      world.consensus.set(group, consensus);
      host.onEnd(() => consensus.checker.onEnd(member));
    }
    consensus.publish(member, { ...status, term, vote: vote === null ? 0 : vote }, machine.cause);
  }
  const pass = (kind: BoundaryKind): void =>
    world.boundaries.passAfterTurn({ machine: member, kind, target: '', text: '' });
  const isNewTerm = before !== null && epoch > (before.epoch ?? 0);
  if (isNewTerm) pass('term');
  if (before !== null && vote && vote !== member && (isNewTerm || vote !== before.vote)) pass('vote');
  if (role === 'leader' && (isNewTerm || before?.role !== 'leader')) pass('lead');
}

// --- A status in a log line

const topic = 'consensus-state';

/** The fields of Go's default loggers: `role=leader term=3`. */
function parsePairs(text: string): Record<string, unknown> {
  const pairs = [...text.matchAll(/\b(\w+)=(?:"([^"]*)"|(\S*))/g)].map(
    ([, name = '', quoted, plain = '']) =>
      [name, quoted ?? (/^\d+$/.test(plain) ? Number(plain) : plain)] as const,
  );
  return Object.fromEntries(pairs);
}

/**
 * Returns the status that a logged line publishes, or null. A line needs only the fields that have changed,
 * and a new term makes the process a follower without a vote, unless the line says otherwise.
 * Throws UsageError for an invalid one, because the program cannot catch an error of its logger's reader.
 */
export function statusInLog(host: Publisher, text: string, json: string | undefined): NodeStatus | null {
  if (!text.includes(topic)) return null;
  const entry = parseLogLine(text, json, () => []);
  // The values in an object may look like pairs.
  const fields = Object.keys(entry.fields).length > 0 ? entry.fields : parsePairs(text);
  if (fields['msg'] !== topic && !entry.headings.some((each) => each.split(/[\s:]/, 1)[0] === topic))
    return null;
  const { world, machine, status: before } = host;
  const reject = (problem: string): never => {
    throw new UsageError(
      `${host.name} logged an invalid ${topic} line: ${problem}. The line is: ${text.slice(0, 200)}`,
    );
  };
  const members = groupOf(world, machine.number);
  const machineOf = (field: string, value: unknown): number => {
    if (value === null || value === 0 || value === '') return 0;
    const found =
      typeof value === 'number'
        ? [members[value - 1] ?? 0]
        : typeof value === 'string'
          ? world.dns.resolve(value)
          : [];
    if (found.length === 1 && members.includes(found[0] as number)) return found[0] as number;
    return reject(
      `expected \`${field}\` to be a number from 1 to ${members.length} or a name such as ${host.name}, got ${describeValue(value)}`,
    );
  };
  const given = Object.entries(fields).flatMap(([name, value]): [string, unknown][] => {
    if (name === 'vote' || name === 'leader') return [[name, machineOf(name, value)]];
    if (name === 'role' && typeof value === 'string')
      return [[name, roleNames.find((role) => role.toLowerCase() === value.toLowerCase()) ?? value]];
    // Go's JSON has null for an empty slice.
    if (name === 'log') return [[name, value ?? []]];
    return fieldNames.has(name) && name !== 'description' ? [[name, value]] : [];
  });
  if (given.length === 0) reject(`it has none of the fields ${[...fieldNames].join(', ')}`);
  const { role, term, leader, vote, snapshotIndex } = before;
  const isNewTerm = term !== undefined && (fields['term'] ?? term) !== term;
  const status: NodeStatus = {
    role: isNewTerm && role !== 'learner' ? 'follower' : role,
    ...(term !== undefined && { term }),
    ...(leader !== undefined && { leader: isNewTerm ? 0 : leader }),
    ...(vote !== undefined && { vote: isNewTerm ? 0 : vote }),
    ...(snapshotIndex !== undefined && { snapshotIndex }),
    ...Object.fromEntries(given),
  };
  const problem = findProblem(status);
  if (problem !== null) reject(problem);
  for (const each of status.log ?? []) if (!isEntry(each)) reject(describeBadEntry(each));
  return status;
}
