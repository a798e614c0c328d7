/** The URL parameters that hold the view of a run, and the links between its report and its timeline. */
import { kindSchemas } from '../../sim/trace/kinds.ts';
import type { TimeWindow } from '../drawing/frame.ts';
import { lowerLaneNames } from '../drawing/rows.ts';
import type { Session } from '../drawing/session.ts';
import { pageAddress, viewNames, type ViewParams } from '../model/address.ts';
import { type AddressValues, parseDecimal } from '../model/address_values.ts';
import { linkParams } from '../model/run_source.ts';
import { t } from '../model/text.ts';
import { windowOfSteps } from '../report/rows.ts';

/** The URL parameters that ask for the report, and name its selected step. */
const reportNames = ['report', 'row'];

/** The URL parameters that record the link's format version, and the original run's build and digest. */
const originNames = ['v', 'build', 'digest'];

/** The URL parameters that define a simulated run. */
export const specNames = [
  ...originNames,
  'scenario',
  'seed',
  'members',
  'clients',
  'durationMs',
  'bugs',
  'knobs',
  'iv',
];

/** The switches of a run's view. */
export const switchNames = ['stage', 'internals', 'report'];

/** Returns the parameters that the page of a run reads, besides those of a lesson's place. */
export function runNames(address: URL): string[] {
  const params = linkParams(address);
  const common = [...viewNames, ...reportNames, ...switchNames, 'embed', 'cmp', 'bug'];
  if (params.has('lesson')) return [...common, 't', 'lesson', 'shown'];
  const recorded = ['file', 'trace'].find((name) => params.has(name));
  if (recorded !== undefined) return [...common, 't', ...originNames, recorded];
  // A live run has its moment in `now`, in place of `t`.
  if (params.has('live'))
    return [...common, ...specNames, 'challenge', 'live', 'at', 'traffic', 'acts', 'now'];
  return [...common, 't', ...(params.has('scenario') ? [...specNames, 'challenge'] : [])];
}

/** Returns a URL's parameters without view state. Two URLs with the same result show the same run. */
export function runOfLink(address: URL): string {
  const params = linkParams(address);
  // The lesson's player follows the other parameters.
  if (params.has('lesson')) return `lesson=${params.get('lesson')}${params.has('embed') ? '&embed' : ''}`;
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

/** In a lower frame, the bars of a run's page would leave no room for its lanes. */
const framedHeightMin = 560;

/** Whether to show a run as one figure. A lesson, a challenge and a live run need the viewer's own stage. */
export function isFigureLink(address: URL): boolean {
  const params = linkParams(address);
  if (['lesson', 'challenge', 'live'].some((name) => params.has(name))) return false;
  // A hidden frame has no size yet.
  return params.has('embed') || (self !== top && innerHeight > 0 && innerHeight < framedHeightMin);
}

/** Returns the parameters of a URL's fragment, without those of the report and the timeline. */
function withoutView(address: URL): URLSearchParams {
  const params = new URLSearchParams(address.hash.slice(1));
  for (const name of [...timelineNames, ...reportNames]) if (name !== 'lesson') params.delete(name);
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
 * Shows the view that the address describes, except for its search. A missing or refused value stands for its
 * default. A failing run's timeline opens on the failure's steps, unless the URL asks for something else.
 */
export function restoreView(params: URLSearchParams, session: Session): void {
  const { model } = session;
  const { explanation, lanes, verdict } = model.info;
  const values = pageAddress.valuesOf(params);
  const event = values.whole('sel', 0, model.trace.length - 1) ?? -1;
  session.showLanes(values.oneOf('lanes', lowerLaneNames) ?? 'clients');
  const window = linkedWindow(values, model.durationNs);
  if (window !== null) session.show(window);
  else if (event >= 0) session.reveal(event);
  else if (explanation !== undefined && !timelineNames.some((name) => params.has(name)))
    session.show(windowOfSteps(explanation, model));
  else if (!session.live) session.show({ startNs: 0, endNs: model.durationNs });
  let violation = -1;
  if (verdict.violations.length === 0) values.refuse('violation', t`this run has no violation`);
  else violation = (values.whole('violation', 1, verdict.violations.length) ?? 0) - 1;
  if (violation !== session.violation) session.selectViolation(violation);
  if (session.cone !== null) session.showCone(null);
  session.select(event);
  if (event < 0) values.refuse('cone', t`it needs ${'&sel'}`);
  const hops = event < 0 ? undefined : values.parsed('cone', hopsOf, t`expected ${'all'}, or a whole number`);
  if (hops !== undefined) session.showCone(hops);
  session.showInside(params.has('internals'));
  const [laneNames, kindNames] = [lanes.map(({ name }) => name), kindSchemas.map(({ name }) => name)];
  const [lane, kind] = [values.oneOf('tableLane', laneNames), values.oneOf('tableKind', kindNames)];
  const table = params.get('table') === '' ? 'all' : values.oneOf('table', ['all', 'hits']);
  session.filterTable({
    lane: lanes.find(({ name }) => name === lane)?.id ?? -1,
    kind: kindSchemas.findIndex(({ name }) => name === kind),
    onlyHits: table === 'hits',
  });
  session.showTable(table !== undefined);
}

function hopsOf(text: string): number | undefined {
  if (text === 'all') return Infinity;
  return /^\d+$/.test(text) ? Number(text) : undefined;
}

/** Reads `from` and `to`. Without one of them, the window reaches that end of the run. */
export function linkedWindow(values: AddressValues, durationNs: number): TimeWindow | null {
  const fromNs = values.timeNs('from', durationNs);
  const startNs = fromNs ?? 0;
  // A window may extend beyond the run. It then shows the run up to its end.
  const endOf = (text: string): number | undefined =>
    parseDecimal(text) > startNs ? Math.min(durationNs, parseDecimal(text)) : undefined;
  const toNs = values.parsed('to', endOf, t`expected a time in nanoseconds, after ${String(startNs)}`);
  return fromNs === undefined && toNs === undefined ? null : { startNs, endNs: toNs ?? durationNs };
}
