/**
 * The context menu for injecting faults and sending requests. Also derives the menu's target (a member,
 * client or link) from a pointer position or the selected event.
 */
import { type MessageTypeName, messageTypeNames } from '../../core/raft/message_names.ts';
import { isMachine, type LaneId } from '../../sim/base/lane.ts';
import { Kind } from '../../sim/trace/kinds.ts';
import { h, replaceChildren } from '../drawing/dom.ts';
import type { Frame } from '../drawing/frame.ts';
import { pick, type HitTarget } from '../drawing/pointer.ts';
import type { RunModel } from '../model/run_model.ts';
import { t, translated } from '../model/text.ts';
import { type MenuAction, type LifeState, replicationGroup, type Target } from './acts.ts';

/** The position at which to open the menu: at a point, next to a rectangle, or centred (null). */
export type MenuPlace = { readonly x: number; readonly y: number } | DOMRect | null;

const besidePx = 16;
/** A menu with more entries than this has several columns, where the screen is wide enough. */
const columnEntriesMax = 16;

interface MenuCheck {
  readonly label: string;
  readonly isChecked: boolean;
  readonly set: (isChecked: boolean) => void;
}

/** The contents and the place of a menu. */
export interface MenuRequest {
  /** The target's name, such as "n2" or "n1 → n3". */
  readonly name: string;
  /** When the action takes effect, such as "at 3.214 s". */
  readonly when: string;
  /** A description of the target, shown above the entries. */
  readonly contents?: HTMLElement;
  /** Entries that the user checks before choosing an action. They leave the menu open. */
  readonly checks?: readonly MenuCheck[];
  readonly acts: readonly MenuAction[];
  /** Entries that open another menu. */
  readonly more: readonly { readonly label: string; readonly open: () => void }[];
  readonly choose: (act: MenuAction) => void;
  readonly at: MenuPlace;
}

/**
 * The viewer's context menu. Arrow keys and first letters move the focus, Enter chooses and Escape closes.
 */
export class ActMenu {
  readonly element = h('div', { class: 'act-menu', role: 'menu', tabindex: -1, hidden: true });
  private items: HTMLElement[] = [];
  private readonly when = h('span', {});
  private before: Element | null = null;
  private readonly outside = (event: Event): void => {
    if (event.target instanceof Node && !this.element.contains(event.target)) this.close(false);
  };

  constructor() {
    this.element.addEventListener('keydown', (event) => this.key(event));
  }

  open(request: MenuRequest): void {
    const { element } = this;
    if (element.hidden) this.before = document.activeElement;
    element.setAttribute('aria-label', t`Actions for ${request.name}, ${request.when}`);
    this.items = [];
    const head = h('div', { class: 'act-head' }, h('strong', {}, request.name), this.when);
    this.setWhen(request.when);
    const checks = (request.checks ?? []).map((check) => this.check(check));
    replaceChildren(element, head, request.contents, ...checks, ...this.groups(request));
    element.classList.toggle('is-long', this.items.length > columnEntriesMax);
    element.hidden = false;
    this.place(request.at);
    (this.items[0] ?? element).focus();
    addEventListener('pointerdown', this.outside, true);
  }

  /** Changes the time that the menu states. */
  setWhen(when: string): void {
    this.when.textContent = when;
  }

  private check({ label, isChecked: wasChecked, set }: MenuCheck): HTMLElement {
    const item = h(
      'button',
      { type: 'button', role: 'menuitemcheckbox', 'aria-checked': String(wasChecked), tabindex: -1 },
      label,
    );
    item.addEventListener('click', () => {
      const isChecked = item.ariaChecked !== 'true';
      item.ariaChecked = String(isChecked);
      set(isChecked);
    });
    this.items.push(item);
    return item;
  }

  private groups({ acts, more, choose }: MenuRequest): HTMLElement[] {
    const names = [...new Set(acts.map(({ group }) => group))];
    const groups = names.map((name) =>
      h(
        'div',
        {
          role: 'group',
          'aria-label': translated(name),
          class: name === replicationGroup ? 'act-row' : undefined,
        },
        h('div', { class: 'act-group', 'aria-hidden': 'true' }, translated(name)),
        ...acts.filter(({ group }) => group === name).map((act) => this.item(act.label, () => choose(act))),
      ),
    );
    if (more.length === 0) return groups;
    const others = more.map(({ label, open }) => this.item(`${label} \u2026`, open));
    return [
      ...groups,
      h('div', { role: 'group', 'aria-label': t`Other targets`, class: 'act-more' }, ...others),
    ];
  }

  private item(label: string, act: () => void): HTMLElement {
    const item = h('button', { type: 'button', role: 'menuitem', tabindex: -1 }, label);
    item.addEventListener('click', () => {
      this.close(true);
      act();
    });
    this.items.push(item);
    return item;
  }

  private place(at: MenuPlace): void {
    const { element } = this;
    const { offsetWidth, offsetHeight } = element;
    let x = at?.x ?? (innerWidth - offsetWidth) / 2;
    if (at instanceof DOMRect) {
      x = at.right + besidePx;
      if (x + offsetWidth > innerWidth) x = at.left - besidePx - offsetWidth;
    }
    const y = at?.y ?? (innerHeight - offsetHeight) / 3;
    element.style.left = `${Math.max(8, Math.min(x, innerWidth - offsetWidth - 8))}px`;
    element.style.top = `${Math.max(8, Math.min(y, innerHeight - offsetHeight - 8))}px`;
    element.scrollTop = 0;
  }

  private key(event: KeyboardEvent): void {
    const at = this.items.indexOf(document.activeElement as HTMLElement);
    const last = this.items.length - 1;
    const to = {
      ArrowDown: at === last ? 0 : at + 1,
      ArrowUp: at <= 0 ? last : at - 1,
      Home: 0,
      End: last,
    }[event.key];
    // Keep the key press from also triggering the timeline's keyboard shortcuts.
    event.stopPropagation();
    if (to !== undefined) this.items[to]?.focus();
    else if (event.key === 'Escape' || event.key === 'Tab') this.close(true);
    else if (event.key.length === 1 && event.key !== ' ') this.focusByLetter(event.key, at);
    else return;
    event.preventDefault();
  }

  private focusByLetter(letter: string, after: number): void {
    const { items } = this;
    const wanted = letter.toLowerCase();
    const starts = (item: HTMLElement): boolean => (item.textContent ?? '').toLowerCase().startsWith(wanted);
    const found = [...items.slice(after + 1), ...items.slice(0, after + 1)].find(starts);
    found?.focus();
  }

  close(giveBack: boolean): void {
    if (this.element.hidden) return;
    this.element.hidden = true;
    removeEventListener('pointerdown', this.outside, true);
    // A hidden element keeps the focus until the next frame and would swallow key presses until then.
    if (document.activeElement instanceof HTMLElement && this.element.contains(document.activeElement))
      document.activeElement.blur();
    const { before } = this;
    if (giveBack && (before instanceof HTMLElement || before instanceof SVGElement))
      before.focus({ preventScroll: true });
  }
}

/**
 * The target and the virtual time at a position on the timeline. The target is a member, client, link or the
 * whole cluster.
 */
interface TargetAtTime {
  readonly target: Target;
  readonly atNs: number;
}

/**
 * Returns the menu target and the virtual time at a position. `x` and `y` are relative to the top left corner
 * of the lanes' viewport.
 */
export function placeAt(frame: Frame, x: number, y: number): TargetAtTime {
  const atNs = Math.max(0, Math.round(frame.window.startNs + x * frame.nsPerPixel));
  const picked = pick(frame, x, y);
  if (picked?.kind === 'message') return { target: linkOf(frame.model, picked), atNs };
  const row = frame.rows.list.find(
    (each) => y + frame.scrollY >= each.y && y + frame.scrollY < each.y + each.height,
  );
  return { target: laneTarget(frame.model, row?.lane.id ?? 0, atNs), atNs };
}

function linkOf({ messages }: RunModel, { row }: Extract<HitTarget, { kind: 'message' }>): Target {
  return link(messages.from[row] as number, messages.to[row] as number, messages.types[row] as number);
}

function link(from: number, to: number, type: number): Target {
  const name: MessageTypeName | undefined = messageTypeNames[type];
  return { kind: 'link', from, to, ...(name === undefined ? {} : { type: name }) };
}

export function laneTarget(model: RunModel, lane: LaneId, atNs: number): Target {
  const found = model.info.lanes.find(({ id }) => id === lane);
  if (found !== undefined && isMachine(found))
    return { kind: 'member', member: lane, life: lifeAt(model, lane, atNs) };
  return found?.kind === 'client' ? { kind: 'client', endpoint: lane } : { kind: 'cluster' };
}

function lifeAt(model: RunModel, member: number, atNs: number): LifeState {
  const { status } = model.facts.stateAt(member, model.facts.eventAt(atNs));
  return status === 'notStarted' ? 'up' : status;
}

/**
 * Returns the menu target and virtual time for a trace event. The target is the link for a message, and
 * otherwise the event's lane. Returns null if `event` is -1.
 */
export function placeOfEvent(model: RunModel, event: number): TargetAtTime | null {
  if (event < 0) return null;
  const { trace, messages } = model;
  const atNs = trace.timesNs[event] as number;
  const row = messages.rowOfEvent[event] as number;
  const raft = trace.kinds[event] === Kind.send || trace.kinds[event] === Kind.deliver;
  if (row >= 0) {
    const type = raft ? (messages.types[row] as number) : -1;
    return { target: link(messages.from[row] as number, messages.to[row] as number, type), atNs };
  }
  return { target: laneTarget(model, trace.lanes[event] as number, atNs), atNs };
}
