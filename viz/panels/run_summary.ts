/** The top of the inspector while nothing is selected: what happened in the run, in totals and by chapter. */
import { formatShortTime } from '../../sim/faults/schedule.ts';
import { describeHeld } from '../../sim/trace/summary/held_text.ts';
import { type IncidentRow, incidentRows } from '../../sim/trace/summary/incident_text.ts';
import { type Outline, outlineOf } from '../../sim/trace/summary/outline.ts';
import { describeServed, describeUncounted } from '../../sim/trace/summary/served_text.ts';
import { formatSpan } from '../../sim/trace/summary/service_text.ts';
import { type Child, h, replaceChildren } from '../drawing/dom.ts';
import { clampWindow, type TimeWindow } from '../drawing/frame.ts';
import { section } from '../drawing/parts.ts';
import type { Session } from '../drawing/session.ts';
import { type Chapter, type ChapterLine, chaptersOf } from '../model/chapters.ts';
import { isRecordedHistory } from '../model/lanes.ts';
import type { RunModel } from '../model/run_model.ts';
import { formatCount, t, translatedMessage } from '../model/text.ts';
import { isTestRun } from '../../sim/trace/summary/suite.ts';
import { describeTestCounts } from '../report/test_sections.ts';
import { builtInProfiles } from '../../sim/services/profiles.ts';
import { builtInFaults } from '../../sim/services/etcd/faults/index.ts';

/** Lists the run's fault strategies, and the routes and data that its workload exercised. */
export function exercisedFacts({ info }: RunModel): (readonly [label: string, names: string])[] {
  const { routes, failedRoutes, written, failedWrites } = info.activity?.exercised ?? {};
  const lists = [
    [t`strategies`, info.strategies],
    [t`routes`, routes],
    [t`failed routes`, failedRoutes],
    [t`data written`, written],
    [t`failed writes`, failedWrites],
  ] as const;
  return lists
    .map(([label, names = []]) => [label, names.join(', ')] as const)
    .filter(([, names]) => names !== '');
}

/** Describes how the system responded, in a few sentences. */
export function describeResponse({ info, metrics, figures }: RunModel, { served }: Outline): string[] {
  const { calls } = figures;
  const sentences = [
    served !== undefined && t`Served: ${describeServed(served, info).map(translatedMessage).join('; ')}.`,
    ...(info.summary.restores ?? []).map(
      ({ atMs, lostWrites }) =>
        t`The restore at ${formatShortTime(atMs * 1e6)} lost ${lostWrites.length} acknowledged writes.`,
    ),
    metrics.subject === 'messages' &&
      info.summary.messages.sent > 0 &&
      t`${formatCount(info.summary.messages.dropped)} of ${formatCount(info.summary.messages.sent)} messages were lost.`,
    calls !== undefined &&
      t`${formatCount(calls.served)} of the programs’ ${formatCount(calls.attempts)} own calls were served.`,
  ];
  return sentences.filter((sentence) => sentence !== false);
}

function outlineItem({ kind, atNs, text }: IncidentRow): HTMLElement {
  return h(
    'li',
    {},
    h('span', { class: 'jump-time' }, formatShortTime(atNs)),
    h('span', { class: kind === 'fault' ? 'fault-incident' : '' }, translatedMessage(text)),
  );
}

/** The summary of a run and its chapters. Selecting a chapter zooms to it and lists all of its incidents. */
export class RunSummary {
  private readonly session: Session;
  private readonly go: (event: number) => void;
  private readonly list = h('ol', { class: 'chapters' });
  private readonly listSection = section(t`Chapters: select one to zoom in`, this.list);
  private totals: HTMLElement | null = null;
  private chapters: readonly Chapter[] = [];
  /** The index of the chapter that the timeline shows, or -1. */
  private current = -1;

  constructor(session: Session, go: (event: number) => void) {
    this.session = session;
    this.go = go;
    session.onChange((change) => change === 'window' && this.list.isConnected && this.follow());
  }

  /** Renders the two sections. `checks` goes at the end of the first. */
  render(checks: readonly Child[]): HTMLElement[] {
    const outline = outlineOf(this.session.model, this.session.model.facts);
    this.chapters = chaptersOf(this.session.model, outline);
    this.current = this.shownChapter();
    replaceChildren(this.list, ...this.chapters.map((_, at) => this.item(at)));
    this.totals = this.renderTotals(outline, checks);
    return this.chapters.length === 0 ? [this.totals] : [this.totals, this.listSection];
  }

  /** Brings the rendered sections up to date after a live run has advanced. */
  update(checks: readonly Child[]): void {
    const outline = outlineOf(this.session.model, this.session.model.facts);
    this.chapters = chaptersOf(this.session.model, outline);
    const totals = this.renderTotals(outline, checks);
    this.totals?.replaceWith(totals);
    this.totals = totals;
    if (this.chapters.length > 0 && !this.listSection.isConnected) totals.after(this.listSection);
    this.updateList();
  }

  private renderTotals(outline: Outline, checks: readonly Child[]): HTMLElement {
    const { model, live } = this.session;
    const { info, figures } = model;
    const faults = figures.faults.length;
    const length = formatSpan(model.durationNs);
    const lead =
      faults > 0 ? t`${faults} faults in ${length}` : live ? t`No faults yet` : t`No faults in ${length}`;
    const hasPassed = info.verdict.passed && info.verdict.checks.length > 0;
    const rows = incidentRows(outline.incidents, info, builtInFaults);
    const uncounted = hasPassed && outline.served && describeUncounted(outline.served);
    const summary = section(
      t`What happened`,
      ...(isRecordedHistory(info)
        ? []
        : [
            h('p', { class: 'summary-lead' }, isTestRun(info) ? describeTestCounts(info) : lead),
            hasPassed && !isTestRun(info)
              ? h(
                  'p',
                  { class: 'summary-held' },
                  t`Passed: ${translatedMessage(describeHeld(info, builtInProfiles))}.`,
                )
              : null,
          ]),
      rows.length === 0 ? null : h('ol', { class: 'incident-rows' }, ...rows.map(outlineItem)),
      h('p', { class: 'summary-response' }, describeResponse(model, outline).join(' ')),
      uncounted ? h('p', { class: 'quiet' }, translatedMessage(uncounted)) : null,
      ...checks,
    );
    summary.classList.add('run-summary');
    return summary;
  }

  private windowOf({ startNs, endNs }: Chapter): TimeWindow {
    const marginNs = Math.max((endNs - startNs) / 8, Math.min(250e6, this.session.model.durationNs / 20));
    return clampWindow(
      { startNs: startNs - marginNs, endNs: endNs + marginNs },
      this.session.model.durationNs,
    );
  }

  private shownChapter(): number {
    const { window } = this.session;
    const isShown = ({ startNs, endNs }: TimeWindow): boolean =>
      Math.abs(startNs - window.startNs) <= 2 && Math.abs(endNs - window.endNs) <= 2;
    return this.chapters.findIndex((chapter) => isShown(this.windowOf(chapter)));
  }

  /**
   * Opens the chapter that the timeline now shows. An open chapter stays open while the user zooms within it.
   */
  private follow(): void {
    const { window } = this.session;
    const open = this.chapters[this.current];
    const around = open && this.windowOf(open);
    const stays =
      around !== undefined &&
      window.startNs < around.endNs &&
      window.endNs > around.startNs &&
      window.endNs - window.startNs <= around.endNs - around.startNs + 2;
    const shown = this.shownChapter();
    this.open(shown < 0 && stays ? this.current : shown);
  }

  private open(at: number): void {
    if (at === this.current) return;
    this.current = at;
    this.updateList();
  }

  /** Replaces only the items that have changed, because replacing a button cancels a click on it. */
  private updateList(): void {
    for (const surplus of [...this.list.children].slice(this.chapters.length)) surplus.remove();
    for (const at of this.chapters.keys()) {
      const item = this.list.children[at];
      const fresh = this.item(at);
      if (item === undefined) this.list.append(fresh);
      else if (!item.isEqualNode(fresh)) {
        const hadFocus = item.contains(document.activeElement);
        item.replaceWith(fresh);
        if (hadFocus) fresh.querySelector('button')?.focus({ preventScroll: true });
      }
    }
  }

  private item(at: number): HTMLElement {
    const { session } = this;
    const { incidents, highlights } = this.chapters[at] as Chapter;
    const isOpen = at === this.current;
    const line = ({ kind, atNs, describe }: ChapterLine): Child[] => [
      h('span', { class: 'jump-time' }, formatShortTime(atNs)),
      h('span', { class: `incident ${kind}-incident` }, describe()),
    ];
    const more = (count: number): Child =>
      count <= 0 ? null : h('span', { class: 'quiet chapter-more' }, t`and ${count} more`);
    const toggle = (): void => {
      // In a live run, the chapter may have grown since it was rendered.
      const window = this.windowOf(this.chapters[at] as Chapter);
      session.show(isOpen ? { startNs: 0, endNs: session.model.durationNs } : window);
      this.open(isOpen ? -1 : at);
    };
    const head = h(
      'button',
      { type: 'button', class: 'chapter', 'aria-expanded': String(isOpen), onclick: toggle },
      ...(isOpen
        ? [h('span', { class: 'chapter-back' }, t`\u2190 Back to the whole run`)]
        : [
            ...highlights.flatMap(line),
            more(incidents.filter(({ kind }) => kind !== 'note').length - highlights.length),
          ]),
    );
    if (!isOpen) return h('li', {}, head);
    const jumps = incidents
      .slice(0, listedMax)
      .map((incident) =>
        h(
          'button',
          { type: 'button', class: 'jump', onclick: () => this.go(incident.event) },
          ...line(incident),
        ),
      );
    return h('li', { class: 'open' }, head, ...jumps, more(incidents.length - listedMax));
  }
}

/** The most incidents that an open chapter lists. The event table has them all. */
const listedMax = 100;
