/** The parts that the debugger's panels share. All text of the run becomes text nodes, and never HTML. */
import type { SourceExcerpt } from '../../sim/trace/explanation.ts';
import { describeNames } from '../../sim/trace/fingerprint.ts';
import type { SourceLine } from '../../sim/trace/violation.ts';
import { type Child, h, replaceChildren } from '../drawing/dom.ts';
import type { ReplayClient } from '../model/replay_client.ts';
import type { RunModel } from '../model/run_model.ts';
import { reasonOf, t } from '../model/text.ts';

/** The point of the run that the panels show: just after a trace event. */
export interface Position {
  readonly event: number;
  /** The user's code that performed the event, innermost first. */
  readonly stack: readonly SourceExcerpt[];
  /** The frame to show first. */
  readonly source: SourceExcerpt | undefined;
}

/** The run that the panels show. */
export interface DebuggedRun {
  readonly model: RunModel;
  readonly replays: ReplayClient;
  /** Moves all panels, and the report or the timeline, to an event. */
  readonly go: (event: number) => void;
  /** Aborted when the user leaves the run. */
  readonly closed: AbortSignal;
}

/** A tab of the debugger. It is updated only while it is visible. */
export interface Panel {
  readonly element: HTMLElement;
  show(position: Position): void;
}

/** A user who holds an arrow key must not start a replay for each event. */
const settleMs = 200;

/** An element that shows the progress of a replay, and then its result. A new replay cancels the last one. */
export class ReplayOutlet<Result> {
  readonly element = h('div', { class: 'debug-outlet', 'aria-live': 'polite' });
  private readonly closed: AbortSignal;
  private readonly results = new Map<string, Result>();
  private pending: { readonly key: string; readonly stop: AbortController } | null = null;
  private render: (result: Result) => readonly Child[] = () => [];

  constructor({ closed }: DebuggedRun) {
    this.closed = closed;
  }

  /** Shows content that needs no replay. */
  set(...content: readonly Child[]): void {
    this.pending?.stop.abort();
    this.pending = null;
    replaceChildren(this.element, ...content);
  }

  /** Shows the result of `replay`, which is not repeated for an equal `subject`. */
  load(
    subject: unknown,
    replay: (stop: AbortSignal) => Promise<Result>,
    render: (result: Result) => readonly Child[],
  ): void {
    const key = JSON.stringify(subject);
    const known = this.results.get(key);
    if (known !== undefined) return this.set(...render(known));
    this.render = render;
    if (key === this.pending?.key) return;
    const retry = textButton(t`Try again`, () => this.load(subject, replay, render));
    const cancel = textButton(t`Stop`, () => {
      this.set(h('p', { class: 'debug-note' }, t`Stopped.`, ' ', retry));
      retry.focus();
    });
    this.set(
      h('p', { class: 'debug-progress' }, h('span', { class: 'spinner' }), t`Replaying \u2026`, cancel),
    );
    this.pending = { key, stop: new AbortController() };
    const stop = AbortSignal.any([this.closed, this.pending.stop.signal]);
    new Promise((resolve) => setTimeout(resolve, settleMs))
      .then(() => replay(stop))
      .then((result) => {
        this.results.set(key, result);
        if (!stop.aborted) this.set(...this.render(result));
      })
      .catch((error: unknown) => {
        if (!stop.aborted) this.set(h('p', { class: 'debug-error' }, reasonOf(error), ' ', retry));
      });
  }
}

export function textButton(text: string, onclick: () => void): HTMLButtonElement {
  return h('button', { type: 'button', class: 'plain', onclick }, text);
}

export function note(text: string): HTMLElement {
  return h('p', { class: 'debug-note' }, text);
}

/** Shows the command that does what this viewer cannot, and how to get a viewer that can. */
export function commandNote(
  { replays }: DebuggedRun,
  purpose: string,
  name: string,
  args: readonly string[],
): HTMLElement {
  return h(
    'div',
    { class: 'debug-command' },
    h('p', {}, purpose),
    h('pre', {}, replays.command(name, ...args)),
    h('p', { class: 'quiet' }, replays.whyNot),
  );
}

/** Creates a drop-down list whose values are its texts. */
export function choice(label: string, texts: readonly string[], onchange: () => void): HTMLSelectElement {
  return h(
    'select',
    { 'aria-label': label, onchange },
    ...texts.map((text) => h('option', { value: text }, text)),
  );
}

/** Creates a field for code, a path or a filter. */
export function codeField(label: string): HTMLInputElement {
  return h('input', {
    type: 'text',
    'aria-label': label,
    placeholder: label,
    spellcheck: 'false',
    autocapitalize: 'off',
  });
}

/** Creates a row of controls. Enter in one of its fields calls `submit`. */
export function toolbar(submit: () => void, ...controls: readonly Child[]): HTMLElement {
  const onsubmit = (event: Event): void => {
    event.preventDefault();
    submit();
  };
  return h('form', { class: 'debug-tools', onsubmit }, ...controls);
}

/** Creates a region that scrolls, by keyboard too. */
export function scroller(label: string, ...content: readonly Child[]): HTMLElement {
  return h('div', { class: 'debug-scroller', role: 'group', 'aria-label': label, tabindex: 0 }, ...content);
}

/** Centres a row that is out of sight. `scrollIntoView` would move the whole page on a phone. */
export function reveal(container: HTMLElement, row: Element | null | undefined): void {
  if (row === null || row === undefined) return;
  const [outer, inner] = [container.getBoundingClientRect(), row.getBoundingClientRect()];
  if (inner.top < outer.top || inner.bottom > outer.bottom)
    container.scrollTop += inner.top - outer.top - outer.height / 3;
}

/** Warns that the tested code is no longer that of the recorded run. */
export function changeNote(changed: readonly string[] = []): HTMLElement | null {
  if (changed.length === 0) return null;
  return h(
    'p',
    { class: 'debug-note is-warning' },
    t`Changed since the run was recorded: ${describeNames(changed)}`,
  );
}

/** Creates the button for a frame of a stack. */
export function frameButton({ file, line, function: name }: SourceLine, onclick: () => void): HTMLElement {
  const text = `${file.replace(/.*\//, '')}:${line}`;
  return h(
    'button',
    { type: 'button', class: 'debug-frame', title: `${name ?? ''} ${file}:${line}`.trim(), onclick },
    h('code', {}, text),
  );
}
