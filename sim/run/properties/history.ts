/**
 * Gives a scenario's properties the workload's operations, the other calls to its services and the run's
 * faults. It selects operations by the filter that `history()` and `measure()` share. It builds nothing until
 * a property reads it. An invariant reads after every event, so a read costs only the operations that have
 * changed, and those that it uses.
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
import type { HistoryEntry, ServiceOption } from '../scenario/history_entry.ts';
import type { CompleteScenario } from '../scenario/scenario.ts';
import type { ServiceInstance } from '../scenario/service.ts';
import type { ServiceCall } from '../scenario/service_call.ts';
import type { ClientPool, OperationDetails } from '../workload/clients.ts';
import { frozenCopy } from '../world/frozen_copy.ts';
import type { OnlyNewOption, ReadCursors } from '../world/read_cursors.ts';
import type { World } from '../world/world.ts';
import { listInjectedFaults } from './injected_faults.ts';
import { type Row, Selection } from './selection.ts';

type HistorySource = Pick<ClientPool<unknown>, 'history' | 'detailsAt' | 'kinds'>;

interface RecordingService {
  readonly name: string;
  readonly instance: Pick<ServiceInstance<unknown, unknown>, 'takeChangedCalls' | 'clients'>;
}

/** The position of an operation in `ClientPool.history`, or the latest state of a call to a service. */
type RowSource = number | (ServiceCall & { readonly service: string });

type Caller = 'history' | 'measure';
type HistoryFilter = OperationFilter & OnlyNewOption & ServiceOption;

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
  private readonly services: readonly RecordingService[];
  /** In the order of their starts. A row's `version` lists the facts of an operation that can change. */
  private readonly rows: (Row & { readonly version?: string; readonly call?: ServiceCall })[] = [];
  private readonly sources: RowSource[] = [];
  /** By the id of a call to a service: its position. */
  private readonly positions = new Map<number, number>();
  private operationCount = 0;
  private workloadStartNs = 0;
  /** The position of each row that was added or replaced, in that order. */
  private readonly changes: number[] = [];
  /** The positions of the rows that may change. */
  private readonly pending = new Set<number>();
  /** By operation id: the events of its invocation and its return. */
  private readonly events = new Map<number, number[]>();
  private readonly handedOut = new WeakSet<object>();
  /** By the fields of a filter that are no times. */
  private readonly selections = new Map<string, Selection>();
  private filterSchemas: Record<Caller, z.ZodType> | undefined;
  private namer: { readonly name: OperationNamer; readonly sampleSize: number } | undefined;
  private knownFaults: readonly InjectedFault[] | undefined;
  private eventCount = 0;
  private wasOver = false;
  private areRowsStale = true;
  private lastChangedId: number | undefined;

  constructor(
    world: World,
    clients: HistorySource,
    injector: FaultInjector,
    scenario: CompleteScenario,
    services: readonly RecordingService[] = [],
  ) {
    this.services = services.filter(({ instance }) => instance.takeChangedCalls !== undefined);
    this.world = world;
    this.clients = clients;
    this.injector = injector;
    this.scenario = scenario;
  }

  /** See `RunState.faults`. */
  get faults(): readonly InjectedFault[] {
    this.catchUp();
    return (this.knownFaults ??= frozenCopy(
      listInjectedFaults(this.world, this.injector, this.scenario.links),
    ));
  }

  /** See `RunState.history`. Without `cursors`, every operation is new. */
  read(filter: HistoryFilter = {}, cursors?: ReadCursors): HistoryEntry[] {
    const { recorder, isOver } = this.world;
    const entries = this.select(filter, 'history', cursors);
    if (recorder === null) return entries;
    // An invariant held until the latest change. A loop in `check` stops at the operation that fails it.
    const read = {
      operations: this.select(filter, 'history', cursors),
      suspect: isOver ? undefined : this.lastChangedId,
    };
    recorder.reads.push(read);
    if (!isOver) return entries;
    // The entries themselves must be those of a run without a recorder, as a property may compare them.
    return Object.defineProperty(entries, Symbol.iterator, {
      *value(this: HistoryEntry[]) {
        for (const entry of this.values()) {
          read.suspect = entry.id;
          yield entry;
        }
      },
    });
  }

  /** Returns a new list of the operations that match. Throws UsageError for an invalid filter. */
  select(filter: HistoryFilter, caller: Caller, cursors?: ReadCursors): HistoryEntry[] {
    this.checkFilter(filter, caller);
    const rows = this.currentRows();
    const { kind, client, phase, machine, during, fromMs = 0, toMs = Infinity } = filter;
    const key = JSON.stringify([kind, client, phase, machine, filter.service]);
    const selection = this.selections.getOrInsertComputed(key, () => this.createSelection(filter, caller));
    const faults = this.faultsOf(filter);
    const isInTime = (entry: HistoryEntry): boolean =>
      entry.startMs >= fromMs &&
      entry.startMs < toMs &&
      (faults === undefined || faults.some((fault) => isDuring(entry, fault)));
    if (filter.onlyNew === true && cursors !== undefined) {
      // A fault stays the same one when it gets its end.
      const fault = typeof during === 'object' ? [during.fromMs, (during as InjectedFault).text] : during;
      const call = `history ${key} ${fromMs} ${toMs} ${hasDuring(filter)} ${String(fault)}`;
      return [...new Set(cursors.newItemsOf(call, this.changes))]
        .sort((a, b) => a - b)
        .map((position) => rows[position] as Row)
        .filter((row) => selection.accepts(row) && isInTime(row.entry))
        .map(({ entry }) => entry);
    }
    selection.update(rows, this.changes);
    if (faults === undefined) return selection.between(fromMs, toMs, !this.world.isOver);
    const firstMs = Math.min(...faults.map((each) => each.fromMs));
    const lastMs = Math.max(...faults.map((each) => each.toMs));
    return selection.between(Math.max(fromMs, firstMs), Math.min(toMs, lastMs)).filter(isInTime);
  }

  private createSelection(
    { kind, client, phase, machine, service }: HistoryFilter,
    caller: Caller,
  ): Selection {
    const hasClients = this.world.sizes.clients > 0;
    const machines = machine === undefined ? undefined : this.machinesOf(machine, caller);
    return new Selection(
      ({ entry, kinds, ...row }) =>
        (service === undefined ? row.isOfWorkload || !hasClients : row.service === service) &&
        (kind === undefined ? !row.isStream : kinds.includes(kind)) &&
        (client ?? entry.client) === entry.client &&
        (phase ?? entry.phase) === entry.phase &&
        (machines === undefined || machines.some((name) => name === entry.machine)),
    );
  }

  /** Throws UsageError if the argument of `caller` is no valid filter. */
  checkFilter(filter: HistoryFilter, caller: Caller): void {
    checkInput((this.filterSchemas ??= filterSchemasOf(this.world.sizes))[caller], filter, `${caller}()`);
    const { during, fromMs = 0, toMs = Infinity } = filter;
    if (fromMs >= toMs)
      throw new UsageError(`${caller}(${literal(filter)}): expected \`toMs\` to be later than \`fromMs\`.`);
    const names = this.services.map(({ name }) => name);
    if (filter.service !== undefined && !names.includes(filter.service))
      throw new UsageError(
        `history(): \`service\` has "${filter.service}", which names no service whose calls are recorded. ${names.length === 0 ? 'Remove it.' : `Use ${names.join(' or ')}.`}`,
      );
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
    return new Map(
      this.currentRows()
        .filter(({ isOfWorkload, isStream }) => isOfWorkload && !isStream)
        .map(({ entry, kinds }) => [entry.id, kinds]),
    );
  }

  /** Whether `operationKind` says that an operation need not succeed. */
  isExempt(id: number): boolean {
    const entry = this.currentRows().find((row) => row.entry.id === id)?.entry;
    return entry !== undefined && this.scenario.operationKind?.(entry.request, entry.kind) === null;
  }

  /** Returns the evidence of a failure that cites these items, or undefined if none is an operation. */
  cite(items: readonly unknown[]): ViolationContext | undefined {
    const cited = items.filter((item): item is HistoryEntry => this.handedOut.has(item as object));
    const ids = cited.slice(0, citedMax).map(({ id }) => id);
    if (ids.length === 0) return undefined;
    const evidence = ids.flatMap((id) => this.events.get(id) ?? []).sort((a, b) => a - b);
    // A watch is no operation of the trace. Its event, like that of a program's call, dates only its start.
    const atNs = ids.some((id) => this.positions.has(id)) ? this.world.scheduler.nowNs : undefined;
    return { operations: ids.filter((id) => id >= 0), evidence, ...(atNs !== undefined && { atNs }) };
  }

  /** Says what a filter could have selected, for a property that has selected nothing. */
  describeContents(): StructuredMessage {
    const rows = this.currentRows();
    const hasClients = this.world.sizes.clients > 0;
    const entries = rows.filter(({ isOfWorkload }) => isOfWorkload || !hasClients).map(({ entry }) => entry);
    const service = rows.find(({ isOfWorkload }) => hasClients && !isOfWorkload)?.service;
    const contents = msg(
      'reads/history-contents',
      'the history has the kinds [{kinds}] on the machines [{machines}], and the faults are [{families}]. `during` leaves out an operation that succeeds only after the fault',
      {
        kinds: [...new Set(entries.map(({ kind }) => kind))],
        machines: [...new Set(entries.flatMap(({ machine }) => machine ?? []))],
        families: [...new Set(this.faults.map(({ family }) => family))],
      },
    );
    return service === undefined
      ? contents
      : msg(
          'reads/history-programs',
          "{contents}. To select the programs' calls too, add `service: '{service}'`",
          { contents, service },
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
    this.areRowsStale ||= hasOperations;
  }

  private currentRows(): readonly Row[] {
    this.catchUp();
    const calls = this.services.flatMap(({ name, instance }) =>
      (instance.takeChangedCalls?.() ?? []).map((call) => ({ ...call, service: name })),
    );
    if (!this.areRowsStale && calls.length === 0 && this.workloadStartNs === this.world.measured.fromNs)
      return this.rows;
    this.areRowsStale = false;
    const { world, clients, pending } = this;
    const operations = clients.history();
    // A route's name depends on the other requests, so the names are learnt again whenever those have
    // doubled.
    if (this.namer === undefined || world.isOver || operations.length >= 2 * this.namer.sampleSize) {
      this.namer = { name: createNamer(operations, this.scenario, world), sampleSize: operations.length };
      for (const position of this.rows.keys()) pending.add(position);
    }
    // Until the workload started, no call was known to be part of the setup.
    if (this.workloadStartNs !== world.measured.fromNs)
      for (const position of this.rows.keys()) pending.add(position);
    this.workloadStartNs = world.measured.fromNs;
    this.addSources(operations, calls);
    const { rows, namer } = this;
    const service = this.services.find(({ instance }) => instance.clients === clients)?.name;
    const poolKinds = clients.kinds?.();
    for (const position of pending) {
      const source = this.sources[position] as RowSource;
      if (typeof source !== 'number') {
        pending.delete(position);
        if (this.updateCallRow(position, source)) this.changes.push(position);
        continue;
      }
      const operation = operations[source] as Operation<unknown, unknown>;
      const details = clients.detailsAt?.(source);
      const kinds = namer.name(operation.input, poolKinds?.get(operation.id) ?? details?.kinds);
      const phase = this.phaseOf(operation, details);
      const version = [
        operation.returnNs,
        details?.server,
        this.events.has(operation.id),
        phase,
        kinds,
      ].join();
      if (operation.returnNs !== null) pending.delete(position);
      if (rows[position]?.version === version) continue;
      rows[position] = {
        entry: this.createEntry(operation, kinds, details),
        kinds,
        version,
        service,
        isOfWorkload: true,
        isStream: false,
      };
      this.changes.push(position);
    }
    return rows;
  }

  /** Marks the changed calls as pending, and appends the new operations and calls in order. */
  private addSources(
    operations: readonly Operation<unknown, unknown>[],
    calls: readonly Exclude<RowSource, number>[],
  ): void {
    const added: RowSource[] = [];
    while (this.operationCount < operations.length) added.push(this.operationCount++);
    for (const call of calls) {
      const position = this.positions.get(call.id);
      if (position === undefined) added.push(call);
      else {
        this.sources[position] = call;
        this.pending.add(position);
      }
    }
    const startOf = (source: RowSource): number =>
      typeof source === 'number' ? (operations[source]?.callNs ?? 0) : source.callNs;
    for (const source of added.sort((a, b) => startOf(a) - startOf(b))) {
      if (typeof source !== 'number') this.positions.set(source.id, this.sources.length);
      this.pending.add(this.sources.push(source) - 1);
    }
  }

  /** Returns whether the row has changed. */
  private updateCallRow(position: number, call: Exclude<RowSource, number>): boolean {
    const { id, caller, kinds, request, result, server, callNs, service, isStream } = call;
    const { lanes, sizes, measured } = this.world;
    const phase = this.phaseOf(call, {
      phase: call.phase ?? (callNs < measured.fromNs ? 'setup' : 'workload'),
    });
    const old = this.rows[position];
    if (old?.call === call && old.entry.phase === phase) return false;
    const lane = lanes.find(({ name }) => name === caller);
    this.events.set(id, call.event < 0 ? [] : [call.event]);
    const entry = this.handOut(call.label, {
      id,
      client: lane?.kind === 'client' ? lane.id - sizes.machines : 0,
      caller,
      kind: kinds[0] ?? '',
      request,
      ...result,
      machine: server === 0 ? null : this.world.nameOf(server),
      phase,
      startMs: callNs / nsPerMs,
      endMs: call.returnNs / nsPerMs,
    });
    this.rows[position] = { entry, kinds, call, service, isStream, isOfWorkload: call.phase !== undefined };
    return true;
  }

  private handOut(label: string, facts: Omit<HistoryEntry, 'text'>): HistoryEntry {
    const { caller, machine, status, error } = facts;
    const text = `${caller}${machine === null ? '' : ` -> ${machine}`} ${operationLabel(label)}: ${status}${status === 'ok' ? '' : ` (${error})`}`;
    const entry = Object.freeze({ ...facts, text }) as HistoryEntry;
    this.handedOut.add(entry);
    return entry;
  }

  private phaseOf(
    { callNs }: { readonly callNs: number },
    details?: Pick<OperationDetails, 'phase'>,
  ): OperationPhase {
    const { phase = 'workload' } = details ?? {};
    return phase !== 'workload' ? phase : callNs < this.world.faultsEndNs ? 'faults' : 'recovery';
  }

  private createEntry(
    operation: Operation<unknown, unknown>,
    kinds: readonly string[],
    details?: OperationDetails,
  ): HistoryEntry {
    const { id, input, outcome, callNs, returnNs } = operation;
    const { trace, sizes } = this.world;
    const { server = 0, error = 'no response' } = details ?? {};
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
        ? { status: outcome.status, response: frozenCopy(outcome.output) }
        : { status: returnNs === null ? ('pending' as const) : outcome.status, error };
    return this.handOut(label, {
      id,
      client,
      caller: `c${client}`,
      kind,
      request: frozenCopy(input),
      ...result,
      machine,
      phase: this.phaseOf(operation, details),
      startMs: callNs / nsPerMs,
      endMs: (returnNs ?? Infinity) / nsPerMs,
    });
  }
}

function filterSchemasOf({ clients, machines }: World['sizes']): Record<Caller, z.ZodType> {
  const measure = z.strictObject({
    kind: z.string(),
    client: wholeNumber(1, clients),
    machine: z.union([z.string(), wholeNumber(1, machines)]),
    phase: z.enum(phases),
    during: z.union([z.string(), aFault], "a family such as 'partition', or one of `faults`"),
    fromMs: aTime,
    toMs: z.union([aTime, z.literal(Infinity)]),
  });
  return {
    measure: measure.partial(),
    history: measure.extend({ onlyNew: z.boolean(), service: z.string() }).partial(),
  };
}

const hasDuring = (filter: OperationFilter): boolean => 'during' in Object(filter);

function isDuring(
  { startMs, endMs, status }: HistoryEntry,
  { fromMs, toMs }: Pick<InjectedFault, 'fromMs' | 'toMs'>,
): boolean {
  return startMs >= fromMs && startMs < toMs && (status !== 'ok' || endMs <= toMs);
}
