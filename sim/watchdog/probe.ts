/**
 * The functions that the watchdog's thread calls in a watched thread. A blocked thread handles no messages,
 * but the inspector can interrupt it, and run a function on top of its current stack.
 */
import { runInThisContext } from 'node:vm';
import type { Sample } from './loop_finder.ts';

/** The key of the probe on a thread's global object, for `Symbol.for`. */
export const probeKey = 'detcd: probe';

/** The response to `Probe.sample`. */
export interface TurnSample {
  /** Identifies the turn in progress. Null if the thread is not in a program's code. */
  readonly turn: number | null;
  readonly lines: Sample;
}

/** Each method takes the number of a call, and returns null if that is no longer open. */
export interface Probe {
  sample(number: number): TurnSample | null;
  /** Reports a spin. Returns whether the watchdog must abort the thread's JavaScript. */
  onSpin(number: number, lines: Sample): boolean | null;
  /** Returns the error message for a loop outside any program, or null if it must not end the process. */
  describeLoop(number: number): string | null;
}

/** The inspector sees the thread's real global object, not the one of Jest's sandbox. */
export const realGlobal = runInThisContext('globalThis') as object;

/** Makes `probe` that of this thread. */
export function installProbe(probe: Probe): void {
  Object.defineProperty(realGlobal, Symbol.for(probeKey), { value: probe, configurable: true });
}
