/**
 * The view inside one member: a caption, the picture (picture.ts), and the controls that step through a
 * recording or fork it (forks.ts). A page of its own, a dialog over a run and the lessons all use it.
 */
import { formatVirtualTime } from '../../sim/base/format_values.ts';
import type { ClientCall } from '../../sim/services/etcd/faults/client.ts';
import { button, h, replaceChildren } from '../drawing/dom.ts';
import type { MemberStep } from '../model/member_recording.ts';
import { callWorker } from '../model/run_source.ts';
import { plainName, reasonOf, t, translated } from '../model/text.ts';
import type { RecordRequest } from '../model/worker_protocol.ts';
import { captionOf, type PartName } from './captions.ts';
import { type PowerLossMode, type RecordedMember, withPowerLoss, withRequest } from './forks.ts';
import { type Emphasis, MemberPicture, prefersReducedMotion } from './picture.ts';
import '../style/inside.css';

/** The wall time for which playback rests on a step, and on a routine one. */
const [stepMs, minorStepMs] = [2600, 700];
/** How much of a run one recording covers, unless it reaches `recordingSteps` first. */
const recordingNs = 10_000_000_000;
const recordingSteps = 400;

/** Returns the request for a recording that starts at `fromNs`. Member 0 stands for the leader. */
export function recordingFrom(spec: RecordRequest['spec'], member: number, fromNs: number): RecordRequest {
  return { type: 'record', spec, member, fromNs, toNs: fromNs + recordingNs, stepsMax: recordingSteps };
}

/** Records a member in a worker. Throws an Error with a user-facing message. */
export async function record(request: RecordRequest): Promise<RecordedMember> {
  return { request, recording: await callWorker(request) };
}

/** A step of a recording. */
export interface ViewPosition extends RecordedMember {
  readonly index: number;
}

export class MemberView {
  readonly element: HTMLElement;
  /** Called whenever another step is shown. */
  onMove: (position: ViewPosition) => void = () => undefined;
  private readonly isInLesson: boolean;
  private readonly picture = new MemberPicture();
  private readonly title = h('p', { class: 'member-title' }, t`loading`);
  private readonly detail = h('p', { class: 'member-detail' });
  private readonly clock = h('span', { class: 'member-clock' });
  private readonly slider = h('input', {
    type: 'range',
    min: 0,
    max: 0,
    'aria-label': t`Step in the recording`,
  });
  private readonly go = h('button', { type: 'button', class: 'plain member-go' }, t`Play`);
  private readonly cut = h('button', { type: 'button', class: 'member-cut' }, t`\u26a1 Cut the power`);
  private readonly undo = h('button', { type: 'button', class: 'plain member-undo', hidden: true }, t`Undo`);
  private readonly mode = h(
    'select',
    { 'aria-label': t`What a power loss does to unsynced writes` },
    h('option', { value: 'drop' }, t`unsynced writes are lost`),
    h('option', { value: 'tear' }, t`some of them survive`),
    h('option', { value: 'keep' }, t`all of them survive`),
  );
  private readonly key = h('input', { type: 'text', value: 'x', maxlength: 8, 'aria-label': t`Key` });
  private readonly tools = h('div', { class: 'member-tools' });
  private position: ViewPosition | null = null;
  /** The positions from which the shown recording was forked, oldest first. */
  private parents: ViewPosition[] = [];
  /** The last step that a lesson has revealed. Forks have no limit. */
  private limit = Infinity;
  /** Returns what a lesson wants to stand out at a step. It does not apply to forks. */
  private emphasisAt: ((index: number) => Emphasis) | undefined;
  /** Counts the user's and the lesson's commands, so that each one cancels playback and earlier loads. */
  private commandNumber = 0;
  private isPlaying = false;

  /** In a lesson, the view has no request buttons, and leaves the explanations to the lesson's text. */
  constructor(lesson?: { readonly present: () => void }) {
    const isInLesson = lesson !== undefined;
    this.isInLesson = isInLesson;
    const bar = h(
      'div',
      { class: 'member-bar' },
      button('\u2039', t`Previous step`, () => this.stepBy(-1)),
      this.go,
      button('\u203a', t`Next step`, () => this.stepBy(1)),
      this.slider,
      this.clock,
      this.undo,
      isInLesson ? null : this.mode,
      this.cut,
      isInLesson
        ? button(t`Present`, t`Present: large type, full screen`, lesson.present, 'plain ring-present')
        : null,
    );
    this.element = h(
      'section',
      { class: 'member-view', 'aria-label': t`Inside a member` },
      h('div', { class: 'member-caption', role: 'status' }, this.title, this.detail),
      this.picture.element,
      bar,
      isInLesson ? null : this.tools,
    );
    this.go.onclick = () => this.togglePlayback();
    this.cut.onclick = () => void this.cutPower();
    this.undo.onclick = () => this.undoFork();
    this.slider.oninput = () => this.restAt(this.slider.valueAsNumber);
    this.element.addEventListener('keydown', (event) => this.onKey(event));
  }

  /** Shows a step of a recording, and forgets all forks. The user cannot step beyond `limit`. */
  open(position: ViewPosition, limit = Infinity, emphasisAt?: (index: number) => Emphasis): void {
    this.stop();
    this.parents = [];
    this.limit = limit;
    this.emphasisAt = emphasisAt;
    this.show(position, false);
    if (!this.isInLesson) this.drawTools(position);
  }

  /** Moves the keyboard focus to the picture, where the arrow keys step and Space plays. */
  focus(): void {
    this.picture.element.focus({ preventScroll: true });
  }

  /** Brings a part into view, on a screen that is too small for all of them. */
  reveal(part: PartName): void {
    this.picture.reveal(part);
  }

  showError(error: unknown): void {
    this.title.textContent = t`Could not replay the run: ${reasonOf(error)}`;
    this.detail.textContent = '';
  }

  /**
   * Plays to the last step, `speed` times as fast as usual. Resolves when playback ends or is interrupted.
   */
  async play(speed = 1): Promise<void> {
    const commandNumber = this.stop();
    this.setPlaying(true);
    while (
      commandNumber === this.commandNumber &&
      this.position !== null &&
      this.position.index < this.lastIndex
    ) {
      if (!this.element.isConnected) break;
      this.show({ ...this.position, index: this.position.index + 1 }, true);
      const { recording, index } = this.position;
      const { isMinor } = captionOf(recording.steps[index] as MemberStep, recording.member);
      const restMs = isMinor || index === this.lastIndex ? minorStepMs : stepMs;
      // oxlint-disable-next-line no-await-in-loop -- the steps are shown one after another
      await new Promise((resolve) => setTimeout(resolve, restMs / speed));
    }
    if (commandNumber === this.commandNumber) this.setPlaying(false);
  }

  private get lastIndex(): number {
    const last = (this.position?.recording.steps.length ?? 1) - 1;
    return this.parents.length > 0 ? last : Math.min(last, this.limit);
  }

  /** Ends playback, and returns the number of the command that begins now. */
  private stop(): number {
    this.setPlaying(false);
    return ++this.commandNumber;
  }

  private setPlaying(isPlaying: boolean): void {
    this.isPlaying = isPlaying;
    this.go.textContent = isPlaying ? t`Pause` : t`Play`;
  }

  private togglePlayback(): void {
    if (this.isPlaying) return void this.stop();
    if (this.position?.index === this.lastIndex) this.restAt(0);
    void this.play();
  }

  private restAt(index: number): void {
    const { position } = this;
    if (position === null) return;
    this.stop();
    const next = Math.max(0, Math.min(this.lastIndex, index));
    this.show({ ...position, index: next }, Math.abs(next - position.index) === 1);
  }

  private stepBy(steps: number): void {
    const { position } = this;
    if (position === null) return;
    const { request, recording, index } = position;
    if (steps > 0 && index === recording.steps.length - 1 && recording.isTruncated && !this.isInLesson)
      void this.load(recordingFrom(request.spec, recording.member, this.step(position).atNs), () => 0);
    else this.restAt(index + steps);
  }

  private onKey(event: KeyboardEvent): void {
    const isField = event.target instanceof HTMLInputElement || event.target instanceof HTMLSelectElement;
    // A run's page has shortcuts of its own, which would act on the hidden timeline.
    if (!event.key.startsWith('Page')) event.stopPropagation();
    if (isField || event.altKey || event.ctrlKey || event.metaKey) return;
    if (event.key === 'ArrowLeft' || event.key === 'ArrowRight')
      this.stepBy(event.key === 'ArrowLeft' ? -1 : 1);
    else if (event.key === ' ' && event.target === this.picture.element) this.togglePlayback();
    else return;
    event.preventDefault();
  }

  private step({ recording, index }: ViewPosition): MemberStep {
    return recording.steps[index] as MemberStep;
  }

  private show(position: ViewPosition, isAnimated: boolean): void {
    this.position = position;
    const { recording, index } = position;
    const step = this.step(position);
    const { title, detail, parts } = captionOf(step, recording.member);
    const { memory } = step.state;
    const isFork = this.parents.length > 0;
    const emphasis = isFork ? undefined : this.emphasisAt?.(index);
    const role = memory === null ? t`down` : translated(plainName(memory.role));
    replaceChildren(
      this.title,
      h('span', { class: 'member-name' }, `n${recording.member} \u00b7 ${role}`),
      emphasis?.headline ?? title,
    );
    const explanation =
      recording.steps.length === 1
        ? t`Nothing happens next. Send the member a request, or cut its power.`
        : detail;
    this.detail.textContent = this.isInLesson && !isFork ? '' : explanation;
    this.picture.show(step, (recording.steps[index - 1] ?? step).state, parts, isAnimated, emphasis);
    this.slider.max = String(this.lastIndex);
    this.slider.value = String(index);
    this.slider.setAttribute('aria-valuetext', title);
    this.clock.textContent = formatVirtualTime(step.atNs);
    // A disabled button would lose the keyboard focus.
    this.cut.setAttribute('aria-disabled', String(memory === null));
    this.undo.hidden = !isFork;
    this.element.dataset['step'] = step.change.kind;
    this.onMove(position);
  }

  // --- Forks

  /**
   * Records `request` and shows the step that `find` chooses. Returns false if that fails or is cancelled.
   */
  private async load(
    request: RecordRequest,
    find: (steps: readonly MemberStep[]) => number,
    parent: ViewPosition | null = null,
  ): Promise<boolean> {
    const commandNumber = this.stop();
    this.element.ariaBusy = 'true';
    try {
      const recorded = await record(request);
      if (commandNumber !== this.commandNumber) return false;
      if (parent !== null) this.parents.push(parent);
      const position = { ...recorded, index: Math.max(0, find(recorded.recording.steps)) };
      this.show(position, parent !== null);
      for (const [at, each] of this.tools.querySelectorAll('.member-choice').entries())
        each.setAttribute('aria-pressed', String(at + 1 === recorded.recording.member));
      return true;
    } catch (error) {
      if (commandNumber === this.commandNumber) this.showError(error);
      return false;
    } finally {
      this.element.ariaBusy = null;
    }
  }

  /** Shows a fork from its first step of the given kind, and then plays the rest of it. */
  private async fork(parent: ViewPosition, request: RecordRequest, kind: 'crash' | 'request'): Promise<void> {
    // A power loss at a request's step comes just before the member sees that request.
    const first = kind === 'crash' ? parent.index : parent.index + 1;
    const find = (steps: readonly MemberStep[]): number => {
      const found = steps.findIndex(({ change }, at) => at >= first && change.kind === kind);
      return found < 0 ? Math.min(parent.index, steps.length - 1) : found;
    };
    if (!(await this.load(request, find, parent)) || prefersReducedMotion()) return;
    const { commandNumber } = this;
    setTimeout(() => commandNumber === this.commandNumber && void this.play(), stepMs);
  }

  private async cutPower(): Promise<void> {
    const { position } = this;
    if (position === null || this.step(position).state.memory === null) return;
    await this.fork(
      position,
      withPowerLoss(position, position.index, this.mode.value as PowerLossMode),
      'crash',
    );
  }

  private send(kind: 'put' | 'get' | 'delete' | 'compact' | 'defragment'): void {
    const { position } = this;
    if (position === null) return;
    const key = this.key.value || 'x';
    const revision = this.step(position).state.memory?.revision ?? 1;
    const calls: Readonly<Record<typeof kind, ClientCall>> = {
      put: { kind: 'put', key, value: `v${revision + 1}` },
      get: { kind: 'get', key },
      delete: { kind: 'delete', key },
      compact: { kind: 'compact', revision },
      defragment: { kind: 'defragment' },
    };
    void this.fork(position, withRequest(position, position.index, calls[kind]), 'request');
  }

  private undoFork(): void {
    const parent = this.parents.pop();
    if (parent === undefined) return;
    this.stop();
    this.show(parent, false);
    if (!this.isInLesson) this.drawTools(parent);
    this.cut.focus();
  }

  /** Shows another member of the same run, at the same time. */
  private choose(member: number): void {
    const { position } = this;
    if (position === null) return;
    const { atNs } = this.step(position);
    void this.load({ ...position.request, member }, (steps) =>
      steps.findLastIndex((step) => step.atNs <= atNs),
    );
  }

  private drawTools({ recording }: ViewPosition): void {
    const members = Array.from({ length: recording.members }, (_, at) =>
      h(
        'button',
        {
          type: 'button',
          class: 'plain member-choice',
          'aria-pressed': String(at + 1 === recording.member),
          onclick: () => this.choose(at + 1),
        },
        `n${at + 1}`,
      ),
    );
    const requests = (['put', 'get', 'delete', 'compact', 'defragment'] as const).map((kind) =>
      h('button', { type: 'button', class: 'plain', onclick: () => this.send(kind) }, kind),
    );
    replaceChildren(
      this.tools,
      h('div', { role: 'group', 'aria-label': t`Member` }, ...members),
      recording.clients === 0
        ? null
        : h(
            'div',
            { role: 'group', 'aria-label': t`Requests` },
            h('label', {}, h('span', {}, t`Key`), this.key),
            ...requests,
          ),
    );
  }
}
