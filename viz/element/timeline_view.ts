/** The element's timeline. Unlike the run page's, it leaves the wheel and vertical swipes to the page. */
import { h } from '../drawing/dom.ts';
import { zoomWindow } from '../drawing/frame.ts';
import { attachPicking, local, Tooltip, zoomStep } from '../drawing/pointer.ts';
import { fittedRows } from '../drawing/rows.ts';
import { Session } from '../drawing/session.ts';
import { Timeline } from '../drawing/timeline.ts';
import { t } from '../model/text.ts';
import { legend } from '../panels/legend.ts';
import { windowOfSteps } from '../report/rows.ts';
import type { View, ViewHost } from './view.ts';

/** The wall time in which playback crosses the visible period. */
const crossingMs = 10_000;
/** The number of presses of an arrow key that cross it. */
const crossingKeys = 50;
const [zoomFactor, scrollPixels] = [1.6, 60];
/** A press that moves further than this is a drag, and selects nothing. */
const clickPixelsMax = 4;

export function timelineView({ model, period: given, theme, seek }: ViewHost): View {
  const session = new Session(model);
  const { explanation } = model.info;
  const period = given ?? (explanation === undefined ? session.window : windowOfSteps(explanation, model));
  session.show(period);
  const [timeline, tooltip] = [new Timeline(session, theme, fittedRows), new Tooltip()];
  timeline.stage.ariaLabel = t`Timeline. Arrow keys move, plus and minus zoom, 0 resets the view.`;
  attachDragging(timeline, session);
  attachPicking(timeline, session, tooltip);
  session.onChange((change) => {
    if (change === 'selection' && session.selected >= 0)
      seek(model.trace.timesNs[session.selected] as number);
  });
  const lengthNs = (): number => session.window.endNs - session.window.startNs;
  const zoom = (factor: number, aroundNs: number): void =>
    session.show(zoomWindow(session.window, factor, aroundNs, model.durationNs));
  // A pinch on a touchpad arrives as the wheel with Ctrl.
  timeline.overlay.addEventListener(
    'wheel',
    (event) => {
      if (!event.ctrlKey && !event.metaKey) return;
      event.preventDefault();
      zoom(
        2 ** zoomStep(event),
        session.window.startNs + (local(timeline, event).x / timeline.width) * lengthNs(),
      );
    },
    { passive: false },
  );
  return {
    element: h(
      'div',
      { class: 'timeline-view' },
      timeline.element,
      legend(session, timeline),
      tooltip.element,
    ),
    period,
    show(atNs) {
      session.play(atNs ?? -1);
      if (atNs === null || (atNs >= session.window.startNs && atNs <= session.window.endNs)) return;
      const isHome =
        atNs >= period.startNs && atNs <= period.endNs && lengthNs() >= period.endNs - period.startNs;
      session.show(isHome ? period : { startNs: atNs - lengthNs() / 2, endNs: atNs + lengthNs() / 2 });
    },
    after: (atNs, elapsedMs) => atNs + (lengthNs() * elapsedMs) / crossingMs,
    onKey({ key }, atNs) {
      const { startNs, endNs } = session.window;
      const centreNs = atNs > startNs && atNs < endNs ? atNs : (startNs + endNs) / 2;
      if (key === 'ArrowRight' || key === 'ArrowLeft')
        seek(atNs + ((key === 'ArrowRight' ? 1 : -1) * lengthNs()) / crossingKeys);
      else if (key === '+' || key === '=') zoom(zoomFactor, centreNs);
      else if (key === '-') zoom(1 / zoomFactor, centreNs);
      else if (key === '0') session.show(period);
      else if ((key === 'ArrowDown' || key === 'ArrowUp') && timeline.rows.height > timeline.height)
        timeline.scrollBy(key === 'ArrowDown' ? scrollPixels : -scrollPixels);
      else return false;
      return true;
    },
  };
}

/** Moves the lanes with a pressed pointer. */
function attachDragging(timeline: Timeline, session: Session): void {
  const { overlay } = timeline;
  let last: { readonly x: number; readonly y: number } | null = null;
  let isDrag = false;
  overlay.addEventListener('pointerdown', (event) => {
    if (!event.isPrimary || event.button !== 0) return;
    [last, isDrag] = [local(timeline, event), false];
    overlay.setPointerCapture(event.pointerId);
  });
  overlay.addEventListener('pointermove', (event) => {
    if (last === null || !event.isPrimary) return;
    const point = local(timeline, event);
    isDrag ||= Math.hypot(point.x - last.x, point.y - last.y) > clickPixelsMax;
    if (!isDrag) return;
    const { startNs, endNs } = session.window;
    const shiftNs = ((last.x - point.x) / timeline.width) * (endNs - startNs);
    session.show({ startNs: startNs + shiftNs, endNs: endNs + shiftNs });
    timeline.scrollBy(last.y - point.y);
    last = point;
  });
  for (const end of ['pointerup', 'pointercancel']) overlay.addEventListener(end, () => (last = null));
  overlay.addEventListener('click', (event) => isDrag && event.stopImmediatePropagation());
}
