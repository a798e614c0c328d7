/**
 * Each fault type is defined by one record, which all code that handles the fault reads:
 *
 *     fields                          its type and its validation
 *     whyImpossible, hasEffect        whether it can be injected now, and would change anything
 *     replicaDamage, apply            its effect
 *     hitCounter                      whether it has reached anything
 *     restores                        what heals it in the recovery phase
 *     describe, flag                  its description in reports and on the timeline
 *     shrink, line                    its shrink candidates, and the fault as a line of a script
 *     nemesisMethods, parameters      how a script injects it
 *     menu, draw                      how the viewer and the default nemesis inject it
 *     family                          the name by which users select it and reports count it
 *     does, whyNotDrawn               its rows in docs/api/fault-kinds.md
 *
 * The record's module also declares and documents its nemesis methods, in an interface. Give a new fault's
 * method the name of its kind. Where the two differ, both stay, because users' files contain both.
 *
 * To add one, follow `diskWipe` in disk.ts. Add it to its module's list and to test/sim/faults/examples.ts,
 * and run `npm run renew`. The compiler does not ask for `whyImpossible`, which a fault needs if its target
 * can be missing, nor for `replicaDamage`, which it needs if it destroys data.
 *
 * A generic fault acts on the `FaultWorld`, and a service's fault on that service's `faultContext`. The
 * viewer loads the records too, so they must not import the simulator code that they act on.
 */
import { nsPerMs, nsPerSecond } from '../../core/limits.ts';
import { msg, type StructuredMessage } from '../base/message.ts';
import { UsageError } from '../base/usage_error.ts';
import type { VirtualDisk } from '../world/disk/disk.ts';
import type { CrashMode, DamageKind, DiskFaultSettings, DiskLatency } from '../world/disk/faults.ts';
import type { Resolver } from '../world/dns.ts';
import type { LinkParameters, VirtualNetwork } from '../world/network.ts';
import type { Preemption } from '../world/preemption.ts';
import type { RandomStream } from '../world/random.ts';
import type { TcpNetwork } from '../world/tcp.ts';
import type { Family } from './families.ts';
import type { ActionOf, Fields, MachineRef } from './fields.ts';
import { type ParameterNames, withParameters } from './parameters.ts';

/**
 * The source of a fault, which decides what can keep it from being injected:
 *
 *                 chosen by                   if it is impossible     if the system cannot survive it
 *     named       the user                    an error                injected
 *     replayed    an earlier run, or an edit  skipped                 injected
 *     drawn       detcd                       skipped                 skipped
 */
export type FaultOrigin = 'named' | 'replayed' | 'drawn';

/** The user has named a fault that cannot be injected at this time. */
export class ImpossibleFault extends UsageError {
  readonly description: StructuredMessage;

  constructor(fields: { fault: StructuredMessage; time: string; reason: StructuredMessage }) {
    const description = msg('fault/impossible', 'cannot inject "{fault}" at {time}: {reason}.', fields);
    super(description.message);
    this.description = description;
  }
}

/** The record that defines a fault type. */
export interface FaultType<Kind extends string, Of extends Fields, Methods, Context> extends FaultRules<
  ActionOf<Kind, Of>,
  Methods,
  Context
> {
  readonly kind: Kind;
  /**
   * The fault's parameters. One injection of the fault, called an action, is `{ kind, ...parameters }`. An
   * entry of a fault schedule also has the injection's time, `atNs`.
   */
  readonly fields: Of;
}

/**
 * The behaviour of a fault type: everything except its name and parameters. An `Action` is one injection of
 * the fault, `{ kind, ...parameters }`.
 */
export interface FaultRules<Action, Methods, Context> {
  /**
   * The fault's description in docs/api/fault-kinds.md.
   * @internal
   */
  readonly does?: string;
  /**
   * The reason why the default nemesis never draws this fault, or null if it does. If it leaves out only some
   * settings or operations, this is the reason for each of those.
   *
   * @internal
   */
  readonly whyNotDrawn?: string | Readonly<Record<string, string>> | null;
  /**
   * Describes what is wrong with a fault that names something its machine does not have.
   * @internal
   */
  findProblem?(world: Context, action: Action, nameOf: NameOf): string | undefined;
  /**
   * Returns the reason why the fault cannot be injected in the current state. Must have no side effects.
   * @internal
   */
  whyImpossible?(world: Context, action: Action, nameOf: NameOf): StructuredMessage | undefined;
  /**
   * Whether the fault would change anything. For example, a process to kill may be down already. Must have
   * no side effects.
   *
   * @internal
   */
  hasEffect?(world: Context, action: Action): boolean;
  /**
   * Returns the fault as it is recorded: with the identity of the target that it selects now, in place of a
   * position, which other faults would shift. Must have no side effects.
   *
   * @internal
   */
  identify?(world: Context, action: Action): Action;
  /**
   * Returns the damage that the fault would do to members' copies of the log. detcd draws the fault only if
   * the service's `DiskPolicy` tolerates that damage.
   *
   * @internal
   */
  replicaDamage?(world: Context, action: Action): ReplicaDamage | null;
  /**
   * Injects the fault. `cause` is the trace event that records it.
   * @internal
   */
  apply(world: Context, action: Action, cause: number): void;
  /**
   * For a fault that waits for I/O, and so may reach nothing: returns a counter that grows whenever it hits
   * an operation. It is called right after `apply`. Neither may have side effects.
   *
   * @internal
   */
  hitCounter?(world: Context, action: Action): () => number;
  /**
   * Set if this type only annotates the run, as a script's note does. It has no effect on the simulation, and
   * is traced as an annotation instead of a fault.
   *
   * @internal
   */
  readonly isAnnotation?: true;
  /**
   * Set if a process cannot be subjected to this fault in the middle of a turn. At an I/O boundary, it then
   * takes effect when the turn ends, at the same virtual time.
   *
   * @internal
   */
  readonly waitsForTurn?: true;
  /**
   * Set if this fault type only sends a request and breaks nothing. The viewer draws it as a note.
   *
   * @internal
   */
  readonly isRequest?: true;
  /**
   * Returns the injections of this fault type that undo its active faults on links and clients. The recovery
   * phase applies them. `restoresMachine` does the same for the faults on one machine.
   *
   * @internal
   */
  restores?(world: Context): readonly Action[];
  /** @internal */
  restoresMachine?(machine: Machine): readonly Action[];
  /**
   * Describes one injection for reports: `crash n2, unsynced writes are lost`.
   * For `tasksName`, see `Service`.
   *
   * @internal
   */
  describe(action: Action, nameOf: NameOf, tasksName?: StructuredMessage): StructuredMessage;
  /**
   * The name under which a summary counts the injections of a service's fault (default: its kind).
   *
   * @internal
   */
  readonly kindLabel?: StructuredMessage;
  /**
   * Returns one timeline label for several injections of this fault type that happen at the same time.
   *
   * @internal
   */
  flag?(actions: readonly [Action, ...Action[]], nameOf: NameOf): FaultLabel;
  /**
   * Whether this injection ends a fault instead of starting one. The viewer draws it as a repair.
   *
   * @internal
   */
  repairs?(action: Action): boolean;
  /**
   * The other kinds of fault that this one ends, on the machines or links that it names.
   *
   * @internal
   */
  readonly ends?: readonly string[];
  /**
   * Returns simpler versions of an injection for the shrinker to try, simplest first. Shrinking must
   * terminate, so no candidate may lead back to `action`.
   *
   * @internal
   */
  shrink?(action: Action): readonly Action[];
  /**
   * Formats an injection as a nemesis method call, such as `crash(2, 'drop')`. Returns null if no method
   * expresses it.
   *
   * @internal
   */
  line?(action: Action, literal: (value: unknown) => string): string | null;
  /**
   * Returns a random injection of this fault for the default nemesis, or null if none applies right now.
   *
   * @internal
   */
  draw?(world: Context, options: DrawOptions): Action | null;
  /**
   * The methods that this fault type adds to the nemesis.
   * @internal
   */
  readonly nemesisMethods?: Methods;
  /**
   * Returns the entries that the viewer's fault menu offers for a target.
   * @internal
   */
  menu?(target: MenuTarget): readonly MenuEntry<Action>[];
}

/** The inputs of `draw`. */
export interface DrawOptions {
  /** The nemesis's random stream. */
  readonly random: RandomStream;
  /**
   * The machine that the nemesis has chosen as the target. It belongs to the service that defines the fault.
   */
  readonly machine: number;
}

/** A fault of any kind with its parameters, without its time. */
export interface AnyAction {
  readonly kind: string;
}

/** A fault type of any kind. `defineFault` creates one. */
export interface AnyFaultType extends FaultRules<AnyAction, unknown, unknown> {
  /** The fault's name in the fault schedule. */
  readonly kind: string;
  /** The fault's parameters. */
  readonly fields: Fields;
}

/** The `whyNotDrawn` of the entries that only annotate or shorten a run. */
export const breaksNothing = 'They break nothing.';

/** The parts that the record of a built-in fault must have, although `defineFault` does not ask for them. */
type RequiredParts<Methods> = Required<Pick<AnyFaultType, 'does' | 'whyNotDrawn'>> &
  (unknown extends Methods ? unknown : { readonly parameters: ParameterNames<Methods> });

/** The fields that the record of each generic fault has besides its rules. */
export interface GenericFaultTraits<Action> {
  /** The fault's family. It is null for a kind that breaks nothing, such as a repair or a note. */
  readonly family: Family | ((action: Action) => Family) | null;
}

function createRecord<
  Rules extends { readonly nemesisMethods?: unknown },
  Kind extends string,
  Of extends Fields,
>(kind: Kind, fields: Of, rules: Rules): Rules & { readonly kind: Kind; readonly fields: Of } {
  const { nemesisMethods = {}, parameters = {} } = rules as { nemesisMethods?: object; parameters?: object };
  withParameters(nemesisMethods, parameters);
  return { kind, fields, ...rules };
}

/**
 * Returns a function for defining a service's fault types, which act on a `Context` and must have the
 * service's `Traits`. It is used like `fault` below.
 */
export function faultFor<Context, Traits>() {
  return <const Kind extends string, Of extends Fields>(kind: Kind, fields: Of) =>
    <Methods = unknown>(
      rules: FaultRules<ActionOf<Kind, Of>, Methods, Context> & NoInfer<RequiredParts<Methods>> & Traits,
    ): FaultType<Kind, Of, Methods, Context> & Traits =>
      createRecord(kind, fields, rules);
}

/**
 * Defines a generic fault, which works on machines of any service: `fault('pause', { member: aMachine })({
 * ... })`. The TypeScript type of its parameters is inferred from the fields.
 */
export function fault<const Kind extends string, Of extends Fields>(kind: Kind, fields: Of) {
  return faultFor<FaultWorld, GenericFaultTraits<ActionOf<Kind, Of>>>()(kind, fields);
}

/** The nemesis methods that these fault types add. */
export type NemesisMethodsOf<Faults extends readonly AnyFaultType[]> = {
  [Index in keyof Faults]: (methods: NonNullable<Faults[Index]['nemesisMethods']>) => void;
}[number] extends (methods: infer All) => void
  ? All
  : never;

/** The interface that documents these fault types' methods. One that it lacks does not compile. */
export type DeclaredMethods<Declared, Faults extends readonly AnyFaultType[]> = Declared &
  Record<
    Exclude<keyof NemesisMethodsOf<Faults>, keyof Declared>,
    'a method that its module does not declare'
  >;

/** Collects the nemesis methods of these fault types in one object. */
export function nemesisMethodsOf<Faults extends readonly AnyFaultType[]>(
  faults: Faults,
): NemesisMethodsOf<Faults> {
  return Object.assign({}, ...faults.map(({ nemesisMethods }) => nemesisMethods)) as NemesisMethodsOf<Faults>;
}

// --- The parts of the simulation that generic faults act on

export interface FaultWorld {
  readonly nowNs: number;
  readonly network: VirtualNetwork;
  readonly tcp: TcpNetwork;
  readonly resolver: Resolver;
  /** The parameters of every link while no fault is active. */
  readonly usualLinks: LinkParameters;
  /** The numbers of all network endpoints. */
  readonly endpoints: readonly number[];
  /** The faults that were injected at an I/O boundary, and take effect when the current turn ends. */
  readonly deferred: readonly AnyAction[];
  /** The services, by their names in `machines`. */
  readonly groups: ReadonlyMap<string, unknown>;
  machine(member: number): Machine;
  diskPolicy(member: number): DiskPolicy;
  /**
   * Applies `change` to a machine's disk, and then notifies the service's `DiskPolicy`. The resulting trace
   * events get `cause` as their cause.
   */
  changeDisk(member: number, cause: number, change: (disk: VirtualDisk) => void): void;
  extendFaults(forNs: number, isSlow: boolean): void;
  /** Makes the fault phase last for at most `forNs` more. */
  shortenFaults(forNs: number): void;
  /** Whether a violated invariant ends the fault phase early. It does until `continueFaults` is called. */
  readonly endsAtViolation: boolean;
  continueFaults(): void;
  annotate(kind: 'note', text: string): void;
  reached(goal: string): void;
}

/** The target of a process fault: all processes of a machine, or one of them. */
export interface ProcessTarget {
  /** Whether a process is running. `booting` is true while a start is pending. */
  readonly isUp: boolean;
  readonly booting: boolean;
  readonly acceptsSignals: boolean;
  readonly paused: boolean;
  readonly isTerminating: boolean;
  /** Whether `scheduleBoot` has an effect now. */
  readonly canStart: boolean;
  readonly versions: readonly string[];
  kill(cause: number): void;
  scheduleBoot(): void;
  terminate(cause: number): void;
  pause(cause: number): void;
  resume(cause: number): void;
  upgrade?(version: string, cause: number): void;
}

/** A machine as faults see it: its processes, disk and clock. */
export interface Machine extends ProcessTarget {
  readonly number: number;
  readonly disk: VirtualDisk;
  readonly clock: MachineClock;
  /** The trace event that is recorded as the cause of the machine's next events. */
  cause: number;
  preemption: Preemption | null;
  readonly isPreemptible: boolean;
  readonly isClient: boolean;
  readonly processNames: readonly string[];
  readonly children: ReadonlyMap<string, ProcessTarget>;
  /** Returns the process with this name, or without a name the whole machine. */
  target(process?: string): ProcessTarget;
  crash(mode: CrashMode, cause: number): void;
  closeStreams(): void;
}

interface MachineClock {
  readonly driftPpm: number;
  readonly frozen: boolean;
  readonly steppedNs: number;
  run(how: { readonly driftPpm?: number; readonly frozen?: boolean }): void;
  step(byNs: number): void;
}

/** The damage that a disk fault does to some members' copies of the replicated data. */
export interface ReplicaDamage {
  /** The kinds of damage that the fault may cause. */
  readonly kinds: readonly DamageKind[];
  /** The numbers of the affected machines. */
  readonly members: readonly number[];
}

/**
 * A service's hooks for tracking disk damage, and for limiting the faults that detcd draws to the damage
 * that it tolerates. A fault that the user names is always injected.
 */
export interface DiskPolicy {
  /**
   * The folder that bit rot and other media faults affect, unless a script names another (default: anywhere).
   */
  readonly mediaFolder?: string;
  /** Whether the service detects corruption of this file or folder. */
  hasChecksums?(path: string): boolean;
  /** Whether detcd may draw a fault that does this damage (default: always). */
  tolerates?(damage: ReplicaDamage): boolean;
  /** Called before a fault that damages data is injected. */
  damaged?(damage: ReplicaDamage): void;
  /**
   * Whether the machine's disk has been wiped. Restarting such a machine counts as damage, because it rejoins
   * without the data that it had acknowledged.
   */
  isWiped?(member: number): boolean;
  /** Whether the two machines have each other's disks, so that swapping them is a repair. */
  areSwapped?(one: number, two: number): boolean;
  /** Called after a disk's faults have changed. */
  changed?(member: number): void;
  /** Called after a stall has ended. */
  released?(member: number): void;
  /** Called after a machine's disk was replaced with an empty one. */
  wiped?(member: number): void;
  /** Called after two machines' disks were swapped. */
  swapped?(one: number, two: number): void;
}

// --- The interface that a fault type's nemesis methods use

/**
 * The part of the nemesis that the methods of fault types use: a read-only view of the world, and `inject`.
 */
export interface VerbHost {
  /** @internal */
  readonly origin: FaultOrigin;
  readonly random: RandomStream;
  readonly usualLinks: LinkParameters;
  isUp(member: MachineRef, process?: string): boolean;
  disk(member: MachineRef): DiskView;
  mediaFolder(member: MachineRef): string;
  /** See `Nemesis.inject`. */
  inject(action: { readonly kind: string } & Readonly<Record<string, unknown>>): boolean;
}

/** A read-only view of a machine's disk for fault scripts. */
export interface DiskView {
  /** The active fault settings. */
  readonly faults: DiskFaultSettings;
  /** The current fsync latency. */
  readonly latency: DiskLatency;
  /** Whether the disk is stalled, so that no sync completes. */
  readonly stalled: boolean;
  /** The space that the files occupy, in whole blocks of 4 KiB. */
  readonly usedSpaceBytes: number;
  /**
   * The number of appends that began inside a file's last block.
   * @internal
   */
  readonly appendCount: number;
  /**
   * The number of times that a fault has taken effect on the disk.
   * @internal
   */
  readonly faultsHit: number;
  /**
   * The number of bytes that the newest sync in progress writes, or 0.
   * @internal
   */
  readonly syncingBytes: number;
  /** Whether a sync has failed and the page cache still serves the data that it did not persist. */
  readonly hidesLoss: boolean;
  /** Whether a sync has reported success without persisting its data, since the last power loss. */
  readonly hasLied: boolean;
  /** @internal */
  readonly lossAfterLieNs: number;
  /** Whether a program has ever opened a file on this disk. Slow reads affect no others. */
  readonly hasOpenedFiles: boolean;
  /** @internal */
  readonly hasInstantSyncs: boolean;
  /** Whether a Node or Go program on this machine has ever opened a socket. */
  readonly hasOpenedSockets: boolean;
  /** The most descriptors that one process has open now. */
  readonly openFiles: number;
  /** The most descriptors that one process has had open at once, including the three standard ones. */
  readonly openFilesPeak: number;
  /** Whether the disk has writes that a power loss could lose. */
  hasUnsynced(): boolean;
  /** Returns the files that have durable contents, sorted by path. */
  durableFiles(): readonly { readonly path: string; readonly bytes: number }[];
}

/**
 * The target for which the user opened the viewer's fault menu. Members and clients are identified by
 * endpoint number. Clients are numbered after all machines.
 */
export type MenuTarget =
  | { readonly kind: 'cluster' }
  | { readonly kind: 'member'; readonly member: number; readonly life: 'up' | 'down' | 'paused' }
  | { readonly kind: 'client'; readonly endpoint: number; readonly client: number }
  | {
      readonly kind: 'link';
      readonly from: number;
      readonly to: number;
      /** The type of the selected raft message. */
      readonly type?: string;
    };

export type MenuEntry<Action> = readonly [id: string, label: StructuredMessage, action: Action];

// --- Helpers for describing faults

/** Returns an endpoint's name, such as `n1`, `worker-2` or `c1`. */
export type NameOf = (endpoint: number) => string;

/** A fault's label on the timeline, in a long and a short form. */
export interface FaultLabel {
  readonly long: StructuredMessage;
  readonly short: StructuredMessage;
}

export const faultLabel = (long: StructuredMessage, short = long): FaultLabel => ({ long, short });

/** Formats endpoint numbers as names: `n1 n2`. */
export function memberNames(numbers: readonly number[], nameOf: NameOf): string {
  return numbers.map(nameOf).join(' ');
}

export function namesIn(actions: readonly { readonly member: number }[], nameOf: NameOf): string {
  return [...new Set(actions.map(({ member }) => nameOf(member)))].join(' ');
}

/** Formats nanoseconds as milliseconds, or as seconds from 10 s up. */
export function formatMilliseconds(time: number): string {
  return time < 10 * nsPerSecond ? `${time / nsPerMs} ms` : `${time / nsPerSecond} s`;
}

export function formatPercent(per10k: number): string {
  return `${per10k / 100} %`;
}

const units = [
  { ns: nsPerSecond, name: 's' },
  { ns: nsPerMs, name: 'ms' },
  { ns: 1_000, name: '\u00b5s' },
  { ns: 1, name: 'ns' },
] as const;

/** Formats nanoseconds with three significant digits: "1.25 ms", "800 µs", "30 s". */
export function formatShortDuration(time: number): string {
  const unit = units.find((candidate) => Math.abs(time) >= candidate.ns) ?? units[3];
  const value = time / unit.ns;
  const digits = value >= 100 ? 0 : value >= 10 ? 1 : 2;
  const digitsText = value.toFixed(unit.ns === 1 ? 0 : digits);
  return `${digitsText.includes('.') ? digitsText.replace(/\.?0+$/, '') : digitsText} ${unit.name}`;
}

// --- Helpers for computing shrink candidates

/**
 * Returns shrink candidates for `settings`: each is a copy with one entry removed. Returns no candidates if
 * `settings` has fewer than two entries.
 */
export function withoutOne<Settings extends object>(settings: Settings): Settings[] {
  const entries = Object.entries(settings);
  if (entries.length < 2) return [];
  return entries.map((_, i) => Object.fromEntries(entries.filter((__, j) => j !== i)) as Settings);
}

/**
 * Returns `amount / factor` as a single shrink candidate. Returns no candidate if that quotient's magnitude
 * is below 100.
 */
export function smaller(amount: number, factor: number): number[] {
  const less = Math.trunc(amount / factor);
  return Math.abs(less) < 100 ? [] : [less];
}
