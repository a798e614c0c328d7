/**
 * Services: ready-made groups of machines. A `Service` is an immutable description that scenarios share. For
 * each run it creates a `ServiceInstance`, whose optional methods the runner calls in the order of the
 * phases.
 */
import type { LaneId } from '../../base/lane.ts';
import type { CallDescription } from '../../protocols/grpc.ts';
import * as z from 'zod';
import { syncFunction } from '../../base/input.ts';
import type { Operation } from '../../checkers/history/operation.ts';
import type { NemesisOptions } from '../../faults/strategies/default_nemesis.ts';
import type { Strategy } from '../../faults/strategy.ts';
import type { AnyFaultType } from '../../faults/fault.ts';
import type { MinorityState } from '../../faults/minority_state.ts';
import type { Nemesis } from '../../faults/nemesis.ts';
import type { ClientLoad, DiskDamage, Knobs, RunInfo, RunOptions, RunSummary } from '../../trace/run_info.ts';
import type { Figure } from '../../trace/figure.ts';
import type { TracePosition } from '../../trace/trace.ts';
import type { CheckResult, Property, Violation } from '../../trace/violation.ts';
import type { DiskImage } from '../../world/disk/image.ts';
import type { CallRules, Script } from '../../world/script.ts';
import type { ClientPool } from '../workload/clients.ts';
import type { FaultHooks, FaultInjector } from '../machines/fault_injector.ts';
import type { HistoryEntry } from './history_entry.ts';
import type { ServiceCall } from './service_call.ts';
import type { LogRecord } from '../world/logs.ts';
import type { Process, Runtime } from '../machines/process.ts';
import type { SpawnedProcess, SpawnOptions } from '../machines/process_machine.ts';
import type { RecoveryGoals } from '../recovery/goals.ts';
import type { MachineGroup, World } from '../world/world.ts';
import type { StructuredMessage } from '../../base/message.ts';
import { type KnownFailure, knownFailuresSchema } from '../../trace/known_failure.ts';
import type { RecoveryScript } from '../recovery/goals.ts';
import type { RecoveryStep } from '../recovery/steps.ts';
import type { ViolationMessage } from '../../trace/subject.ts';
import type { ServiceOverrides } from '../../trace/service_overrides.ts';

/**
 * A value of a scenario's `machines`. `State` is what properties read as `services.NAME`, `Client` is the
 * type of its own workload clients, and `Methods` are the methods that it adds to the nemesis.
 *
 * @example
 * import type { Runtime, Service } from 'detcd/extend';
 *
 * const idle: Runtime = { name: 'idle', start: () => ({}) };
 * export const idlers: Service = {
 *   kind: 'idler',
 *   members: 3,
 *   create: ({ spawn }) => ({ state: spawn(idle) }),
 * };
 */
export interface Service<State = unknown, Client = never, Methods = unknown> {
  /** The type of the service, such as `etcd`. */
  readonly kind: string;
  /** The number of machines that boot. They are called `NAME-1`, `NAME-2`, ..., or `NAME` if there is one. */
  readonly members: number;
  /** Allows `--members`, down to this number, and allows the shrinker to remove machines. */
  readonly membersMin?: number;
  /** Further machines, which only the nemesis starts (default 0). */
  readonly spares?: number;
  /** Calls the machines `PREFIX1`, `PREFIX2`, ... The default names remain as aliases. */
  readonly namePrefix?: string;
  /** Its machines must have the numbers from 1, and they boot first. A scenario can have one such service. */
  readonly numberedFirst?: boolean;
  /** Its machines have roles such as leader and follower, which the viewer draws. */
  readonly hasRoles?: boolean;
  /**
   * Whether explanations show all its machines as one column, without their logs, their files and the
   * messages among them (default false). That suits a service that the program under test merely uses.
   */
  readonly collapsed?: boolean;
  /**
   * Whether its checkers decide a run alone, so that it needs no baseline (default false).
   * @internal
   */
  readonly hasOwnCheckers?: boolean;
  /**
   * Whether its instances have `checkMajority` (default false).
   * @internal
   */
  readonly hasFailover?: boolean;
  /**
   * Whether it has the options `env`, `args` and `files`, to which the advice on a failing baseline points
   * (default false).
   * @internal
   */
  readonly isConfigurable?: boolean;
  /**
   * Whether it can be a part of `versions` (default true). It cannot if it checks that its own server
   * recovers, because a version that is not installed never does.
   * @internal
   */
  readonly isUpgradable?: boolean;
  /**
   * The plural by which reports call the concurrent tasks of its programs (default: `tasks`).
   * @internal
   */
  readonly tasksName?: StructuredMessage;
  /** Its default for the scenario's `recoveryMs` (default: 5,000, and 2,000 in most seeds). */
  readonly recoveryMs?: number;
  /**
   * Replaces `recoveryMs` in most seeds (default: that holds in all).
   * @internal
   */
  readonly briefRecoveryMs?: number;
  /** Its own faults. They are recorded, replayed and shrunk like the generic ones. */
  readonly faults?: readonly AnyFaultType[];
  /** The ids of the bugs that can be injected into it. */
  readonly bugs?: readonly string[];
  /**
   * A sentence that tells the user where `bugs` are listed (default: the error lists them).
   * @internal
   */
  readonly bugsHint?: string;
  /** Checks the calls that a user's workload makes on its own clients. */
  readonly clientRules?: CallRules;
  /** The options that it was made from, for deriving a variant. The runner ignores them. */
  readonly options?: unknown;
  /** The environment variables of its programs. Reports redact the credentials among them. */
  readonly env?: Readonly<Record<string, string>>;
  /** The services that it combines, if `processes` or `versions` created it. */
  readonly parts?: Readonly<Record<string, AnyService>>;
  /**
   * Does the slow work that all runs share, such as compiling a program. A swarm or a test calls it before
   * its first run, so that a UsageError is reported once, not as a failed seed. `create` must not rely on it.
   */
  prepare?(parameters: ServiceOverrides): void;
  /** Creates the machines of one run, usually with `context.spawn`. */
  create(context: ServiceContext): ServiceInstance<State, Client, Methods>;
}

/** A service of any type. */
export type AnyService = Service<unknown, unknown>;

/** The inputs of a run besides its scenario and its faults. Absent values are the scenario's. */
export interface RunParameters extends ServiceOverrides {
  readonly seed: string;
  /** The size of the primary service. */
  readonly members?: number;
  readonly clients?: number;
  readonly durationMs?: number;
  /** The bugs to inject. */
  readonly bugs?: readonly string[];
  /** Knob settings to use instead of drawing them. */
  readonly knobs?: Knobs;
  /** Known failures in addition to the scenario's. */
  readonly knownFailures?: readonly KnownFailure[];
  /** The disks that the first machines start on. */
  readonly imported?: readonly DiskImage[];
  /** The part of the workload that a shrunk run keeps. */
  readonly load?: readonly ClientLoad[];
  /** See `RunOptions.inputPath`. */
  readonly inputPath?: readonly number[];
}

/**
 * The result of an invariant or a check. `true`, null and nothing pass. `false` and a message fail, and so
 * does throwing, as `expect` does. The `logs` or the `operations` of a message are shown as its
 * evidence.
 */
export type Finding =
  | void
  | null
  | boolean
  | string
  | ViolationMessage
  | {
      readonly message: string;
      readonly logs?: readonly LogRecord[];
      readonly operations?: readonly HistoryEntry[];
    }
  | readonly Finding[];

/** The argument of `Service.create`, with which a service creates its machines. */
export interface ServiceContext extends MachineGroup {
  /** The state that all machines of the run share. */
  readonly world: World;
  /** The string from which all random streams of the run derive. */
  readonly worldSeed: string;
  /** @internal */
  readonly parameters: RunParameters;
  /**
   * The options of the default nemesis, or null if the scenario has a script.
   * @internal
   */
  readonly nemesisOptions: NemesisOptions | null;
  /** @internal */
  readonly injector: FaultInjector;
  /** @internal */
  readonly recovery: RecoveryGoals;
  /**
   * Returns this service from a new instance of the scenario's modules, if there can be one.
   * @internal
   */
  readonly reload?: () => AnyService | undefined;
  /** @internal */
  readonly sharing?: Sharing | undefined;
  /**
   * Returns the operations of the workload's clients so far.
   * @internal
   */
  readonly history: () => readonly Operation<unknown, unknown>[];
  /** Puts a process on each machine of the group. Call it again, with a `process` name, to add another. */
  readonly spawn: <Running extends Process>(
    runtime: Runtime<Running>,
    options?: SpawnOptions,
  ) => SpawnedProcess<Running>[];
}

/** A safety property that is checked after every event. */
export interface Invariant extends Property {
  /** Checks the current state. See `Finding` for how to report a violation. */
  check(): Finding;
}

/** The results of some checks. */
export interface CheckReport {
  /** The result for each property that was checked. */
  readonly checks: readonly CheckResult[];
  /** The violations that fail the run. */
  readonly violations: readonly Violation[];
  /** @internal */
  readonly linearizations?: RunInfo['linearizations'];
}

/**
 * A step with which a service explains its own violation.
 * @internal
 */
export interface ServiceStep {
  readonly lane: LaneId;
  readonly atNs: number;
  readonly order: TracePosition;
  /** A description of the machine's action, without the machine's name. */
  readonly label: StructuredMessage;
  /** Whether its event is a `send`, which is drawn as an arrow. */
  readonly isMessage: boolean;
  /** Whether it breaks the service's protocol by itself. */
  readonly isFlaw: boolean;
}

/**
 * A service's explanation of its own violation.
 * @internal
 */
export interface ServiceAccount {
  readonly steps: readonly ServiceStep[];
  /** The ids of the client operations to show, besides those that the violation cites. */
  readonly operations: readonly number[];
  /** The faults that took effect later than they were injected: the events of both, and a description. */
  readonly firings: readonly {
    readonly fault: number;
    readonly event: number;
    readonly label: StructuredMessage;
  }[];
  readonly figures: readonly Figure[];
}

/** A service in one run. */
export interface ServiceInstance<
  State = unknown,
  Client = never,
  Methods = unknown,
> extends FaultHooks<Methods> {
  /** The state that properties and checks read as `services.NAME`. */
  readonly state?: State;
  /**
   * The fields of `state` that are lists which only grow (default: none). A liveness property that reads only
   * these, and finds them empty, has checked nothing.
   */
  readonly appendOnly?: readonly string[];
  /** The safety properties to check after every event. */
  readonly invariants?: readonly Invariant[];
  /** The known bugs of the release that it runs. Reports list only those that occurred. */
  readonly knownFailures?: readonly KnownFailure[];
  /** Its own workload clients. They are used if `context.providesClients` is true. */
  readonly clients?: ClientPool<Client>;
  /**
   * The options that a replay needs in order to get the same instance, such as the knobs that it drew.
   * @internal
   */
  readonly recordedOptions?: Pick<RunOptions, 'knobs' | 'imported'> & ServiceOverrides;

  /** Boot phase: the next service boots once this returns true (default: once all members have started). */
  isReady?(): boolean;
  /**
   * Boot phase: once this returns true, the workload and the nemesis start although the service is not ready
   * (default: never). It applies only to the service that boots last, and only if the workload has no setup.
   */
  startsEarly?(): boolean;
  /**
   * The time that its boot may take in addition to `durationMs` (default 0). If it is positive and the
   * service boots last, `durationMs` counts from the start of the workload and the nemesis.
   */
  readonly bootMsMax?: number;
  /** Setup phase: runs once it is ready, before the next service boots. The script can sleep and wait. */
  setup?(): Script;
  /**
   * Fault phase: returns the service's rows for the table of strategies. `createNemesis` returns a nemesis
   * that draws from the random stream with that label. Not called in a replay.
   */
  strategies?(createNemesis: (stream: string) => Nemesis & Methods): readonly Strategy[];
  /**
   * Recovery phase: states what must happen in each step. `workloadContinues` is whether the scenario needs
   * its workload after the faults.
   */
  recoveryGoals?(step: RecoveryStep, workloadContinues: boolean): RecoveryScript;
  /**
   * Recovery phase: replaces the default step for `nemesis.checkMajority`. It heals a majority, leaves the
   * others in the state `minority`, and states its goals. `isRoutine` is set for a built-in scenario, which
   * asks in every seed, and needs the step only while a fault is active.
   * @internal
   */
  checkMajority?(minority: MinorityState, isRoutine: boolean): RecoveryScript;
  /**
   * Recovery phase: replaces the default, which restores, resumes and restarts each of its machines. The
   * faults count as healed after the goals that it returns.
   */
  heal?(): RecoveryScript | void;
  /** Final reads, once everything has settled. It may call `world.run`. */
  finalReads?(): void;
  /**
   * Checks what clients observed. These violations are listed first, because they show the effect of a bug.
   */
  checkHistory?(): CheckReport;
  /** Reports its other properties. It can be called at any time. */
  report?(): CheckReport;
  /**
   * Reports the damage that disk faults did to its replicas.
   * @internal
   */
  damage?(): DiskDamage | null;
  /**
   * Returns the calls for `history()` that have begun or changed since the last result. New ones are in the
   * order of their starts.
   * @internal
   */
  takeChangedCalls?(): readonly ServiceCall[];
  /**
   * Describes the messages of a program's gRPC call, for the trace and for explanations. `path` names the
   * method, and the messages are encoded as protobuf. Returns null if it does not know the method. The labels
   * are part of the digest, so they must depend only on the arguments.
   */
  describeCall?(path: string, request?: Uint8Array, response?: Uint8Array): CallDescription | null;
  /**
   * Returns the account of a violation of one of its own properties, or of a user's property that rests on
   * the service. Returns null for any other. `lines` are the trace events of the log lines behind it.
   * `losses` are the files whose loss the failure needs, if an experiment has found any.
   * @internal
   */
  explain?(
    violation: Violation,
    lines: readonly number[],
    losses: readonly { readonly lane: number; readonly path: string }[],
  ): ServiceAccount | null;
  /**
   * Describes the message of a `send` event of one of its machines, in a few words.
   * @internal
   */
  describeSend?(event: number): string | undefined;
  /**
   * Returns any violation of the run, with a `cause` added if it recognizes one of its known bugs.
   * @internal
   */
  identify?(violation: Violation): Violation;
  /**
   * Answers a query of `detcd show` or the viewer with JSON data, or throws. A list of objects is shown as a
   * table. The run has ended for good and only its own machines still run, so it may call `world.run` and
   * change anything. `target` has the machine, and the part of `processes()`, if the user named them.
   */
  query?(
    text: string,
    target: { readonly machine: string | undefined; readonly process: string | undefined },
  ): unknown;
  /** Adds what it counts itself to the run's summary. */
  summarize?(summary: RunSummary): RunSummary;
  /**
   * Saves memory by sharing records with a run of the same request that is further along.
   * @internal
   */
  shareWith?(further: World): void;
  /** Releases what it holds outside the world. It is called even if the run throws. */
  dispose?(): void;
}

/**
 * Validates what `create` returns. A misspelt hook would otherwise never be called, and the run would pass.
 */
export const instanceSchema: z.ZodType = z
  .strictObject({
    invariants: z.array(z.strictObject({ id: z.string(), guarantee: z.string(), check: syncFunction })),
    knownFailures: knownFailuresSchema,
    hasTypedMessages: z.boolean(),
    whyImpossible: syncFunction,
    avoids: syncFunction,
    exempt: z.boolean(),
    state: z.unknown(),
    appendOnly: z.array(z.string()),
    faultContext: z.unknown(),
    clients: z.object({}),
    recordedOptions: z.object({}),
    groupView: z.object({}),
    diskPolicy: z.object({}),
    boundaryKinds: z.array(z.string()),
    nemesisMethods: syncFunction,
    isReady: syncFunction,
    isHealthy: syncFunction,
    startsEarly: syncFunction,
    bootMsMax: z.number().min(0),
    setup: syncFunction,
    strategies: syncFunction,
    recoveryGoals: syncFunction,
    checkMajority: syncFunction,
    heal: syncFunction,
    finalReads: syncFunction,
    checkHistory: syncFunction,
    report: syncFunction,
    damage: syncFunction,
    takeChangedCalls: syncFunction,
    describeCall: syncFunction,
    explain: syncFunction,
    describeSend: syncFunction,
    identify: syncFunction,
    query: syncFunction,
    summarize: syncFunction,
    shareWith: syncFunction,
    dispose: syncFunction,
  } satisfies Record<keyof ServiceInstance, z.ZodType>)
  .partial();

/**
 * Applies if a boot finds no new instance of its program, and so calls the function that the user has passed.
 * @internal
 */
export interface Sharing {
  /** Why there is none. */
  readonly problem: string;
  /** Whether a program uses nothing outside its function, and so needs none. */
  isSelfContained(program: (...args: never[]) => unknown): boolean;
}
