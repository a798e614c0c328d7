/** The text of the event table. The search reads the same cells, so it finds whatever a row shows. */
import { formatVirtualTime } from '../../sim/base/format_values.ts';
import { Kind, kindSchemas } from '../../sim/trace/kinds.ts';
import { argumentRows, describeTraceEvent, laneName } from './describe_event.ts';
import { flagOfEvent } from './flags.ts';
import type { RunModel } from './run_model.ts';
import { plainName, t, translated } from './text.ts';

/**
 * Returns the arguments that get a column each when the table is filtered to one kind of event. There are
 * none for -1, or for a kind with a `text` argument: the table then shows descriptions.
 */
export function argumentColumns(kind: number): readonly string[] {
  const args: readonly string[] = kindSchemas[kind]?.args ?? [];
  return args.includes('text') ? [] : args;
}

/** Returns the headings of a table that is filtered to `kind`, or to none if that is -1. */
export function tableColumns(kind: number): readonly string[] {
  const args = argumentColumns(kind);
  const own = args.length === 0 ? [t`kind`, t`what happened`] : args.map(plainName);
  return [t`event`, t`time`, t`lane`, ...own];
}

/** Returns one cell for each of `tableColumns(kind)`. */
export function tableCells(model: RunModel, event: number, kind: number): readonly string[] {
  const { trace } = model;
  const head = [
    String(event),
    formatVirtualTime(trace.timesNs[event] as number),
    laneName(model, trace.lanes[event] as number),
  ];
  if (argumentColumns(kind).length > 0) return [...head, ...argumentCells(model, event)];
  return [...head, kindCell(model, event), describeTraceEvent(model, event)];
}

/** Names an event's kind. The trace has every entry of the schedule as a `fault`, even a put or a repair. */
function kindCell({ trace, flags }: RunModel, event: number): string {
  const kind = trace.kinds[event] as number;
  const flag = kind === Kind.fault ? flagOfEvent(flags, event) : undefined;
  if (flag?.kind === 'repair') return t`repair`;
  return flag?.kind === 'note' ? t`requested` : translated(plainName(kindSchemas[kind]?.name ?? 'event'));
}

/** Returns one cell for each of the `argumentColumns` of an event's kind. It is '' if it does not apply. */
export function argumentCells(model: RunModel, event: number): string[] {
  const args = argumentColumns(model.trace.kinds[event] as number);
  if (args.length === 0) return [];
  const rows = argumentRows(model, event);
  const valueOf = (label: string): string | undefined => rows.find((row) => row[0] === label)?.[1];
  // Outside Raft, a term is called an epoch.
  return args.map((name) => valueOf(plainName(name)) ?? (name === 'term' ? valueOf(t`epoch`) : '') ?? '');
}
