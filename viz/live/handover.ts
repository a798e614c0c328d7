/**
 * Carries a live run's commands over a reload or a move in the browser's history, so that one that was still
 * waiting is not lost. The address follows the run with a delay, so a reload also gets the exact state.
 */
import type { LiveCommand } from './command_types.ts';
import type { Injection } from './live_run.ts';

/** The state of a live run between two commands. */
export interface LiveSnapshot {
  readonly injections: readonly Injection[];
  readonly nowNs: number;
}

/** The state that one page leaves to the next. */
export interface Handover {
  /** The run that it is for, as `runOfPage` names it. */
  readonly run: string;
  /** The state from which the commands continue. Null means the one in the address. */
  readonly snapshot: LiveSnapshot | null;
  readonly commands: readonly LiveCommand[];
}

const storageKey = 'detcd-live-handover';

/** Names the live run in the address, whatever the user has done to it. */
export function runOfPage(): string {
  const params = new URLSearchParams(location.hash.slice(1));
  for (const name of ['acts', 'now', 'lanes', 'stage']) params.delete(name);
  return location.search + params.toString();
}

/** Returns the handover as it is now. */
let current: () => Handover | null = () => null;

/** Takes over what the page had before a reload, and stores it again before the next one. */
export function keepOverReloads(): void {
  try {
    const stored = JSON.parse(sessionStorage.getItem(storageKey) ?? 'null') as Handover | null;
    sessionStorage.removeItem(storageKey);
    const [load] = performance.getEntriesByType('navigation') as PerformanceNavigationTiming[];
    if (load?.type === 'reload' && stored?.run === runOfPage()) current = () => stored;
    addEventListener('pagehide', () => sessionStorage.setItem(storageKey, JSON.stringify(current())));
  } catch {
    // Without storage, a reload restores only what the address has.
  }
}

/** Sets the function that tells what to hand over. */
export function offerHandover(source: () => Handover | null): void {
  current = source;
}

/** Returns the handover if it is for the run in the address. */
export function handoverToPage(): Handover | null {
  const handover = current();
  return handover?.run === runOfPage() ? handover : null;
}
