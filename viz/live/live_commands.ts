/** Carries out the commands to a live run one after another (command_queue.ts). */
import { formatVirtualTime } from '../../sim/base/format_values.ts';
import { builtInFaults } from '../../sim/services/etcd/faults/index.ts';
import type { Session } from '../drawing/session.ts';
import type { StagePosition } from '../drawing/stage_position.ts';
import { laneName } from '../model/describe_event.ts';
import { reasonOf, t, translatedMessage } from '../model/text.ts';
import type { LiveStop } from '../model/worker_protocol.ts';
import type { LiveOnStage } from '../panels/stage.ts';
import { describeRefusal, refusalBetween } from '../panels/stage_reasons.ts';
import { type StageMove, targetOfMove } from '../panels/stage_steps.ts';
import { untilResponse } from './client_calls.ts';
import { CommandQueue } from './command_queue.ts';
import type { LiveCommand, UserAction } from './command_types.ts';
import { elect } from './elect.ts';
import type { LiveAddress } from './live_address.ts';
import { describeEnd } from './live_bar.ts';
import type { LiveRun } from './live_run.ts';
import { actionsOfEntry } from './moment.ts';
import type { WorkStatus } from './work_status.ts';

/** How far a step looks ahead in a run in which nothing happens. */
const stepNsMax = 5_000_000_000;

interface CommandsHost {
  readonly live: LiveRun;
  readonly session: Session;
  readonly position: StagePosition;
  readonly address: LiveAddress;
  readonly status: WorkStatus;
  readonly announce: (message: string) => void;
  readonly showWorking: (isWorking: boolean) => void;
}

export class LiveCommands implements LiveOnStage {
  private readonly host: CommandsHost;
  private readonly queue: CommandQueue;
  /** The tasks that wait for the commands so far. */
  private readonly waiting: (() => void)[] = [];

  constructor(host: CommandsHost, closed: AbortSignal) {
    this.host = host;
    this.queue = new CommandQueue(
      {
        perform: (command) =>
          this.perform(command).catch((error: unknown) => host.status.showError(reasonOf(error))),
        snapshot: () => ({ injections: host.live.injections, nowNs: this.shownNs }),
        onChange: () => queueMicrotask(() => this.followQueue()),
      },
      closed,
    );
  }

  get canAdvance(): boolean {
    return this.host.live.canAdvance;
  }

  get isBusy(): boolean {
    return this.queue.isBusy;
  }

  private get shownNs(): number {
    return Math.floor(this.host.position.atNs ?? this.host.live.nowNs);
  }

  private followQueue(): void {
    this.host.showWorking(this.queue.isWorking);
    if (!this.isBusy) for (const resolve of this.waiting.splice(0)) resolve();
  }

  rest(): void {
    const { live } = this.host;
    live.pause();
    if (!this.isBusy && this.shownNs > live.nowNs) void live.advanceTo(this.shownNs);
  }

  move(move: StageMove): void {
    this.queue.add(move);
  }

  playTo(toNs: number, stop: LiveStop): void {
    const { live, position } = this.host;
    if (toNs <= live.knownUntilNs) position.moveTo(toNs);
    else this.queue.add({ kind: 'play', toNs, stop });
  }

  /** Changes the run right after the events of `atNs`. Null means the moment shown. */
  act(action: UserAction, atNs: number | null): void {
    this.queue.add({ ...action, atNs });
  }

  /** Resolves once all commands are carried out, and the run has reached the moment shown. */
  async settled(): Promise<void> {
    if (this.isBusy) await new Promise<void>((resolve) => this.waiting.push(resolve));
    await this.host.live.advanceTo(this.shownNs);
  }

  private async perform(command: LiveCommand): Promise<void> {
    const { live, address, status } = this.host;
    if (command.kind === 'traverse') return;
    if (command.kind === 'play') {
      await live.advanceTo(Math.floor(command.toNs), command.stop);
      return this.show(Math.min(command.toNs, live.nowNs));
    }
    if (command.kind !== 'act' && command.kind !== 'elect') return this.performMove(command);
    const atNs = command.atNs === null ? this.shownNs : Math.min(command.atNs, live.nowNs);
    const { injections } = live;
    if (atNs < live.nowNs) status.showProgress(t`Replaying the run up to ${formatVirtualTime(atNs)} \u2026`);
    try {
      await (command.kind === 'act' ? this.inject(command, atNs) : this.elect(command.member, atNs));
      // An action that fails may have forked the run all the same.
      if (injections.some((each, at) => live.injections[at] !== each))
        status.addNote(
          t`The run has forked at ${formatVirtualTime(atNs)}, without your later actions. The browser\u2019s Back button returns to them.`,
        );
    } finally {
      status.showProgress('');
    }
    await address.write();
  }

  private show(atNs: number): void {
    const { position } = this.host;
    if (position.atNs !== null) position.moveTo(atNs);
  }

  private async performMove(move: StageMove): Promise<void> {
    const [{ live }, atNs] = [this.host, this.shownNs];
    let toNs = targetOfMove(live.model, atNs, move);
    if (toNs !== undefined) await live.advanceTo(toNs);
    else if (move.kind === 'step' && move.direction > 0) {
      await live.advanceTo(live.nowNs + stepNsMax, move.to);
      toNs = targetOfMove(live.model, atNs, move);
    }
    if (toNs !== undefined) this.show(Math.min(toNs, live.nowNs));
  }

  private async inject(command: Extract<UserAction, { kind: 'act' }>, atNs: number): Promise<void> {
    const { live, session, status, announce } = this.host;
    const current = command.entry && actionsOfEntry(live.model, command.entry, atNs);
    const actions = current !== undefined && current.length > 0 ? current : command.actions;
    const message = translatedMessage(builtInFaults.flag(actions, live.model.info).long);
    const { done, refusal, atNs: landedNs } = await live.act(actions, atNs);
    if (refusal !== undefined) status.showError(translatedMessage(refusal));
    else if (done === 0 && live.over && atNs >= live.nowNs) status.showError(describeEnd(live));
    else status.showError(done === 0 ? t`Nothing happened: ${message} does not apply now` : '');
    if (done === 0) return;
    // Otherwise the next action would land at the selected event again, and undo this one.
    session.select(-1);
    this.show(landedNs);
    announce(t`${message}, at ${formatVirtualTime(atNs)}`);
    if (command.awaitsResponse === true) await untilResponse(live);
  }

  private async elect(member: number, atNs: number): Promise<void> {
    const { live, session, status } = this.host;
    const hasWon = await elect(live, member, atNs);
    session.select(-1);
    this.show(live.nowNs);
    const refusal = refusalBetween(live.model, atNs, live.nowNs, ({ from }) => from === member);
    const why =
      refusal === undefined ? t`It did not reach a majority.` : describeRefusal(live.model, refusal);
    if (hasWon) status.showError('');
    else status.showNote(t`${laneName(live.model, member)} was not elected. ${why}`);
  }
}
