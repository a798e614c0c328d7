/** The generic faults, and the type of a fault schedule's entries. Nothing else changes a run's world. */
import * as z from 'zod';
import { msg, verbatim } from '../base/message.ts';
import { clockFaults } from './clock.ts';
import { diskFaultRecords } from './disk.ts';
import { type AnyAction, fault, flagOf } from './fault.ts';
import type { ActionOf, Fields } from './fields.ts';
import { networkFaults } from './network.ts';
import { endFaults, lifeFaults } from './process.ts';

// What a story says and reaches is part of the list, so that a replay says and reaches it, too.
const note = fault('note', { text: z.string() })({
  does: "changes nothing: a story's words",
  isAnnotation: true,
  apply: (world, action) => world.say('note', action.text),
  describe: ({ text }) => msg('fault/note', 'note: {text}', { text }),
  flag: ([{ text }]) => flagOf(verbatim(text)),
  line: (action, literal) => `note(${literal(action.text)})`,
});

const goal = fault('goal', { goal: z.string() })({
  does: 'changes nothing: a goal that the story has reached',
  isAnnotation: true,
  apply: (world, action) => world.reached(action.goal),
  describe: (action) => msg('fault/goal', 'goal: {goal}', { goal: action.goal }),
  flag: ([action]) => flagOf(verbatim(action.goal)),
  line: (action, literal) => `reached(${literal(action.goal)})`,
});

/** The faults that every scenario has, in the order in which they are healed. */
export const genericFaults = [
  ...lifeFaults,
  ...networkFaults,
  ...endFaults,
  ...clockFaults,
  ...diskFaultRecords,
  note,
  goal,
] as const;

/**
 * The faults that the compiler knows. A service adds its own by augmenting this interface. At run time a fault
 * schedule may also contain other kinds, so code must not assume that it has handled them all.
 */
export interface KnownFaults {
  readonly generic: typeof genericFaults;
}

type ActionIn<Of> = Of extends {
  readonly kind: infer Kind extends string;
  readonly fields: infer Names extends Fields;
}
  ? ActionOf<Kind, Names>
  : never;

/** What is done, without its time. */
export type FaultAction = ActionIn<KnownFaults[keyof KnownFaults][number]>;

/** A fault as data: an entry of a run's list. */
export type ScheduledFault = { readonly atNs: number } & FaultAction;

/** When something happened, to the millisecond: `2.541 s`. Checkers' sentences are more exact (sim/base/moment_text.ts). */
export function shortMoment(atNs: number): string {
  return `${(atNs / 1e9).toFixed(3)} s`;
}

/** It only says something: nothing is different without it. */
export function isAnnotation({ kind }: AnyAction): boolean {
  return genericFaults.some((each) => each.kind === kind && each.isAnnotation === true);
}
