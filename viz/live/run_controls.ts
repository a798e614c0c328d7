/**
 * All that a person can do to the run that is shown, from wherever it is asked for: context menu, keys, live bar, list of forks. To a live run
 * it happens now; any other run is left as it is, and goes on otherwise as a fork. Who only looks at a run needs nothing of this, so the page
 * fetches it late (page/run_page.ts).
 */
import { durationText } from '../../sim/faults/fault.ts';
import { momentText } from '../../sim/base/moment_text.ts';
import { download, h } from '../drawing/dom.ts';
import type { Session } from '../drawing/session.ts';
import type { Timeline } from '../drawing/timeline.ts';
import { leaderOf } from '../model/members.ts';
import type { RunModel } from '../model/run_model.ts';
import { reasonOf, t, translatedMessage } from '../model/text.ts';
import type { CompareControl } from '../panels/compare.ts';
import type { Pointed } from '../panels/stage.ts';
import { ActMenu, type MenuPlace, laneTarget, placeAt, placeOfEvent } from './act_menu.ts';
import { type Act, actsOn, type CallStart, shapeOf, type Target, targetName } from './acts.ts';
import { answerList, ClientCalls } from './client_calls.ts';
import type { ForkDialog, ForksDialog, SavedForm } from './fork_dialogs.ts';
import { type LiveRun, speeds, speedText } from './live_run.ts';
import type { SavedText } from './story_file.ts';
import { hasNearest, type Workshop } from './workshop.ts';
import '../style/live.css';
import { builtInFaults } from '../../sim/services/etcd/faults/index.ts';

/** The page of one run, as far as changing the run needs it. */
export interface ControlledRun {
  readonly session: Session;
  readonly timeline: Timeline;
  readonly say: (words: string) => void;
  readonly go: (event: number) => void;
  readonly copyLink: () => void;
  readonly compare: Pick<CompareControl, 'with' | 'toggle'>;
}

const moment = (atNs: number): string => momentText(Math.round(atNs));

export class RunControls {
  /** Above the lanes: the live run's bar, or what is wrong with the link. */
  readonly top: readonly HTMLElement[];
  /** Dialogs and the menu. */
  readonly layers: readonly HTMLElement[];
  private readonly workshop: Workshop;
  private readonly view: ControlledRun;
  private readonly menu = new ActMenu();
  /** Where dialogs go, which are fetched when somebody first asks for them. */
  private readonly dialogs = h('div', {});
  private dialog: ForkDialog | null = null;
  private forks: ForksDialog | null = null;
  private readonly calls = new ClientCalls({
    actNow: (actions) => this.actNow(actions),
    askFork: (actions, target, atNs) => this.askFork(actions, target, atNs),
    complain: (words) => this.words.complain(words),
  });
  private readonly words = new WorkStatus(() => this.forks);

  constructor(workshop: Workshop, view: ControlledRun) {
    this.workshop = workshop;
    this.view = view;
    this.layers = [this.menu.element, this.calls.element, this.dialogs];
    this.top = [...this.words.elements, ...this.mismatch(), ...this.bar()];
  }

  /** Goes on or rests; false if the run is not live. */
  toggleLive(): boolean {
    const live = this.workshop.underway?.live;
    if (live !== undefined) toggle(live);
    return live !== undefined;
  }

  step(): void {
    void this.workshop.underway?.live.step();
  }

  /** The menu for the lane or message of the selected event, else for the whole cluster. */
  actHere(): void {
    const { session } = this.view;
    const place = placeOfEvent(session.model, session.selected);
    this.openMenu(place?.target ?? { kind: 'cluster' }, place?.atNs ?? this.shownNs(), null);
  }

  /** The menu for a machine of the stage, or for its link to another one. With a delay, that link gets it, both ways. */
  actOn({ lane, to = 0, delayMs = 0, box }: Pointed, atNs: number): void {
    const { model } = this.view.session;
    const target: Target = to === 0 ? laneTarget(model, lane, atNs) : { kind: 'link', from: lane, to };
    if (delayMs === 0) return this.openMenu(target, atNs, box);
    const settings = { delayMinNs: delayMs * 1e6 };
    const actions: Act['actions'] = [
      { kind: 'link', from: [lane], to: [to], settings },
      { kind: 'link', from: [to], to: [lane], settings },
    ];
    if (this.workshop.underway === null)
      this.askFork(actions, targetName(target, shapeOf(model.info.lanes)), atNs);
    else void this.actNow(actions);
  }

  /** The form for a client's own call: of the client whose event is selected, or at the member; now if the run is live, else as a fork. */
  askClient(): void {
    const { session } = this.view;
    const place = placeOfEvent(session.model, session.selected);
    const { machines, hasEtcdClients } = shapeOf(session.model.info.lanes);
    if (!hasEtcdClients) return this.words.complain(t`This run has no etcd clients.`);
    const target = place?.target;
    const client = target?.kind === 'client' ? target.endpoint - machines.length : 1;
    this.openCall(
      { kind: 'put', client, via: 0 },
      place?.atNs ?? this.shownNs(),
      this.workshop.underway === null,
    );
  }

  async openForks(): Promise<void> {
    const [{ ForksDialog: Made }, why] = await Promise.all([
      import('./fork_dialogs.ts'),
      this.workshop.whyNot(),
    ]);
    if (this.forks === null) {
      this.forks = this.makeForks(Made);
      this.dialogs.append(this.forks.element);
    }
    this.forks.open(why);
  }

  private makeForks(Made: typeof ForksDialog): ForksDialog {
    const { workshop, view, words } = this;
    const away = (): void => this.forks?.element.close();
    return new Made(workshop, {
      show: (branch) => words.attempt(t`opening`, () => workshop.show(branch)),
      compare: (branch) => {
        away();
        view.compare.with(branch.run.model, branch.name);
      },
      leaveOut: (at) =>
        words.attempt(t`running it again`, () => workshop.leaveOut(at, t`without ${this.doneWords(at)}`)),
      nearest: () => {
        away();
        this.compareWithNearest();
      },
      save: (what) => words.attempt(t`saving`, () => this.save(what)),
      link: view.copyLink,
      file: () => {
        away();
        view.compare.toggle();
      },
    });
  }

  /** Compares with the run that this one left, or with the nearest that passes; else asks for a file. */
  compareOr(ask: () => void): void {
    const { branches, underway } = this.workshop;
    if (branches === null || underway !== null) return ask();
    const left = branches.parentOf(branches.shown);
    if (left !== null) return void this.view.compare.with(left.run.model, left.name);
    if (!hasNearest(branches.shown.run.model.info)) return ask();
    void this.workshop.whyNot().then((why) => {
      if (why === null) this.compareWithNearest();
      else ask();
    });
  }

  close(): void {
    this.menu.close(false);
  }

  private mismatch(): HTMLElement[] {
    const { mismatch } = this.workshop;
    if (mismatch === null) return [];
    return [h('p', { class: 'link-mismatch', role: 'alert' }, h('strong', {}, t`Another run. `), mismatch)];
  }

  private bar(): HTMLElement[] {
    const { session } = this.view;
    const live = this.workshop.underway?.live;
    if (live === undefined) return [];
    live.onChange((change) => {
      if (change === 'model') {
        const news = liveNews(session.model, live.model);
        session.grow(live.model);
        if (news !== '') this.view.say(news);
      } else if (!live.going) session.tell('rest');
    });
    this.calls.prepare();
    const finish = (): void => this.words.attempt(t`judging`, () => this.workshop.finish());
    const actions = { act: () => this.actHere(), ask: () => this.askClient(), finish };
    return [liveBar(live, actions), answerList(live, this.view.go)];
  }

  /** The menu for what a person points at on the lanes. */
  contextMenu(event: MouseEvent): void {
    const { timeline, session } = this.view;
    const { frame, overlay } = timeline;
    if (frame === null) return;
    // The key for context menus has no place of its own.
    if (event instanceof PointerEvent && event.pointerType === '' && event.button !== 2)
      return this.actHere();
    const at = { x: event.clientX, y: event.clientY };
    const label = event.target instanceof Element ? event.target.closest('[data-lane]') : null;
    if (label !== null) {
      const nowNs = this.shownNs();
      const lane = Number(label.getAttribute('data-lane'));
      return this.openMenu(laneTarget(session.model, lane, nowNs), nowNs, at);
    }
    const box = overlay.getBoundingClientRect();
    const place = placeAt(frame, event.clientX - box.left, event.clientY - box.top);
    this.openMenu(place.target, place.atNs, at);
  }

  /** The moment that is meant when nobody points at one: the selected event's; of a live run, now; else the middle of what is shown. */
  private shownNs(): number {
    const { selected, model, window } = this.view.session;
    if (selected >= 0) return model.trace.timesNs[selected] as number;
    // A run can't be forked at its end.
    const live = this.workshop.underway !== null;
    return live ? window.endNs : Math.round((window.startNs + window.endNs) / 2e6) * 1e6;
  }

  private openMenu(
    target: Target,
    atNs: number,
    at: MenuPlace,
    past = this.workshop.underway === null,
  ): void {
    const { model } = this.view.session;
    const shape = shapeOf(model.info.lanes);
    const live = this.workshop.underway?.live;
    const when =
      past || live === undefined ? t`from ${moment(atNs)} on, as a fork` : t`now, at ${moment(live.nowNs)}`;
    // Now a member may be something else than it was where one has clicked.
    const meant =
      target.kind === 'member'
        ? laneTarget(model, target.member, past || live === undefined ? atNs : live.nowNs)
        : target;
    const open = (next: Target): void => this.openMenu(next, atNs, at, past);
    const more = this.otherTargets(meant, shape).map((next) => ({
      words: targetName(next, shape),
      open: () => open(next),
    }));
    if (live !== undefined && !past)
      more.unshift({
        words: t`at ${moment(atNs)}, as a fork`,
        open: () => this.openMenu(meant, atNs, at, true),
      });
    this.menu.open({
      name: targetName(meant, shape),
      when,
      acts: actsOn(meant, shape),
      more,
      at,
      choose: (act) => {
        if (act.asks !== undefined) this.openCall(act.asks, atNs, past);
        else if (past || live === undefined) this.askFork(act.actions, targetName(meant, shape), atNs);
        else void this.actNow(act.actions);
      },
    });
  }

  /** From the cluster to everybody in it, and from a member to its links. */
  private otherTargets(target: Target, shape: ReturnType<typeof shapeOf>): Target[] {
    const { model } = this.view.session;
    const { machines, clients } = shape;
    if (target.kind === 'cluster')
      return [...machines, ...clients].map((lane) => laneTarget(model, lane, this.shownNs()));
    const self = target.kind === 'member' ? target.member : target.kind === 'client' ? target.endpoint : 0;
    const links = machines
      .filter((other) => self !== 0 && other !== self)
      .flatMap((other): Target[] => [
        { kind: 'link', from: self, to: other },
        { kind: 'link', from: other, to: self },
      ]);
    return [...links, { kind: 'cluster' }];
  }

  private openCall(start: CallStart, atNs: number, past: boolean): void {
    const shape = shapeOf(this.view.session.model.info.lanes);
    this.calls.open(start, shape, past ? undefined : this.workshop.underway?.live, atNs);
  }

  private async actNow(actions: Act['actions']): Promise<boolean> {
    const live = this.workshop.underway?.live;
    if (live === undefined) return false;
    const done = await live.act(actions);
    const words = translatedMessage(builtInFaults.flag(actions, this.view.session.model.info).long);
    this.view.say(
      done > 0 ? t`${words}, at ${moment(live.nowNs)}` : t`Nothing happened: ${words} makes no sense now`,
    );
    return done > 0;
  }

  private askFork(actions: Act['actions'], target: string, atNs: number): void {
    const words = translatedMessage(builtInFaults.flag(actions, this.view.session.model.info).long);
    void Promise.all([import('./fork_dialogs.ts'), this.workshop.whyNot()]).then(
      ([{ ForkDialog: Made }, why]) => {
        if (why !== null) return this.words.complain(why);
        if (this.dialog === null) {
          this.dialog = new Made();
          this.dialogs.append(this.dialog.element);
        }
        this.dialog.open(t`Change ${target} at ${moment(atNs)}`, words, (choice) =>
          this.words.attempt(t`going back`, () =>
            this.workshop.fork(this.view.session.model, atNs, actions, choice),
          ),
        );
      },
    );
  }

  private compareWithNearest(): void {
    const { workshop, view, words } = this;
    const stop = new AbortController();
    const doing = t`looking for the nearest passing run`;
    const { bugs } = view.session.model.info.options;
    const nameOf = (at: number): string =>
      t`without ${at < 0 ? t`the planted ${bugs.join(', ')}` : this.doneWords(at)}`;
    const tell = (runs: number, of: number): void => words.tell(t`${doing}: ${runs} of ${of} tried`);
    words.attempt(
      doing,
      async () => {
        const { run, name } = await workshop.nearestPassing(nameOf, tell, stop.signal);
        view.compare.with(run.model, name);
      },
      stop,
    );
  }

  private doneWords(at: number): string {
    const done = this.view.session.model.info.faultSchedule[at];
    return done === undefined
      ? ''
      : t`${translatedMessage(builtInFaults.flag([done], this.view.session.model.info).long)} at ${moment(done.atNs)}`;
  }

  private async save(what: SavedForm): Promise<void> {
    const { model, bytes } = await this.workshop.file();
    const { info } = model;
    const branch = this.workshop.underway?.name ?? this.workshop.branches?.shown.name ?? '';
    if (what === 'trace') {
      const name = `${info.scenario}-${info.seed}-${info.digest.slice(0, 8)}.detcd`;
      download(name, new Blob([bytes as BlobPart], { type: 'application/octet-stream' }));
      return;
    }
    const entry = (await this.workshop.catalogue()).find(({ name }) => name === info.scenario);
    if (entry === undefined) throw new Error(t`this page's build has no scenario "${info.scenario}"`);
    const { scenarioFile, testFile } = await import('./story_file.ts');
    const saved: SavedText = (what === 'scenario' ? scenarioFile : testFile)(info, entry, branch);
    if (saved.kind === 'none') throw new Error(saved.why);
    download(saved.name, new Blob([saved.text], { type: 'text/typescript' }));
  }
}

/** Where else it is said: in the list of forks, while that is open. */
interface OtherPlace {
  readonly element: HTMLDialogElement;
  say(words: string): void;
}

/** What is being done and takes a while, and why something could not be done: above the lanes, or in a dialog that is open. */
class WorkStatus {
  private readonly complaint = h('p', { class: 'work-words', role: 'alert', hidden: true });
  private readonly said = h('p', { role: 'status' });
  private readonly stopper = h('button', { type: 'button', class: 'plain' }, t`Stop`);
  private readonly doing = h('div', { class: 'work-doing', hidden: true }, this.said, this.stopper);
  readonly elements = [this.complaint, this.doing];
  private readonly otherPlace: () => OtherPlace | null;
  private busy = false;

  /** `otherPlace`: null while there is none. */
  constructor(otherPlace: () => OtherPlace | null) {
    this.otherPlace = otherPlace;
  }

  private get other(): OtherPlace | null {
    const other = this.otherPlace();
    return other?.element.open === true ? other : null;
  }

  /** One thing after the other: what is asked for meanwhile is not done. With `stop` a person can end it, and hears no complaint. */
  attempt(doing: string, work: () => Promise<void>, stop?: AbortController): void {
    if (this.busy) {
      this.tell(t`Wait: what was asked for before is still being done.`);
      return;
    }
    this.busy = true;
    this.complain('');
    this.stopper.hidden = stop === undefined;
    this.stopper.onclick = () => stop?.abort(new Error(''));
    this.tell(`${doing} \u2026`);
    work()
      .then(() => '')
      .catch(reasonOf)
      .then((reason) => {
        this.busy = false;
        const { other } = this;
        this.tell(other === null ? '' : reason);
        if (other === null) this.complain(reason);
      })
      .catch(() => undefined);
  }

  tell(words: string): void {
    const { other, said, doing } = this;
    other?.say(words);
    said.textContent = other === null ? words : '';
    doing.hidden = said.textContent === '';
  }

  complain(words: string): void {
    this.complaint.textContent = words;
    this.complaint.hidden = words === '';
  }
}

// --- the bar of a live run

interface LiveBarActions {
  /** Something to do to the cluster, from the list. */
  readonly act: () => void;
  /** Something to ask a client for, in a form. */
  readonly ask: () => void;
  /** Ends the live run: judged, and shown like every other. */
  readonly finish: () => void;
}

/** Lets a live run go, rest and step; says how far it is and whether something broke. */
function liveBar(live: LiveRun, actions: LiveBarActions): HTMLElement {
  const go = h('button', { type: 'button', class: 'live-go' });
  const now = h('b', { class: 'live-now' });
  const words = h('span', { class: 'live-words', role: 'status' });
  const select = h(
    'select',
    { 'aria-label': t`Speed` },
    ...speeds.map((speed) => h('option', { value: speed }, speedText(speed))),
  );
  select.value = String(live.speed);
  select.addEventListener('change', () => live.setSpeed(Number(select.value)));
  go.addEventListener('click', () => toggle(live));
  const step = button(t`Step`, t`Go on until something happens (Y)`, () => void live.step());
  const act = button(t`Do something \u2026`, t`Crash, cut, slow down \u2026 (A)`, actions.act);
  const ask = button(t`Put, get \u2026`, t`Ask a client: put, get, watch, a lease (P)`, actions.ask);
  const finish = button(t`Finish and judge`, t`End the run here and check every promise`, actions.finish);
  const render = (): void => {
    go.textContent = live.going ? t`Pause` : t`Go on`;
    go.disabled = live.over;
    step.disabled = live.going || live.over;
    act.disabled = live.over;
    ask.disabled = live.over;
    now.textContent = durationText(live.nowNs);
    words.textContent = stateWords(live);
  };
  live.onChange(render);
  render();
  return h(
    'section',
    { class: 'live-bar', 'aria-label': t`Live run` },
    h('span', { class: 'live-mark' }, t`live`),
    go,
    step,
    select,
    now,
    words,
    ask,
    act,
    finish,
  );
}

function toggle(live: LiveRun): void {
  if (live.going) live.pause();
  else live.go();
}

function stateWords({ mistake, over, model }: LiveRun): string {
  if (mistake !== '') return mistake;
  const [broken] = model.info.verdict.violations;
  if (broken !== undefined) return t`${broken.id} broke: ${translatedMessage(broken)}`;
  return over ? t`the time is up: finish it to have it judged` : '';
}

function button(text: string, label: string, act: () => void): HTMLButtonElement {
  return h('button', { type: 'button', class: 'plain', title: label, onclick: act }, text);
}

/** What somebody who does not see the lanes should hear of a live run that has gone on; '' for nothing. */
export function liveNews(before: RunModel, after: RunModel): string {
  const [broken] = after.info.verdict.violations.slice(before.info.verdict.violations.length);
  if (broken !== undefined) return t`${broken.id} broke: ${translatedMessage(broken)}`;
  const [old, now] = [leaderOf(before), leaderOf(after)];
  if (now === null) return old === null ? '' : t`Nobody leads`;
  if (now.member === old?.member && now.term === old.term) return '';
  return t`${after.info.lanes[now.member]?.name} leads in term ${now.term}`;
}
