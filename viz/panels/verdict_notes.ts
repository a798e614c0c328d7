/** The notes next to a verdict, for the pages of a run, a swarm and a fleet. */
import type { Note, RunName, VerdictNotes } from '../../sim/trace/summary/notes.ts';
import type { ServiceSummary } from '../../sim/trace/run_info.ts';
import { describeLongestOutage, formatShare } from '../../sim/trace/summary/service_text.ts';
import { h } from '../drawing/dom.ts';
import { formatCount, t, translatable, translated, translatedMessage } from '../model/text.ts';

const labels: Readonly<Record<Note['kind'], string>> = {
  error: translatable('error'),
  exit: translatable('exit'),
  warning: translatable('warning'),
  notApplicable: translatable('not applicable'),
  unchecked: translatable('unchecked'),
  leftOut: translatable('left out'),
  excused: translatable('excused'),
  stale: translatable('stale build'),
  lostSubject: translatable('scenario not applicable'),
  incompleteWrite: translatable('incomplete write'),
};
const notesShown = 50;

/** States the operations that were served, and the longest outage. */
export function describeService(service: ServiceSummary | undefined): string[] {
  if (service === undefined) return [];
  const { served, attempts } = service;
  const counts = t`${formatCount(served)} of ${formatCount(attempts)} operations were served.`;
  return [
    attempts === 0 ? counts : `${formatShare(served / attempts)}: ${counts}`,
    t`Longest outage: ${translatedMessage(describeLongestOutage(service.longestOutage))}.`,
  ];
}

/** Lists the notes, or returns null if there are none. */
export function noteList({ runs, notes }: VerdictNotes): HTMLElement | null {
  const item = (label: string, text: string, { scenario, seed }: RunName, stack: readonly string[] = []) =>
    h(
      'p',
      {},
      h('strong', {}, `${label}: `),
      text,
      runs === 1 ? null : h('span', { class: 'quiet' }, ` (${scenario}, ${t`seed ${seed}`})`),
      ...stack.flatMap((frame) => [h('br', {}), h('code', {}, frame)]),
    );
  const items = [
    ...notes
      .slice(0, notesShown)
      .map((note) =>
        item(
          `${formatCount(note.count)} \u00d7 ${translated(labels[note.kind])}`,
          translatedMessage(note),
          note,
          note.stack,
        ),
      ),
    ...(notes.length > notesShown
      ? [h('p', { class: 'quiet' }, t`and ${notes.length - notesShown} more`)]
      : []),
  ];
  return items.length === 0 ? null : h('div', { class: 'verdict-notes' }, ...items);
}
