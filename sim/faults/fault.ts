/**
 * A fault is one record, which everything that deals with the fault reads:
 *
 *     fields                     its type and its validation
 *     permits, harms, apply      its effect
 *     restores                   what heals it in the recovery phase
 *     describe, flag             its description in reports and on the timeline
 *     shrink, line               its shrink candidates, and the fault as a line of a script
 *     verbs, menu, draw          how a script, the viewer and the default nemesis inject it
 *     does                       its row in docs/reference/faults.md
 *
 * A generic fault acts on the `FaultWorld`, and a service's fault on that service's `faultContext`. The viewer
 * loads the records too, so they import none of the machinery that they act on.
 */
import { nsPerMs, nsPerSecond } from '../../core/limits.ts';
import type { StructuredMessage } from '../base/message.ts';
import type { VirtualDisk } from '../world/disk/disk.ts';
import type { CrashMode, DamageKind, DiskFaultSettings, DiskLatency } from '../world/disk/faults.ts';
import type { LinkParameters, VirtualNetwork } from '../world/network.ts';
import type { RandomStream } from '../world/random.ts';
import type { ActionOf, Fields, MachineRef } from './fields.ts';

/** A fault's record. */
export interface FaultType<Kind extends string, Of extends Fields, Verbs, Context> extends FaultRules<
  ActionOf<Kind, Of>,
  Verbs,
  Context
> {
  readonly kind: Kind;
  /** Beside `kind`, and `atNs` in a list. */
  readonly fields: Of;
}

/** Everything about a fault but its name and fields. Methods that are left out have nothing to say. */
export interface FaultRules<Action, Verbs, Context> {
  /** What it does, for docs/reference/faults.md. */
  readonly does?: string;
  /** Whether it makes sense now. A question: it changes nothing. */
  permits?(world: Context, action: Action): boolean;
  /** What it does to members' copies of the log. The atlas is asked, and the fault is done only if it lets that through. */
  harms?(world: Context, action: Action): Harm | null;
  /** Does it. `cause` is the trace's row that says so. */
  apply(world: Context, action: Action, cause: number): void;
  /** It says something and does nothing: a story's words, which have rows of their own in the trace. */
  readonly isAnnotation?: true;
  /** It asks for something and breaks nothing, so it is drawn as a note. */
  readonly isRequest?: true;
  /** What of this kind puts right the links and clients, or a machine, when a run ends. */
  restores?(world: Context): readonly Action[];
  restoresMachine?(machine: Machine): readonly Action[];
  /** What it does, as one would say it: `crash n2, unsynced writes are lost`. */
  describe(action: Action, nameOf: NameOf): StructuredMessage;
  /** On the timeline. These are all of the kind at one moment, at least one. */
  flag?(actions: readonly [Action, ...Action[]], nameOf: NameOf): FlagWords;
  /** It ends a trouble (always, or if its fields say so), so it is drawn as a repair. */
  repairs?(action: Action): boolean;
  /** Simpler forms, the simplest first. None of them has a simpler form that is the action again. */
  shrink?(action: Action): readonly Action[];
  /** As a story says it: `crash(2, 'drop')`; null: a story has no words for it. */
  line?(action: Action, literal: (value: unknown) => string): string | null;
  /** Draws one for the default nemesis. Null if none makes sense now. */
  draw?(world: Context, options: DrawOptions): Action | null;
  /** Methods that every story has. */
  readonly verbs?: Verbs;
  /** What a person can do to a target with it, in the page. */
  menu?(target: Target): readonly MenuEntry<Action>[];
}

/** What a fault is drawn from. */
export interface DrawOptions {
  readonly random: RandomStream;
  /** The machine of the fault's service that the nemesis has chosen. */
  readonly machine: number;
}

/** An application of a fault of any kind. */
export interface AnyAction {
  readonly kind: string;
}

/** A fault of any kind. Its methods must only be given actions of that kind. */
export interface AnyFaultType extends FaultRules<AnyAction, unknown, unknown> {
  readonly kind: string;
  readonly fields: Fields;
}

/** Returns a function like `fault` for faults that act on a `Context`. */
export function faultFor<Context>() {
  return <const Kind extends string, Of extends Fields>(kind: Kind, fields: Of) =>
    <Verbs = unknown>(
      rules: FaultRules<ActionOf<Kind, Of>, Verbs, Context>,
    ): FaultType<Kind, Of, Verbs, Context> => ({ kind, fields, ...rules });
}

/** Defines a generic fault: `fault('pause', { member: aMachine })({ ... })`. The fields determine its type. */
export const fault = faultFor<FaultWorld>();

/** The verbs of all these faults. */
export type VerbsOf<Faults extends readonly AnyFaultType[]> = {
  [Index in keyof Faults]: (verbs: NonNullable<Faults[Index]['verbs']>) => void;
}[number] extends (verbs: infer All) => void
  ? All
  : never;

/** Collects the verbs of these faults in one object. */
export function verbsOf<Faults extends readonly AnyFaultType[]>(faults: Faults): VerbsOf<Faults> {
  return Object.assign({}, ...faults.map(({ verbs }) => verbs)) as VerbsOf<Faults>;
}

// --- what generic faults act on

export interface FaultWorld {
  readonly nowNs: number;
  readonly network: VirtualNetwork;
  /** What every link has, unless a fault says otherwise. */
  readonly usualLinks: LinkParameters;
  /** All ends of links. */
  readonly endpoints: readonly number[];
  machine(member: number): Machine;
  diskPolicy(member: number): DiskPolicy;
  /** Changes a disk as a consequence of the trace event `cause`, and notifies its policy. */
  changeDisk(member: number, cause: number, change: (disk: VirtualDisk) => void): void;
  say(kind: 'note', text: string): void;
  reached(goal: string): void;
}

/** A member's machine: its process, its disk, its clock. */
export interface Machine {
  readonly number: number;
  readonly disk: VirtualDisk;
  readonly clock: MachineClock;
  /** The trace event that causes whatever it does next. */
  cause: number;
  /** The process runs, or will in a moment. */
  readonly isUp: boolean;
  readonly booting: boolean;
  readonly acceptsSignals: boolean;
  readonly paused: boolean;
  crash(mode: CrashMode, cause: number): void;
  endAtOnce(cause: number): void;
  closeStreams(): void;
  scheduleBoot(): void;
  terminate(cause: number): void;
  pause(cause: number): void;
  resume(cause: number): void;
}

interface MachineClock {
  readonly driftPpm: number;
  readonly frozen: boolean;
  readonly steppedNs: number;
  run(how: { readonly driftPpm?: number; readonly frozen?: boolean }): void;
  step(byNs: number): void;
}

/** Damage to the copies of these members. */
export interface Harm {
  readonly kinds: readonly DamageKind[];
  readonly members: readonly number[];
}

/** How much disk damage a service tolerates, and how it keeps track. Without a policy, all damage is allowed. */
export interface DiskPolicy {
  /** Where bit rot and other media faults hit, unless a script names a place (default: anywhere). */
  readonly mediaFolder?: string;
  /** Whether the service notices corruption of this file or folder. */
  hasChecksums?(path: string): boolean;
  /** Returns false to veto the damage. Otherwise it is done. */
  damage?(harm: Harm): boolean;
  /** Whether the machine has lost its data, so that starting it is damage. */
  isWiped?(member: number): boolean;
  /** Whether each has the other's disk, so that swapping them is a repair. */
  areSwapped?(one: number, two: number): boolean;
  /** Called after a disk's faults have changed. */
  changed?(member: number): void;
  /** Called after a stall has ended. */
  released?(member: number): void;
  wiped?(member: number): void;
  swapped?(one: number, two: number): void;
}

// --- who does faults

/** What a story's verbs see of the world, and the one way to change it. */
export interface VerbHost {
  readonly random: RandomStream;
  readonly usualLinks: LinkParameters;
  isUp(member: MachineRef): boolean;
  isPaused(member: MachineRef): boolean;
  disk(member: MachineRef): DiskView;
  mediaFolder(member: MachineRef): string;
  /** Does a fault now and writes it into the run's list. False if nothing was done: it makes no sense now, or the atlas forbids it. */
  inject(action: { readonly kind: string } & Readonly<Record<string, unknown>>): boolean;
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

export type MenuEntry<Action> = readonly [id: string, label: StructuredMessage, action: Action];

// --- words

/** Returns an endpoint's name, such as `n1`, `worker-2` or `c1`. */
export type NameOf = (endpoint: number) => string;

/** What was done, for a flag where there is room and one where there is little. */
export interface FlagWords {
  readonly long: StructuredMessage;
  readonly short: StructuredMessage;
}

export const flagOf = (long: StructuredMessage, short = long): FlagWords => ({ long, short });

/** `n1 n2`. */
export function memberNames(numbers: readonly number[], nameOf: NameOf): string {
  return numbers.map(nameOf).join(' ');
}

export function namesIn(actions: readonly { readonly member: number }[], nameOf: NameOf): string {
  return actions.map(({ member }) => nameOf(member)).join(' ');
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
