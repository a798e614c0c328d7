/** Gives the stage its keys while it is in view, wherever the focus is. */
import type { StageMove } from './stage_steps.ts';

/** The meaning of a key on the stage. */
export type StageKey = StageMove | 'playback';

/** A clicker sends Page Down and Page Up, or the vertical arrows. */
const steps: Readonly<Record<string, readonly [to: 'event' | 'message', direction: 1 | -1]>> = {
  ArrowRight: ['event', 1],
  ArrowLeft: ['event', -1],
  '.': ['event', 1],
  ',': ['event', -1],
  PageDown: ['message', 1],
  PageUp: ['message', -1],
  ArrowDown: ['message', 1],
  ArrowUp: ['message', -1],
};

/** The skip over a storm of messages or a wait. */
export const skipAhead: StageMove = { kind: 'skip', forNs: 1_000_000_000 };

/** Returns the meaning of a key on the stage, or null. */
export function stageKeyOf({ key, shiftKey, ctrlKey, metaKey, altKey }: KeyboardEvent): StageKey | null {
  if (ctrlKey || metaKey || altKey) return null;
  if (key === ' ') return 'playback';
  if (key === 'End') return skipAhead;
  const [to, direction] = steps[key] ?? [];
  if (to === undefined || direction === undefined) return null;
  return { kind: 'step', to: shiftKey && key.startsWith('Arrow') ? 'message' : to, direction };
}

/** Whether the user last moved the focus with the pointer, and not with Tab. */
let isPointing = false;

/** Starts to follow how the focus moves, until `closed` aborts. */
export function followFocus(closed: AbortSignal): void {
  const options = { capture: true, signal: closed };
  addEventListener('pointerdown', () => (isPointing = true), options);
  addEventListener('keydown', ({ key }) => (isPointing &&= key !== 'Tab'), options);
}

/**
 * Whether the focused element needs a key itself. A control that was reached with Tab keeps its usual keys.
 * One that was merely clicked last does not, or Space would press it again.
 */
export function isKeyTaken({ target, key }: KeyboardEvent): boolean {
  if (!(target instanceof Element)) return false;
  if (target.closest('input:not([type=range]), textarea, dialog, [role=menu], [popover], .debugger') !== null)
    return true;
  if (isPointing) return false;
  if (target.closest('input, select, .side, .call-results') !== null) return true;
  return key === ' ' && target.closest('button, a, summary, [role=button]') !== null;
}
