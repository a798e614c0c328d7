/**
 * What every checker says, and in which words: the promise, whether it held, and what broke it.
 *
 * A checker that could not tell says `unknown`, which is not a pass. Times in sentences are virtual milliseconds, or lines of a log that
 * has no clock.
 */

/** What is looked at after every event, in words. */
export interface Guarantee {
  readonly name: string;
  readonly guarantee: string;
}

export interface HistoryCheck {
  readonly name: string;
  readonly guarantee: string;
  readonly status: 'passed' | 'violated' | 'unknown';
  readonly detail: string;
}

export interface HistoryViolation {
  readonly check: string;
  readonly atNs: number;
  readonly sentence: string;
  readonly lines: readonly string[];
  /** The one that can't be placed first, then those it contradicts. */
  readonly operations: readonly number[];
  readonly events: readonly number[];
}

/** How a history tells the time of an event. */
export type TimeText = (ns: number) => string;

/** Milliseconds with up to three decimals, rounded down, by integer arithmetic: `286.5 ms`. */
export const milliseconds: TimeText = (ns) => {
  const micros = Math.floor(ns / 1000);
  const fraction = String(micros % 1000)
    .padStart(3, '0')
    .replace(/0+$/, '');
  return `${Math.floor(micros / 1000)}${fraction === '' ? '' : `.${fraction}`} ms`;
};

/** For histories whose times are line numbers of a log. */
export const lineOfLog: TimeText = (ns) => `line ${Math.floor(ns)}`;

/** `from 300 ms to 310 ms`; `at 300 ms` where both read the same. */
export function spanText(time: TimeText, fromNs: number, toNs: number): string {
  const [from, to] = [time(fromNs), time(toNs)];
  return from === to ? `at ${from}` : `from ${from} to ${to}`;
}

/** 12345 as `12,345`. */
export function countText(count: number): string {
  return String(count).replace(/\B(?=(\d{3})+$)/g, ',');
}

/** `once`, `12,345 times` */
export function timesText(count: number): string {
  return count === 1 ? 'once' : `${countText(count)} times`;
}

export function plural(count: number, singular: string): string {
  return `${countText(count)} ${singular}${count === 1 ? '' : 's'}`;
}
