/**
 * Handles every user action that changes the displayed run, whether it comes from the context menu, the
 * keyboard, the control bar or the list of forks.
 *
 * In a live run (one that is still being simulated in the browser), an action takes effect immediately. In a
 * recorded run, it creates a fork. page/run_page.ts loads this module lazily.
 */
import { formatShortDuration } from '../../sim/faults/fault.ts';
import { formatVirtualTime } from '../../sim/base/format_values.ts';
import { download, h } from '../drawing/dom.ts';
import type { Session } from '../drawing/session.ts';
import type { Timeline } from '../drawing/timeline.ts';
import { isEtcdMember } from '../model/lanes.ts';
import { leaderOf } from '../model/members.ts';
import type { RunModel } from '../model/run_model.ts';
import { reasonOf, t, translatedMessage } from '../model/text.ts';
import type { CompareControl } from '../panels/compare.ts';
import type { StageTarget } from '../panels/stage.ts';
import { ActMenu, type MenuPlace, type MenuRequest, laneTarget, placeAt, placeOfEvent } from './act_menu.ts';
import {
  type MenuAction,
  actsOn,
  basicGroup,
  type CallStart,
  shapeOf,
  type Target,
  targetName,
} from './acts.ts';
import { callResultList, ClientCalls } from './client_calls.ts';
import type { ForkDialog, ForksDialog, SavedForm } from './fork_dialogs.ts';
import { type LiveRun, speeds, speedText } from './live_run.ts';
import { hasNearest, type Workspace } from './workspace.ts';
import '../style/live.css';
import { builtInFaults } from '../../sim/services/etcd/faults/index.ts';

/** The parts of a run's page that the controls need. */
export interface ControlledRun {
  readonly session: Session;
  readonly timeline: Timeline;
  readonly announce: (message: string) => void;
  readonly go: (event: number) => void;
  readonly copyLink: () => void;
  readonly compare: Pick<CompareControl, 'with' | 'toggle'>;
}

const moment = (atNs: number): string => formatVirtualTime(Math.round(atNs));

export class RunControls {
  /**
   * The elements shown above the timeline:
   *
   * - status messages
   * - a warning if a shared link did not reproduce the original run
   * - for a run that is still being simulated, its control bar and the results of the user's requests
   */
  readonly top: readonly HTMLElement[];
  /** The elements that float above the page: the context menu and the dialogs. */
  readonly layers: readonly HTMLElement[];
  private readonly workspace: Workspace;
  private readonly view: ControlledRun;
  private readonly menu = new ActMenu();
  /** The container for lazily loaded dialogs. */
  private readonly dialogs = h('div', {});
  private dialog: ForkDialog | null = null;
  private forks: ForksDialog | null = null;
  private readonly calls = new ClientCalls({
    actNow: (actions) => this.actNow(actions),
    promptFork: (actions, target, atNs) => this.promptFork(actions, target, atNs),
    showError: (message) => this.status.showError(message),
  });
  /** Cancels the last fork that `detcd view` was asked to run. */
  private forking = new AbortController();
  private readonly status = new WorkStatus(() => this.forks);

  constructor(workspace: Workspace, view: ControlledRun) {
    this.workspace = workspace;
    this.view = view;
    this.layers = [this.menu.element, this.calls.element, this.dialogs];
    this.top = [...this.status.elements, ...this.mismatch(), ...this.bar()];
  }

  /** Pauses or resumes a live run. Returns false if the run is not live. */
  toggleLive(): boolean {
    const live = this.workspace.underway?.live;
    if (live !== undefined) toggle(live);
    return live !== undefined;
  }

  step(): void {
    void this.workspace.underway?.live.step();
  }

  /**
   * Opens the context menu for the selected event's lane or link, or for the cluster if nothing is selected.
   */
  actHere(): void {
    const { session } = this.view;
    const place = placeOfEvent(session.model, session.selected);
    this.openMenu(place?.target ?? { kind: 'cluster' }, place?.atNs ?? this.shownNs(), null);
  }

  /**
   * Opens the context menu for a machine, client or link on the stage. If `delayMs` is nonzero, it opens no
   * menu and instead delays that link in both directions.
   */
  actOn({ lane, to = 0, delayMs = 0, box }: StageTarget, atNs: number): void {
    const { model } = this.view.session;
    const target: Target = to === 0 ? laneTarget(model, lane, atNs) : { kind: 'link', from: lane, to };
    if (delayMs === 0)
      return target.kind === 'link'
        ? this.openMenu(target, atNs, box)
        : this.openBasicMenu(target, atNs, box);
    const settings = { delayMinNs: delayMs * 1e6 };
    const actions: MenuAction['actions'] = [
      { kind: 'link', from: [lane], to: [to], settings },
      { kind: 'link', from: [to], to: [lane], settings },
    ];
    if (this.workspace.underway === null)
      this.promptFork(actions, targetName(target, shapeOf(model.info.lanes)), atNs);
    else void this.actNow(actions);
  }

  /** Opens the request form. The selected event's client is preselected, or else the first client. */
  openCallForm(): void {
    const { session } = this.view;
    const place = placeOfEvent(session.model, session.selected);
    const { machines, hasEtcdClients } = shapeOf(session.model.info.lanes);
    if (!hasEtcdClients) return this.status.showError(t`This run has no etcd clients.`);
    const target = place?.target;
    const client = target?.kind === 'client' ? target.endpoint - machines.length : 1;
    this.openCall(
      { kind: 'put', client, via: 0 },
      place?.atNs ?? this.shownNs(),
      this.workspace.underway === null,
    );
  }

  async openForks(): Promise<void> {
    const [{ ForksDialog: Made }, why] = await Promise.all([
      import('./fork_dialogs.ts'),
      this.whyNotForkable(),
    ]);
    if (this.forks === null) {
      this.forks = this.makeForks(Made);
      this.dialogs.append(this.forks.element);
    }
    this.forks.open(why);
  }

  private makeForks(Made: typeof ForksDialog): ForksDialog {
    const { workspace, view, status } = this;
    const away = (): void => this.forks?.element.close();
    return new Made(workspace, {
      show: (branch) => status.attempt(t`opening`, () => workspace.show(branch)),
      compare: (branch) => {
        away();
        view.compare.with(branch.run.model, branch.name);
      },
      leaveOut: (at) =>
        this.attemptFork(t`replaying`, (stop) =>
          workspace.leaveOut(at, t`without ${this.describeFault(at)}`, stop),
        ),
      nearest: () => {
        away();
        this.compareWithNearest();
      },
      save: (what) => status.attempt(t`saving`, () => this.save(what)),
      link: view.copyLink,
      file: () => {
        away();
        view.compare.toggle();
      },
    });
  }

  /**
   * Compares the displayed run with the run that it was forked from. If it is not a fork, compares it with
   * the most similar passing run. Calls `fallback` if neither is possible.
   */
  compareOr(fallback: () => void): void {
    const { branches, underway } = this.workspace;
    if (branches === null || underway !== null) return fallback();
    const left = branches.parentOf(branches.shown);
    if (left !== null) return void this.view.compare.with(left.run.model, left.name);
    if (!hasNearest(branches.shown.run.model.info)) return fallback();
    void this.workspace.whyNot().then((why) => {
      if (why === null) this.compareWithNearest();
      else fallback();
    });
  }

  close(): void {
    this.menu.close(false);
    this.forking.abort();
  }

  private async whyNotForkable(): Promise<string | null> {
    const { hostReplays } = this.workspace;
    if (hostReplays === null) return this.workspace.whyNot();
    return hostReplays.canReplay ? null : hostReplays.whyNot;
  }

  /** If neither the browser nor a server can fork the run, shows the reason and returns true. */
  private refusesChanges(): boolean {
    const { hostReplays } = this.workspace;
    if (hostReplays === null || hostReplays.canReplay) return false;
    this.status.showError(hostReplays.whyNot);
    return true;
  }

  /** Shows the progress of a fork. The user can stop one that `detcd view` runs. */
  private attemptFork(doing: string, work: (stop: AbortSignal) => Promise<void>): void {
    const stop = new AbortController();
    const start = (): Promise<void> => {
      this.forking = stop;
      return work(stop.signal);
    };
    if (this.workspace.hostReplays === null) return this.status.attempt(doing, start);
    this.forks?.element.close();
    this.status.attempt(doing, start, stop);
  }

  private mismatch(): HTMLElement[] {
    const { mismatch } = this.workspace;
    if (mismatch === null) return [];
    return [h('p', { class: 'link-mismatch', role: 'alert' }, h('strong', {}, t`Different run. `), mismatch)];
  }

  private bar(): HTMLElement[] {
    const { session } = this.view;
    const live = this.workspace.underway?.live;
    if (live === undefined) return [];
    live.onChange((change) => {
      if (change === 'model') {
        const news = liveNews(session.model, live.model);
        session.grow(live.model);
        if (news !== '') this.view.announce(news);
      } else if (!live.running) session.emit('rest');
    });
    this.calls.prepare();
    const finish = (): void => this.status.attempt(t`checking`, () => this.workspace.finish());
    const actions = { act: () => this.actHere(), request: () => this.openCallForm(), finish };
    const inside = (): void => {
      live.pause();
      this.status.attempt(t`opening`, async () => {
        const { openMemberDialog } = await import('../inside/member_dialog.ts');
        await openMemberDialog(live.model, 0, live.nowNs);
      });
    };
    const bar = liveBar(live, { ...actions, inside });
    return shapeOf(live.model.info.lanes).hasEtcdClients ? [bar, callResultList(live, this.view.go)] : [bar];
  }

  /** Opens the menu for whatever is under the pointer. */
  contextMenu(event: MouseEvent): void {
    const { timeline, session } = this.view;
    const { frame, overlay } = timeline;
    if (frame === null) return;
    // The keyboard's context menu key has no pointer position.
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

  /**
   * Returns the default time at which to inject a fault. That is the selected event's time. With no
   * selection, it is the end of the time window in a live run, and the middle of the window in a recorded
   * run.
   */
  private shownNs(): number {
    const { selected, model, window } = this.view.session;
    if (selected >= 0) return model.trace.timesNs[selected] as number;
    // A recorded run cannot be forked at its end, so use the middle of the window.
    const live = this.workspace.underway !== null;
    return live ? window.endNs : Math.round((window.startNs + window.endNs) / 2e6) * 1e6;
  }

  private openMenu(
    target: Target,
    atNs: number,
    at: MenuPlace,
    past = this.workspace.underway === null,
  ): void {
    const { model } = this.view.session;
    const shape = shapeOf(model.info.lanes);
    const live = this.workspace.underway?.live;
    // A member's menu depends on whether it is up, down or paused. Use its state at the time when the action
    // will take effect, which in a live run is now rather than the clicked time.
    const meant =
      target.kind === 'member'
        ? laneTarget(model, target.member, past || live === undefined ? atNs : live.nowNs)
        : target;
    const open = (next: Target): void => this.openMenu(next, atNs, at, past);
    const more = this.otherTargets(meant, shape).map((next) => ({
      label: targetName(next, shape),
      open: () => open(next),
    }));
    if (live !== undefined && !past)
      more.unshift({
        label: t`at ${moment(atNs)}, as a fork`,
        open: () => this.openMenu(meant, atNs, at, true),
      });
    this.showMenu(meant, atNs, past, { acts: actsOn(meant, shape), more, at });
  }

  /** Opens a short menu, which leaves the animation visible. Its last entry opens the whole one. */
  private openBasicMenu(target: Target, atNs: number, at: MenuPlace): void {
    const all = actsOn(target, shapeOf(this.view.session.model.info.lanes));
    this.showMenu(target, atNs, this.workspace.underway === null, {
      acts: all.filter(({ group }) => group === basicGroup),
      more: [{ label: t`more faults and requests`, open: () => this.openMenu(target, atNs, at) }],
      at,
    });
  }

  private showMenu(
    target: Target,
    atNs: number,
    past: boolean,
    entries: Pick<MenuRequest, 'acts' | 'more' | 'at'>,
  ): void {
    if (this.refusesChanges()) return;
    const name = targetName(target, shapeOf(this.view.session.model.info.lanes));
    const live = past ? undefined : this.workspace.underway?.live;
    this.menu.open({
      ...entries,
      name,
      when: live === undefined ? t`from ${moment(atNs)} on, as a fork` : t`now, at ${moment(live.nowNs)}`,
      choose: (act) => {
        if (act.form !== undefined) this.openCall(act.form, atNs, past);
        else if (live === undefined) this.promptFork(act.actions, name, atNs);
        else void this.actNow(act.actions);
      },
    });
  }

  /**
   * Returns the related targets that a context menu offers as submenus. For the cluster, these are its
   * machines and clients. For a machine or client, they are its links and the cluster. For a link, there is
   * only the cluster.
   */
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
    if (this.refusesChanges()) return;
    const shape = shapeOf(this.view.session.model.info.lanes);
    this.calls.open(start, shape, past ? undefined : this.workspace.underway?.live, atNs);
  }

  private async actNow(actions: MenuAction['actions']): Promise<boolean> {
    const live = this.workspace.underway?.live;
    if (live === undefined) return false;
    const { done, refusal } = await live.act(actions);
    const message = translatedMessage(builtInFaults.flag(actions, this.view.session.model.info).long);
    if (refusal !== undefined) this.view.announce(translatedMessage(refusal));
    else if (done > 0) this.view.announce(t`${message}, at ${moment(live.nowNs)}`);
    else this.view.announce(t`Nothing happened: ${message} does not apply now`);
    return done > 0;
  }

  private promptFork(actions: MenuAction['actions'], target: string, atNs: number): void {
    const message = translatedMessage(builtInFaults.flag(actions, this.view.session.model.info).long);
    void Promise.all([import('./fork_dialogs.ts'), this.whyNotForkable()]).then(
      ([{ ForkDialog: Made }, why]) => {
        if (why !== null) return this.status.showError(why);
        if (this.dialog === null) {
          this.dialog = new Made({ canGoLive: this.workspace.hostReplays === null });
          this.dialogs.append(this.dialog.element);
        }
        this.dialog.open(t`Change ${target} at ${moment(atNs)}`, message, (choice) =>
          this.attemptFork(t`forking`, (stop) =>
            this.workspace.fork(this.view.session.model, atNs, actions, choice, stop),
          ),
        );
      },
    );
  }

  private compareWithNearest(): void {
    const { workspace, view, status } = this;
    const stop = new AbortController();
    const doing = t`looking for the nearest passing run`;
    const { bugs } = view.session.model.info.options;
    const nameOf = (at: number): string =>
      t`without ${at < 0 ? t`the injected ${bugs.join(', ')}` : this.describeFault(at)}`;
    const onProgress = (runs: number, of: number): void =>
      status.showProgress(t`${doing}: ${runs} of ${of} tried`);
    status.attempt(
      doing,
      async () => {
        const { run, name } = await workspace.nearestPassing(nameOf, onProgress, stop.signal);
        view.compare.with(run.model, name);
      },
      stop,
    );
  }

  private describeFault(at: number): string {
    const done = this.view.session.model.info.faultSchedule[at];
    return done === undefined
      ? ''
      : t`${translatedMessage(builtInFaults.flag([done], this.view.session.model.info).long)} at ${moment(done.atNs)}`;
  }

  private async save(what: SavedForm): Promise<void> {
    const { model, bytes } = await this.workspace.file();
    const { info } = model;
    if (what === 'trace') {
      const name = `${info.scenario}-${info.seed}-${info.digest.slice(0, 8)}.detcd`;
      download(name, new Blob([bytes as BlobPart], { type: 'application/octet-stream' }));
      return;
    }
    const saved = await this.workspace.export(info, what);
    download(saved.name, new Blob([saved.text], { type: 'text/typescript' }));
  }
}

/** A dialog that shows status messages while it is open. */
interface StatusDialog {
  readonly element: HTMLDialogElement;
  showStatus(message: string): void;
}

/**
 * Shows the progress and errors of slow tasks: in the forks dialog if it is open, otherwise above the
 * timeline.
 */
class WorkStatus {
  private readonly errorElement = h('p', { class: 'work-error', role: 'alert', hidden: true });
  private readonly progressElement = h('p', { role: 'status' });
  private readonly stopper = h('button', { type: 'button', class: 'plain' }, t`Stop`);
  private readonly doing = h(
    'div',
    { class: 'work-doing', hidden: true },
    this.progressElement,
    this.stopper,
  );
  readonly elements = [this.errorElement, this.doing];
  private readonly otherPlace: () => StatusDialog | null;
  private busy = false;

  /**
   * `otherPlace` returns a dialog, or null if it has not been created yet. While that dialog is open,
   * messages appear there instead of above the timeline.
   */
  constructor(otherPlace: () => StatusDialog | null) {
    this.otherPlace = otherPlace;
  }

  private get other(): StatusDialog | null {
    const other = this.otherPlace();
    return other?.element.open === true ? other : null;
  }

  /**
   * Runs `work` and shows its progress. If a task is already running, asks the user to wait instead. If
   * `stop` is given, the user gets a Stop button, which cancels the task without an error message.
   */
  attempt(doing: string, work: () => Promise<void>, stop?: AbortController): void {
    if (this.busy) {
      this.showProgress(t`Wait: the previous action is still running.`);
      return;
    }
    this.busy = true;
    this.showError('');
    this.stopper.hidden = stop === undefined;
    this.stopper.onclick = () => stop?.abort(new Error(''));
    this.showProgress(`${doing} \u2026`);
    work()
      .then(() => '')
      .catch(reasonOf)
      .then((reason) => {
        this.busy = false;
        const { other } = this;
        this.showProgress(other === null ? '' : reason);
        if (other === null) this.showError(reason);
      })
      .catch(() => undefined);
  }

  showProgress(message: string): void {
    const { other, progressElement, doing } = this;
    other?.showStatus(message);
    progressElement.textContent = other === null ? message : '';
    doing.hidden = progressElement.textContent === '';
  }

  showError(message: string): void {
    this.errorElement.textContent = message;
    this.errorElement.hidden = message === '';
  }
}

// --- The control bar of a live run

interface LiveBarActions {
  /** Opens the action menu. */
  readonly act: () => void;
  /** Opens the request form. */
  readonly request: () => void;
  /** Opens the view inside a member. */
  readonly inside: () => void;
  /** Ends the live run, checks it and shows it as a recorded run. */
  readonly finish: () => void;
}

/** Renders a live run's controls, its current time and its first violation. */
function liveBar(live: LiveRun, actions: LiveBarActions): HTMLElement {
  const go = h('button', { type: 'button', class: 'live-go' });
  const now = h('b', { class: 'live-now' });
  const message = h('span', { class: 'live-status', role: 'status' });
  const select = h(
    'select',
    { 'aria-label': t`Speed` },
    ...speeds.map((speed) => h('option', { value: speed }, speedText(speed))),
  );
  select.value = String(live.speed);
  select.addEventListener('change', () => live.setSpeed(Number(select.value)));
  go.addEventListener('click', () => toggle(live));
  const step = button(t`Step`, t`Advance to the next event (Y)`, () => void live.step());
  const act = button(t`Inject fault \u2026`, t`Crash, partition, slow down \u2026 (A)`, actions.act);
  const request = button(
    t`Put, get \u2026`,
    t`Send a client request: put, get, watch, lease (P)`,
    actions.request,
  );
  const finish = button(t`Finish and check`, t`End the run here and check every property`, actions.finish);
  const inside = button(
    t`Inside \u2026`,
    t`Look inside a member: its log, its store and its disk`,
    actions.inside,
  );
  inside.hidden = !live.model.info.lanes.some(isEtcdMember);
  request.hidden = !shapeOf(live.model.info.lanes).hasEtcdClients;
  request.classList.add('live-request');
  finish.classList.add('live-finish');
  const render = (): void => {
    go.textContent = live.running ? t`Pause` : t`Resume`;
    go.disabled = live.over;
    step.disabled = live.running || live.over;
    act.disabled = live.over;
    request.disabled = live.over;
    now.textContent = formatShortDuration(live.nowNs);
    message.textContent = describeLiveState(live);
    message.classList.toggle('is-violation', live.errorMessage === '' && !live.over);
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
    message,
    request,
    act,
    inside,
    finish,
  );
}

function toggle(live: LiveRun): void {
  if (live.running) live.pause();
  else live.go();
}

function describeLiveState({ errorMessage, over, model }: LiveRun): string {
  if (errorMessage !== '') return errorMessage;
  const [broken] = model.info.verdict.violations;
  if (broken !== undefined) {
    const { id, location, details } = broken;
    const place = location === undefined ? '' : ` (${location.file}:${location.line})`;
    const rules = details.filter(({ role }) => role === 'rule');
    return [t`${id} violated: ${translatedMessage(broken)}` + place, ...rules.map(translatedMessage)].join(
      '\n',
    );
  }
  return over ? t`time is up: finish the run to check it` : '';
}

function button(text: string, label: string, act: () => void): HTMLButtonElement {
  return h('button', { type: 'button', class: 'plain', title: label, onclick: act }, text);
}

/** Returns a screen reader announcement for a new violation or a leader change, or ''. */
export function liveNews(before: RunModel, after: RunModel): string {
  const [broken] = after.info.verdict.violations.slice(before.info.verdict.violations.length);
  if (broken !== undefined) return t`${broken.id} violated: ${translatedMessage(broken)}`;
  const [old, now] = [leaderOf(before), leaderOf(after)];
  if (now === null) return old === null ? '' : t`There is no leader`;
  if (now.member === old?.member && now.term === old.term) return '';
  return t`${after.info.lanes[now.member]?.name} leads in term ${now.term}`;
}
