/** The part of a link that says how one looks at a run: stretch of time, selection, search, lanes. */
import { lowerLaneNames } from '../drawing/rows.ts';
import type { Session } from '../drawing/session.ts';
import type { ThemeName } from '../drawing/theme.ts';
import { linkWords } from '../model/run_source.ts';

/** What a link says about the view: the selected event, the stretch of time, what was searched for, what is below the members. */
const viewNames = ['sel', 'from', 'to', 'filter', 'lanes'] as const;

/** What a link says of the run that it was made from. */
const originNames = ['v', 'build', 'digest'] as const;

/** The address without its view: two links with the same one show the same run. */
export function runOfLink(address: URL): string {
  const words = linkWords(address);
  for (const name of [...viewNames, ...originNames, 'theme', 'lang', 'cmp']) words.delete(name);
  words.sort();
  return words.toString();
}

/** Shows what the link asks for. Times are nanoseconds; what is missing or no number stays as it is. */
export function applyLink(address: URL, session: Session): void {
  const words = linkWords(address);
  const number = (name: string): number => {
    const text = words.get(name);
    return text === null || text === '' ? Number.NaN : Number(text);
  };
  const lanes = lowerLaneNames.find((name) => name === words.get('lanes'));
  if (lanes !== undefined) session.showLanes(lanes);
  const [from, to, event] = [number('from'), number('to'), number('sel')];
  if (to > from) session.show({ startNs: from, endNs: to });
  if (Number.isInteger(event) && event >= 0 && event < session.model.trace.length) {
    if (!(to > from)) session.reveal(event);
    session.select(event);
  }
}

/** The address of exactly this view. */
export function linkTo(address: URL, session: Session, theme: ThemeName): string {
  const words = new URLSearchParams(address.hash.slice(1));
  for (const name of viewNames) words.delete(name);
  const { window, selected, query, lowerLanes } = session;
  words.set('from', String(Math.floor(window.startNs)));
  words.set('to', String(Math.ceil(window.endNs)));
  if (selected >= 0) words.set('sel', String(selected));
  if (query !== '') words.set('filter', query);
  if (lowerLanes !== 'clients') words.set('lanes', lowerLanes);
  words.set('theme', theme);
  const link = new URL(address);
  link.hash = words.toString();
  return link.href;
}
