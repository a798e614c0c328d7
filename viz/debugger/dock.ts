/**
 * The debugger below the report and the timeline. It asks the questions of `detcd show` at one event.
 *
 *     + Logs | Requests | Files | Database | What if ---+ Source --------------- 2.051 s +
 *     | the selected tab                                | the file       | stack, values |
 *
 * Logs, requests and stacks come from the trace. The rest needs a replay by `detcd view`, and without that
 * server each panel shows its command instead. On a narrow screen, the source is one of the tabs.
 */
import { formatVirtualTime } from '../../sim/base/format_values.ts';
import type { Step } from '../../sim/trace/explanation.ts';
import { callsOf, logsOf } from '../../sim/trace/queries/listings.ts';
import type { SourceLine } from '../../sim/trace/violation.ts';
import { button, h, replaceChildren } from '../drawing/dom.ts';
import { sourceOfEvent, stackOfEvent } from '../model/detail.ts';
import type { ReplayClient } from '../model/replay_client.ts';
import { needsHost } from '../model/run_link.ts';
import type { RunModel } from '../model/run_model.ts';
import { t } from '../model/text.ts';
import { lowerBound } from '../model/trace.ts';
import { logsPanel, requestsPanel } from './listings.ts';
import type { DebuggedRun, Panel, Position } from './parts.ts';
import { SourcePanel } from './source.ts';
import { databasePanel, databasesOf, filesPanel, goroutinesPanel } from './state.ts';
import { WhatIfPanel } from './what_if.ts';

const narrow = '(width < 1000px)';
const heightPercent = { usual: 40, min: 20, max: 75, step: 5 };

/** Returns the debugger of a user's run, or of one that `detcd view` serves. Other runs have none. */
export function debuggerFor(model: RunModel, replays: ReplayClient | null): DebuggerDock | null {
  return replays !== null && (needsHost(model.info) || replays.offer !== null)
    ? new DebuggerDock(model, replays)
    : null;
}

interface Tab {
  readonly button: HTMLElement;
  /** Creates the panel on first use. */
  readonly panel: () => Panel;
}

export class DebuggerDock {
  readonly element = h('section', { class: 'debugger', 'aria-label': t`Debugger` });
  readonly run: DebuggedRun;
  private readonly closing = new AbortController();
  private readonly tabs: readonly Tab[];
  private readonly firstTab: Tab;
  private readonly sourceTab: Tab;
  private readonly whatIfTab: Tab;
  private readonly tabPanel = h('div', { class: 'debug-panel', role: 'tabpanel' });
  private readonly sidePanel = h('div', { class: 'debug-panel debug-side' });
  private readonly moment = h('span', { class: 'debug-moment' });
  private readonly toggle = button(
    '',
    t`Show or hide the debugger`,
    () => this.setOpen(!this.isOpen),
    'plain debug-toggle',
  );
  private selected: Tab;
  private position: Position;
  private isOpen = false;
  /** Whether the user has used it. It then stays open or closed on every page. */
  private isUsed = false;
  private onMove: (event: number) => void = () => undefined;

  constructor(model: RunModel, replays: ReplayClient) {
    const run = { model, replays, go: (event: number) => this.go(event), closed: this.closing.signal };
    const source = new SourcePanel(run);
    const openLine = (line: SourceLine): void => {
      this.open(this.sourceTab);
      source.selectLine(line);
    };
    const hasGo = model.machines.some(({ service }) => service === 'go');
    this.run = run;
    this.position = this.positionOf(model.trace.length - 1);
    const [logs, requests] = [
      this.tab(t`Logs`, () => logsPanel(run)),
      this.tab(t`Requests`, () => requestsPanel(run)),
    ];
    const files = this.tab(t`Files`, () => filesPanel(run));
    // It opens on the first tab that has content.
    if (logsOf(model).length > 0) this.firstTab = logs;
    else this.firstTab = callsOf(model).length > 0 ? requests : files;
    this.selected = this.firstTab;
    this.sourceTab = this.tab(t`Source`, () => source);
    this.whatIfTab = this.tab(t`What if`, () => new WhatIfPanel(run));
    this.tabs = [
      logs,
      requests,
      files,
      ...(databasesOf(model).length > 0 ? [this.tab(t`Database`, () => databasePanel(run))] : []),
      ...(hasGo ? [this.tab(t`Goroutines`, () => goroutinesPanel(run, openLine))] : []),
      this.whatIfTab,
      this.sourceTab,
    ];
    for (const type of ['pointerdown', 'focusin'])
      this.element.addEventListener(type, () => (this.isUsed = true));
    this.element.append(
      resizer(this.element),
      this.bar(),
      h('div', { class: 'debug-body' }, this.tabPanel, this.sidePanel),
    );
    this.element.addEventListener('keydown', ({ key, target }) => {
      if (key === 'Escape') (target as HTMLElement).blur();
    });
    matchMedia(narrow).addEventListener('change', () => this.render(), { signal: run.closed });
  }

  /**
   * Call it when a page adds the element. `onMove` gets each event that the user selects in the debugger.
   * Until the user has used it, it opens only if the page's main content still `fits` above it.
   */
  attach(onMove: (event: number) => void, fits = (): boolean => false): void {
    this.onMove = onMove;
    // This needs the page's layout, as do the panels, which scroll to the moment.
    queueMicrotask(() => {
      if (!this.isUsed) {
        this.element.classList.add('is-open');
        this.isOpen = this.hasSource && this.run.replays.canReplay && !matchMedia(narrow).matches && fits();
      }
      this.render();
    });
  }

  follow(event: number): void {
    if (event === this.position.event) return;
    this.position = this.positionOf(event);
    this.render();
  }

  /** Moves to a step of the failing run. */
  followStep({ kind, events: [first], atNs, source, stack = source ? [source] : [] }: Step): void {
    const { timesNs } = this.run.model.trace;
    // A step may cite an event of another time: a violation its evidence, and a response its request.
    const isOwn = first !== undefined && kind !== 'violation' && timesNs[first] === atNs;
    const event = isOwn ? first : Math.max(0, lowerBound(timesNs, atNs + 1) - 1);
    this.position = { event, source, stack };
    this.render();
  }

  /** Opens the debugger and moves the focus to it, or closes it if it has the focus. */
  enter(): void {
    const isLeaving = this.isOpen && this.element.contains(document.activeElement);
    this.setOpen(!isLeaving);
    if (isLeaving) (document.activeElement as HTMLElement).blur();
    else this.selected.button.focus();
  }

  openWhatIf(): void {
    this.open(this.whatIfTab);
    this.tabPanel.querySelector('input')?.focus();
  }

  /** Ends its replays. */
  close(): void {
    this.closing.abort();
  }

  private get hasSource(): boolean {
    return this.run.model.info.options.source !== undefined;
  }

  private get isSourceBeside(): boolean {
    return this.hasSource && this.isOpen && !matchMedia(narrow).matches;
  }

  private go(event: number): void {
    this.follow(event);
    this.onMove(event);
  }

  private positionOf(event: number): Position {
    const { model } = this.run;
    return { event, source: sourceOfEvent(model, event), stack: stackOfEvent(model, event) };
  }

  private tab(label: string, create: () => Panel): Tab {
    let panel: Panel | undefined;
    const tab: Tab = {
      button: h('button', { type: 'button', role: 'tab', onclick: () => this.open(tab) }, label),
      panel: () => (panel ??= create()),
    };
    return tab;
  }

  private bar(): HTMLElement {
    const list = h(
      'div',
      { role: 'tablist', 'aria-label': t`Debugger` },
      ...this.tabs.map((tab) => tab.button),
    );
    list.addEventListener('keydown', (event) => {
      const shown = this.tabs.filter((tab) => !tab.button.hidden);
      const at = shown.indexOf(this.selected);
      const to = { ArrowLeft: at - 1, ArrowRight: (at + 1) % shown.length, Home: 0, End: -1 }[event.key];
      if (to === undefined) return;
      event.preventDefault();
      this.open(shown.at(to) as Tab);
      this.selected.button.focus();
    });
    const { offer, address } = this.run.replays;
    const isRerun = offer !== null && offer.address !== address;
    const back = isRerun
      ? h('a', { href: `#trace=${encodeURIComponent(offer.address)}` }, t`Back to the recorded run`)
      : null;
    return h('div', { class: 'debug-bar' }, list, back, this.moment, this.toggle);
  }

  private open(tab: Tab): void {
    if (tab !== this.sourceTab || !this.isSourceBeside) this.selected = tab;
    this.setOpen(true);
  }

  private setOpen(isOpen: boolean): void {
    this.isOpen = isOpen;
    this.render();
  }

  private render(): void {
    const { isOpen, isSourceBeside, position } = this;
    if (isSourceBeside && this.selected === this.sourceTab) this.selected = this.firstTab;
    this.element.classList.toggle('is-open', isOpen);
    this.toggle.ariaExpanded = String(isOpen);
    this.moment.textContent = `${formatVirtualTime(this.run.model.trace.timesNs[position.event] ?? 0)} \u00b7 #${position.event}`;
    this.sourceTab.button.hidden = isSourceBeside || !this.hasSource;
    this.sidePanel.hidden = !isSourceBeside;
    this.tabPanel.ariaLabel = this.selected.button.textContent;
    for (const tab of this.tabs) {
      tab.button.ariaSelected = String(isOpen && tab === this.selected);
      tab.button.tabIndex = tab === this.selected ? 0 : -1;
    }
    if (!isOpen || !this.element.isConnected) return;
    showIn(this.tabPanel, this.selected.panel(), position);
    if (isSourceBeside) showIn(this.sidePanel, this.sourceTab.panel(), position);
  }
}

function showIn(place: HTMLElement, panel: Panel, position: Position): void {
  // Adding an element again would take the focus from it.
  if (place.firstChild !== panel.element) replaceChildren(place, panel.element);
  panel.show(position);
}

/** Creates the handle that sets the debugger's height, by dragging or with the arrow keys. */
function resizer(dock: HTMLElement): HTMLElement {
  const { usual, min, max, step } = heightPercent;
  const handle = h('div', {
    class: 'debug-resizer',
    role: 'separator',
    tabindex: 0,
    'aria-label': t`Height of the debugger`,
  });
  const set = (percent: number): void => {
    handle.ariaValueNow = Math.min(max, Math.max(min, percent)).toFixed(1);
    dock.style.setProperty('--debugger-height', `${handle.ariaValueNow}dvh`);
  };
  set(usual);
  handle.addEventListener('pointerdown', ({ pointerId }) => handle.setPointerCapture(pointerId));
  handle.addEventListener('pointermove', ({ pointerId, clientY }) => {
    if (handle.hasPointerCapture(pointerId)) set(100 * (1 - clientY / innerHeight));
  });
  handle.addEventListener('keydown', ({ key }) =>
    set(Number(handle.ariaValueNow) + ({ ArrowUp: step, ArrowDown: -step }[key] ?? 0)),
  );
  return handle;
}
