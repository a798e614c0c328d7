/**
 * What a fault is: one record, and everybody who has to do with the fault reads it. The record of `pause`, say, is the only place that knows
 *
 *     its fields          { member: aMember }            the type of the intervention, and the check of lists that people write
 *     its effect          permits, harms, act            done by the one who applies interventions, in a world that is handed in
 *     its end             restores                       what ends it when a run ends
 *     its words           sentence, flag                 the shrinker's and the page's
 *     its other forms     milder, line                   for the shrinker; as a line of a scenario
 *     who may ask for it  verbs, menu                    a story's methods, the page's menu
 *     its documentation   does                           a row of docs/FAULTS.md
 *
 * So a new fault is a new record in the file of its sort (process, network, disk, clock, client), and a test. Records are data and small
 * functions: the page has them, too, so they import no machinery.
 */
import type { BugId } from '../../core/bugs.ts';
import { nsPerMs, nsPerSecond } from '../../core/limits.ts';
import type { VirtualDisk } from '../world/disk/disk.ts';
import type {
  AtlasMode,
  CrashMode,
  DamageKind,
  DiskFaultSettings,
  DiskLatency,
} from '../world/disk/faults.ts';
import type { LinkParameters, VirtualNetwork } from '../world/network.ts';
import type { RandomStream } from '../world/random.ts';

export interface Fault<Kind extends string, Of extends Fields, Verbs> extends FaultRules<
  ActionOf<Kind, Of>,
  Verbs
> {
  readonly kind: Kind;
  /** Beside `kind`, and `atNs` in a list. */
  readonly fields: Of;
}

/** Everything about a fault but its name and fields. Methods that are left out have nothing to say. */
export interface FaultRules<Action, Verbs> {
  /** It names what only etcd has: its calls, its messages, its failpoints. */
  readonly needsEtcd?: true;
  /** What it does, for docs/FAULTS.md. */
  readonly does: string;
  /** Whether it makes sense now. A question: it changes nothing. */
  permits?(world: FaultWorld, action: Action): boolean;
  /** What it does to members' copies of the log. The atlas is asked, and the fault is done only if it lets that through. */
  harms?(world: FaultWorld, action: Action): Harm | null;
  /** Does it. `cause` is the trace's row that says so. */
  act(world: FaultWorld, action: Action, cause: number): void;
  /** It says something and does nothing: a story's words, which have rows of their own in the trace. */
  readonly isWord?: true;
  /** It asks for something and breaks nothing, so it is drawn as a note. */
  readonly isRequest?: true;
  /** What of this kind puts right the links and clients, or a machine, when a run ends. */
  restores?(world: FaultWorld): readonly Action[];
  restoresMachine?(machine: Machine): readonly Action[];
  /** What it does, as one would say it: `crash n2, unsynced writes are lost`. */
  sentence(action: Action, nameOf: NameOf): string;
  /** On the timeline. These are all of the kind at one moment, at least one. */
  flag(actions: readonly [Action, ...Action[]]): FlagWords;
  /** It ends a trouble (always, or if its fields say so), so it is drawn as a repair. */
  repairs?(action: Action): boolean;
  /** Simpler forms, the simplest first. None of them has a simpler form that is the action again. */
  milder?(action: Action): readonly Action[];
  /** As a story says it: `crash(2, 'drop')`; null: a story has no words for it. */
  line(action: Action, literal: (value: unknown) => string): string | null;
  /** Methods that every story has. */
  readonly verbs?: Verbs;
  /** What a person can do to a target with it, in the page. */
  menu?(target: Target): readonly MenuEntry<Action>[];
}

/** `fault('pause', { member: aMember })({ ... })`: a name and fields, from which the type of its interventions follows, and then its rules. */
export function fault<const Kind extends string, Of extends Fields>(kind: Kind, fields: Of) {
  return <Verbs = unknown>(rules: FaultRules<ActionOf<Kind, Of>, Verbs>): Fault<Kind, Of, Verbs> => {
    return { kind, fields, ...rules };
  };
}

// --- fields

/** What interventions may name. Machines are numbered from 1; on the network the clients come after them. */
export interface RunSizes {
  /** Members and spares. */
  readonly machines: number;
  readonly clients: number;
  /** What can be done to members can be done to clients, by their numbers on the network. */
  readonly clientsAreMachines?: boolean;
}

/** The highest number of a machine that can be crashed, paused and so on. */
export function machinesIn({ machines, clients, clientsAreMachines = false }: RunSizes): number {
  return clientsAreMachines ? machines + clients : machines;
}

export interface Field<Value> {
  /** What was expected, or null if the value is that. */
  expects(value: unknown, run: RunSizes & { isBug(id: string): boolean }): string | null;
  /** The value in a world whose endpoints have other numbers; undefined if nothing is left of what it names. Absent: as it is. */
  moved?(value: Value, to: NewNumbers): Value | undefined;
  readonly optional?: boolean;
}

/** Of endpoints, and of clients among themselves (null: they keep theirs). Who has none is gone. */
export interface NewNumbers {
  readonly endpoints: ReadonlyMap<number, number>;
  readonly clients: ReadonlyMap<number, number> | null;
}

export type Fields = Readonly<Record<string, Field<unknown>>>;

type ValueOf<Of> = Of extends Field<infer Value> ? Value : never;
type Flat<Type> = { [Name in keyof Type]: Type[Name] };

/** The intervention with these fields. */
export type ActionOf<Kind extends string, Of extends Fields> = Flat<
  { readonly kind: Kind } & {
    readonly [Name in keyof Of as Of[Name] extends { readonly optional: true } ? never : Name]: ValueOf<
      Of[Name]
    >;
  } & {
    readonly [Name in keyof Of as Of[Name] extends { readonly optional: true } ? Name : never]?: ValueOf<
      Of[Name]
    >;
  }
>;

export function isUpTo(value: unknown, high: number): boolean {
  return Number.isSafeInteger(value) && (value as number) >= 1 && (value as number) <= high;
}

export function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

export function integer(low: number, high = Number.MAX_SAFE_INTEGER): Field<number> {
  const range = high === Number.MAX_SAFE_INTEGER ? `from ${low}` : `from ${low} to ${high}`;
  return {
    expects: (value) =>
      Number.isSafeInteger(value) && (value as number) >= low && (value as number) <= high
        ? null
        : `a whole number ${range}`,
  };
}

export const ns = integer(0);
export const per10k = integer(0, 10_000);

export const boolean: Field<boolean> = {
  expects: (value) => (typeof value === 'boolean' ? null : 'true or false'),
};

export const aText: Field<string> = { expects: (value) => (typeof value === 'string' ? null : 'a text') };

export function oneOf<const Name extends string>(...names: readonly Name[]): Field<Name> {
  return { expects: (value) => (names.some((name) => name === value) ? null : `one of ${names.join(', ')}`) };
}

/** May be left out. */
export function optional<Value>(field: Field<Value>): Field<Value> & { readonly optional: true } {
  return {
    ...field,
    expects: (value, run) => (value === undefined ? null : field.expects(value, run)),
    optional: true,
  };
}

export function membersText({ machines }: RunSizes): string {
  return machines === 1 ? 'the run has only member 1' : `the run has members 1 to ${machines}`;
}

export const aMember: Field<number> = {
  expects: (value, run) =>
    isUpTo(value, machinesIn(run)) ? null : `the number of a member (${membersText(run)})`,
  moved: (value, { endpoints }) => endpoints.get(value),
};

/** Those of a list that are left; nothing if none is. */
function movedEnds(ends: readonly number[], { endpoints }: NewNumbers): readonly number[] | undefined {
  const left = ends.flatMap((end) => endpoints.get(end) ?? []);
  return left.length === 0 ? undefined : left;
}

export const members: Field<readonly number[]> = {
  expects: (value, run) =>
    Array.isArray(value) && value.every((each) => isUpTo(each, machinesIn(run)))
      ? null
      : `a list of numbers of members (${membersText(run)})`,
  moved: movedEnds,
};

/** Members and clients, as ends of links. */
export const endpoints: Field<readonly number[]> = {
  expects: (value, run) => {
    const { machines, clients } = run;
    const fits = Array.isArray(value) && value.every((each) => isUpTo(each, machines + clients));
    const named = clients === 0 ? '' : `, its clients are ${machines + 1} to ${machines + clients}`;
    return fits ? null : `a list of numbers of members and clients (${membersText(run)}${named})`;
  },
  moved: movedEnds,
};

export const aClient: Field<number> = {
  expects: (value, { clients }) =>
    isUpTo(value, clients)
      ? null
      : `the number of a client (${clients === 0 ? 'the run has none' : `the run has clients 1 to ${clients}`})`,
  moved: (value, { clients }) => (clients === null ? value : clients.get(value)),
};

// --- what faults act on: a system's world gives it (sim/services/etcd)

export interface FaultWorld {
  readonly nowNs: number;
  readonly network: VirtualNetwork;
  /** What every link has, unless a fault says otherwise. */
  readonly usualLinks: LinkParameters;
  /** All ends of links. */
  readonly endpoints: readonly number[];
  readonly clients: readonly ClientMachine[];
  machine(member: number): Machine;
  client(client: number): ClientMachine;

  /** What was held goes on its way, or is lost. */
  sendOn(held: readonly unknown[]): void;
  lose(held: readonly unknown[]): void;
  /** The last messages of a sort that this link delivered come once more. */
  repeat(from: number, to: number, sort: number, last: number): void;
  /** The same at another member, or so many bytes of each. */
  forge(from: number, to: number, sort: number, how: Forgery): void;

  /** Changes a disk: what the trace tells then has this cause, and the map of copies learns of it. */
  changeDisk(member: number, cause: number, change: (disk: VirtualDisk) => void): void;
  swapDisks(members: readonly [number, number], cause: number): void;
  /** Each has the other's disk. */
  areSwapped(members: readonly [number, number]): boolean;
  /** In the place of the member's own disk is one without a log. */
  isWiped(member: number): boolean;
  wipeDisk(member: number, cause: number): void;
  releaseDisk(member: number, cause: number): void;
  setAtlas(mode: AtlasMode): void;

  hasFailpoint(site: string): boolean;
  /** A member is asked to change the cluster. */
  changeCluster(via: number, request: ClusterRequest, member: number, cause: number): void;
  /** It is asked so many things that go through the log. */
  flood(member: number, count: number, cause: number): void;

  say(kind: 'note', text: string): void;
  reached(goal: string): void;
}

/** A member's machine: its process, its disk, its clock. */
export interface Machine {
  readonly number: number;
  readonly disk: VirtualDisk;
  readonly clock: MachineClock;
  readonly failpoints: {
    readonly isArmed: boolean;
    arm(site: string, skip: number): void;
    disarm(): void;
  };
  /** The process runs, or will in a moment. */
  readonly isUp: boolean;
  readonly booting: boolean;
  readonly paused: boolean;
  /** It runs, and can be asked something. */
  readonly serves: boolean;
  crash(mode: CrashMode, cause: number): void;
  endAtOnce(cause: number): void;
  /** Of a machine that has streams to clients. */
  closeStreams?(): void;
  scheduleBoot(): void;
  terminate(cause: number): void;
  pause(cause: number): void;
  resume(cause: number): void;
  hasBug(bug: string): boolean;
  switchBug(bug: string, on: boolean): void;
}

interface MachineClock {
  readonly driftPpm: number;
  readonly frozen: boolean;
  readonly steppedNs: number;
  run(how: { readonly driftPpm?: number; readonly frozen?: boolean }): void;
  step(byNs: number): void;
}

export interface ClientMachine {
  readonly number: number;
  /** How often it reads an answer of its streams; 0: at once. */
  readonly takeEveryMs: number;
  takeEvery(ms: number): void;
  permits(call: unknown): boolean;
  ask(call: unknown, cause: number): void;
  /** It reads no answer of any kind. */
  readonly isDeaf: boolean;
  setDeaf(deaf: boolean): void;
  /** Sends the requests with these numbers, and waits for none of their answers. */
  sendHostile(first: number, count: number, asAdmin: boolean, cause: number): void;
  /** A call of its is under way. */
  readonly busy: boolean;
  /** Its process is gone. */
  readonly isGone: boolean;
  vanish(): void;
  comeBack(): void;
}

export interface Forgery {
  readonly last: number;
  /** Who gets them. */
  readonly reaches: number;
  /** Of each message this share arrives, in percent. */
  readonly percent: number;
}

/** Damage to the copies of these members. */
export interface Harm {
  readonly kinds: readonly DamageKind[];
  readonly members: readonly number[];
}

export type ClusterRequest = 'addMember' | 'addLearner' | 'removeMember' | 'promoteMember' | 'moveLeader';

// --- who does faults

/** What a story's verbs see of the world, and the one way to change it. */
export interface Nemesis {
  readonly random: RandomStream;
  isUp(member: number): boolean;
  isPaused(member: number): boolean;
  disk(member: number): DiskView;
  bugsOf(member: number): readonly BugId[];
  /** Does a fault now and writes it into the run's list. False if nothing was done: it makes no sense now, or the atlas forbids it. */
  intervene(action: { readonly kind: string } & Readonly<Record<string, unknown>>): boolean;
}

/** What a story may see of a member's disk. */
export interface DiskView {
  readonly faults: DiskFaultSettings;
  readonly latency: DiskLatency;
  readonly stalled: boolean;
  readonly usedSpaceBytes: number;
  /** A sync failed, and the page cache still shows what it did not write. */
  readonly hidesLoss: boolean;
  /** It has said of something that it is durable, and it was not, since the last power loss. */
  readonly hasLied: boolean;
  hasUnsynced(): boolean;
  /** Files with something durable, in path order. */
  durableFiles(): readonly { readonly path: string; readonly bytes: number }[];
}

/** What a person points at in the page. Members and clients are numbers on the network, where clients come after all machines. */
export type Target =
  | { readonly kind: 'cluster' }
  | { readonly kind: 'member'; readonly member: number; readonly life: 'up' | 'down' | 'paused' }
  | { readonly kind: 'client'; readonly endpoint: number; readonly client: number }
  | {
      readonly kind: 'link';
      readonly from: number;
      readonly to: number;
      /** Of the raft message that was pointed at. */
      readonly type?: string;
    };

export type MenuEntry<Action> = readonly [id: string, words: string, action: Action];

// --- words

/** Names of endpoints: n1 for members, c1 for clients. */
export type NameOf = (endpoint: number) => string;

/** What was done, for a flag where there is room and one where there is little. */
export interface FlagWords {
  readonly long: string;
  readonly short: string;
}

export const flagText = (text: string): FlagWords => ({ long: text, short: text });

/** `n1 n2`. */
export function memberNames(numbers: readonly number[]): string {
  return numbers.map((each) => `n${each}`).join(' ');
}

export function namesIn(actions: readonly { readonly member: number }[]): string {
  return memberNames(actions.map((action) => action.member));
}

/** From ten seconds on in seconds. */
export function milliseconds(time: number): string {
  return time < 10 * nsPerSecond ? `${time / nsPerMs} ms` : `${time / nsPerSecond} s`;
}

export function percent(chance: number): string {
  return `${chance / 100} %`;
}

const units = [
  { ns: nsPerSecond, name: 's' },
  { ns: nsPerMs, name: 'ms' },
  { ns: 1_000, name: '\u00b5s' },
  { ns: 1, name: 'ns' },
] as const;

/** A length of time with three significant digits: "1.25 ms", "800 µs", "30 s". */
export function durationText(time: number): string {
  const unit = units.find((candidate) => Math.abs(time) >= candidate.ns) ?? units[3];
  const value = time / unit.ns;
  const digits = value >= 100 ? 0 : value >= 10 ? 1 : 2;
  const shown = value.toFixed(unit.ns === 1 ? 0 : digits);
  return `${shown.includes('.') ? shown.replace(/\.?0+$/, '') : shown} ${unit.name}`;
}

// --- milder forms

/** One switch or setting less; never none. */
export function withoutOne<Settings extends object>(settings: Settings): Settings[] {
  const entries = Object.entries(settings);
  if (entries.length < 2) return [];
  return entries.map((_, i) => Object.fromEntries(entries.filter((__, j) => j !== i)) as Settings);
}

/** Nearer to nothing by a factor, as long as something worth telling is left. */
export function smaller(amount: number, factor: number): number[] {
  const less = Math.trunc(amount / factor);
  return Math.abs(less) < 100 ? [] : [less];
}
