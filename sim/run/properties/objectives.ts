/**
 * Gives a scenario's `check` and `metrics` the measurements of a finished run. An objective is a check such
 * as `measure({ kind: 'write' }).longestOutageMs < 2000`. The figures that it reads decide its report:
 *
 *     a figure has no data                  undecided, whichever way NaN made the comparison go
 *     it failed                             violated, with the figure and the outage as evidence
 *     it held, but an outage never ended    undecided, because that outage could have any length
 */
import * as z from 'zod';
import { checkInput, typeBy, UsageError } from '../../base/input.ts';
import { literal } from '../../base/literal.ts';
import { msg, type StructuredMessage } from '../../base/message.ts';
import { hintFor, nearName } from '../../base/near_name.ts';
import {
  finiteOf,
  longestLatencyNs,
  type MeasuredOperations,
  type Measurement,
  measureOperations,
  type OperationFilter,
  type ServiceEvents,
  workloadEventsOf,
} from '../../trace/availability.ts';
import { readMeasuredEvents } from '../../trace/summary/leader_changes.ts';
import type { PropertyReport } from '../../trace/violation.ts';
import type { CompleteScenario, RunState } from '../scenario/scenario.ts';
import type { History } from './history.ts';
import type { World } from '../world/world.ts';

type ReportedViolation = PropertyReport['violations'][number];

/** The names of each operation, such as `put` and `write`, by its id. */
export type OperationKinds = ReadonlyMap<number, readonly string[]>;

interface FigureRead extends MeasuredOperations {
  readonly name: keyof Measurement;
  /** The read as the user wrote it. */
  readonly figure: string;
}

const metricsSchema = z.record(
  z.string().regex(/^[a-z]\w*$/i, 'a name such as lostWrites'),
  typeBy((value) => typeof value === 'number', 'a number'),
  'numbers by name, such as { lostWrites: 2 }',
);

/** The measurements of one run. */
export class Objectives {
  private readonly world: World;
  private readonly history: History;
  private readonly kinds: () => OperationKinds;
  private readonly baselineLatencyNs: () => number | undefined;
  private readonly reads: FigureRead[] = [];
  private events: ServiceEvents | undefined;
  /** False while the scenario's `metrics` runs, whose figures are reported and not checked. */
  private isObjective = true;

  constructor(
    world: World,
    history: History,
    kinds: () => OperationKinds,
    baselineLatencyNs: () => number | undefined,
  ) {
    this.baselineLatencyNs = baselineLatencyNs;
    this.world = world;
    this.history = history;
    this.kinds = kinds;
  }

  /** See `RunState.measure`. */
  measure(filter: OperationFilter = {}): Measurement {
    if (!this.world.isOver)
      throw new UsageError('measure() needs the whole run: call it in `check` or `metrics`.');
    this.history.checkFilter(filter, 'measure');
    const measured = this.select(filter);
    return new Proxy(measured.figures, {
      // Leaving out the figures without data keeps a spread from reading them.
      ownKeys: (figures) => Object.keys(finiteOf(figures)),
      get: (figures, name: keyof Measurement) => {
        if (Object.hasOwn(figures, name))
          this.reads.push({ ...measured, name, figure: `measure(${literal(filter)}).${name}` });
        else if (typeof name === 'string') rejectMisspeltFigure(name, Object.keys(figures));
        return figures[name];
      },
    });
  }

  /** Returns the scenario's own metrics, or the error if its `metrics` throws or returns other data. */
  metricsOf(
    { metrics }: CompleteScenario,
    state: RunState,
  ): { metrics?: Record<string, number>; error?: Error } {
    if (metrics === undefined) return {};
    this.isObjective = false;
    try {
      return { metrics: finiteOf(checkInput(metricsSchema, metrics(state), 'the result of `metrics`')) };
    } catch (error) {
      return { error: error as Error };
    } finally {
      this.isObjective = true;
    }
  }

  /** Completes the report of the scenario's `check`. */
  review(report: PropertyReport): PropertyReport {
    const { reads } = this;
    const last = reads.at(-1);
    if (last === undefined) return report;
    const empty = reads.find(({ figures, name }) => Number.isNaN(figures[name]));
    if (empty !== undefined)
      return {
        ...report,
        violations: report.violations.filter(isAboutOtherData),
        undecided: this.describeNoData(empty),
      };
    const violations = report.violations.map((each) =>
      isAboutOtherData(each) ? each : cite(each, last, reads),
    );
    const open = reads.find(({ openOutage }) => openOutage !== undefined);
    return { ...report, violations, ...(open && { undecided: describeOpenOutage(open) }) };
  }

  /** Reads the workload's operations so far. A run without faults shows its usual latency itself. */
  workloadEvents(
    all = readMeasuredEvents(this.world.trace, this.world.lanes, this.world.faultsEndNs),
  ): ServiceEvents {
    const events = workloadEventsOf(all, this.world.measured);
    const usualNs = this.world.hasHadFault ? this.baselineLatencyNs() : longestLatencyNs(events.attempts);
    return { ...events, usualNs };
  }

  private select(filter: OperationFilter): MeasuredOperations {
    const { kind, client, machine, phase, fromMs, toMs = Infinity } = filter;
    const faults = this.history.faultsOf(filter);
    if (faults !== undefined && faults.length > 1)
      throw new UsageError(
        `measure(${literal(filter)}): the run has ${faults.length} such faults, but an outage needs one range of time. Pass one of \`faults\` as \`during\`.`,
      );
    const [fault] = faults ?? [];
    const range = fault
      ? { fromMs: Math.max(fault.fromMs, fromMs ?? 0), toMs: Math.min(fault.toMs, toMs) }
      : filter;
    const place = { ...(machine !== undefined && { machine }), ...(phase && { phase }) };
    const placed =
      (machine ?? phase) === undefined
        ? undefined
        : new Set(this.history.select(place, 'measure').map(({ id }) => id));
    const { trace, sizes } = this.world;
    const events = (this.events ??= this.workloadEvents());
    const kinds = kind === undefined ? undefined : this.kinds();
    const selected = (faults?.length === 0 ? [] : events.attempts)
      .filter(({ event }) => placed?.has(trace.arg(event, 0)) ?? true)
      .filter(({ lane }) => client === undefined || lane === sizes.machines + client)
      .filter(({ event }) => kind === undefined || kinds?.get(trace.arg(event, 0))?.includes(kind));
    return measureOperations(events, selected, range, this.isObjective);
  }

  private describeNoData({ figure, name }: FigureRead): StructuredMessage {
    if (name === 'leaderChanges')
      return msg('objective/no-leader', '{figure} has no data: no machine reported that it leads', {
        figure,
      });
    const { fromNs, toNs } = this.world.measured;
    return msg(
      'objective/no-data',
      '{figure} has no data: no such operation was served. The workload ran from {fromNs} to {toNs}, with the kinds [{kinds}]',
      { figure, fromNs, toNs, kinds: [...new Set([...this.kinds().values()].flat())] },
    );
  }
}

/** `undefined > 2000` is false, so the objective would hold. Libraries probe other names, such as `then`. */
function rejectMisspeltFigure(name: string, known: readonly string[]): void {
  if (!/Ms$|^p\d/.test(name) && nearName(name, known) === undefined) return;
  throw new UsageError(
    `measure() has no figure "${name}". ${hintFor(name, known, `Use ${known.join(', ')}.`)}`,
  );
}

/** Whether a failure cites log lines, or comes from `unique` or `none`. */
function isAboutOtherData({ evidence = [], subject }: ReportedViolation): boolean {
  return evidence.length > 0 || subject?.kind === 'duplicate' || subject?.kind === 'unexpectedItem';
}

/** Adds the figures to a violation. An assertion or `&&` stops at the failing one, which is `last`. */
function cite(
  violation: ReportedViolation,
  last: FigureRead,
  reads: readonly FigureRead[],
): ReportedViolation {
  const distinct = [...new Map(reads.map((read) => [read.figure, read])).values()];
  const values = distinct.map(
    ({ figure, figures, name }) =>
      `${figure} = ${Number(figures[name].toFixed(4))}${name === 'availability' ? ' of the time' : ''}`,
  );
  const measured = msg('objective/missed', 'the check failed with {values}', { values });
  const hasOwnMessage = violation.subject?.kind !== 'returnedValue';
  const isLatency = ['p50Ms', 'p99Ms', 'maxMs'].includes(last.name);
  const span = isLatency ? last.slowest : last.longestOutage;
  const details = hasOwnMessage ? [measured] : [];
  const cited = {
    ...violation,
    ...(!hasOwnMessage && measured),
    subject: { kind: 'missedObjective' } as const,
  };
  if (span === undefined) return { ...cited, details };
  const times = { startNs: span.startNs, endNs: span.endNs };
  const when = isLatency
    ? msg('objective/slowest', 'The slowest operation lasted from {startNs} to {endNs}.', times)
    : msg('objective/outage', 'In the longest outage, none was served from {startNs} to {endNs}.', times);
  return { ...cited, details: [...details, when], evidence: [span.event], atNs: span.endNs };
}

function describeOpenOutage({ figure, openOutage }: FigureRead): StructuredMessage {
  return msg(
    'objective/open-outage',
    '{figure} is not final: nothing was served from {startNs} until the workload ended. End the faults earlier, or increase `durationMs`',
    { figure, startNs: openOutage?.startNs ?? 0 },
  );
}
