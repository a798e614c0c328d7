/** The top of the inspector while nothing is selected: what happened in the run, in totals and by chapter. */
import { groupBy } from '../../sim/base/group_by.ts';
import type { Family } from '../../sim/faults/families.ts';
import { formatSpan } from '../../sim/trace/summary/service_text.ts';
import { type Child, h, replaceChildren } from '../drawing/dom.ts';
import { clampWindow, type TimeWindow } from '../drawing/frame.ts';
import { section } from '../drawing/parts.ts';
import type { Session } from '../drawing/session.ts';
import { type Chapter, chaptersOf, type Incident } from '../model/chapters.ts';
import { isRecordedHistory } from '../model/lanes.ts';
import type { RunModel } from '../model/run_model.ts';
import { formatCount, plainName, t, tickText, translatable, translated } from '../model/text.ts';
import { describeService } from './verdict_notes.ts';

/** The kinds of fault that etcd adds, and whose names do not explain themselves. */
type EtcdKind =
  'admin' | 'failpoint' | 'flood' | 'forge' | 'hostile' | 'repeat' | 'slowClient' | 'deafClient' | 'vanish';

const familyNames: Readonly<Record<Exclude<Family, 'service'> | EtcdKind, string>> = {
  crash: translatable('crash'),
  kill: translatable('kill'),
  stop: translatable('graceful stop'),
  upgrade: translatable('upgrade'),
  pause: translatable('pause'),
  preemption: translatable('preemption'),
  partition: translatable('partition'),
  network: translatable('slow or lossy link'),
  connection: translatable('broken connection'),
  segmentation: translatable('TCP segmentation'),
  dns: translatable('DNS fault'),
  slowDisk: translatable('slow disk'),
  fullDisk: translatable('full disk'),
  diskError: translatable('disk error'),
  openFiles: translatable('open file limit'),
  disk: translatable('disk fault'),
  clock: translatable('clock fault'),
  admin: translatable('operator’s request'),
  failpoint: translatable('failpoint'),
  flood: translatable('burst of requests'),
  forge: translatable('forged message'),
  hostile: translatable('invalid request'),
  repeat: translatable('duplicated messages'),
  slowClient: translatable('slow client'),
  deafClient: translatable('client that stops reading'),
  vanish: translatable('lost client'),
};

/** Returns the number of faults in each family, most frequent first. */
export function faultCounts({ figures }: RunModel): (readonly [name: string, count: number])[] {
  const families = figures.faults.map(({ family }) => family);
  const nameOf = (family: string): string =>
    translated(
      Object.hasOwn(familyNames, family)
        ? familyNames[family as keyof typeof familyNames]
        : plainName(family),
    );
  return [...groupBy(families, nameOf)]
    .map(([name, { length }]) => [name, length] as const)
    .sort((a, b) => b[1] - a[1]);
}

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
export function describeResponse(
  { info, metrics, figures, trace }: RunModel,
  chapters: readonly Chapter[],
): string[] {
  const { service, calls, faults, leaderChanges = 0 } = figures;
  const all = chapters.flatMap(({ incidents }) => incidents);
  // A failpoint is armed by one event, and crashes its machine at a later one.
  const armed = faults.filter(({ family }) => family === 'failpoint');
  const exits = all.filter(
    ({ kind, atNs, event }) =>
      kind === 'exit' &&
      !armed.some((fault) => fault.atNs <= atNs && fault.targets.includes(trace.lanes[event] as number)),
  ).length;
  const sentences = [
    ...(info.summary.restores ?? []).map(
      ({ atMs, lostWrites }) =>
        t`The restore at ${formatSpan(atMs * 1e6)} lost ${lostWrites.length} acknowledged writes.`,
    ),
    // The summary of a recorded history claims nothing about outages.
    ...describeService(service).slice(0, isRecordedHistory(info.lanes) ? 1 : undefined),
    metrics.subject === 'messages' &&
      info.summary.messages.sent > 0 &&
      t`${formatCount(info.summary.messages.dropped)} of ${formatCount(info.summary.messages.sent)} messages were lost.`,
    calls !== undefined &&
      t`${formatCount(calls.served)} of the programs’ ${formatCount(calls.attempts)} own calls were served.`,
    leaderChanges > 0 && t`Leader changes: ${leaderChanges}.`,
    exits > 0 && t`A machine went down ${exits} times apart from those faults.`,
  ];
  return sentences.filter((sentence) => sentence !== false);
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
    this.chapters = chaptersOf(this.session.model);
    this.current = this.shownChapter();
    replaceChildren(this.list, ...this.chapters.map((_, at) => this.item(at)));
    this.totals = this.renderTotals(checks);
    return this.chapters.length === 0 ? [this.totals] : [this.totals, this.listSection];
  }

  /** Brings the rendered sections up to date after a live run has advanced. */
  update(checks: readonly Child[]): void {
    this.chapters = chaptersOf(this.session.model);
    const totals = this.renderTotals(checks);
    this.totals?.replaceWith(totals);
    this.totals = totals;
    if (this.chapters.length > 0 && !this.listSection.isConnected) totals.after(this.listSection);
    this.updateList();
  }

  private renderTotals(checks: readonly Child[]): HTMLElement {
    const { model, live } = this.session;
    const counts = faultCounts(model);
    const faults = counts.reduce((sum, [, count]) => sum + count, 0);
    const length = formatSpan(model.durationNs);
    const lead =
      faults > 0 ? t`${faults} faults in ${length}` : live ? t`No faults yet` : t`No faults in ${length}`;
    const summary = section(
      t`What happened`,
      isRecordedHistory(model.info.lanes) ? null : h('p', { class: 'summary-lead' }, lead),
      faults === 0
        ? null
        : h(
            'ul',
            { class: 'fault-counts' },
            ...counts.map(([name, count]) => h('li', {}, name, ' ', h('b', {}, `\u00d7${count}`))),
          ),
      h('p', { class: 'summary-response' }, describeResponse(model, this.chapters).join(' ')),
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
    const stepNs = session.model.durationNs < 5e9 ? 1e7 : 1e8;
    const line = ({ kind, atNs, describe }: Incident): Child[] => [
      h('span', { class: 'jump-time' }, tickText(atNs, stepNs)),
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
