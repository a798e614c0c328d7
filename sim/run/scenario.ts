/** A scenario of any system, what its own checks are told, and what is asked of one that comes from outside. */
import { clientsMax, durationMsMax, membersMax } from '../../core/limits.ts';
import type { Story } from '../faults/story.ts';
import type { LinkParameters } from '../world/network.ts';
import type { Script } from '../world/script.ts';

/** One story: who does what to whom, under which load, and what must have happened. `Client` is what its workload gets. */
export interface AnyScenario<Client, Facts> {
  /** Lower-case words joined by '-': what `detcd run` takes. */
  readonly name: string;
  /** Combined with the seed to derive all random streams (default: `name`). Lets a renamed copy keep them. */
  readonly seedPrefix?: string;
  /** The story in one sentence. */
  readonly sentence: string;
  /** Defaults that a run may override. */
  readonly members: number;
  /** The story makes no sense with fewer (default 1). */
  readonly membersMin?: number;
  readonly clients: number;
  readonly durationMs: number;
  /** Machines that the nemesis may let join, numbered after the members. */
  readonly spares?: number;
  readonly links?: Partial<LinkParameters>;
  /** What every client does until the time is up. */
  readonly workload: (client: Client) => Script;
  /** What goes wrong. Its faults are recorded; a replay applies the record and doesn't run this. */
  readonly nemesis: (story: Story) => Script;
  /** Goals that runs of this scenario must reach now and then; one that never is means the scenario has lost its point. */
  readonly sometimes: readonly Goal<Facts>[];
  /**
   * The longest time, in virtual ms, that the clients' scripts may go on after the load's end, in a world without faults, until they
   * come to their own end: they see `client.over`. Absent: they stop where they are.
   */
  readonly windDownMs?: number;
  /** What this scenario promises beside what every run does, judged by what its clients noted. A replay judges the same. */
  readonly judge?: (observed: Observed) => readonly ScenarioCheck[];
}

export interface Goal<Facts> {
  readonly goal: string;
  /** Judged at the end of the run. Without it, the nemesis says `story.reached(goal)`. */
  readonly when?: (facts: Facts, observed: Observed) => boolean;
}

/** What a client's script wrote down of what it did or saw: `client.note(topic, data)`. */
export interface ClientNote {
  /** From 1. */
  readonly client: number;
  readonly ns: number;
  readonly topic: string;
  /** Plain data. */
  readonly data: unknown;
}

export interface Observed {
  /** In the order in which they were written down. */
  readonly notes: readonly ClientNote[];
  readonly clients: number;
  /** When the load had ended and every fault was undone. */
  readonly healedNs: number;
  /** Whether every client's script came to its own end in time. */
  readonly woundDown: boolean;
  /** No client's script did anything but sleep, though all had their whole load. */
  readonly idle: boolean;
}

/** A promise of a scenario, and what broke it. */
export interface ScenarioCheck {
  readonly name: string;
  /** In plain words, with the source of the promise. */
  readonly guarantee: string;
  /** How much was looked at. */
  readonly detail: string;
  readonly violations: readonly { readonly sentence: string; readonly atNs: number }[];
  /** What got lost though nobody promised it would not, in a sentence: the run passes, and says so. */
  readonly notPromised?: string;
}

/** What a scenario from outside must be, field by field, for whoever wrote it without types. */
const fields: readonly (readonly [name: string, expected: string, holds: (value: unknown) => boolean])[] = [
  [
    'name',
    "lower-case words joined by '-'",
    (value) => typeof value === 'string' && /^[a-z0-9]+(-[a-z0-9]+)*$/.test(value),
  ],
  ['sentence', 'a text', (value) => typeof value === 'string' && value.length > 0],
  ['members', `a whole number from 1 to ${membersMax}`, isWhole(1, membersMax)],
  [
    'membersMin',
    `a whole number from 1 to ${membersMax}, or absent`,
    (value) => value === undefined || isWhole(1, membersMax)(value),
  ],
  ['clients', `a whole number from 1 to ${clientsMax}`, isWhole(1, clientsMax)],
  ['durationMs', `a whole number from 1 to ${durationMsMax}`, isWhole(1, durationMsMax)],
  ['workload', 'a function', isFunction],
  ['nemesis', 'a function', isFunction],
  ['sometimes', 'a list of { goal, when }', (value) => Array.isArray(value) && value.every(isGoal)],
  [
    'model',
    'an object with initial and step, or absent',
    (value) => value === undefined || isFunction((value as { step?: unknown } | null)?.step),
  ],
  [
    'consistency',
    "'linearizable', 'sequential', or absent",
    (value) => value === undefined || value === 'linearizable' || value === 'sequential',
  ],
  ['judge', 'a function, or absent', (value) => value === undefined || isFunction(value)],
  [
    'windDownMs',
    'a whole number, or absent',
    (value) => value === undefined || isWhole(0, durationMsMax)(value),
  ],
];

/** Null if a value has the form of a Scenario; else what was expected and what was found, in one sentence. */
export function checkScenario(value: unknown): string | null {
  if (typeof value !== 'object' || value === null) return `expected an object, found ${shown(value)}.`;
  const record = value as Readonly<Record<string, unknown>>;
  if (Object.keys(record).length === 0) return 'expected an object with its fields, found none.';
  for (const [name, expected, holds] of fields) {
    if (!holds(record[name])) return `expected \`${name}\` to be ${expected}, found ${shown(record[name])}.`;
  }
  const waiting = ['workload', 'nemesis'].find((name) =>
    Object.prototype.toString.call(record[name]).includes('Async'),
  );
  return waiting === undefined
    ? null
    : `expected \`${waiting}\` to be a function* that waits by yield*, found an asynchronous one.`;
}

function isWhole(low: number, high: number): (value: unknown) => boolean {
  return (value) => typeof value === 'number' && Number.isInteger(value) && value >= low && value <= high;
}

function isFunction(value: unknown): boolean {
  return typeof value === 'function';
}

function isGoal(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return false;
  const { goal, when } = value as { readonly goal?: unknown; readonly when?: unknown };
  return typeof goal === 'string' && (when === undefined || isFunction(when));
}

function shown(value: unknown): string {
  if (value === null || value === undefined) return String(value);
  if (typeof value === 'string') return `"${value}"`;
  if (typeof value === 'number' || typeof value === 'boolean') return String(value);
  return Array.isArray(value) ? 'a list' : `a value of type ${typeof value}`;
}
