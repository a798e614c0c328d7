/**
 * Handles every user action that changes the displayed run, whether it comes from the context menu, the
 * keyboard, the control bar or the list of forks.
 *
 * Every action lands at the moment shown. In a live run (one that is still being simulated in the browser),
 * the run goes on from there. In a recorded run, the action creates a fork. page/run_page.ts loads this
 * module lazily.
 */
import { formatVirtualTime } from '../../sim/base/format_values.ts';
import { download, h } from '../drawing/dom.ts';
import type { Session } from '../drawing/session.ts';
import type { Timeline } from '../drawing/timeline.ts';
import { t, translatable, translatedMessage } from '../model/text.ts';
import type { CompareControl } from '../panels/compare.ts';
import type { StageTarget } from '../panels/stage_pointer.ts';
import { ActMenu, type MenuPlace, type MenuRequest, laneTarget, placeAt, placeOfEvent } from './act_menu.ts';
import {
  type MenuAction,
  actsOn,
  type CallStart,
  commonGroup,
  replicationGroup,
  shapeOf,
  type Target,
  targetName,
} from './acts.ts';
import { callResultList, ClientCalls } from './client_calls.ts';
import { traceFileName } from './fork_command.ts';
import type { ForkDialog, ForksDialog, SavedForm } from './fork_dialogs.ts';
import { LiveAddress } from './live_address.ts';
import { liveBar, liveNews, toggle } from './live_bar.ts';
import type { UserAction } from './command_types.ts';
import { LiveCommands } from './live_commands.ts';
import type { LiveRun } from './live_run.ts';
import { factsAt, type MenuEntry, messageActs, openMessage, rowsInFlight } from './moment.ts';
import type { StagePosition } from '../drawing/stage_position.ts';
import { followerLinks, replicateOnly } from './replication.ts';
import { WorkStatus } from './work_status.ts';
import { hasNearest, type Workspace } from './workspace.ts';
import '../style/live.css';
import { builtInFaults } from '../../sim/services/etcd/faults/index.ts';

/** The parts of a run's page that the controls need. */
export interface ControlledRun {
  readonly session: Session;
  readonly timeline: Timeline;
  readonly position: StagePosition;
  readonly announce: (message: string) => void;
  readonly go: (event: number) => void;
  readonly copyLink: () => void;
  readonly compare: Pick<CompareControl, 'with' | 'toggle'>;
}

const moment = (atNs: number): string => formatVirtualTime(Math.round(atNs));

/** Returns the machine or client that a target is, or 0. */
const endpointOf = (target: Target): number =>
  target.kind === 'member' ? target.member : target.kind === 'client' ? target.endpoint : 0;

/** A menu's contents, and what it is about. */
interface MenuEntries extends Omit<MenuRequest, 'when' | 'choose'> {
  readonly subject: Target | { readonly kind: 'message'; readonly send: number };
}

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
  /** The queue of commands, if the run is live. */
  commands: LiveCommands | null = null;
  private readonly workspace: Workspace;
  private readonly view: ControlledRun;
  private readonly menu = new ActMenu();
  /** The container for lazily loaded dialogs. */
  private readonly dialogs = h('div', {});
  private dialog: ForkDialog | null = null;
  private forks: ForksDialog | null = null;
  private readonly calls: ClientCalls;
  /** The displayed run, if it is live, and its place in the address. */
  private readonly live: LiveRun | undefined;
  private address: LiveAddress | null = null;
  /** The end of the timeline when the user last opened a menu or the request form. */
  private menuEndNs = 0;
  private readonly closing = new AbortController();
  /** Cancels the last fork that `detcd view` was asked to run. */
  private forking = new AbortController();
  private readonly status = new WorkStatus(() => this.forks);

  constructor(workspace: Workspace, view: ControlledRun) {
    this.workspace = workspace;
    this.view = view;
    this.live = workspace.underway?.live;
    this.calls = new ClientCalls({
      live: this.live,
      position: view.position,
      showError: (message) => this.status.showError(message),
    });
    this.layers = [this.menu.element, this.calls.element, this.dialogs];
    this.top = [...this.status.elements, ...this.mismatch(), ...this.bar()];
  }

  /** Pauses or resumes a live run. */
  toggleLive(): void {
    if (this.live !== undefined) toggle(this.live);
  }

  step(): void {
    void this.live?.advanceTo(Number.MAX_SAFE_INTEGER, 'event');
  }

  /**
   * Opens the context menu for the selected event's lane or link, or for the cluster if nothing is selected.
   */
  actHere(): void {
    this.openMenu(this.selectedTarget() ?? { kind: 'cluster' }, this.shownNs(), null);
  }

  /** Opens the menu of a target on the stage. A link that the user has dragged is delayed both ways. */
  actOn(pointed: StageTarget): void {
    const [{ model }, atNs, { box }] = [this.view.session, this.shownNs(), pointed];
    if (pointed.kind === 'message') return this.openMessageMenu(pointed.row, atNs, box);
    if (pointed.kind === 'lane') return this.openShortMenu(laneTarget(model, pointed.lane, atNs), atNs, box);
    const { from, to, delayMs } = pointed;
    const link: Target = { kind: 'link', from, to };
    if (delayMs === 0) return this.openMenu(link, atNs, box);
    const settings = { delayMinNs: delayMs * 1e6 };
    const actions: MenuAction['actions'] = [
      { kind: 'link', from: [from], to: [to], settings },
      { kind: 'link', from: [to], to: [from], settings },
    ];
    this.act({ kind: 'act', actions }, targetName(link, shapeOf(model.info.lanes)), atNs);
  }

  /** Opens the request form. The selected event's client is preselected, or else the first client. */
  openCallForm(): void {
    const { machines, hasEtcdClients } = shapeOf(this.view.session.model.info.lanes);
    if (!hasEtcdClients) return this.status.showError(t`This run has no etcd clients.`);
    const target = this.selectedTarget();
    const client = target?.kind === 'client' ? target.endpoint - machines.length : 1;
    this.menuEndNs = this.view.session.model.durationNs;
    this.openCall({ kind: 'put', client, via: 0 }, this.shownNs());
  }

  async openForks(): Promise<void> {
    const [{ ForksDialog: Made }, why] = await Promise.all([
      import('./fork_dialogs.ts'),
      this.whyNotForkable(),
      this.workspace.shelving,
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
      show: (branch) => status.attempt(t`opening`, () => this.leaveLive(() => workspace.show(branch))),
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
    this.closing.abort();
  }

  private async whyNotForkable(): Promise<string | null> {
    const { workspace } = this;
    return workspace.hostReplays === null ? workspace.whyNot() : workspace.whyFixed;
  }

  /** If neither the browser nor a server can fork the run, shows the reason and returns true. */
  private refusesChanges(): boolean {
    const { whyFixed } = this.workspace;
    if (whyFixed !== null) this.status.showError(whyFixed);
    return whyFixed !== null;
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
    const { live, view, workspace } = this;
    const { session, position } = view;
    const closed = this.closing.signal;
    if (live === undefined) return [];
    live.onChange((change) => {
      if (change === 'rewind') session.rewind(live.model);
      else if (change === 'model') {
        const news = liveNews(session.model, live.model);
        session.grow(live.model);
        if (news !== '') view.announce(news);
      } else if (!live.running) session.emit('rest');
    }, closed);
    this.address = new LiveAddress(
      { live, session, position, reopen: () => workspace.host.reopen() },
      closed,
    );
    this.calls.prepare();
    const actions = {
      act: () => this.actHere(),
      request: () => this.openCallForm(),
      inside: () => this.openInside(0, this.shownNs()),
      finish: () => this.status.attempt(t`checking`, () => this.leaveLive(() => workspace.finish())),
    };
    const bar = liveBar(live, actions, closed);
    const showWorking = (isWorking: boolean): void => void (bar.dataset['working'] = String(isWorking));
    const { address, status } = this;
    this.commands = new LiveCommands({ ...view, live, address, status, showWorking }, closed);
    position.onMove(() => position.atNs === null || this.menu.setWhen(t`at ${moment(position.atNs)}`));
    if (!shapeOf(live.model.info.lanes).hasEtcdClients) return [bar];
    return [bar, callResultList(live, position, view.go, closed)];
  }

  /** Runs a task that replaces the displayed run. If that is live, Back returns to it. */
  private leaveLive(task: () => Promise<void>): Promise<void> {
    this.live?.pause();
    return this.whileHeld(async () => {
      await this.commands?.settled();
      await this.address?.write();
      await task();
    });
  }

  /** Keeps the stage where it is during a task. */
  private async whileHeld<Result>(task: () => Promise<Result>): Promise<Result> {
    const { position } = this.view;
    position.isHeld = true;
    try {
      return await task();
    } finally {
      position.isHeld = false;
    }
  }

  /** Opens the view inside a member at `atNs`. Member 0 stands for the leader. */
  private openInside(member: number, atNs: number): void {
    this.status.attempt(t`opening`, () =>
      this.whileHeld(async () => {
        const { openMemberDialog } = await import('../inside/member_dialog.ts');
        void openMemberDialog(this.view.session.model, member, atNs);
      }),
    );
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
    this.openMenu(
      place.target,
      Math.min(place.atNs, this.live === undefined ? Infinity : session.model.durationNs),
      at,
    );
  }

  /**
   * The selected event, if it is the moment shown, or else -1. It is not while a live run moves on, nor once
   * the stage has left it.
   */
  private get shownEvent(): number {
    const { session, position } = this.view;
    const atNs = session.model.trace.timesNs[session.selected];
    return this.live?.running !== true && (position.atNs ?? atNs) === atNs ? session.selected : -1;
  }

  private selectedTarget(): Target | undefined {
    return placeOfEvent(this.view.session.model, this.shownEvent)?.target;
  }

  /**
   * Returns the moment shown: the stage's, or else the selected event's. On a timeline without a selection,
   * it is the end of the time window in a live run, and the middle of the window in a recorded run.
   */
  private shownNs(): number {
    const { live, view, shownEvent } = this;
    const { model, window } = view.session;
    if (view.position.atNs !== null) return Math.floor(view.position.atNs);
    if (shownEvent >= 0) return model.trace.timesNs[shownEvent] as number;
    // A recorded run cannot be forked at its end, so use the middle of the window.
    if (live === undefined) return Math.round((window.startNs + window.endNs) / 2e6) * 1e6;
    return window.endNs >= model.durationNs ? model.durationNs : Math.floor(window.endNs);
  }

  /**
   * Returns the time at which an action at the moment `atNs` is due, before the other events of that time.
   * The stage and a live run act after the events of the moment. A fork on the timeline starts before them.
   */
  private landingNs(atNs: number): number {
    return atNs + Number(this.live !== undefined || this.view.position.atNs !== null);
  }

  private actsAt(target: Target, atNs: number): readonly MenuAction[] {
    const { model } = this.view.session;
    const acts = actsOn(target, shapeOf(model.info.lanes), factsAt(model, this.landingNs(atNs) - 1));
    // A challenge allows only single faults, and no requests by hand.
    if (this.menu.element.closest('.in-challenge') !== null)
      return acts.filter(
        ({ form, intent, group }) => (form ?? intent) === undefined && group !== replicationGroup,
      );
    // An election takes a live run. It starts with the transfer that `lead` stands for.
    return acts.filter(({ id }) => id !== (this.live === undefined ? 'elect' : 'lead'));
  }

  private openMenu(target: Target, atNs: number, at: MenuPlace): void {
    const { session, position } = this.view;
    const { model } = session;
    const shape = shapeOf(model.info.lanes);
    const others = this.otherTargets(target, shape, atNs).map((next) => ({
      label: targetName(next, shape),
      open: () => this.openMenu(next, atNs, at),
    }));
    // These entries reach the stage's messages without a pointer.
    const isSent = (row: number): boolean => model.messages.from[row] === endpointOf(target);
    const messages = (position.atNs === null ? [] : rowsInFlight(model, atNs).filter(isSent)).map((row) => ({
      label: openMessage(model, row).name,
      open: () => this.openMessageMenu(row, atNs, at),
    }));
    const name = targetName(target, shape);
    this.showMenu(atNs, {
      name,
      subject: target,
      acts: this.actsAt(target, atNs),
      more: [...messages, ...others],
      at,
    });
  }

  /** Opens a short menu, which leaves the animation visible. Its last entry opens the whole one. */
  private openShortMenu(target: Target, atNs: number, at: MenuPlace): void {
    const shape = shapeOf(this.view.session.model.info.lanes);
    const member = endpointOf(target);
    const inside = { label: t`look inside`, open: () => this.openInside(member, atNs) };
    this.showMenu(atNs, {
      name: targetName(target, shape),
      subject: target,
      acts: this.actsAt(target, atNs).filter(
        ({ group }) => group === commonGroup || group === replicationGroup,
      ),
      more: [
        ...(this.live !== undefined && shape.etcdMembers.includes(member) ? [inside] : []),
        { label: t`more faults and requests`, open: () => this.openMenu(target, atNs, at) },
      ],
      at,
    });
  }

  /** Shows a message's fields. If the run can be changed, the menu can drop or delay the message. */
  private openMessageMenu(row: number, atNs: number, at: MenuPlace): void {
    const { model } = this.view.session;
    const send = model.messages.sendEvents[row] as number;
    const { target = { kind: 'cluster' } } = placeOfEvent(model, send) ?? {};
    const isFixed = this.workspace.whyFixed !== null;
    const link = { label: t`all messages of this link`, open: () => this.openMenu(target, atNs, at) };
    const entries = isFixed ? { acts: [], more: [] } : { acts: messageActs(model, row, atNs), more: [link] };
    this.menu.open(
      this.menuRequest(atNs, {
        ...openMessage(model, row),
        ...entries,
        subject: { kind: 'message', send },
        at,
      }),
    );
  }

  private showMenu(atNs: number, entries: MenuEntries): void {
    if (!this.refusesChanges()) this.menu.open(this.menuRequest(atNs, entries));
  }

  private menuRequest(atNs: number, entries: MenuEntries): MenuRequest {
    this.menuEndNs = this.view.session.model.durationNs;
    const { subject, name } = entries;
    const member = subject.kind === 'member' ? subject.member : 0;
    return {
      ...entries,
      when: t`at ${moment(atNs)}`,
      choose: ({ id, form, intent, actions }) => {
        const entry: MenuEntry =
          subject.kind === 'message' ? { id, send: subject.send } : { id, target: subject };
        if (form !== undefined) this.openCall(form, atNs);
        else if (intent === 'replicate') this.openFollowersMenu(member, atNs, entries);
        else
          this.act(
            intent === 'elect' ? { kind: 'elect', member } : { kind: 'act', actions, entry },
            name,
            atNs,
          );
      },
    };
  }

  /** Lets the user check the followers to which a leader replicates. */
  private openFollowersMenu(leader: number, atNs: number, { name, at }: MenuEntries): void {
    const { model } = this.view.session;
    const { etcdMembers, names } = shapeOf(model.info.lanes);
    const links = followerLinks(leader, etcdMembers, factsAt(model, this.landingNs(atNs) - 1).faults);
    const followers = links.map(({ follower }) => follower);
    const checked = new Set(links.flatMap(({ follower, isExcluded }) => (isExcluded ? [] : follower)));
    const group = translatable('Replication');
    this.menu.open({
      name,
      at,
      when: t`at ${moment(atNs)}`,
      checks: links.map(({ follower, others }) => ({
        label: others.some(({ only }) => only === undefined)
          ? t`${names.get(follower)} (unreachable)`
          : (names.get(follower) ?? ''),
        isChecked: checked.has(follower),
        set: (isChecked) => void (isChecked ? checked.add(follower) : checked.delete(follower)),
      })),
      acts: [
        { id: 'checked', label: t`replicate only to the checked members`, group, actions: [] },
        { id: 'all', label: t`replicate to all`, group, actions: [] },
        { id: 'none', label: t`replicate to no member`, group, actions: [] },
      ],
      more: [],
      choose: ({ id }) => {
        const chosen = followers.filter(
          (member) => id === 'all' || (id === 'checked' && checked.has(member)),
        );
        this.act({ kind: 'act', actions: replicateOnly(leader, chosen, links) }, name, atNs);
      },
    });
  }

  /**
   * Returns the related targets that a context menu offers as submenus. For the cluster, these are its
   * machines and clients. For a machine or client, they are its links and the cluster. For a link, there is
   * only the cluster.
   */
  private otherTargets(target: Target, shape: ReturnType<typeof shapeOf>, atNs: number): Target[] {
    const { model } = this.view.session;
    const { machines, clients } = shape;
    if (target.kind === 'cluster')
      return [...machines, ...clients].map((lane) => laneTarget(model, lane, atNs));
    const self = endpointOf(target);
    const links = machines
      .filter((other) => self !== 0 && other !== self)
      .flatMap((other): Target[] => [
        { kind: 'link', from: self, to: other },
        { kind: 'link', from: other, to: self },
      ]);
    return [...links, { kind: 'cluster' }];
  }

  private openCall(start: CallStart, atNs: number): void {
    if (this.refusesChanges()) return;
    this.calls.open(start, this.view.session.model, atNs, ({ action, waitForResponse }) =>
      this.act(
        { kind: 'act', actions: [action], awaitsResponse: waitForResponse },
        `c${action.client}`,
        atNs,
      ),
    );
  }

  /**
   * Changes the run at `atNs`, which was the moment shown when the user began the action. A live run's stage,
   * or the end of its timeline, may have moved on since then, for the commands that came before this one.
   */
  private act(action: UserAction, target: string, atNs: number): void {
    const { live, commands } = this;
    if (action.kind === 'act' && action.actions.length === 0)
      return this.status.showNote(t`Nothing has changed: ${target} already does that.`);
    if (live !== undefined && commands !== null) {
      const followsRun = this.view.position.atNs !== null || atNs >= this.menuEndNs;
      commands.act(action, followsRun ? null : atNs);
      this.view.session.select(-1);
    } else if (action.kind === 'act') this.promptFork(action.actions, target, this.landingNs(atNs));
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
      download(traceFileName(info), new Blob([bytes as BlobPart], { type: 'application/octet-stream' }));
      return;
    }
    const saved = await this.workspace.export(info, what);
    download(saved.name, new Blob([saved.text], { type: 'text/typescript' }));
  }
}
