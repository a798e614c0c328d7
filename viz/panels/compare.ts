/** Compares two runs on one time axis, and finds the first event at which they differ. */
import { arityOfKind, kindSchemas, textArguments } from '../../sim/trace/kinds.ts';
import { formatVirtualTime } from '../../sim/base/format_values.ts';
import type { Lane, LaneId } from '../../sim/base/lane.ts';
import { type Child, h } from '../drawing/dom.ts';
import { attachPointer, type Tooltip } from '../drawing/pointer.ts';
import { Session } from '../drawing/session.ts';
import type { Theme } from '../drawing/theme.ts';
import { Timeline } from '../drawing/timeline.ts';
import { describeTraceEvent } from '../model/describe_event.ts';
import { readRunFile } from '../model/read_run_file.ts';
import type { RunModel } from '../model/run_model.ts';
import { fetchTrace } from '../model/fetch_trace.ts';
import { reasonOf, t } from '../model/text.ts';
import type { ColumnTrace } from '../model/trace.ts';
import { Inspector } from './inspector.ts';

/** The containers for the parts of a comparison. */
interface ComparePlaces {
  /** The container above the timeline, for the banner that describes the first difference. */
  readonly top: HTMLElement;
  readonly lanes: HTMLElement;
  readonly side: HTMLElement;
}

/** Opens and closes a second run, from a file or from the URL's `cmp` parameter. */
export class CompareControl {
  private readonly session: Session;
  private readonly theme: Theme;
  private readonly tooltip: Tooltip;
  private readonly places: ComparePlaces;
  private readonly picker = h('input', {
    type: 'file',
    accept: '.detcd,.gz',
    hidden: true,
    'aria-label': t`Trace file to compare with`,
    class: 'compare-file',
  });
  private shown: Comparison | null = null;
  private shownUrl = '';

  constructor(session: Session, theme: Theme, tooltip: Tooltip, places: ComparePlaces) {
    this.session = session;
    this.theme = theme;
    this.tooltip = tooltip;
    this.places = places;
    places.top.append(this.picker);
    this.picker.addEventListener('change', () => {
      const [file] = this.picker.files ?? [];
      if (file !== undefined) void this.load(file.name, async () => new Uint8Array(await file.arrayBuffer()));
      this.picker.value = '';
    });
  }

  /** Opens the file picker, or closes the current comparison. */
  toggle(): void {
    if (this.shown === null) this.picker.click();
    else this.close();
  }

  get comparing(): boolean {
    return this.shown !== null;
  }

  /** Compares with a loaded run and returns its session. `name` labels that run. */
  with(model: RunModel, name?: string): Session {
    this.close();
    const comparison = compareRuns(this.session, model, this.theme, this.tooltip, () => this.close(), name);
    this.show(comparison);
    return comparison.session;
  }

  follow(url: string | null): void {
    if (url === null || url === this.shownUrl) return;
    this.shownUrl = url;
    void this.load(url, () => fetchTrace(url));
  }

  private async load(name: string, bytes: () => Promise<Uint8Array>): Promise<void> {
    this.close();
    const status = h('p', { class: 'difference', role: 'status' }, t`loading ${name}`);
    this.places.top.append(status);
    try {
      const model = await readRunFile(await bytes(), () => undefined);
      status.remove();
      this.show(compareRuns(this.session, model, this.theme, this.tooltip, () => this.close()));
    } catch (error) {
      const reason = reasonOf(error);
      status.setAttribute('role', 'alert');
      status.textContent = `${name}: ${reason}`;
    }
  }

  private show(comparison: Comparison): void {
    this.shown = comparison;
    this.places.top.append(comparison.banner);
    this.places.lanes.append(comparison.lanes);
    this.places.side.append(comparison.inspector);
    document.body.classList.add('comparing');
  }

  close(): void {
    const { shown } = this;
    this.shown = null;
    for (const element of Array.from(this.places.top.children)) if (element !== this.picker) element.remove();
    if (shown === null) return;
    shown.lanes.remove();
    shown.inspector.remove();
    document.body.classList.remove('comparing');
  }
}

interface Comparison {
  /** Describes the first difference, with a button that jumps to it. */
  readonly banner: HTMLElement;
  /** The second run's timeline. */
  readonly lanes: HTMLElement;
  readonly inspector: HTMLElement;
  /** The second run's session. */
  readonly session: Session;
}

const aroundNs = 60_000_000;

/** Builds the second run's timeline and inspector, and jumps to the first difference. */
function compareRuns(
  session: Session,
  other: RunModel,
  theme: Theme,
  tooltip: Tooltip,
  close: () => void,
  name = t`${other.info.scenario}, seed ${other.info.seed}`,
): Comparison {
  const second = new Session(other);
  const timeline = new Timeline(second, theme);
  attachPointer(timeline, second, tooltip);
  synchronize(session, second);
  const go = (event: number): void => {
    second.reveal(event);
    second.select(event);
  };
  const inspector = new Inspector(second, go, t`Inspector of the other run`);
  const { trace } = session.model;
  const at = firstDifference(trace, other.trace);
  const show = (): void => {
    const event = Math.min(at, trace.length - 1, other.trace.length - 1);
    const atNs = trace.timesNs[event] as number;
    session.show({ startNs: atNs - aroundNs, endNs: atNs + aroundNs });
    if (at < other.trace.length) second.select(at);
    if (at < trace.length) session.select(at);
  };
  const banner = h(
    'section',
    { class: 'difference', 'aria-label': t`Comparison` },
    h(
      'div',
      { class: 'difference-text', tabindex: 0, role: 'group', 'aria-label': t`Where the runs diverge` },
      ...describeDifference(session.model, other, at),
    ),
    h('button', { type: 'button', class: 'plain', onclick: show }, t`Show the first difference`),
    h(
      'button',
      { type: 'button', class: 'close', 'aria-label': t`Stop comparing (D)`, onclick: close },
      '\u00d7',
    ),
  );
  const lanes = h('div', { class: 'second-run' }, h('h2', { class: 'second-name' }, name), timeline.element);
  timeline.request();
  show();
  return { banner, lanes, inspector: inspector.element, session: second };
}

/**
 * Keeps the time window, cursor and playhead of two sessions in sync. Each session clamps the window to the
 * length of its own run.
 */
function synchronize(a: Session, b: Session): void {
  let busy = false;
  const follow = (from: Session, to: Session): void =>
    from.onChange((change) => {
      if (busy || (change !== 'window' && change !== 'cursor' && change !== 'playhead')) return;
      busy = true;
      if (change === 'window') to.show(from.window);
      else if (change === 'playhead') to.play(from.playheadNs);
      else to.pointAt(from.cursorNs);
      busy = false;
    });
  follow(a, b);
  follow(b, a);
}

function describeDifference(a: RunModel, b: RunModel, at: number): Child[] {
  if (at === a.trace.length && at === b.trace.length)
    return [
      h('p', {}, h('strong', {}, t`The two runs are equal, `), t`all ${at.toLocaleString('en-US')} events.`),
    ];
  const describe = (model: RunModel, event: number): string =>
    event < 0 || event >= model.trace.length
      ? t`nothing more`
      : `${formatVirtualTime(model.trace.timesNs[event] as number)}: ${describeTraceEvent(model, event)}`;
  const lanes = laneDifferences(a.trace, b.trace, a.info.lanes).map(({ lane, a: mine, b: theirs }) => {
    const [model, event] = mine >= 0 ? [a, mine] : [b, theirs];
    return t`${lane.name} from ${formatVirtualTime(model.trace.timesNs[event] as number)}`;
  });
  return [
    h('p', {}, h('strong', {}, t`Equal up to event ${at.toLocaleString('en-US')}. `), t`Then`),
    h(
      'dl',
      { class: 'facts' },
      h('dt', {}, t`this run`),
      h('dd', {}, describe(a, at)),
      h('dt', {}, t`the other`),
      h('dd', {}, describe(b, at)),
      h('dt', {}, t`by lane`),
      h('dd', {}, lanes.join(', ')),
    ),
  ];
}

/**
 * Whether an event's argument is an index into the string table, by event kind and argument position. Such
 * indexes differ between traces, so the strings must be compared instead.
 */
const isText = kindSchemas.map((kind) => kind.args.map((name: string) => textArguments.has(name)));

/** Whether two events have the same kind, lane, time and arguments. Strings are compared by content. */
function sameEvent(a: ColumnTrace, i: number, b: ColumnTrace, j: number): boolean {
  const kind = a.kinds[i] as number;
  if (kind !== b.kinds[j] || a.lanes[i] !== b.lanes[j] || a.timesNs[i] !== b.timesNs[j]) return false;
  for (let position = 0; position < (arityOfKind[kind] as number); position++) {
    const same =
      isText[kind]?.[position] === true
        ? a.text(i, position) === b.text(j, position)
        : a.arg(i, position) === b.arg(j, position);
    if (!same) return false;
  }
  return true;
}

/**
 * Returns the index of the first event at which two traces differ. If one trace is a prefix of the other,
 * returns the shorter length.
 */
export function firstDifference(a: ColumnTrace, b: ColumnTrace): number {
  const end = Math.min(a.length, b.length);
  for (let i = 0; i < end; i++) if (a.causes[i] !== b.causes[i] || !sameEvent(a, i, b, i)) return i;
  return end;
}

/** The first differing event of a lane in each run, or -1 if that run has no more events on the lane. */
interface LaneDifference {
  readonly lane: Lane;
  readonly a: number;
  readonly b: number;
}

/** Returns the lanes whose events differ between the two runs, in lane order. */
export function laneDifferences(
  a: ColumnTrace,
  b: ColumnTrace,
  lanes: readonly Lane[],
): readonly LaneDifference[] {
  const found: LaneDifference[] = [];
  for (const lane of lanes) {
    let i = nextOn(a, lane.id, 0);
    let j = nextOn(b, lane.id, 0);
    while (i >= 0 && j >= 0 && sameEvent(a, i, b, j)) {
      i = nextOn(a, lane.id, i + 1);
      j = nextOn(b, lane.id, j + 1);
    }
    if (i >= 0 || j >= 0) found.push({ lane, a: i, b: j });
  }
  return found;
}

function nextOn(trace: ColumnTrace, lane: LaneId, from: number): number {
  for (let i = from; i < trace.length; i++) if (trace.lanes[i] === lane) return i;
  return -1;
}
