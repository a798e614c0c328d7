/**
 * The page of one run: all its parts, and how they are put together. What nobody needs to look at a run (help, saving, the table of events,
 * changing the run) is fetched late.
 */
import { momentText } from '../../sim/base/moment_text.ts';
import { button, type Child, h, replaceChildren } from '../drawing/dom.ts';
import type { TimeWindow } from '../drawing/frame.ts';
import { attachPointer, Tooltip } from '../drawing/pointer.ts';
import { Session } from '../drawing/session.ts';
import type { Theme } from '../drawing/theme.ts';
import { Timeline } from '../drawing/timeline.ts';
import type { RunParts } from '../lessons/player.ts';
import type { ControlledRun, RunControls } from '../live/run_controls.ts';
import type { Workshop } from '../live/workshop.ts';
import { eventSentence } from '../model/event_words.ts';
import type { RunModel } from '../model/run_model.ts';
import { linkWords } from '../model/run_source.ts';
import { reasonOf, t } from '../model/text.ts';
import { CompareControl } from '../panels/compare.ts';
import { coneWords } from '../panels/event_panel.ts';
import { Inspector, splitter } from '../panels/inspector.ts';
import { laneChoice, laneWords } from '../panels/lane_choice.ts';
import { Overview } from '../panels/overview.ts';
import { SearchBar } from '../panels/search.ts';
import type { Stage } from '../panels/stage.ts';
import { TransportBar } from '../panels/transport.ts';
import { violationPanel } from '../panels/violation_panel.ts';
import { attachKeys, eventBeside } from './commands.ts';
import { header, legend } from './header.ts';
import { applyLink, linkTo } from './link.ts';

/** A run on the page. */
export interface OpenRun {
  /** Shows what a link to this run asks for. */
  readonly follow: (address: URL) => void;
  /** The stretch of time that is shown. */
  readonly window: () => TimeWindow;
  readonly show: (window: TimeWindow) => void;
  /** For whoever guides through the run. */
  readonly parts: RunParts;
  /** Takes its listeners off the window again. */
  readonly close: () => void;
}

/** Builds the page of one run. */
export function openRun(
  root: HTMLElement,
  model: RunModel,
  theme: Theme,
  open: () => void,
  workshop: Workshop,
): OpenRun {
  const session = new Session(model);
  session.live = workshop.underway !== null;
  const timeline = new Timeline(session, theme);
  const overview = new Overview(session, theme);
  const tooltip = new Tooltip();
  const live = h('div', { class: 'live', role: 'status', 'aria-live': 'polite' });
  const say = (words: string): void => void (live.textContent = words);
  const dialogs = h('div', { class: 'late' });
  const go = goIn(session);
  const search = new SearchBar(session, go);
  const pair = h('div', { class: 'pair' }, timeline.element);
  const inspector = new Inspector(session, go);
  const side = h('div', { class: 'side' }, inspector.element);
  const top = h('div', { class: 'compare-top' });
  const compare = new CompareControl(session, theme, tooltip, { top, lanes: pair, side });
  const view = { session, timeline, say, go, compare };
  const copy = (): void => void copyLink(session, workshop, theme, say);
  const controls = new LateControls(workshop, { ...view, copyLink: copy });
  const transport = transportOf(session, go, say);
  const stage = lateStage(session, theme, controls, workshop, pair);
  const actions = {
    compare: () => (compare.comparing ? compare.toggle() : controls.compareOr(() => compare.toggle())),
    copyLink: copy,
    controls,
    stage: () => stage((made) => made.toggle()),
    forks: () => controls.openForks(),
    ...lateDialogs(session, timeline, dialogs, say),
    search,
    inspector,
    transport,
    ...viewActions(session, theme),
    open,
  };
  announceChanges(session, say);
  attachPointer(timeline, session, tooltip);
  const detach = attachKeys({ session, go, ...actions });
  const below = belowLanes(session, transport, actions.stage);
  const lanes = [pair, lateTable(session, go, say), below, overview.element];
  const above = [header(session, actions, search.element), violationPanel(session), ...controls.top, top];
  const layers = [tooltip.element, live, dialogs];
  replaceChildren(root, page(above, lanes, [splitter(), side, ...controls.layers]), ...layers);
  timeline.request();
  return {
    follow: (address) => followLink(address, session, search, compare),
    window: () => session.window,
    show: (window) => session.show(window),
    parts: {
      session,
      timeline,
      side,
      page: root.querySelector('.run') ?? root,
      announce: say,
      setStage: (cast, isShown) => stage((made) => made.set(cast, isShown)),
      compareWith: (other, name) => compare.with(other, name),
    },
    close: () => {
      detach();
      for (const part of [transport, controls, compare, inspector]) part.close();
    },
  };
}

/** Shows all that a link says of the view. */
function followLink(address: URL, session: Session, search: SearchBar, compare: CompareControl): void {
  const words = linkWords(address);
  applyLink(address, session);
  search.follow(words.get('filter'));
  compare.follow(words.get('cmp'));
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
  say: (words: string) => void,
): TransportBar {
  const step = (direction: 1 | -1): void => {
    const event = eventBeside(session, direction);
    if (event >= 0) go(event);
  };
  return new TransportBar(session, { step, say });
}

/** A live run has a bar of its own, above. */
function belowLanes(session: Session, transport: TransportBar, stage: () => void): HTMLElement {
  const choice = laneChoice(session);
  const toStage = button(t`Stage`, t`Stage: watch it in slow motion (S)`, stage, 'plain to-stage');
  return h('div', { class: 'below' }, session.live ? null : transport.element, toStage, choice);
}

/** Returns the way to the stage, whose code is fetched when somebody first takes it. */
function lateStage(
  session: Session,
  theme: Theme,
  controls: LateControls,
  workshop: Workshop,
  lanes: HTMLElement,
): (use: (stage: Stage) => void) => void {
  let stage: Promise<Stage> | null = null;
  const asked = linkWords(new URL(location.href));
  const address = async (): Promise<URL | null> =>
    workshop.isDropped && (await workshop.whyNot()) !== null ? null : runAddress(workshop);
  const host = {
    lanes,
    live: workshop.underway?.live ?? null,
    actOn: controls.actOn.bind(controls),
    address,
  };
  const withStage = (use: (stage: Stage) => void): void => {
    stage ??= import('../panels/stage.ts').then((module) => new module.Stage(session, theme, host));
    stage.then(use, () => (stage = null));
  };
  if (asked.has('stage') || asked.has('embed')) withStage((made) => made.toggle());
  return withStage;
}

/** Made when they are asked for: they are a part of the page that most never see. */
function lateDialogs(
  session: Session,
  timeline: Timeline,
  place: HTMLElement,
  say: (words: string) => void,
): Record<'help' | 'exporting', () => void> {
  const help = new LateDialog(place, async () => (await import('./help.ts')).helpDialog(), say);
  const exporting = new LateDialog(
    place,
    async () => new (await import('../panels/export_dialog.ts')).ExportDialog(session, timeline),
    say,
  );
  return { help: () => help.toggle(), exporting: () => exporting.toggle() };
}

function viewActions(session: Session, theme: Theme): Record<'table' | 'toggleTheme', () => void> {
  return {
    table: () => session.showTable(!session.tableShown),
    toggleTheme: () => theme.toggle(),
  };
}

function page(above: readonly Child[], lanes: readonly Child[], beside: readonly Child[]): HTMLElement {
  const center = h('div', { class: 'center' }, legend('common'), ...lanes);
  return h('div', { class: 'run' }, ...above, h('main', { class: 'work' }, center, ...beside));
}

/** What somebody who does not see the picture should hear. */
function announceChanges(session: Session, say: (words: string) => void): void {
  session.onChange((change) => {
    const playing = session.playheadNs >= 0;
    // While it plays, sentence would follow on sentence.
    if (change === 'selection' ? !playing : change === 'playhead' && !playing) say(announcement(session));
    else if (change === 'cone') say(coneWords(session));
    else if (change === 'lanes') say(laneWords(session));
  });
}

/** The address that makes the run again; where that can't be done, the address as it is. */
async function runAddress(workshop: Workshop): Promise<URL> {
  const address = new URL(location.href);
  const words = await workshop.linkWords();
  if (words !== null) {
    address.search = '';
    address.hash = words.toString();
  }
  return address;
}

/** Says for a moment that it worked. `say` tells those who do not see it. */
function showCopied(): void {
  const note = h('p', { class: 'copied', 'aria-hidden': 'true' }, t`\u2713 Link copied`);
  document.querySelector('.run')?.append(note);
  setTimeout(() => note.remove(), 2500);
}

/** Puts a link to exactly this view into the address and the clipboard. */
async function copyLink(
  session: Session,
  workshop: Workshop,
  theme: Theme,
  say: (words: string) => void,
): Promise<void> {
  const link = linkTo(await runAddress(workshop), session, theme.name);
  if (!session.live) history.replaceState(null, '', link);
  navigator.clipboard?.writeText(link).then(showCopied, () => undefined);
  say(
    session.live ? t`A link to the run until now is in the clipboard` : t`The address is a link to this view`,
  );
}

function announcement(session: Session): string {
  const { selected, model } = session;
  if (selected < 0) return t`Nothing selected`;
  return `${momentText(model.trace.timesNs[selected] as number)}: ${eventSentence(model, selected)}`;
}

/** What opens when it is closed and closes when it is open. */
interface Toggled {
  readonly element: HTMLDialogElement;
  readonly toggle: () => void;
}

/** A dialog that is made, and whose code is fetched, when somebody first asks for it. */
class LateDialog {
  private readonly place: HTMLElement;
  private readonly make: () => Promise<Toggled>;
  private readonly say: (words: string) => void;
  private made: Promise<Toggled> | null = null;

  /** `place`: where it goes; `say`: for the reason why it can't be had. */
  constructor(place: HTMLElement, make: () => Promise<Toggled>, say: (words: string) => void) {
    this.place = place;
    this.make = make;
    this.say = say;
  }

  toggle(): void {
    this.made ??= this.make().then((dialog) => {
      this.place.append(dialog.element);
      return dialog;
    });
    this.made
      .then((dialog) => dialog.toggle())
      .catch((error: unknown) => {
        // The next time may find the server there again.
        this.made = null;
        this.say(t`It can't be opened: ${reasonOf(error)}`);
      });
  }
}

/** Once they were fetched. */
let Controls: typeof RunControls | null = null;

/** Fetches what changes a run. Who shows a live run waits for it, so that its bar is there from the first moment. */
export async function fetchControls(): Promise<typeof RunControls> {
  Controls ??= (await import('../live/run_controls.ts')).RunControls;
  return Controls;
}

/** By then the run stands on the screen, and the first key or click that changes it is still to come. */
const fetchesAfterMs = 500;

/** What a person can do to the run. Its code is fetched when the run has been shown, or when somebody asks for it before. */
class LateControls {
  /** Above the lanes, and dialogs: empty places until it is there. */
  top: readonly HTMLElement[] = [h('div', { hidden: true })];
  layers: readonly HTMLElement[] = [h('div', { hidden: true })];
  private made: RunControls | null = null;
  private readonly workshop: Workshop;
  private readonly view: ControlledRun;

  constructor(workshop: Workshop, view: ControlledRun) {
    this.workshop = workshop;
    this.view = view;
    if (Controls !== null) this.make(Controls);
    else if (workshop.underway !== null || workshop.mismatch !== null) this.use(() => undefined);
    // If it can't be had, whoever asks for it hears why.
    else setTimeout(() => void fetchControls().catch(() => undefined), fetchesAfterMs);
    const { timeline } = view;
    timeline.element.addEventListener('contextmenu', (event) => {
      if (timeline.frame === null) return;
      event.preventDefault();
      this.use((controls) => controls.contextMenu(event));
    });
  }

  private make(Fetched: typeof RunControls): RunControls {
    const made = new Fetched(this.workshop, this.view);
    this.top[0]?.replaceWith(...made.top);
    this.layers[0]?.replaceWith(...made.layers);
    this.top = made.top;
    this.layers = made.layers;
    this.made = made;
    return made;
  }

  /** At once if it is there. */
  private use(what: (controls: RunControls) => void): void {
    if (this.made !== null) return what(this.made);
    fetchControls()
      .then((Fetched) => {
        // Meanwhile the person may have gone elsewhere.
        if (this.view.timeline.element.isConnected) what(this.made ?? this.make(Fetched));
      })
      .catch((error: unknown) => this.view.say(t`The run can't be changed: ${String(error)}`));
  }

  actHere(): void {
    this.use((controls) => controls.actHere());
  }

  actOn(...meant: Parameters<RunControls['actOn']>): void {
    this.use((controls) => controls.actOn(...meant));
  }

  askClient(): void {
    this.use((controls) => controls.askClient());
  }

  openForks(): void {
    this.use((controls) => void controls.openForks());
  }

  compareOr(ask: () => void): void {
    this.use((controls) => controls.compareOr(ask));
  }

  /** Of a live run all is there. */
  toggleLive(): boolean {
    return this.made?.toggleLive() ?? false;
  }

  step(): void {
    this.made?.step();
  }

  close(): void {
    this.made?.close();
  }
}

/** The place of the event table, whose code is fetched when somebody first asks for it. `say`: for the reason why it can't be had. */
function lateTable(session: Session, go: (event: number) => void, say: (words: string) => void): HTMLElement {
  const place = h('div', { hidden: true });
  let asked = false;
  session.onChange((change) => {
    if (change !== 'table' || asked) return;
    asked = true;
    import('../panels/event_table.ts')
      .then(({ EventTable }) => {
        const table = new EventTable(session, go);
        place.replaceWith(table.element);
        table.toggle();
      })
      .catch((error: unknown) => {
        asked = false;
        say(t`The table can't be opened: ${String(error)}`);
      });
  });
  return place;
}
