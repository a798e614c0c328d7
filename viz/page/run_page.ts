/**
 * Assembles the page for one run. Optional features are loaded lazily: help, export, the event table and the
 * controls that change a run.
 */
import { formatVirtualTime } from '../../sim/base/format_values.ts';
import type { DebuggerDock } from '../debugger/dock.ts';
import { button, type Child, h, replaceChildren } from '../drawing/dom.ts';
import { attachPointer, Tooltip } from '../drawing/pointer.ts';
import { Session } from '../drawing/session.ts';
import type { Theme } from '../drawing/theme.ts';
import { Timeline } from '../drawing/timeline.ts';
import type { RunParts } from '../lessons/player.ts';
import { opensOnStage } from '../live/live_address.ts';
import type { ControlledRun, RunControls } from '../live/run_controls.ts';
import { hasStage, StagePosition } from '../drawing/stage_position.ts';
import type { Workspace } from '../live/workspace.ts';
import type { AddressedView } from '../model/address.ts';
import { describeTraceEvent } from '../model/describe_event.ts';
import type { RunModel } from '../model/run_model.ts';
import { linkParams } from '../model/run_source.ts';
import { reasonOf, t } from '../model/text.ts';
import { CompareControl } from '../panels/compare.ts';
import { describeCone } from '../panels/event_panel.ts';
import { Inspector, splitter } from '../panels/inspector.ts';
import { laneChoice, describeLanes } from '../panels/lane_choice.ts';
import { Overview } from '../panels/overview.ts';
import { SearchBar } from '../panels/search.ts';
import type { LiveOnStage, Stage } from '../panels/stage.ts';
import { TransportBar } from '../panels/transport.ts';
import { violationPanel } from '../panels/violation_panel.ts';
import { attachKeys, adjacentEvent } from './commands.ts';
import { header } from './header.ts';
import { legend } from '../panels/legend.ts';
import { reportLink } from './link.ts';
import { copyLink, runAddress, runView, shareView } from './run_address.ts';

/** A handle to the displayed run. */
export interface OpenRun {
  /** The state of the page that the address holds. */
  readonly view: AddressedView;
  /** The parts of the page that a lesson, or the panel that describes an injected bug, attaches to. */
  readonly parts: RunParts;
  /** Removes the page's global listeners and stops its background work. */
  readonly close: () => void;
}

/** Builds the page of one run. */
export function openRun(
  root: HTMLElement,
  model: RunModel,
  theme: Theme,
  open: () => void,
  workspace: Workspace,
  dock: DebuggerDock | null,
): OpenRun {
  const session = new Session(model);
  session.live = workspace.underway !== null;
  const timeline = new Timeline(session, theme);
  const overview = new Overview(session, theme);
  const tooltip = new Tooltip();
  const live = h('div', { class: 'live', role: 'status', 'aria-live': 'polite' });
  const announce = (message: string): void => void (live.textContent = message);
  const dialogs = h('div', { class: 'late' });
  const go = goIn(session);
  const search = new SearchBar(session, go);
  const pair = h('div', { class: 'pair' }, timeline.element);
  const inspector = new Inspector(session, go);
  const side = h('div', { class: 'side' }, inspector.element);
  const top = h('div', { class: 'compare-top' });
  const compare = new CompareControl(session, theme, tooltip, { top, lanes: pair, side });
  const position = new StagePosition();
  const view = { session, timeline, position, announce, go, compare };
  const copy = (): void => void copyLink(session, workspace, theme, announce);
  const controls = new LazyControls(workspace, { ...view, copyLink: copy });
  const transport = transportOf(session, go, announce);
  const closing = new AbortController();
  const stage = lazyStage(session, theme, controls, workspace, {
    lanes: pair,
    position,
    closed: closing.signal,
  });
  // The stage advances a live run itself. Otherwise the run would move on behind a still picture.
  const isLiveOnStage = (): boolean => session.live && position.atNs !== null;
  const actions = {
    compare: () => (compare.comparing ? compare.toggle() : controls.compareOr(() => compare.toggle())),
    copyLink: copy,
    share: () =>
      position.atNs === null
        ? void shareView(workspace, session, dialogs)
        : stage((made) => void made.share()),
    controls,
    toggleLive: () => {
      if (isLiveOnStage()) stage((made) => made.togglePlayback());
      else controls.toggleLive();
    },
    stepLive: () => (isLiveOnStage() ? stage((made) => made.step()) : controls.step()),
    stage: () =>
      hasStage(model) ? stage((made) => made.toggle()) : announce(t`This run has no machines to show.`),
    debug: () =>
      dock === null ? announce(t`The debugger is for the runs of your own scenarios.`) : dock.enter(),
    forks: () => controls.openForks(),
    ...lazyDialogs(session, timeline, dialogs, announce),
    search,
    inspector,
    transport,
    ...viewActions(session, theme),
    open,
  };
  announceChanges(session, announce);
  attachPointer(timeline, session, tooltip);
  const detach = attachKeys({ session, go, timeline, position, ...actions });
  const below = belowLanes(session, transport, actions.stage);
  const lanes = [pair, legend(session, timeline), lazyTable(session, go, announce), below, overview.element];
  const violations = violationPanel(session, reportLink(new URL(location.href)));
  const above = [header(session, actions, search.element), violations, ...controls.top, top];
  const layers = [tooltip.element, live, dialogs];
  const element = page(above, lanes, [splitter(), side, ...controls.layers], dock?.element);
  replaceChildren(root, element, ...layers);
  if (dock !== null) attachDock(dock, session, go);
  timeline.request();
  return {
    view: runView({ page: element, session, search, compare, stage }),
    parts: {
      session,
      timeline,
      side,
      page: element,
      announce,
      setStage: (setup, isShown) => stage((made) => made.set(setup, isShown)),
      playStage: () => new Promise((done) => stage((made) => void made.playToEnd().then(done))),
      skipStage: () => stage((made) => made.skipToEnd()),
      compareWith: (other, name) => compare.with(other, name),
    },
    close: () => {
      detach();
      closing.abort();
      for (const part of [transport, controls, compare, inspector]) part.close();
    },
  };
}

/** Keeps the debugger's moment and the timeline's selection the same. */
function attachDock(dock: DebuggerDock, session: Session, go: (event: number) => void): void {
  dock.attach(go);
  session.onChange((change) => {
    // Playback changes the selection too quickly for replays.
    const isSettled = (change === 'selection' || change === 'playhead') && session.playheadNs < 0;
    if (isSettled && session.selected >= 0) dock.follow(session.selected);
  });
}

function goIn(session: Session): (event: number) => void {
  return (event) => {
    session.reveal(event);
    session.select(event);
  };
}

function transportOf(
  session: Session,
  go: (event: number) => void,
  announce: (message: string) => void,
): TransportBar {
  const step = (direction: 1 | -1): void => {
    const event = adjacentEvent(session, direction);
    if (event >= 0) go(event);
  };
  return new TransportBar(session, { step, announce });
}

/**
 * Builds the bar below the timeline. It omits the playback controls for a live run, which has its own control
 * bar.
 */
function belowLanes(session: Session, transport: TransportBar, stage: () => void): HTMLElement {
  const choice = laneChoice(session);
  const toStage = button(t`Stage`, t`Stage: watch it in slow motion (S)`, stage, 'plain to-stage');
  return h(
    'div',
    { class: 'below' },
    session.live ? null : transport.element,
    hasStage(session.model) ? toStage : null,
    choice,
  );
}

/**
 * Returns a function that loads the cluster animation (the stage) on first use and passes it to a callback.
 */
function lazyStage(
  session: Session,
  theme: Theme,
  controls: LazyControls,
  workspace: Workspace,
  place: { readonly lanes: HTMLElement; readonly position: StagePosition; readonly closed: AbortSignal },
): (use: (stage: Stage) => void) => void {
  let stage: Promise<Stage> | null = null;
  const requested = linkParams(new URL(location.href));
  const host = {
    ...place,
    live: controls.live,
    actOn: controls.actOn.bind(controls),
    address: () => runAddress(workspace),
  };
  const withStage = (use: (stage: Stage) => void): void => {
    stage ??= import('../panels/stage.ts').then((module) => new module.Stage(session, theme, host));
    stage.then(use, () => (stage = null));
  };
  const prefersStage = session.live && opensOnStage(requested);
  if (hasStage(session.model) && (prefersStage || requested.has('stage') || requested.has('embed')))
    withStage((made) => made.toggle());
  return withStage;
}

/** Sets up the help and export dialogs, which are loaded on first use. */
function lazyDialogs(
  session: Session,
  timeline: Timeline,
  place: HTMLElement,
  announce: (message: string) => void,
): Record<'help' | 'exporting', () => void> {
  const help = new LazyDialog(place, async () => (await import('./help.ts')).helpDialog(), announce);
  const exporting = new LazyDialog(
    place,
    async () => new (await import('../panels/export_dialog.ts')).ExportDialog(session, timeline),
    announce,
  );
  return { help: () => help.toggle(), exporting: () => exporting.toggle() };
}

function viewActions(session: Session, theme: Theme): Record<'table' | 'toggleTheme', () => void> {
  return {
    table: () => session.showTable(!session.tableShown),
    toggleTheme: () => theme.toggle(),
  };
}

function page(
  above: readonly Child[],
  lanes: readonly Child[],
  beside: readonly Child[],
  below: Child,
): HTMLElement {
  const center = h('div', { class: 'center' }, ...lanes);
  return h('div', { class: 'run' }, ...above, h('main', { class: 'work' }, center, ...beside), below);
}

/** Announces view changes to screen readers. */
function announceChanges(session: Session, announce: (message: string) => void): void {
  session.onChange((change) => {
    const playing = session.playheadNs >= 0;
    // Do not announce selections during playback, where they change too quickly. Announce the selection once
    // playback stops.
    if (change === 'selection' ? !playing : change === 'playhead' && !playing)
      announce(announcement(session));
    else if (change === 'cone') announce(describeCone(session));
    else if (change === 'lanes') announce(describeLanes(session));
  });
}

function announcement(session: Session): string {
  const { selected, model } = session;
  if (selected < 0) return t`Nothing selected`;
  return `${formatVirtualTime(model.trace.timesNs[selected] as number)}: ${describeTraceEvent(model, selected)}`;
}

/** A dialog that can be toggled open and closed. */
interface Toggled {
  readonly element: HTMLDialogElement;
  readonly toggle: () => void;
}

/** A dialog that is loaded and created on first use. */
class LazyDialog {
  private readonly place: HTMLElement;
  private readonly make: () => Promise<Toggled>;
  private readonly announce: (message: string) => void;
  private made: Promise<Toggled> | null = null;

  /** `place` is the dialog's container. `announce` reports a loading error. */
  constructor(place: HTMLElement, make: () => Promise<Toggled>, announce: (message: string) => void) {
    this.place = place;
    this.make = make;
    this.announce = announce;
  }

  toggle(): void {
    this.made ??= this.make().then((dialog) => {
      this.place.append(dialog.element);
      return dialog;
    });
    this.made
      .then((dialog) => dialog.toggle())
      .catch((error: unknown) => {
        // Retry on the next use: the server may be reachable again.
        this.made = null;
        this.announce(t`It can't be opened: ${reasonOf(error)}`);
      });
  }
}

/** The `RunControls` class, or null until its module has been loaded. */
let Controls: typeof RunControls | null = null;

/**
 * Loads the `RunControls` module. Await this before showing a live run, so that the run's control bar appears
 * immediately.
 */
export async function fetchControls(): Promise<typeof RunControls> {
  Controls ??= (await import('../live/run_controls.ts')).RunControls;
  return Controls;
}

/**
 * The delay before the `RunControls` module is preloaded. The preload then starts after the first paint, but
 * before the user is likely to need the controls.
 */
const fetchesAfterMs = 500;

/** A proxy for `RunControls`, which is loaded shortly after the run appears, or on first use. */
class LazyControls {
  /** Placeholders that the real elements replace once the controls are created. */
  top: readonly HTMLElement[] = [h('div', { hidden: true })];
  layers: readonly HTMLElement[] = [h('div', { hidden: true })];
  private made: RunControls | null = null;
  private readonly workspace: Workspace;
  private readonly view: ControlledRun;

  constructor(workspace: Workspace, view: ControlledRun) {
    this.workspace = workspace;
    this.view = view;
    if (Controls !== null) this.make(Controls);
    else if (workspace.underway !== null || workspace.mismatch !== null) this.use(() => undefined);
    // Ignore preload errors. `use` retries and reports them.
    else setTimeout(() => void fetchControls().catch(() => undefined), fetchesAfterMs);
    const { timeline } = view;
    timeline.element.addEventListener('contextmenu', (event) => {
      if (timeline.frame === null) return;
      event.preventDefault();
      this.use((controls) => controls.contextMenu(event));
    });
  }

  private make(Fetched: typeof RunControls): RunControls {
    const made = new Fetched(this.workspace, this.view);
    this.top[0]?.replaceWith(...made.top);
    this.layers[0]?.replaceWith(...made.layers);
    this.top = made.top;
    this.layers = made.layers;
    this.made = made;
    return made;
  }

  /** Calls `what` with the controls, synchronously if they are already loaded. */
  private use(what: (controls: RunControls) => void): void {
    if (this.made !== null) return what(this.made);
    fetchControls()
      .then((Fetched) => {
        // The user may have navigated away in the meantime.
        if (this.view.timeline.element.isConnected) what(this.made ?? this.make(Fetched));
      })
      .catch((error: unknown) => this.view.announce(t`The run can't be changed: ${String(error)}`));
  }

  /** The live run, if any. Its controls are loaded before it is shown. */
  get live(): LiveOnStage | null {
    return this.made?.commands ?? null;
  }

  actHere(): void {
    this.use((controls) => controls.actHere());
  }

  actOn(...meant: Parameters<RunControls['actOn']>): void {
    this.use((controls) => controls.actOn(...meant));
  }

  openCallForm(): void {
    this.use((controls) => controls.openCallForm());
  }

  openForks(): void {
    this.use((controls) => void controls.openForks());
  }

  compareOr(fallback: () => void): void {
    this.use((controls) => controls.compareOr(fallback));
  }

  /**
   * Pauses or resumes a live run. It never has to load the controls, because they are loaded before a live
   * run is shown.
   */
  toggleLive(): void {
    this.made?.toggleLive();
  }

  step(): void {
    this.made?.step();
  }

  close(): void {
    this.made?.close();
  }
}

/**
 * Returns a placeholder for the event table, which is loaded on first use. `announce` reports a loading
 * error.
 */
function lazyTable(
  session: Session,
  go: (event: number) => void,
  announce: (message: string) => void,
): HTMLElement {
  const place = h('div', { hidden: true });
  let requested = false;
  session.onChange((change) => {
    if (change !== 'table' || requested) return;
    requested = true;
    import('../panels/event_table.ts')
      .then(({ EventTable }) => {
        const table = new EventTable(session, go);
        place.replaceWith(table.element);
        table.toggle();
      })
      .catch((error: unknown) => {
        requested = false;
        announce(t`The table can't be opened: ${String(error)}`);
      });
  });
  return place;
}
