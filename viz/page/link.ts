/** Stores view state in the URL: the time window, selection, search and lanes. */
import type { TimeWindow } from '../drawing/frame.ts';
import { lowerLaneNames } from '../drawing/rows.ts';
import type { Session } from '../drawing/session.ts';
import type { ThemeName } from '../drawing/theme.ts';
import { linkParams } from '../model/run_source.ts';
import { windowOfSteps } from '../report/rows.ts';

/** The URL parameters that hold view state. */
const viewNames = ['sel', 'from', 'to', 'filter', 'lanes'] as const;

/** The URL parameters that record the link's format version, and the original run's build and digest. */
const originNames = ['v', 'build', 'digest'] as const;

/** Returns a URL's parameters without view state. Two URLs with the same result show the same run. */
export function runOfLink(address: URL): string {
  const params = linkParams(address);
  for (const name of [...viewNames, ...originNames, 'theme', 'lang', 'cmp', 'report']) params.delete(name);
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

/** Returns the fragment that opens the report of the run at `address`. */
export function reportLink(address: URL): string {
  const params = new URLSearchParams(address.hash.slice(1));
  for (const name of timelineNames) params.delete(name);
  params.set('report', 'on');
  return `#${params.toString()}`;
}

/**
 * Returns the fragment that opens the timeline of the run at `address`, optionally with an event selected.
 */
export function timelineLink(address: URL, window: TimeWindow, event?: number): string {
  const params = new URLSearchParams(reportLink(address).slice(1));
  params.delete('report');
  params.set('from', String(Math.floor(window.startNs)));
  params.set('to', String(Math.ceil(window.endNs)));
  if (event !== undefined) params.set('sel', String(event));
  return `#${params.toString()}`;
}

/**
 * Applies a URL's view state. Times are in nanoseconds. Missing or invalid values are ignored. A failing
 * run's timeline opens on the failure's steps, unless the URL asks for something else.
 */
export function applyLink(address: URL, session: Session): void {
  const params = linkParams(address);
  const number = (name: string): number => {
    const text = params.get(name);
    return text === null || text === '' ? Number.NaN : Number(text);
  };
  const lanes = lowerLaneNames.find((name) => name === params.get('lanes'));
  if (lanes !== undefined) session.showLanes(lanes);
  const [from, to, event] = [number('from'), number('to'), number('sel')];
  const { explanation } = session.model.info;
  if (to > from) session.show({ startNs: from, endNs: to });
  else if (explanation !== undefined && !timelineNames.some((name) => params.has(name)))
    session.show(windowOfSteps(explanation, session.model));
  if (Number.isInteger(event) && event >= 0 && event < session.model.trace.length) {
    if (!(to > from)) session.reveal(event);
    session.select(event);
  }
}

/** Returns the URL of the current view. */
export function linkTo(address: URL, session: Session, theme: ThemeName): string {
  const params = new URLSearchParams(address.hash.slice(1));
  for (const name of viewNames) params.delete(name);
  const { window, selected, query, lowerLanes } = session;
  params.set('from', String(Math.floor(window.startNs)));
  params.set('to', String(Math.ceil(window.endNs)));
  if (selected >= 0) params.set('sel', String(selected));
  if (query !== '') params.set('filter', query);
  if (lowerLanes !== 'clients') params.set('lanes', lowerLanes);
  params.set('theme', theme);
  const link = new URL(address);
  link.hash = params.toString();
  return link.href;
}
