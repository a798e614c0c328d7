/** The URL parameters that hold the view of a run, and the links between its report and its timeline. */
import { kindSchemas } from '../../sim/trace/kinds.ts';
import type { TimeWindow } from '../drawing/frame.ts';
import { lowerLaneNames } from '../drawing/rows.ts';
import type { Session } from '../drawing/session.ts';
import type { ViewParams } from '../model/address.ts';
import { linkParams } from '../model/run_source.ts';
import { windowOfSteps } from '../report/rows.ts';

/** The URL parameters that hold the view of the timeline. */
const viewNames = [
  'from',
  'to',
  'sel',
  'filter',
  'lanes',
  'violation',
  'cone',
  'internals',
  'table',
  'tableLane',
  'tableKind',
] as const;

/** The URL parameters that ask for the report, and name its selected step. */
const reportNames = ['report', 'row'];

/** The URL parameters that record the link's format version, and the original run's build and digest. */
const originNames = ['v', 'build', 'digest'];

/** Returns a URL's parameters without view state. Two URLs with the same result show the same run. */
export function runOfLink(address: URL): string {
  const params = linkParams(address);
  for (const name of [...viewNames, ...reportNames, ...originNames, 'stage', 'theme', 'lang', 'cmp'])
    params.delete(name);
  params.sort();
  return params.toString();
}

/** The URL parameters that ask for the timeline or something on top of it, rather than for the report. */
const timelineNames = [...viewNames, 'cmp', 'stage', 'embed', 'lesson', 'bug'];

/**
 * Whether a URL opens a failing run's report. That is the default for a recorded run that has an explanation.
 * A run that is simulated in the browser opens on its timeline, where it can be changed.
 */
export function isReportLink(address: URL): boolean {
  const params = linkParams(address);
  return params.has('report') || ![...timelineNames, 'scenario', 'live'].some((name) => params.has(name));
}

/** Returns the parameters of a URL's fragment, without those of the report and the timeline. */
function withoutView(address: URL): URLSearchParams {
  const params = new URLSearchParams(address.hash.slice(1));
  for (const name of [...timelineNames, ...reportNames]) params.delete(name);
  return params;
}

/** Returns the fragment that opens the report of the run at `address`. */
export function reportLink(address: URL): string {
  const params = withoutView(address);
  params.set('report', 'on');
  return `#${params.toString()}`;
}

/**
 * Returns the fragment that opens the timeline of the run at `address`, optionally with an event selected.
 */
export function timelineLink(address: URL, window: TimeWindow, event?: number): string {
  const params = withoutView(address);
  params.set('from', String(Math.floor(window.startNs)));
  params.set('to', String(Math.ceil(window.endNs)));
  if (event !== undefined) params.set('sel', String(event));
  return `#${params.toString()}`;
}

/** Returns a session's view as URL parameters. Times are in nanoseconds. */
export function viewParams(session: Session): ViewParams {
  const { window, selected, query, lowerLanes, violation, cone, tableShown, tableFilter, model } = session;
  const table = tableShown ? tableFilter : null;
  const hops = cone?.cone.hopsMax;
  return {
    from: String(Math.floor(window.startNs)),
    to: String(Math.ceil(window.endNs)),
    sel: selected < 0 ? null : String(selected),
    filter: query === '' ? null : query,
    lanes: lowerLanes === 'clients' ? null : lowerLanes,
    violation: violation < 0 ? null : String(violation + 1),
    cone: hops === Infinity ? 'all' : (hops?.toString() ?? null),
    internals: session.insideShown ? 'on' : null,
    table: table && (table.onlyHits ? 'hits' : 'all'),
    tableLane: model.info.lanes.find(({ id }) => id === table?.lane)?.name ?? null,
    tableKind: kindSchemas[table?.kind ?? -1]?.name ?? null,
  } satisfies Record<(typeof viewNames)[number], string | null>;
}

/**
 * Shows the view that URL parameters describe, except for its search. A missing or invalid value stands for
 * its default. A failing run's timeline opens on the failure's steps, unless the URL asks for something else.
 */
export function restoreView(params: URLSearchParams, session: Session): void {
  const { model } = session;
  const { explanation, lanes, verdict } = model.info;
  const number = (name: string): number => Number(params.get(name) || Number.NaN);
  const index = (value: number, count: number): number =>
    Number.isInteger(value) && value >= 0 && value < count ? value : -1;
  const [from, to, event] = [number('from'), number('to'), index(number('sel'), model.trace.length)];
  session.showLanes(lowerLaneNames.find((name) => name === params.get('lanes')) ?? 'clients');
  if (to > from) session.show({ startNs: from, endNs: to });
  else if (event >= 0) session.reveal(event);
  else if (explanation !== undefined && !timelineNames.some((name) => params.has(name)))
    session.show(windowOfSteps(explanation, model));
  else if (!session.live) session.show({ startNs: 0, endNs: model.durationNs });
  const violation = index(number('violation') - 1, verdict.violations.length);
  if (violation !== session.violation) session.turnToViolation(violation);
  const hops = params.get('cone') === 'all' ? Infinity : index(number('cone'), Infinity);
  if (session.cone !== null) session.showCone(null);
  session.select(event);
  if (hops >= 0) session.showCone(hops);
  session.showInside(params.has('internals'));
  session.filterTable({
    lane: lanes.find(({ name }) => name === params.get('tableLane'))?.id ?? -1,
    kind: kindSchemas.findIndex(({ name }) => name === params.get('tableKind')),
    onlyHits: params.get('table') === 'hits',
  });
  session.showTable(params.has('table'));
}
