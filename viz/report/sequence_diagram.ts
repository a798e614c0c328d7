/**
 * The report's sequence diagram, with the passing run in a column next to it.
 *
 * Each step is an HTML button, so that its text wraps, can be focused and is read aloud. The lifelines,
 * arrows and fault bands are an SVG layer behind the buttons, which is redrawn from their positions whenever
 * the layout changes. A row has one step, so its label may be wider than its arrow.
 */
import { scalePoint, select, type Selection } from 'd3';
import { formatShortDuration } from '../../sim/faults/fault.ts';
import type { Explanation, MessageFate, MessageStep, Step } from '../../sim/trace/explanation.ts';
import { type Child, h, localPoints, svg } from '../drawing/dom.ts';
import { t } from '../model/text.ts';
import {
  columnsOf,
  describeFate,
  describeFaultDuration,
  describePlace,
  formatStepTime,
  shortLabel,
} from './describe_step.ts';
import { isCompared, type ReportRow, reportRows } from './rows.ts';

/** A step of the failing run, with the pixels that its button occupies in the SVG layer. */
interface PlacedStep {
  readonly step: Step;
  readonly top: number;
  readonly bottom: number;
}

interface Shape {
  readonly kind: string;
  readonly path: string;
}

/** Shows the steps of an explanation, and lets the user select one by pointer or arrow keys. */
export class SequenceDiagram {
  readonly element: HTMLElement;
  private readonly explanation: Explanation;
  private readonly rows: readonly ReportRow[];
  private readonly buttons = new Map<Step, HTMLElement>();
  private readonly heads: HTMLElement;
  private readonly body: HTMLElement;
  private readonly layer: Selection<SVGElement, unknown, null, undefined>;
  private readonly onSelect: (step: Step, row: HTMLElement) => void;

  /**
   * `states` describes each column's machine at the time of the violation, or is empty. `onSelect` is called
   * when the user selects a step, with the row that holds it.
   */
  constructor(
    explanation: Explanation,
    states: readonly string[],
    onSelect: (step: Step, row: HTMLElement) => void,
  ) {
    this.explanation = explanation;
    this.onSelect = onSelect;
    this.rows = reportRows(explanation);
    const layer = svg('svg', { class: 'sequence-layer', 'aria-hidden': 'true' });
    this.layer = select(layer);
    this.heads = h(
      'div',
      { class: 'sequence-columns' },
      ...explanation.columns.map(({ name, lanes }) =>
        h(
          'span',
          { title: name },
          h('b', {}, name, lanes.length > 1 ? h('small', {}, ` \u00d7${lanes.length}`) : null),
        ),
      ),
    );
    const list = h(
      'ol',
      { style: `--rows: ${this.rows.length}`, onkeydown: (event) => this.onKey(event as KeyboardEvent) },
      ...this.rows.flatMap((row) => [
        row.failing?.kind === 'violation' ? this.stateRow(states) : null,
        this.row(row),
      ]),
    );
    this.body = h('div', { class: 'sequence-body' }, layer, list);
    this.element = h(
      'section',
      {
        class: `sequence ${isCompared(explanation) ? 'compared' : ''}`,
        'aria-label': t`Steps that lead to the failure`,
      },
      h(
        'div',
        { class: 'sequence-head' },
        this.heads,
        isCompared(explanation)
          ? h(
              'p',
              { class: 'passing-head' },
              explanation.faults.length > 1
                ? t`Without fault ${(explanation.passing?.withoutFault ?? 0) + 1}`
                : t`Without the fault`,
            )
          : null,
      ),
      this.body,
    );
    const observer = new ResizeObserver(() => this.draw());
    for (const each of [this.body, this.heads]) observer.observe(each);
  }

  /** Marks a step as selected, and makes it the diagram's only tab stop. */
  mark(selected: Step): void {
    for (const [step, button] of this.buttons) {
      button.ariaCurrent = String(step === selected);
      button.tabIndex = step === selected ? 0 : -1;
    }
  }

  /**
   * Marks a step of the failing run, dims the later rows, and scrolls to it without moving the page. Without
   * a step, it shows them all alike.
   */
  advanceTo(current: Step | undefined): void {
    const [first] = this.explanation.steps;
    if (first !== undefined) this.mark(current ?? first);
    const button = current && this.buttons.get(current);
    let isToCome = false;
    for (const row of this.body.querySelectorAll('li')) {
      row.classList.toggle('is-to-come', isToCome);
      isToCome ||= row === button?.parentElement;
    }
    if (button === undefined) {
      for (const each of this.buttons.values()) each.ariaCurrent = null;
      return;
    }
    const { offsetTop, offsetHeight } = button.parentElement as HTMLElement;
    const { scrollTop, clientHeight } = this.element;
    // The sticky heading covers as much of the viewport as it has pushed the rows down.
    const lowest = this.body.offsetTop + offsetTop + offsetHeight - clientHeight;
    this.element.scrollTop = Math.min(offsetTop, Math.max(lowest, scrollTop));
  }

  /** Selects and focuses a step, as if the user had clicked it. */
  choose(step: Step): void {
    const button = this.buttons.get(step);
    if (button === undefined) return;
    this.mark(step);
    this.onSelect(step, button.parentElement as HTMLElement);
    button.focus();
  }

  private onKey(event: KeyboardEvent): void {
    const at = this.rows.findIndex((row) =>
      [row.failing, row.passing].some((step) => step && this.buttons.get(step) === event.target),
    );
    const row = this.rows[at];
    if (row === undefined || event.altKey || event.ctrlKey || event.metaKey) return;
    const side =
      row.failing !== undefined && this.buttons.get(row.failing) === event.target ? 'failing' : 'passing';
    const steps = (rows: readonly ReportRow[]): Step[] => rows.flatMap((each) => each[side] ?? []);
    const nearest = (other: typeof side): Step | undefined =>
      [...this.rows.slice(at), ...this.rows.slice(0, at).toReversed()].find(
        (each) => each[other] !== undefined,
      )?.[other];
    const targets: Readonly<Record<string, Step | undefined>> = {
      ArrowDown: steps(this.rows.slice(at + 1))[0],
      ArrowUp: steps(this.rows.slice(0, at)).at(-1),
      ArrowLeft: nearest('failing'),
      ArrowRight: nearest('passing'),
      Home: steps(this.rows)[0],
      End: steps(this.rows).at(-1),
    };
    const target = targets[event.key];
    if (target === undefined) return;
    event.preventDefault();
    this.choose(target);
  }

  // --- The rows

  private row({ failing, passing, isSame, isFirstDifference }: ReportRow): HTMLElement {
    const isVerdict = failing?.kind === 'violation' && passing === undefined && isCompared(this.explanation);
    return h(
      'li',
      { class: `${isSame ? 'same' : ''} ${isFirstDifference ? 'first-difference' : ''}` },
      failing === undefined
        ? null
        : this.button(failing, 'failing', h('time', {}, formatStepTime(failing.atNs)), this.label(failing)),
      isFirstDifference ? h('span', { class: 'difference-mark' }, t`first difference`) : null,
      passing === undefined ? null : this.button(passing, 'passing', ...this.passingLabel(passing, isSame)),
      isVerdict ? h('p', { class: 'passing-verdict' }, t`\u2713 passes`) : null,
    );
  }

  private stateRow(states: readonly string[]): HTMLElement | null {
    if (states.every((state) => state === '')) return null;
    const cells = this.explanation.columns.map(({ name }, at) =>
      h(
        'span',
        {},
        states[at] === '' ? null : h('span', {}, h('span', { class: 'unseen' }, `${name}: `), states[at]),
      ),
    );
    return h('li', { class: 'states' }, h('p', { class: 'sequence-states' }, ...cells));
  }

  private button(step: Step, run: string, ...children: readonly Child[]): HTMLElement {
    const kinds = `step ${run} is-${step.kind} ${step.isEvidence === true ? 'is-evidence' : ''} ${columnsOf(step).length === 0 ? 'is-global' : ''}`;
    const button = h(
      'button',
      { type: 'button', class: kinds, onclick: () => this.choose(step) },
      ...children,
    );
    this.buttons.set(step, button);
    return button;
  }

  private label(step: Step): HTMLElement {
    const tags: Partial<Record<Step['kind'], string>> = { log: t`log`, file: t`disk`, violation: '\u2717' };
    const isNumbered = this.explanation.faults.length > 1;
    const tag =
      step.kind === 'fault' ? (isNumbered ? t`fault ${step.fault + 1}` : t`fault`) : tags[step.kind];
    return h(
      'span',
      { class: 'step-label' },
      h('span', { class: 'step-place unseen' }, `${describePlace(this.explanation, step)} `),
      tag === undefined ? null : h('span', { class: 'step-tag' }, `${tag} `),
      ...textOf(step),
    );
  }

  private passingLabel(step: Step, isSame: boolean): Child[] {
    const run = h('span', { class: 'passing-name' }, t`passing run`, ' ');
    if (isSame) return [run, t`same`];
    const place = h('span', { class: 'step-place' }, `${describePlace(this.explanation, step)} `);
    return [h('span', { class: 'step-label' }, run, place, ...textOf(step))];
  }

  // --- The SVG layer

  private draw(): void {
    const boxOf = (element: Element): DOMRect => {
      const [{ left, top, right, bottom }, local] = [element.getBoundingClientRect(), localPoints(this.body)];
      const [start, end] = [local(left, top), local(right, bottom)];
      return new DOMRect(start.x, start.y, end.x - start.x, end.y - start.y);
    };
    const [origin, area] = [boxOf(this.body), boxOf(this.heads)];
    const { columns, steps } = this.explanation;
    const { left } = area;
    const scale = scalePoint(columns.keys(), [left, left + area.width]).padding(0.5);
    const xOf = (column: number): number => Math.round(scale(column) ?? left) + 0.5;
    const labels = steps.flatMap((step) => {
      const label = this.buttons.get(step)?.querySelector<HTMLElement>('.step-label');
      return label ? [{ step, label }] : [];
    });
    const lifelines = columns.map((_, column) => xOf(column) - left);
    for (const { step, label } of labels) placeLabel(step, label, lifelines, area.width);
    // The violation's row sticks to the bottom of the screen, but the bands end where it belongs.
    this.body.classList.add('is-measured');
    const placed = labels.map(({ step, label }): PlacedStep => {
      const { top, bottom } = boxOf(label);
      return { step, top, bottom };
    });
    this.body.classList.remove('is-measured');
    const shapes = [
      ...columns.map((_, column) => ({ kind: 'lifeline', path: `M${xOf(column)} 0V${origin.height}` })),
      ...placed.flatMap((each) => faultBands(each, placed, xOf, origin.height)),
      ...placed.flatMap(({ step, bottom }) => (step.kind === 'message' ? arrowsOf(step, xOf, bottom) : [])),
    ];
    this.layer
      .selectAll('path')
      .data(shapes)
      .join('path')
      .attr('class', ({ kind }) => kind)
      .attr('d', ({ path }) => path);
  }
}

/** A box that ends this close to a lifeline looks as if it belonged there. */
const nearPx = 40;

/**
 * Centres a label on its step's lifelines, as far as `width` allows. If the box of a local step then covers
 * or nearly reaches another lifeline, it also names its own.
 */
function placeLabel(step: Step, label: HTMLElement, lifelines: readonly number[], width: number): void {
  const xs = columnsOf(step).map((column) => lifelines[column] ?? 0);
  const middle = xs.length === 0 ? width / 2 : (Math.min(...xs) + Math.max(...xs)) / 2;
  const leftOf = (): number =>
    Math.max(0, Math.min(middle - label.offsetWidth / 2, width - label.offsetWidth - 1));
  if (step.kind !== 'message' && step.kind !== 'fault' && step.kind !== 'violation') {
    const place = label.querySelector('.step-place');
    place?.classList.add('unseen');
    const [start, end] = [leftOf() - nearPx, leftOf() + label.offsetWidth + nearPx];
    place?.classList.toggle('unseen', lifelines.filter((x) => x > start && x < end).length < 2);
  }
  label.style.left = `${leftOf()}px`;
}

/** Renders a step's label. A message's is followed by its response and by what the network did. */
function textOf(step: Step): Child[] {
  const text = h('bdi', { class: 'step-text' }, shortLabel(step.label));
  if (step.kind === 'fault')
    return [text, ' ', h('span', { class: 'step-duration' }, describeFaultDuration(step))];
  if (step.kind !== 'message') return [text];
  const note = (fate: MessageFate): Child =>
    fate.note === undefined
      ? null
      : h('span', { class: `step-fate ${fate.status}` }, ` \u2014 ${describeFate(fate)}`);
  const { reply } = step;
  const sent = note(step.fate) ?? slowNote(step);
  if (reply === undefined) return [text, sent];
  return [
    text,
    sent,
    h('span', { class: 'step-reply' }, ' \u21d2 ', h('bdi', {}, shortLabel(reply.label))),
    note(reply.fate),
  ];
}

const slowNs = 100_000_000;

/** Points out a long transit time, which a horizontal arrow would hide. */
function slowNote({ atNs, fate: { arrivedNs = atNs } }: MessageStep): Child {
  if (arrivedNs - atNs < slowNs) return null;
  return h(
    'span',
    { class: 'step-fate delayed' },
    ' \u2014 ',
    t`arrived after ${formatShortDuration(arrivedNs - atNs)}`,
  );
}

const bandWidth = 18;

/** Shades the lifelines that a fault affects, down to the last step before its repair. */
function faultBands(
  { step, top, bottom }: PlacedStep,
  placed: readonly PlacedStep[],
  xOf: (column: number) => number,
  height: number,
): Shape[] {
  if (step.kind !== 'fault' || step.endNs === undefined) return [];
  const { endNs } = step;
  const after = placed.find((each) => each.top > top && each.step.atNs >= endNs);
  const start = (top + bottom) / 2;
  const end = Math.max(bottom, after === undefined ? height : after.top - 3);
  return step.columns.map((column) => ({
    kind: 'fault-band',
    path: `M${xOf(column) - bandWidth / 2} ${start}h${bandWidth}V${end}h${-bandWidth}Z`,
  }));
}

/** Draws a message below its label, and its response below that. */
function arrowsOf(
  { from, to, fate, reply }: MessageStep,
  xOf: (column: number) => number,
  labelBottom: number,
): Shape[] {
  const y = Math.round(labelBottom) + 4.5;
  if (from === to)
    return [{ kind: `arrow ${fate.status}`, path: `M${xOf(from)} ${y}h24v7h-22m5 -4l-5 4l5 4` }];
  return [
    ...arrow(xOf(from), xOf(to), y, fate.status),
    ...(reply === undefined ? [] : arrow(xOf(to), xOf(from), y + 7, reply.fate.status, 'reply')),
  ];
}

/** Draws one arrow. A lost message ends in a cross, short of its receiver. */
function arrow(fromX: number, toX: number, y: number, status: MessageFate['status'], style = ''): Shape[] {
  const direction = Math.sign(toX - fromX);
  const endX =
    status === 'lost' ? toX - direction * Math.min(48, Math.abs(toX - fromX) / 3) : toX - direction;
  const size = style === '' ? 4 : 3;
  const tip =
    status === 'lost'
      ? `M${endX - 4} ${y - 4}l8 8m0 -8l-8 8`
      : `M${endX} ${y}l${-2 * size * direction} ${-size}v${2 * size}Z`;
  return [
    { kind: `arrow ${status} ${style}`, path: `M${fromX} ${y}H${endX}` },
    { kind: `tip ${status} ${style}`, path: tip },
    // The dot marks the sender of an arrow that crosses other lifelines.
    ...(style === '' ? [{ kind: `tail ${status}`, path: `M${fromX} ${y}h0` }] : []),
  ];
}
