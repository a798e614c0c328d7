/**
 * Gives a scenario's properties the workload's operations and the run's faults, and selects operations by the
 * filter that `history()` and `measure()` share. It builds nothing until a property reads it.
 *
 * An operation is `during` a fault if it began while the fault lasted, unless it succeeded only afterwards:
 *
 *     fault            |------------|
 *     left out      [ ok ]        [    ok    ]
 *     selected           [ ok ]  [  timeout  ]
 */
import * as z from 'zod';
import { nsPerMs } from '../../../core/limits.ts';
import { checkInput, UsageError, wholeNumber } from '../../base/input.ts';
import { literal } from '../../base/literal.ts';
import { msg, type StructuredMessage } from '../../base/message.ts';
import { hintFor } from '../../base/near_name.ts';
import type { Operation } from '../../checkers/history/operation.ts';
import { faultFamilies } from '../../faults/families.ts';
import { genericFaults } from '../../faults/schedule.ts';
import type { InjectedFault, OperationFilter, OperationPhase } from '../../trace/availability.ts';
import { argument, Kind } from '../../trace/kinds.ts';
import { describeInvocation, type Invocation, operationLabel } from '../../trace/operation_label.ts';
import type { ViolationContext } from '../../trace/violation.ts';
import { createNamer, type OperationNamer } from '../activity/operation_kinds.ts';
import type { FaultInjector } from '../machines/fault_injector.ts';
import type { HistoryEntry } from '../scenario/history_entry.ts';
import type { CompleteScenario } from '../scenario/scenario.ts';
import type { ClientPool } from '../workload/clients.ts';
import type { World } from '../world/world.ts';
import { listInjectedFaults } from './injected_faults.ts';

type HistorySource = Pick<ClientPool<unknown>, 'history' | 'detailsAt' | 'kinds'>;

/** An entry with what only filters and citations need. */
interface Row {
  readonly entry: HistoryEntry;
  /** The values of `OperationFilter.kind` that select it. */
  readonly kinds: readonly string[];
}

const phases = ['setup', 'faults', 'recovery', 'finalReads'] as const satisfies readonly OperationPhase[];
/** The events that can begin or end a fault. */
const faultEventKinds: ReadonlySet<number> = new Set([Kind.fault, Kind.boot]);
const citedMax = 3;
const aTime = z.number().min(0);
const aFault = z.looseObject({ fromMs: aTime, toMs: z.union([aTime, z.literal(Infinity)]) });

/** The history of one run. */
export class History {
  private readonly world: World;
  private readonly clients: HistorySource;
  private readonly injector: FaultInjector;
  private readonly scenario: CompleteScenario;
  /** In the order of `ClientPool.history`. */
  private rows: Row[] = [];
  /** The positions of the rows that are pending. */
  private readonly pending = new Set<number>();
  /** By operation id: the events of its invocation and its return. */
  private readonly events = new Map<number, number[]>();
  private readonly handedOut = new WeakSet<object>();
  /** By filter. An invariant reads the history after every event, but few events change it. */
  private readonly selections = new Map<string, readonly HistoryEntry[]>();
  private namer: { readonly name: OperationNamer; readonly sampleSize: number } | undefined;
  private knownFaults: readonly InjectedFault[] | undefined;
  private eventCount = 0;
  private wasOver = false;
  private areRowsStale = true;
  private lastChangedId: number | undefined;

  constructor(world: World, clients: HistorySource, injector: FaultInjector, scenario: CompleteScenario) {
    this.world = world;
    this.clients = clients;
    this.injector = injector;
    this.scenario = scenario;
  }

  /** See `RunState.faults`. */
  get faults(): readonly InjectedFault[] {
    this.catchUp();
    return (this.knownFaults ??= listInjectedFaults(this.world, this.injector, this.scenario.links));
  }

  /** See `RunState.history`. */
  read(filter: OperationFilter = {}): HistoryEntry[] {
    const { recorder, isOver } = this.world;
    const entries = this.select(filter, 'history');
    if (recorder === null) return [...entries];
    // An invariant held until the latest change. A loop in `check` stops at the operation that fails it.
    const read = { operations: entries, suspect: isOver ? undefined : this.lastChangedId };
    recorder.reads.push(read);
    if (!isOver) return [...entries];
    // The entries themselves must be those of a run without a recorder, as a property may compare them.
    return Object.defineProperty([...entries], Symbol.iterator, {
      *value(this: HistoryEntry[]) {
        for (const entry of this.values()) {
          read.suspect = entry.id;
          yield entry;
        }
      },
    });
  }

  /** Returns the operations that match. Throws UsageError, which names `caller`, for an invalid filter. */
  select(filter: OperationFilter, caller: string): readonly HistoryEntry[] {
    const rows = this.currentRows();
    return this.selections.getOrInsertComputed(literal(filter) + String(hasDuring(filter)), () => {
      this.checkFilter(filter, caller);
      const { kind, client, phase, fromMs = 0, toMs = Infinity } = filter;
      const machines = filter.machine === undefined ? undefined : this.machinesOf(filter.machine, caller);
      const faults = this.faultsOf(filter);
      const isSelected = ({ entry, kinds }: Row): boolean =>
        (kind === undefined || kinds.includes(kind)) &&
        (client ?? entry.client) === entry.client &&
        (phase ?? entry.phase) === entry.phase &&
        entry.startMs >= fromMs &&
        entry.startMs < toMs &&
        (machines === undefined || machines.some((name) => name === entry.machine)) &&
        (faults === undefined || faults.some((fault) => isDuring(entry, fault)));
      return rows.filter(isSelected).map(({ entry }) => entry);
    });
  }

  /** Throws UsageError if the argument of `caller` is no valid filter. */
  checkFilter(filter: OperationFilter, caller: string): void {
    const shape = {
      kind: z.string(),
      client: wholeNumber(1, this.world.sizes.clients),
      machine: z.union([z.string(), wholeNumber(1, this.world.sizes.machines)]),
      phase: z.enum(phases),
      during: z.union([z.string(), aFault], "a family such as 'partition', or one of `faults`"),
      fromMs: aTime,
      toMs: z.union([aTime, z.literal(Infinity)]),
    };
    checkInput(z.strictObject(shape).partial(), filter, `${caller}()`);
    const { during, fromMs = 0, toMs = Infinity } = filter;
    if (fromMs >= toMs)
      throw new UsageError(`${caller}(${literal(filter)}): expected \`toMs\` to be later than \`fromMs\`.`);
    if (typeof during !== 'string') return;
    const ofServices = this.injector.faults.all.filter(
      (each) => !genericFaults.some(({ kind }) => kind === each.kind),
    );
    const generic = [...faultFamilies.filter((each) => each !== 'service'), 'disk', 'upgrade'];
    const families = [...generic, ...ofServices.map(({ kind }) => kind)];
    if (!families.includes(during))
      throw new UsageError(
        `${caller}(): \`during\` has "${during}", which is no family of faults. ${hintFor(during, families, `Use ${generic.join(', ')}, or one of \`faults\`.`)}`,
      );
  }

  /** Returns the faults that a valid filter's `during` stands for, or undefined if it has none. */
  faultsOf(filter: OperationFilter): readonly Pick<InjectedFault, 'fromMs' | 'toMs'>[] | undefined {
    const { during } = filter;
    if (typeof during === 'string') return this.faults.filter(({ family }) => family === during);
    // `faults.find` finds nothing in a run that lacks the fault, which must not select every operation.
    return during === undefined ? (hasDuring(filter) ? [] : undefined) : [during];
  }

  /** Returns the kinds that select each operation, by its id. */
  kinds(): Map<number, readonly string[]> {
    return new Map(this.currentRows().map(({ entry, kinds }) => [entry.id, kinds]));
  }

  /** Whether `operationKind` says that an operation need not succeed. */
  isExempt(id: number): boolean {
    const entry = this.currentRows().find((row) => row.entry.id === id)?.entry;
    return entry !== undefined && this.scenario.operationKind?.(entry.request, entry.kind) === null;
  }

  /** Returns the evidence of a failure that cites these items, or undefined if none is an operation. */
  cite(items: readonly unknown[]): ViolationContext | undefined {
    const cited = items.filter((item): item is HistoryEntry => this.handedOut.has(item as object));
    const operations = cited.slice(0, citedMax).map(({ id }) => id);
    if (operations.length === 0) return undefined;
    const evidence = operations.flatMap((id) => this.events.get(id) ?? []).sort((a, b) => a - b);
    return { operations, evidence };
  }

  /** Says what a filter could have selected, for a property that has selected nothing. */
  describeContents(): StructuredMessage {
    const entries = this.currentRows().map(({ entry }) => entry);
    return msg(
      'reads/history-contents',
      'the history has the kinds [{kinds}] on the machines [{machines}], and the faults are [{families}]. `during` leaves out an operation that succeeds only after the fault',
      {
        kinds: [...new Set(entries.map(({ kind }) => kind))],
        machines: [...new Set(entries.flatMap(({ machine }) => machine ?? []))],
        families: [...new Set(this.faults.map(({ family }) => family))],
      },
    );
  }

  private machinesOf(machine: string | number, caller: string): string[] {
    const { world } = this;
    const numbers = typeof machine === 'number' ? [machine] : world.dns.resolve(machine);
    if (numbers.length > 0) return numbers.map((number) => world.nameOf(number));
    const names = world.lanes.slice(1, world.sizes.machines + 1).map(({ name }) => name);
    throw new UsageError(
      `${caller}(): \`machine\` has "${machine}", which is not one of ${names.join(', ')}.`,
    );
  }

  /** Reads the new events of the trace, and forgets what they have outdated. */
  private catchUp(): void {
    const { trace, isOver, sizes } = this.world;
    let [hasOperations, hasFaults] = [isOver !== this.wasOver, isOver !== this.wasOver];
    this.wasOver = isOver;
    for (; this.eventCount < trace.length; this.eventCount++) {
      const [event, kind] = [this.eventCount, trace.kinds[this.eventCount] as number];
      hasFaults ||= faultEventKinds.has(kind);
      if ((kind !== Kind.invoke && kind !== Kind.return) || (trace.lanes[event] as number) <= sizes.machines)
        continue;
      this.lastChangedId = trace.arg(
        event,
        argument(kind === Kind.invoke ? 'invoke' : 'return', 'operation'),
      );
      this.events.getOrInsertComputed(this.lastChangedId, () => []).push(event);
      hasOperations = true;
    }
    if (hasFaults) this.knownFaults = undefined;
    if (hasFaults || hasOperations) this.selections.clear();
    this.areRowsStale ||= hasOperations;
  }

  private currentRows(): readonly Row[] {
    this.catchUp();
    if (!this.areRowsStale) return this.rows;
    this.areRowsStale = false;
    const { world, clients, pending } = this;
    const operations = clients.history();
    // A route's name depends on the other requests, so the names are learnt again whenever those have
    // doubled.
    if (this.namer === undefined || world.isOver || operations.length >= 2 * this.namer.sampleSize) {
      this.namer = { name: createNamer(operations, this.scenario, world), sampleSize: operations.length };
      this.rows = [];
      pending.clear();
    }
    const { rows, namer } = this;
    const poolKinds = clients.kinds?.();
    for (let position = rows.length; position < operations.length; position++) pending.add(position);
    for (const position of pending) {
      const operation = operations[position] as Operation<unknown, unknown>;
      const known = poolKinds?.get(operation.id) ?? clients.detailsAt?.(position).kinds;
      rows[position] = this.createRow(operation, position, namer.name(operation.input, known));
      if (operation.returnNs !== null) pending.delete(position);
    }
    return rows;
  }

  private createRow(operation: Operation<unknown, unknown>, position: number, kinds: readonly string[]): Row {
    const { id, input, outcome, callNs, returnNs } = operation;
    const { trace, sizes, faultsEndNs } = this.world;
    const {
      server = 0,
      phase = 'workload',
      error = 'no response',
      copyOf = (message: unknown): unknown => message,
    } = this.clients.detailsAt?.(position) ?? {};
    const [invoke] = this.events.get(id) ?? [];
    const client =
      invoke === undefined ? operation.process : (trace.lanes[invoke] as number) - sizes.machines;
    const machine = server === 0 ? null : this.world.nameOf(server);
    const [kind = ''] = kinds;
    const label =
      invoke === undefined
        ? kind
        : describeInvocation(JSON.parse(trace.text(invoke, argument('invoke', 'text'))) as Invocation);
    const result =
      outcome.status === 'ok'
        ? { status: outcome.status, response: copyOf(outcome.output) }
        : { status: returnNs === null ? ('pending' as const) : outcome.status, error };
    const entry: HistoryEntry = {
      id,
      client,
      kind,
      request: copyOf(input),
      ...result,
      machine,
      phase: phase !== 'workload' ? phase : callNs < faultsEndNs ? 'faults' : 'recovery',
      startMs: callNs / nsPerMs,
      endMs: (returnNs ?? Infinity) / nsPerMs,
      text: `c${client}${machine === null ? '' : ` -> ${machine}`} ${operationLabel(label)}: ${result.status}${result.status === 'ok' ? '' : ` (${error})`}`,
    };
    this.handedOut.add(entry);
    return { entry, kinds };
  }
}

const hasDuring = (filter: OperationFilter): boolean => 'during' in Object(filter);

function isDuring(
  { startMs, endMs, status }: HistoryEntry,
  { fromMs, toMs }: Pick<InjectedFault, 'fromMs' | 'toMs'>,
): boolean {
  return startMs >= fromMs && startMs < toMs && (status !== 'ok' || endMs <= toMs);
}
