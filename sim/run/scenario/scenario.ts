/**
 * The scenario: machines, a workload, a nemesis and properties. There is one type, whatever the machines run.
 */
import type { Model } from '../../checkers/linearizability/model.ts';
import type { NemesisOptions } from '../../faults/strategies/default_nemesis.ts';
import type { Nemesis } from '../../faults/nemesis.ts';
import type { InjectedFault, Measurement, OperationFilter } from '../../trace/availability.ts';
import type { RunSummary } from '../../trace/run_info.ts';
import type { PropertyReport } from '../../trace/violation.ts';
import type { LinkParameters } from '../../world/network.ts';
import type { Script } from '../../world/script.ts';
import type { HistoryEntry, ServiceOption } from './history_entry.ts';
import type { Client } from '../workload/clients.ts';
import type { InputArbitrary } from '../workload/input.ts';
import type { OnlyNewOption } from '../world/read_cursors.ts';
import type { LogRecord } from '../world/logs.ts';
import type { AnyService, Finding, Service } from './service.ts';
import type { WorkloadProgram } from '../workload/workload_program.ts';
import type { ProcessExit, Shutdown } from '../world/world.ts';
import type { KnownFailure } from '../../trace/known_failure.ts';

/**
 * The treatment of a request with incomplete writes: it is listed, fails the run, or counts as excused. For a
 * route, `accept` excuses only a request that is left half done, and `acceptLost` also a lost write.
 */
export type WritePolicy = 'warn' | 'fail' | 'accept' | 'acceptLost';

/** Services by host name. */
export type Machines = Readonly<Record<string, AnyService>>;

/** The state that a service exposes as `services.NAME`. */
type StateOf<Of> = Of extends Service<infer State, unknown> ? State : never;
/** The type of a service's own workload clients, or `never` if it has none. */
type OwnClientOf<Of> = Of extends Service<unknown, infer Own> ? Own : never;

/** The client of a workload that targets this service. */
export type ClientOf<Of> = [OwnClientOf<Of>] extends [never] ? Client : OwnClientOf<Of>;

/** The operations of a workload on these services. They have etcd's types if etcd is the only one. */
export type HistoryEntryOf<Of extends Machines> = 'historyEntry' extends keyof Of[keyof Of]
  ? NonNullable<Of[keyof Of][keyof Of[keyof Of] & 'historyEntry']>
  : HistoryEntry;

/** The entries of one kind, or all but the watches if their types do not know that kind. */
export type EntryOfKind<Entry, Kind> = string extends Kind
  ? Exclude<Entry, { readonly kind: 'watch' }>
  : [Extract<Entry, { readonly kind: Kind }>] extends [never]
    ? Exclude<Entry, { readonly kind: 'watch' }>
    : Extract<Entry, { readonly kind: Kind }>;

/** The nemesis with the methods that these services add. */
export type NemesisOf<Of extends Machines> = {
  [Name in keyof Of]: (
    methods: Of[Name] extends Service<unknown, unknown, infer Methods> ? Methods : unknown,
  ) => void;
}[keyof Of] extends (methods: infer All) => void
  ? Nemesis & All
  : Nemesis;

/** The field through which clients, the nemesis and properties read the scenario's `input`. */
export interface WithInput<Input> {
  /** A copy of the value that this run drew from `input`. Undefined if the scenario has none. */
  readonly input: Input;
}

/** A sequential specification. Its inputs and outputs are the workload's, and its state is its own. */
// oxlint-disable-next-line typescript/no-explicit-any
export interface HistoryModel<Input = any> extends Model<any, Input, any> {
  /**
   * Whether to leave an operation out of the check (default: none is). A pass counts those that were skipped.
   * `isRandom` marks the random requests of a ready-made workload such as `mixedRegisters`, which cannot
   * change the data that its other requests read.
   */
  readonly skips?: (input: Input, facts: { readonly isRandom: boolean }) => boolean;
}

/**
 * A simulation test. `Primary` is the name of the service that the workload targets, and `Input` is the type
 * of the scenario's `input`. Omit the last two parameters: they exist only so that a scenario of specific
 * services can be assigned to `Scenario`.
 */
export interface Scenario<
  Of extends Machines = Machines,
  Primary extends string = string,
  Input = unknown,
  PrimaryClient = ClientOf<Of[keyof Of & Primary]> & (unknown extends Input ? unknown : WithInput<Input>),
  FullNemesis = NemesisOf<Of> & (unknown extends Input ? unknown : WithInput<Input>),
> {
  /** Lower-case words joined by '-'. It names the run's directory (default: the file's name). */
  readonly name?: string;
  /** Combined with the seed to derive all random streams (default: `name`, if the scenario sets one). */
  readonly seedPrefix?: string;
  /** One sentence, for reports (default: a list of the services). */
  readonly description?: string;
  /**
   * The services to run, by host name (default: `{ etcd: etcd() }`). They boot in this order, except that
   * etcd is first, each once the previous one is ready.
   */
  readonly machines?: Of;
  /** The service that the workload, `--members` and `nemesis.leader()` refer to (default: the first one). */
  readonly primary?: Primary;
  /**
   * Environment variables for all programs, including the workload's (default: none). They
   * override a program's own `env`, and `--env` overrides them. An undefined value sets nothing.
   */
  readonly env?: Readonly<Record<string, string | undefined>>;
  /**
   * The virtual milliseconds from the start of the run until all faults are healed (default 20,000). The
   * default nemesis extends it for a long outage. If a service has `ready`, or etcd is the only service,
   * it counts from the end of the boot and the setup.
   */
  readonly durationMs?: number;
  /**
   * The virtual milliseconds for which normal service must last after the faults. The programs then run for
   * as long again without the workload. The default is the most that a service needs, such as 10,000 for
   * `node` and `go`, and 0 for `etcd`. Most seeds of the default nemesis first try 2,000, and can only pass
   * with that. A value that you set holds in every run.
   */
  readonly recoveryMs?: number;
  /**
   * The deadline of every liveness check, in virtual milliseconds from the time when the faults are healed
   * (default: derived from the length of the faults and the programs' timeouts, and at least 30,000).
   */
  readonly recoverWithinMs?: number;
  /**
   * Whether a majority of a group must serve while its other members are faulty, by the group's name in
   * `machines`: `{ raft: true }`. The default nemesis checks that in half of the seeds. The default is true
   * for a group that publishes roles, and for etcd if it is alone. A pass lists any other group of three
   * programs as unchecked.
   */
  readonly failover?: Readonly<Record<string, boolean>>;
  /**
   * The budget of work of one run, in events. A run that exceeds it stops, and never passes (default: 250 for
   * each millisecond of `durationMs`, and at least 5,000,000).
   */
  readonly eventsMax?: number;
  /** The network without faults (default: a lossless LAN with a one-way delay of about 1 ms). */
  readonly links?: Partial<LinkParameters>;
  /**
   * The zones' names, or each zone's machines, groups and clients: `{ east: ['n1', 'api'], west: ['c1'] }`.
   * The unlisted ones of each group take the zones in turn. A fault can name a zone instead of a machine. By
   * default there are no zones.
   */
  readonly zones?: readonly string[] | Readonly<Record<string, readonly string[]>>;
  /**
   * The milliseconds that a round trip between two zones adds to that of `links` (default 0). It is one
   * number, or one for each pair: `{ east: { west: 70 } }`.
   */
  readonly zoneRoundTripMs?: number | Readonly<Record<string, Readonly<Record<string, number>>>>;

  /**
   * A fast-check arbitrary of plain data (default: none). Each seed draws one value, which all clients read
   * as `client.input`, a fault script as `nemesis.input` and properties as `input`. A failing run's
   * value is shrunk together with its faults.
   */
  readonly input?: InputArbitrary<Input>;
  /**
   * The code that each client runs: a script, an async module from `nodeWorkload`, `httpWorkload` or `tests`
   * (default: none). Its operations are recorded as the history.
   */
  readonly workload?: Callback<PrimaryClient, Script> | WorkloadProgram;
  /**
   * The script that the first client runs before the workload and the faults start (default: none). It has 30
   * s of virtual time.
   */
  setup?(this: void, client: PrimaryClient): Script;
  /**
   * The script that each client runs after recovery, before the checks (default: none). It has at least 30 s
   * of virtual time.
   */
  finalReads?(this: void, client: PrimaryClient): Script;
  /** The number of clients (default 3 with a workload, and 1 with only `setup` or `finalReads`). */
  readonly clients?: number;
  /**
   * The virtual milliseconds that the workload has to finish after the faults, once `client.over` is true
   * (default: 10,000 for generators that read `client.over`, and otherwise 0: it is stopped).
   */
  readonly windDownMs?: number;
  /** The sequential specification that the workload's history must satisfy (default: none). */
  readonly model?: HistoryModel;
  /**
   * Whether the history's order must agree with real time (`linearizable`, the default) or only with each
   * client's order (`sequential`).
   */
  readonly consistency?: 'linearizable' | 'sequential';
  /**
   * Names the kind of an operation. Each kind must succeed at least once, and must do as well after the
   * faults as without them. Return null for an operation that need not. Its requests must still end,
   * unless the run without faults holds them too, as for a long poll. `kind` is the default, which goes by
   * the HTTP method and route, a field such as `op` or `type`, the first word, or else the names of the
   * fields.
   */
  // oxlint-disable-next-line typescript/no-explicit-any
  operationKind?(this: void, input: any, kind: string): string | null;
  /**
   * The routes whose requests need not end, such as `['GET /rooms/*']` (default: none). `*` stands for one
   * segment of the path.
   */
  readonly mayStayOpen?: readonly string[];

  /**
   * A fault script, or options for the default nemesis (default: random faults). `{ faults: [] }` turns
   * faults off. A replay applies the recorded faults instead.
   */
  readonly nemesis?: Callback<FullNemesis, Script> | NemesisOptions;

  /**
   * Safety invariants by name (default: none), checked after every event once all services are up. The id is
   * `always/NAME`.
   */
  readonly always?: Readonly<Record<string, Callback<RunState<Of, Input>, Finding>>>;
  /**
   * Liveness properties by name (default: none). Each must return true at some time after the faults, and
   * again after the workload has ended. The id is `eventually/NAME`.
   */
  readonly eventually?: Readonly<
    Record<string, Callback<RunState<Of, Input>, boolean | string> | Liveness<Of, Input>>
  >;
  /**
   * Coverage goals by name: situations that some seed should reach (default: none). A predicate is evaluated
   * after every event once all services are up, and once more at the end. A goal that is `'reported'` has no
   * predicate: `nemesis.reached(name)` or a service marks it.
   */
  readonly sometimes?: Readonly<Record<string, Callback<RunState<Of, Input>, boolean> | 'reported'>>;
  /**
   * The assertion at the end of the run (default: none). It violates `scenario/check` if it throws, or
   * returns false or a message. It can also return reports with their own property ids.
   */
  check?(
    this: void,
    state: RunState<Of, Input>,
  ): Finding | PropertyReport | readonly (Finding | PropertyReport)[];
  /**
   * The numbers that reports show and `detcd compare` compares, by name (default: `measure()`). A name that
   * ends in `Ms` is a time. A value that is not finite is left out.
   */
  metrics?(this: void, state: RunState<Of, Input>): Readonly<Record<string, number>>;
  /**
   * The treatment of an HTTP request that succeeds although one of its SQL writes fails or is lost, or that a
   * fault leaves half done (default: `fail` for the first, and `warn` for the second). It applies to Node
   * servers that use pg or SQLite, and to Go servers that use Postgres. In a map of routes, the longest
   * pattern that matches decides: `{ '*': 'fail', 'POST /events/*': 'acceptLost' }`. `'accept'` without a
   * map excuses both everywhere.
   */
  readonly incompleteWrites?: WritePolicy | Readonly<Record<string, WritePolicy>>;

  /**
   * Bugs that are not fixed yet (default: none). Their violations are counted apart and fail no run, so that
   * tests, swarms and the fleet go on to find others.
   */
  readonly knownFailures?: readonly KnownFailure[];
}

/**
 * A function type that is compared like a method, so that a scenario of specific services is also a
 * `Scenario`.
 */
export type Callback<Argument, Result> = { call(this: void, argument: Argument): Result }['call'];

/** A scenario with the defaults filled in that commands and the runner need. */
export interface CompleteScenario<Of extends Machines = Machines> extends Scenario<Of> {
  /** The scenario's name in reports and traces. */
  readonly name: string;
  /** A description of the behaviour that the scenario tests. */
  readonly description: string;
  /** The heading under which `detcd list` and the viewer list a built-in scenario. */
  readonly subject?: string;
  /** The services, by name. */
  readonly machines: Of;
  /** The number of workload clients. */
  readonly clients: number;
  /** The length of the fault phase in virtual time. */
  readonly durationMs: number;
  // Repeated so that TypeScript meets `RunState` before the workload's client when it infers the variance of
  // `Of`. Otherwise a scenario of specific services is not assignable to `CompleteScenario`.
  /** The coverage goals. */
  readonly sometimes?: NonNullable<Scenario<Of>['sometimes']>;
  /** Whether a workload that only sleeps makes the run inconclusive (default false). */
  readonly expectsRequests?: boolean;
  /**
   * Whether it has a baseline, and empty reads, failing operations or a lack of faults make it inconclusive.
   * It is true for a user's scenario. Built-in scenarios have coverage goals instead.
   */
  readonly rejectsVacuousPass?: boolean;
  /**
   * Whether a built-in scenario's script waits for the files or messages of the built-in etcd, which are
   * costly to report (default false). A user's script always can.
   * @internal
   */
  readonly waitsForIo?: boolean;
}

/** A liveness property with its own deadline. */
export interface Liveness<Of extends Machines = Machines, Input = unknown> {
  /**
   * The deadline in virtual milliseconds. It starts once the faults are healed and TCP has retransmitted the
   * segments that they dropped. The default is the scenario's `recoverWithinMs`.
   */
  readonly withinMs?: number;
  /** Returns true once the property holds. A string explains why it does not hold yet. */
  holds(this: void, state: RunState<Of, Input>): boolean | string;
}

/** The logs and the progress of the workload. */
export interface WorkloadRecord {
  /**
   * Returns the lines of programs and clients whose message starts with `topic`. Colours, timestamps, levels
   * and `[prefixes]` are skipped, and the message of a JSON line is its `msg`, `message` or `event`. Without
   * a topic, returns all lines. The records are immutable.
   */
  readonly logs: (topic?: string, options?: OnlyNewOption) => LogRecord[];
  /** The number of workload clients. */
  readonly clients: number;
  /** The virtual time at which all faults were healed, in nanoseconds. Infinity until then. */
  readonly healedNs: number;
  /** Whether every script finished within `windDownMs`. */
  readonly woundDown: boolean;
  /** Whether the scripts did nothing but sleep. */
  readonly idle: boolean;
}

/** The view of a run that properties and checks receive. Reading never changes the run. */
export interface RunState<Of extends Machines = Machines, Input = unknown>
  extends WorkloadRecord, WithInput<Input> {
  /** The virtual milliseconds since the start of the run, unaffected by any machine's clock. */
  readonly nowMs: number;
  /** Whether the run has ended. It is true only for `check` and for the last evaluation of `sometimes`. */
  readonly isFinal: boolean;
  /** The state that each service exposes, by its name in `machines`. */
  readonly services: { readonly [Name in keyof Of]: StateOf<Of[Name]> };
  /**
   * A file of a machine as UTF-8, or null if it does not exist. The path starts at the disk's root, and a
   * Node or Go program's project is at /app.
   */
  readonly file: (machine: string, path: string) => string | null;
  /**
   * Returns the operations so far that match the filter, in the order of their starts. Only `kind: 'watch'`
   * selects watches. `none` shows those that it is given. They are immutable. Throws UsageError for an
   * invalid filter.
   */
  readonly history: <Kind extends string = string>(
    filter?: OperationFilter & OnlyNewOption & ServiceOption & { readonly kind?: Kind },
  ) => EntryOfKind<HistoryEntryOf<Of>, Kind>[];
  /** The faults so far, in the order of their injection. */
  readonly faults: readonly InjectedFault[];
  /**
   * Measures the workload's operations. A `check` that reads a figure cannot pass if that has no data, or if
   * an outage never ended. Throws UsageError for an invalid filter, and before the run has ended.
   */
  readonly measure: (filter?: OperationFilter) => Measurement;
  /** The processes that exited by themselves. */
  readonly exits: readonly ProcessExit[];
  /** The processes that ended after SIGTERM. No way of ending is a violation unless a property says so. */
  readonly shutdowns: readonly Shutdown[];
  /** Counts of operations, messages, crashes and elections. */
  readonly summary: RunSummary;
}
