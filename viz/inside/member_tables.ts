/** The tables of a member's watchers and leases. The inspector and the view inside a member share them. */
import { formatShortDuration } from '../../sim/faults/fault.ts';
import { type Child, h } from '../drawing/dom.ts';
import type { LeasesInspection, WatcherInspection, WatchesInspection } from '../model/member_inspection.ts';
import { t } from '../model/text.ts';

const quiet = (text: string): HTMLElement => h('p', { class: 'quiet' }, text);

/** Renders a table that scrolls horizontally if it is too wide. */
export function table(headings: readonly string[], rows: readonly (readonly Child[])[]): HTMLElement {
  return h(
    'div',
    { class: 'look-table', tabindex: 0, role: 'group', 'aria-label': headings.join(', ') },
    h(
      'table',
      {},
      h('thead', {}, h('tr', {}, ...headings.map((heading) => h('th', { scope: 'col' }, heading)))),
      h('tbody', {}, ...rows.map((cells) => h('tr', {}, ...cells.map((cell) => h('td', {}, cell))))),
    ),
  );
}

/** Renders a member's watchers. */
export function watchesBody({ synced, unsynced, victims, streams }: WatchesInspection): Child[] {
  if (synced.length + unsynced.length + victims.length === 0) return [quiet(t`no watchers here`)];
  const group = (title: string, meaning: string, watchers: readonly WatcherInspection[]): Child[] => [
    h('h4', {}, `${title} (${watchers.length}): ${meaning}`),
    watchers.length === 0 ? null : watcherTable(watchers, streams),
  ];
  return [
    ...group(t`synced`, t`get each change as it happens`, synced),
    ...group(t`unsynced`, t`catching up on old revisions`, unsynced),
    ...group(t`victims`, t`blocked on a full stream; their events wait`, victims),
  ];
}

function watcherTable(
  watchers: readonly WatcherInspection[],
  streams: WatchesInspection['streams'],
): HTMLElement {
  return table(
    [t`stream`, t`id`, t`range`, t`from`, t`next`, t`waiting`],
    watchers.map(({ stream, id, range, start, next }) => [
      String(stream),
      String(id),
      range,
      start === 0 ? t`now` : String(start),
      String(next),
      String(streams[stream - 1]?.responses ?? 0),
    ]),
  );
}

/** Renders a member's leases. */
export function leasesBody({ primary, list }: LeasesInspection): Child[] {
  if (list.length === 0) return [quiet(t`no leases`)];
  return [
    quiet(
      primary
        ? t`This member is the leader, so it tracks lease expiry.`
        : t`Only the leader tracks lease expiry, so the time left is unknown here.`,
    ),
    table(
      [t`lease`, t`granted`, t`left`, t`keys`],
      list.map(({ id, grantedSeconds, leftMs, keys }) => [
        id,
        `${grantedSeconds} s`,
        leftMs === null ? '\u2013' : leftMs <= 0 ? t`expired` : formatShortDuration(leftMs * 1e6),
        keys.join(', '),
      ]),
    ),
  ];
}
