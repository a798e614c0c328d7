/** Keyboard shortcuts, and navigation between events. */
import { Kind } from '../../sim/trace/kinds.ts';
import { windowAround, zoomWindow } from '../drawing/frame.ts';
import type { Session } from '../drawing/session.ts';
import type { StagePosition } from '../drawing/stage_position.ts';
import { otherEnd } from '../model/messages.ts';
import { carriedOperations, originOf } from '../model/operation_path.ts';
import type { RareSort } from '../model/rare.ts';
import { translatable } from '../model/text.ts';
import { lowerBound } from '../model/trace.ts';
import { nextLanes } from '../panels/lane_choice.ts';
import { machinesInOrder } from '../model/lanes.ts';
import { showViolation } from '../panels/violation_panel.ts';
import { readStored, writeStored } from '../model/storage.ts';

/** A keyboard shortcut. The help dialog is generated from the same table. */
interface Command {
  readonly keys: readonly string[];
  readonly shown: string;
  readonly description: string;
  readonly run: (context: CommandContext) => void;
}

interface CommandContext {
  readonly session: Session;
  readonly go: (event: number) => void;
  readonly timeline: { readonly height: number; scrollBy(pixels: number): void };
  readonly position: StagePosition;
  readonly toggleTheme: () => void;
  readonly help: () => void;
  readonly open: () => void;
  readonly table: () => void;
  readonly debug: () => void;
  readonly stage: () => void;
  readonly compare: () => void;
  readonly exporting: () => void;
  readonly copyLink: () => void;
  /** Actions that change a live run or fork a recorded one. */
  readonly controls: {
    actHere(): void;
    openCallForm(): void;
    openForks(): void;
  };
  /** Pause or resume a live run, and advance it by one event. They do nothing in a recorded run. */
  readonly toggleLive: () => void;
  readonly stepLive: () => void;
  readonly search: { focus(): void; step(direction: 1 | -1): void };
  readonly inspector: {
    /** Moves the focus to the inspector. */
    enter(): void;
    /**
     * Moves the focus from the inspector back to the element that had it before. Returns false if the focus
     * was not in the inspector.
     */
    leave(): boolean;
  };
  readonly transport: { toggle(): void };
}

function command(keys: string, shown: string, description: string, run: Command['run']): Command {
  return { keys: keys.split(' '), shown, description, run };
}

export const commands: readonly Command[] = [
  command('ArrowRight', '\u2192', translatable('next event of the same lane'), (context) =>
    step(context, eventOnLane, 1),
  ),
  command('ArrowLeft', '\u2190', translatable('previous event on the same lane'), (context) =>
    step(context, eventOnLane, -1),
  ),
  command('ArrowDown', '\u2193', translatable('nearest event of the lane below'), (context) =>
    step(context, eventOnOtherLane, 1),
  ),
  command('ArrowUp', '\u2191', translatable('nearest event of the lane above'), (context) =>
    step(context, eventOnOtherLane, -1),
  ),
  command('Enter', 'Enter', translatable('focus the inspector; Esc returns'), ({ inspector }) =>
    inspector.enter(),
  ),
  command('Space', 'Space', translatable('play, or pause'), ({ session, toggleLive, transport }) =>
    session.live ? toggleLive() : transport.toggle(),
  ),
  command('.', '.', translatable('next event, on any lane'), (context) => step(context, adjacentEvent, 1)),
  command(',', ',', translatable('previous event, on any lane'), (context) =>
    step(context, adjacentEvent, -1),
  ),
  command('Shift+ArrowRight', 'Shift \u2192', translatable('move right'), ({ session }) =>
    pan(session, 0.15),
  ),
  command('Shift+ArrowLeft', 'Shift \u2190', translatable('move left'), ({ session }) => pan(session, -0.15)),
  command(
    'Shift+ArrowDown PageDown',
    'Shift \u2193',
    translatable('scroll the lanes down (also Page Down)'),
    (context) => scroll(context, 1),
  ),
  command(
    'Shift+ArrowUp PageUp',
    'Shift \u2191',
    translatable('scroll the lanes up (also Page Up)'),
    (context) => scroll(context, -1),
  ),
  command('+ =', '+', translatable('zoom in'), ({ session }) => zoom(session, 1.6)),
  command('- _', '\u2212', translatable('zoom out'), ({ session }) => zoom(session, 1 / 1.6)),
  command('z Z', 'Z', translatable('zoom to the selected message, sync or operation'), ({ session }) =>
    zoomToSelection(session),
  ),
  command('0 Home', '0', translatable('the whole run'), ({ session }) =>
    session.show({ startNs: 0, endNs: session.model.durationNs }),
  ),
  command('m M', 'M', translatable('other end of a message, sync or operation'), ({ session, go }) => {
    const { trace, messages, effects } = session.model;
    if (session.selected >= 0) goIfAny(go, otherEnd(trace, messages, effects, session.selected));
  }),
  command('[', '[', translatable('what caused it'), ({ session: { model, selected }, go }) => {
    if (selected >= 0) goIfAny(go, originOf(model, selected, carriedOperations(model, selected)));
  }),
  command(']', ']', translatable('what it caused'), ({ session, go }) => {
    if (session.selected >= 0) goIfAny(go, session.model.effects.of(session.selected)[0] ?? -1);
  }),
  command('e', 'E', translatable('next election (Shift: previous)'), (context) =>
    rare(context, ['campaign', 'leader'], 1),
  ),
  command('E', '', '', (context) => rare(context, ['campaign', 'leader'], -1)),
  command('f', 'F', translatable('next fault (Shift: previous)'), (context) =>
    rare(context, ['fault', 'crash', 'diskFault'], 1),
  ),
  command('F', '', '', (context) => rare(context, ['fault', 'crash', 'diskFault'], -1)),
  command('v', 'V', translatable('next violation (Shift: previous)'), ({ session }) => violation(session, 1)),
  command('V', '', '', ({ session }) => violation(session, -1)),
  command('/', '/', translatable('search'), ({ search }) => search.focus()),
  command('n', 'N', translatable('next search hit (Shift: previous)'), ({ search }) => search.step(1)),
  command('N', '', '', ({ search }) => search.step(-1)),
  command(
    's S',
    'S',
    translatable('switch between the lanes and the stage (a slow-motion animation)'),
    (context) => context.stage(),
  ),
  command('b B', 'B', translatable('table of events'), (context) => context.table()),
  command('q Q', 'Q', translatable('debugger, for a run of your own scenario'), (context) => context.debug()),
  command('d D', 'D', translatable('compare with another trace, or stop'), (context) => context.compare()),
  command('l L', 'L', translatable('copy a link to this view'), (context) => context.copyLink()),
  command(
    'c C',
    'C',
    translatable('causal cone: dim events unrelated to the selected one'),
    ({ session }) => {
      if (session.selected >= 0) session.showCone(session.cone === null ? Infinity : null);
    },
  ),
  command('i I', 'I', translatable('look inside a member: keys, watchers, leases'), ({ session }) => {
    if (session.selected >= 0) session.showInside(!session.insideShown);
  }),
  command('Escape', 'Esc', translatable('clear the selection'), ({ session, inspector }) => {
    if (!inspector.leave()) session.select(-1);
  }),
  command('x X', 'X', translatable('save a picture, the trace, a page'), (context) => context.exporting()),
  command('k K', 'K', translatable('lower lanes: by client, by key, watches'), ({ session }) => {
    session.showLanes(nextLanes(session));
  }),
  command('t T', 'T', translatable('light or dark'), (context) => context.toggleTheme()),
  command('a A', 'A', translatable('inject a fault at the moment shown'), ({ controls }) =>
    controls.actHere(),
  ),
  command('p P', 'P', translatable('send a put, get or watch at the moment shown'), ({ controls }) =>
    controls.openCallForm(),
  ),
  command('r R', 'R', translatable('runs and forks: show, compare, leave out, save'), ({ controls }) =>
    controls.openForks(),
  ),
  command('g G', 'G', translatable('pause or resume a live run'), (context) => context.toggleLive()),
  command('y Y', 'Y', translatable('advance a live run to the next event'), (context) => context.stepLive()),
  command('o O', 'O', translatable('open another trace'), (context) => context.open()),
  command('?', '?', translatable('this list'), (context) => context.help()),
];

function pan(session: Session, share: number): void {
  const { startNs, endNs } = session.window;
  const shift = (endNs - startNs) * share;
  session.show({ startNs: startNs + shift, endNs: endNs + shift });
}

function scroll({ timeline }: CommandContext, direction: 1 | -1): void {
  timeline.scrollBy(direction * Math.round(timeline.height * 0.6));
}

function zoom(session: Session, factor: number): void {
  const { window, model, selected } = session;
  const selectedNs = selected < 0 ? -1 : (model.trace.timesNs[selected] as number);
  const inside = selectedNs >= window.startNs && selectedNs <= window.endNs;
  const around = inside ? selectedNs : (window.startNs + window.endNs) / 2;
  session.show(zoomWindow(window, factor, around, model.durationNs));
}

const nearNsMin = 4_000_000;

/** Zooms to the selected message, sync or operation, with a margin of its own duration on each side. */
function zoomToSelection(session: Session): void {
  const { model, selected } = session;
  if (selected < 0) return;
  const { trace, messages, effects, durationNs } = model;
  const other = otherEnd(trace, messages, effects, selected);
  const ends = [selected, other < 0 ? selected : other].map((event) => trace.timesNs[event] as number);
  const [startNs, endNs] = [Math.min(...ends), Math.max(...ends)];
  session.show(windowAround(startNs, endNs, durationNs, Math.max(nearNsMin, 3 * (endNs - startNs))));
}

function goIfAny(go: (event: number) => void, event: number): void {
  if (event >= 0) go(event);
}

/** Returns the time that navigation starts from: the selected event's, or else the window's start. */
function here({ selected, window, model }: Session): number {
  return selected >= 0 ? (model.trace.timesNs[selected] as number) : window.startNs;
}

function step({ session, go }: CommandContext, find: typeof adjacentEvent, direction: 1 | -1): void {
  goIfAny(go, find(session, direction));
}

function rare(
  { session, go, position }: CommandContext,
  sorts: readonly RareSort[],
  direction: 1 | -1,
): void {
  const events = session.model.rare.get(-1);
  if (events === undefined) return;
  const all = sorts.flatMap((sort) => [...events[sort].refs]).toSorted((a, b) => a - b);
  const nowNs = here(session);
  const { selected, model } = session;
  const after = (event: number): boolean =>
    selected >= 0 ? event > selected : (model.trace.timesNs[event] as number) >= nowNs;
  const before = (event: number): boolean =>
    selected >= 0 ? event < selected : (model.trace.timesNs[event] as number) < nowNs;
  // The stage has a moment of its own, whatever is selected.
  const { atNs } = position;
  const isAhead = (event: number): boolean =>
    atNs === null
      ? (direction > 0 ? after : before)(event)
      : direction * ((model.trace.timesNs[event] as number) - atNs) > 0;
  if (atNs !== null) session.select(-1);
  goIfAny(go, (direction > 0 ? all.find(isAhead) : all.findLast(isAhead)) ?? -1);
}

function violation(session: Session, direction: 1 | -1): void {
  const { length } = session.model.info.verdict.violations;
  // If no violation is shown yet, "next" goes to the first and "previous" to the last.
  const next = session.violation < 0 && direction < 0 ? -1 : session.violation + direction;
  if (length > 0) showViolation(session, (next + length) % length);
}

/**
 * Runs commands for keys pressed anywhere but in fields and dialogs. Returns a function that stops listening.
 */
export function attachKeys(context: CommandContext): () => void {
  const listener = (event: KeyboardEvent): void => {
    if (event.ctrlKey || event.metaKey || event.altKey) return;
    if (event.target instanceof Element && isTaken(event.target, event.key)) return;
    // The user can turn off single-character shortcuts, which speech input can trigger by accident. Other
    // keys, such as the arrows, always work.
    if (event.key.length === 1 && !singleKeysOn()) return;
    const name = nameOf(event);
    const found = commands.find(({ keys }) => keys.includes(name));
    if (found === undefined) return;
    event.preventDefault();
    found.run(context);
  };
  addEventListener('keydown', listener);
  return () => removeEventListener('keydown', listener);
}

/** Returns a key's name in the command table. For character keys, `key` already reflects Shift. */
function nameOf({ key, shiftKey }: KeyboardEvent): string {
  if (key === ' ') return 'Space';
  return shiftKey && key.startsWith('Arrow') ? `Shift+${key}` : key;
}

/** Whether the focused element needs the key itself, for typing, activating a button or scrolling. */
function isTaken(target: Element, key: string): boolean {
  if (target.closest('input, textarea, select, dialog[open]') !== null) return true;
  if (target.closest('.debugger') !== null && (key.length > 1 || key === ' ')) return true;
  if (key === 'Enter' || key === ' ') {
    if (target.closest('button, a, summary') !== null) return true;
  }
  const scrolls = [' ', 'ArrowUp', 'ArrowDown', 'PageUp', 'PageDown'].includes(key);
  return scrolls && target.closest('.side, .table-scroller, .violation') !== null;
}

const storageKey = 'detcd-single-keys';

/** Whether single-character shortcuts are enabled. Users must be able to turn them off (WCAG 2.1.4). */
export function singleKeysOn(): boolean {
  return readStored(storageKey) !== 'off';
}

export function setSingleKeys(on: boolean): void {
  writeStored(storageKey, on ? 'on' : 'off');
}

type Direction = 1 | -1;
type Wanted = (event: number) => boolean;

/**
 * Returns the event after or before the selected one, skipping log lines, or -1. Without a selection, returns
 * the first event at or after the start of the time window.
 */
export function adjacentEvent(session: Session, direction: Direction): number {
  return nearestEvent(session, direction, () => true);
}

/** Like `adjacentEvent`, but stays on the selected event's lane. */
function eventOnLane(session: Session, direction: Direction): number {
  const { lanes } = session.model.trace;
  const lane = lanes[session.selected];
  return nearestEvent(session, direction, (event) => lanes[event] === lane);
}

/**
 * Returns the event closest in time to the selected one on the lane below (1) or above (-1). Lanes without
 * events are skipped.
 */
function eventOnOtherLane(session: Session, direction: Direction): number {
  const { selected, model } = session;
  const { lanes, timesNs } = model.trace;
  if (selected < 0) return adjacentEvent(session, direction);
  const order = [
    ...model.info.lanes.filter(({ kind }) => kind === 'world'),
    ...machinesInOrder(model.info.lanes),
    ...model.clients,
  ].map(({ id }) => id);
  let at = order.indexOf(lanes[selected] as number);
  for (at += direction; at >= 0 && at < order.length; at += direction) {
    const on: Wanted = (event) => lanes[event] === order[at];
    const [before, after] = [nearestEvent(session, -1, on), nearestEvent(session, 1, on)];
    if (before < 0 && after < 0) continue;
    if (before < 0 || after < 0) return Math.max(before, after);
    const nowNs = timesNs[selected] as number;
    return nowNs - (timesNs[before] as number) <= (timesNs[after] as number) - nowNs ? before : after;
  }
  return -1;
}

function nearestEvent({ selected, model, window }: Session, direction: Direction, wanted: Wanted): number {
  const { trace } = model;
  if (selected < 0) {
    const first = lowerBound(trace.timesNs, window.startNs);
    return first < trace.length ? first : -1;
  }
  for (let at = selected + direction; at >= 0 && at < trace.length; at += direction)
    if (trace.kinds[at] !== Kind.log && wanted(at)) return at;
  return -1;
}
