/** What the keyboard does: one table of commands, which the help shows as well; and the ways from an event to its neighbours. */
import { Kind } from '../../sim/trace/kinds.ts';
import { windowAround, zoomWindow } from '../drawing/frame.ts';
import type { Session } from '../drawing/session.ts';
import { otherEnd } from '../model/messages.ts';
import type { RareSort } from '../model/rare.ts';
import { later } from '../model/text.ts';
import { lowerBound } from '../model/trace.ts';
import { nextLanes } from '../panels/lane_choice.ts';
import { showViolation } from '../panels/violation_panel.ts';

/** What the keyboard can do; the help lists exactly this table. */
interface Command {
  readonly keys: readonly string[];
  readonly shown: string;
  readonly words: string;
  readonly run: (context: CommandContext) => void;
}

interface CommandContext {
  readonly session: Session;
  readonly go: (event: number) => void;
  readonly toggleTheme: () => void;
  readonly help: () => void;
  readonly open: () => void;
  readonly table: () => void;
  readonly stage: () => void;
  readonly compare: () => void;
  readonly exporting: () => void;
  readonly copyLink: () => void;
  /** Changing the run: live, and by forks. */
  readonly controls: {
    actHere(): void;
    askClient(): void;
    openForks(): void;
    toggleLive(): boolean;
    step(): void;
  };
  readonly search: { focus(): void; step(direction: 1 | -1): void };
  readonly inspector: {
    /** Gives it the keyboard. */
    enter(): void;
    /** Gives the keyboard back to the lanes; false if it was not there. */
    leave(): boolean;
  };
  readonly transport: { toggle(): void };
}

function command(keys: string, shown: string, words: string, run: Command['run']): Command {
  return { keys: keys.split(' '), shown, words, run };
}

export const commands: readonly Command[] = [
  command('ArrowRight', '\u2192', later('next event of the same lane'), (context) =>
    step(context, eventOnLane, 1),
  ),
  command('ArrowLeft', '\u2190', later('event before on the same lane'), (context) =>
    step(context, eventOnLane, -1),
  ),
  command('ArrowDown', '\u2193', later('nearest event of the lane below'), (context) =>
    step(context, eventOnOtherLane, 1),
  ),
  command('ArrowUp', '\u2191', later('nearest event of the lane above'), (context) =>
    step(context, eventOnOtherLane, -1),
  ),
  command(
    'Enter',
    'Enter',
    later('inspect: to the panel that tells of it; Esc leads back'),
    ({ inspector }) => inspector.enter(),
  ),
  command('Space', 'Space', later('play, or pause'), ({ controls, transport }) => {
    if (!controls.toggleLive()) transport.toggle();
  }),
  command('.', '.', later('next event, on any lane'), (context) => step(context, eventBeside, 1)),
  command(',', ',', later('event before, on any lane'), (context) => step(context, eventBeside, -1)),
  command('Shift+ArrowRight', 'Shift \u2192', later('move right'), ({ session }) => pan(session, 0.15)),
  command('Shift+ArrowLeft', 'Shift \u2190', later('move left'), ({ session }) => pan(session, -0.15)),
  command('+ =', '+', later('zoom in'), ({ session }) => zoom(session, 1.6)),
  command('- _', '\u2212', later('zoom out'), ({ session }) => zoom(session, 1 / 1.6)),
  command('z Z', 'Z', later('near to the selected message, sync or operation'), ({ session }) =>
    comeNear(session),
  ),
  command('0 Home', '0', later('the whole run'), ({ session }) =>
    session.show({ startNs: 0, endNs: session.model.durationNs }),
  ),
  command('m M', 'M', later('other end of a message, sync or operation'), ({ session, go }) => {
    const { trace, messages, effects } = session.model;
    if (session.selected >= 0) goIfAny(go, otherEnd(trace, messages, effects, session.selected));
  }),
  command('[', '[', later('what caused it'), ({ session, go }) => {
    if (session.selected >= 0) goIfAny(go, session.model.trace.causes[session.selected] as number);
  }),
  command(']', ']', later('what it caused'), ({ session, go }) => {
    if (session.selected >= 0) goIfAny(go, session.model.effects.of(session.selected)[0] ?? -1);
  }),
  command('e', 'E', later('next election (with Shift: the one before)'), (context) =>
    rare(context, ['campaign', 'leader'], 1),
  ),
  command('E', '', '', (context) => rare(context, ['campaign', 'leader'], -1)),
  command('f', 'F', later('next fault (with Shift: the one before)'), (context) =>
    rare(context, ['fault', 'crash', 'diskFault'], 1),
  ),
  command('F', '', '', (context) => rare(context, ['fault', 'crash', 'diskFault'], -1)),
  command('v', 'V', later('next violation (with Shift: the one before)'), ({ session }) =>
    violation(session, 1),
  ),
  command('V', '', '', ({ session }) => violation(session, -1)),
  command('/', '/', later('search'), ({ search }) => search.focus()),
  command('n', 'N', later('next search hit (with Shift: the one before)'), ({ search }) => search.step(1)),
  command('N', '', '', ({ search }) => search.step(-1)),
  command('s S', 'S', later('the stage: machines in a ring, in slow motion; or the lanes again'), (context) =>
    context.stage(),
  ),
  command('b B', 'B', later('table of events'), (context) => context.table()),
  command('d D', 'D', later('compare with another trace, or stop'), (context) => context.compare()),
  command('l L', 'L', later('copy a link to this view'), (context) => context.copyLink()),
  command(
    'c C',
    'C',
    later('causal cone: dim what the event neither follows from nor leads to'),
    ({ session }) => {
      if (session.selected >= 0) session.showCone(session.cone === null ? Infinity : null);
    },
  ),
  command('i I', 'I', later('look inside a member: keys, watchers, leases'), ({ session }) => {
    if (session.selected >= 0) session.showInside(!session.insideShown);
  }),
  command('Escape', 'Esc', later('back to the run as a whole'), ({ session, inspector }) => {
    if (!inspector.leave()) session.select(-1);
  }),
  command('x X', 'X', later('save a picture, the trace, a page'), (context) => context.exporting()),
  command('k K', 'K', later('below the members: by client, by key, watches'), ({ session }) => {
    session.showLanes(nextLanes(session));
  }),
  command('t T', 'T', later('light or dark'), (context) => context.toggleTheme()),
  command(
    'a A',
    'A',
    later('act: do something to the cluster: now if it is live, else as a fork'),
    ({ controls }) => controls.actHere(),
  ),
  command(
    'p P',
    'P',
    later('put, get, watch: ask a client, now if the run is live, else as a fork'),
    ({ controls }) => controls.askClient(),
  ),
  command('r R', 'R', later('runs and forks: show, compare, leave out, save'), ({ controls }) =>
    controls.openForks(),
  ),
  command('g G', 'G', later('a live run goes on, or rests'), ({ controls }) => void controls.toggleLive()),
  command('y Y', 'Y', later('a live run goes on until something happens'), ({ controls }) => controls.step()),
  command('o O', 'O', later('open another trace'), (context) => context.open()),
  command('?', '?', later('this list'), (context) => context.help()),
];

function pan(session: Session, share: number): void {
  const { startNs, endNs } = session.window;
  const shift = (endNs - startNs) * share;
  session.show({ startNs: startNs + shift, endNs: endNs + shift });
}

function zoom(session: Session, factor: number): void {
  const { window, model, selected } = session;
  const selectedNs = selected < 0 ? -1 : (model.trace.timesNs[selected] as number);
  const inside = selectedNs >= window.startNs && selectedNs <= window.endNs;
  const around = inside ? selectedNs : (window.startNs + window.endNs) / 2;
  session.show(zoomWindow(window, factor, around, model.durationNs));
}

const nearNsMin = 4_000_000;

/** Both ends of what is selected, with as much again on both sides. */
function comeNear(session: Session): void {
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

/** The moment from which "next" counts: the selection's, else the window's start. */
function here({ selected, window, model }: Session): number {
  return selected >= 0 ? (model.trace.timesNs[selected] as number) : window.startNs;
}

function step({ session, go }: CommandContext, find: typeof eventBeside, direction: 1 | -1): void {
  goIfAny(go, find(session, direction));
}

function rare({ session, go }: CommandContext, sorts: readonly RareSort[], direction: 1 | -1): void {
  const events = session.model.rare.get(-1);
  if (events === undefined) return;
  const all = sorts.flatMap((sort) => [...events[sort].refs]).toSorted((a, b) => a - b);
  const nowNs = here(session);
  const { selected, model } = session;
  const after = (event: number): boolean =>
    selected >= 0 ? event > selected : (model.trace.timesNs[event] as number) >= nowNs;
  const before = (event: number): boolean =>
    selected >= 0 ? event < selected : (model.trace.timesNs[event] as number) < nowNs;
  goIfAny(go, (direction > 0 ? all.find(after) : all.findLast(before)) ?? -1);
}

function violation(session: Session, direction: 1 | -1): void {
  const { length } = session.model.info.verdict.violations;
  // Before the first one is shown, both ways lead to an end.
  const next = session.violation < 0 && direction < 0 ? -1 : session.violation + direction;
  if (length > 0) showViolation(session, (next + length) % length);
}

/** Runs commands for keys pressed anywhere but in fields and dialogs. Returns a function that stops listening. */
export function attachKeys(context: CommandContext): () => void {
  const listener = (event: KeyboardEvent): void => {
    if (event.ctrlKey || event.metaKey || event.altKey) return;
    if (event.target instanceof Element && isTaken(event.target, event.key)) return;
    // Arrows, Home, Enter and Escape stay: nobody says them by accident.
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

/** As the table of commands calls a key; Shift is a part of signs and letters already. */
function nameOf({ key, shiftKey }: KeyboardEvent): string {
  if (key === ' ') return 'Space';
  return shiftKey && key.startsWith('Arrow') ? `Shift+${key}` : key;
}

/** Whether the key means something to what has the focus: writing, pressing a button, scrolling what one reads. */
function isTaken(target: Element, key: string): boolean {
  if (target.closest('input, textarea, select, dialog[open]') !== null) return true;
  if (key === 'Enter' || key === ' ') {
    if (target.closest('button, a, summary') !== null) return true;
  }
  const scrolls = key === ' ' || key === 'ArrowUp' || key === 'ArrowDown';
  return scrolls && target.closest('.side, .table-scroller, .violation') !== null;
}

const storageKey = 'detcd-single-keys';

/** The choice on this page, where nothing may be stored, too. */
let chosen: boolean | null = null;

/** Whether single letters and signs are commands. Who speaks to the computer, or misses keys, can turn them off (WCAG 2.1.4). */
export function singleKeysOn(): boolean {
  if (chosen !== null) return chosen;
  try {
    return localStorage.getItem(storageKey) !== 'off';
  } catch {
    // Storage may be forbidden.
    return true;
  }
}

export function setSingleKeys(on: boolean): void {
  chosen = on;
  try {
    localStorage.setItem(storageKey, on ? 'on' : 'off');
  } catch {
    // Only the memory of the choice is lost.
  }
}

type Direction = 1 | -1;
type Wanted = (event: number) => boolean;

/** The event after the selected one, or before it; the first in view if none is selected; -1 for none. */
export function eventBeside(session: Session, direction: Direction): number {
  return nearestEvent(session, direction, () => true);
}

/** The same on the lane of the selected event. */
function eventOnLane(session: Session, direction: Direction): number {
  const { lanes } = session.model.trace;
  const lane = lanes[session.selected];
  return nearestEvent(session, direction, (event) => lanes[event] === lane);
}

/** The event nearest in time on the lane below the selected one, or above it; lanes on which nothing happened are passed over. */
function eventOnOtherLane(session: Session, direction: Direction): number {
  const { selected, model } = session;
  const { lanes, timesNs } = model.trace;
  if (selected < 0) return eventBeside(session, direction);
  const order = [
    ...model.info.lanes.filter(({ kind }) => kind === 'world'),
    ...model.machines,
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
