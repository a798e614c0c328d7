/** Turns clicks and drags on the stage's picture into the machine, client, link or message that they mean. */
import type { LaneId } from '../../sim/base/lane.ts';
import { h } from '../drawing/dom.ts';
import { t } from '../model/text.ts';

/** The target that the user pointed at. `box` is its position in the viewport. */
export type StageTarget = { readonly box: DOMRect } & (
  | { readonly kind: 'lane'; readonly lane: LaneId }
  /** `delayMs` is the delay that the user has dragged into the link, or 0 for a click. */
  | { readonly kind: 'link'; readonly from: LaneId; readonly to: LaneId; readonly delayMs: number }
  /** `row` is its row in the run's message table. */
  | { readonly kind: 'message'; readonly row: number }
);

/**
 * Dragging the line between two machines delays their network link by `pulledMs` per pixel dragged. The
 * distance is rounded down to a multiple of `pullMin` pixels.
 */
const [pulledMs, pullMin] = [2, 10];

/** A press within this many pixels of a message's centre means that message, which is small and moves. */
const reachPx = 22;

const dataOf = (target: EventTarget | null, name: string): string | undefined =>
  target instanceof SVGElement ? target.dataset[name] : undefined;

/** Returns the machine or client that an element of the picture stands for, or null. */
export function laneTargetOf(element: EventTarget | null): StageTarget | null {
  const lane = dataOf(element, 'lane');
  if (lane === undefined) return null;
  return { kind: 'lane', lane: Number(lane), box: (element as Element).getBoundingClientRect() };
}

function messageNear(picture: SVGSVGElement, { clientX, clientY }: PointerEvent): StageTarget | null {
  let [nearest, nearestPx]: [StageTarget | null, number] = [null, reachPx];
  for (const head of picture.querySelectorAll('[data-message]')) {
    const box = head.getBoundingClientRect();
    const px = Math.hypot(box.x + box.width / 2 - clientX, box.y + box.height / 2 - clientY);
    if (px <= nearestPx)
      [nearest, nearestPx] = [{ kind: 'message', row: Number(dataOf(head, 'message')), box }, px];
  }
  return nearest;
}

interface PointerListener {
  /** Called when the user presses on a link or a message, and when the press ends. */
  hold(isPressed: boolean): void;
  pick(target: StageTarget): void;
}

/** Listens to the pointer on the stage's picture. */
export function attachStagePointer(picture: SVGSVGElement, listener: PointerListener): void {
  picture.addEventListener('click', ({ target }) => {
    const lane = laneTargetOf(target);
    if (lane !== null) listener.pick(lane);
  });
  picture.addEventListener('pointerdown', (press) => {
    if (press.button !== 0 || laneTargetOf(press.target) !== null) return;
    const [from, to] = dataOf(press.target, 'link')?.split(' ').map(Number) ?? [];
    const link = from === undefined || to === undefined ? null : { from, to };
    const message = messageNear(picture, press);
    if (link === null && message === null) return;
    listener.hold(true);
    followPress(press, link !== null, (delayMs, box) => {
      listener.hold(false);
      if (box === null) return;
      if (message !== null && delayMs === 0) listener.pick(message);
      else if (link !== null) listener.pick({ kind: 'link', ...link, delayMs, box });
    });
  });
}

/** Shows the delay while a link is dragged. `end` gets the point of release, or null if cancelled. */
function followPress(
  { clientX, clientY }: PointerEvent,
  isOnLink: boolean,
  end: (delayMs: number, box: DOMRect | null) => void,
): void {
  const pressing = new AbortController();
  const delayMs = (now: PointerEvent): number =>
    isOnLink
      ? Math.floor(Math.hypot(now.clientX - clientX, now.clientY - clientY) / pullMin) * pullMin * pulledMs
      : 0;
  const note = h('p', { class: 'ring-pull', 'aria-hidden': 'true' });
  const on = (name: 'pointermove' | 'pointerup' | 'pointercancel', then: (now: PointerEvent) => void): void =>
    addEventListener(name, then, { signal: pressing.signal });
  pressing.signal.addEventListener('abort', () => note.remove());
  if (isOnLink)
    on('pointermove', (now) => {
      note.textContent = t`delay: ${delayMs(now)} ms`;
      // Shift the label left in proportion to the pointer's x, to keep it inside the window.
      const translate = `${(-100 * now.clientX) / innerWidth}%`;
      Object.assign(note.style, { left: `${now.clientX}px`, top: `${now.clientY}px`, translate });
      document.body.append(note);
    });
  on('pointercancel', () => {
    pressing.abort();
    end(0, null);
  });
  on('pointerup', (now) => {
    pressing.abort();
    end(delayMs(now), new DOMRect(now.clientX, now.clientY));
  });
}
