/**
 * All faults together, and what follows from their records: the type of an intervention, and what is asked of one whatever its kind is.
 * A run's list holds interventions; nothing else changes its world.
 */
import { clientFaults } from './client.ts';
import { clockFaults } from './clock.ts';
import { diskFaultRecords } from './disk.ts';
import {
  type ActionOf,
  aText,
  fault,
  type FaultRules,
  type Fields,
  flagText,
  type FlagWords,
  type NameOf,
  type NewNumbers,
  type Target,
} from './fault.ts';
import { networkFaults } from './network.ts';
import { endFaults, lifeFaults, programFaults } from './process.ts';

// What a story says and reaches is part of the list, so that a replay says and reaches it, too.
const note = fault('note', { text: aText })({
  does: "changes nothing: a story's words",
  isWord: true,
  act: (world, action) => world.say('note', action.text),
  sentence: (action) => `note: ${action.text}`,
  flag: ([action]) => flagText(action.text),
  line: (action, literal) => `note(${literal(action.text)})`,
});

const goal = fault('goal', { goal: aText })({
  does: 'changes nothing: a goal that the story has reached',
  isWord: true,
  act: (world, action) => world.reached(action.goal),
  sentence: (action) => `goal: ${action.goal}`,
  flag: ([action]) => flagText(action.goal),
  line: (action, literal) => `reached(${literal(action.goal)})`,
});

/** Everything that can be done to a run. */
export const faults = [
  ...lifeFaults,
  ...networkFaults,
  ...endFaults,
  ...clockFaults,
  ...diskFaultRecords,
  ...programFaults,
  ...clientFaults,
  note,
  goal,
] as const;

type ActionIn<Of> = Of extends {
  readonly kind: infer Kind extends string;
  readonly fields: infer Names extends Fields;
}
  ? ActionOf<Kind, Names>
  : never;

/** What is done, without its time. */
export type InterventionAction = ActionIn<(typeof faults)[number]>;

/** A fault as data: an entry of a run's list. */
export type Intervention = { readonly atNs: number } & InterventionAction;

export const interventionKinds: readonly InterventionAction['kind'][] = faults.map(({ kind }) => kind);

/** A record as those see it who ask it about actions of its own kind. */
export interface AnyFault extends FaultRules<InterventionAction, unknown> {
  readonly kind: InterventionAction['kind'];
  readonly fields: Fields;
}

const byKind = new Map<string, AnyFault>(faults.map((each) => [each.kind, each as AnyFault]));

export function faultOf({ kind }: InterventionAction): AnyFault {
  return byKind.get(kind) as AnyFault;
}

/** The fields of a kind; null if there is no such kind. */
export function fieldsOf(kind: unknown): Fields | null {
  return typeof kind === 'string' ? (byKind.get(kind)?.fields ?? null) : null;
}

// --- in words

/** When something happened, to the millisecond: `2.541 s`. Checkers' sentences are more exact (sim/trace/moment_text.ts). */
export function shortMoment(atNs: number): string {
  return `${(atNs / 1e9).toFixed(3)} s`;
}

/** What an intervention does, as one would say it: `crash n2, unsynced writes are lost`. */
export function actionWords(action: InterventionAction, nameOf: NameOf): string {
  // A file of a newer build may have a kind that is not known here.
  return byKind.get(action.kind)?.sentence(action, nameOf) ?? action.kind;
}

export function interventionLine({ atNs, ...action }: Intervention, nameOf: NameOf): string {
  return `at ${shortMoment(atNs)}  ${actionWords(action, nameOf)}`;
}

/**
 * Interventions of one moment and one kind in a few words: "crash n3 n4: unsynced writes are lost", "cut n1 | n2 n3".
 * `actions` is not empty.
 */
export function interventionWords(actions: readonly InterventionAction[]): FlagWords {
  const [first] = actions as [InterventionAction];
  // A newer build may have added a kind.
  const known = byKind.get(first.kind);
  return known === undefined ? flagText(first.kind) : known.flag(actions as [InterventionAction]);
}

/** It ends a trouble. */
export function isRepair(action: InterventionAction): boolean {
  return byKind.get(action.kind)?.repairs?.(action) ?? false;
}

/** It only says something: nothing is different without it. */
export function isWord(action: InterventionAction): boolean {
  return byKind.get(action.kind)?.isWord ?? false;
}

/** It asks for something, and breaks nothing. */
export function isRequest(action: InterventionAction): boolean {
  return byKind.get(action.kind)?.isRequest ?? false;
}

/** Something that a person can do to a run: interventions, applied together, in this order. */
export interface Act {
  readonly id: string;
  readonly words: string;
  readonly group: string;
  readonly actions: readonly InterventionAction[];
}

const memberGroups = [
  ['Process', [...lifeFaults, ...endFaults, ...programFaults]],
  ['Network', networkFaults],
  ['Disk', diskFaultRecords],
  ['Clock', clockFaults],
] as const;
const otherGroups = { link: 'Link', client: 'Client', cluster: 'Cluster' } as const;

/** What can be done to a target with one fault, in the order of the records. */
export function actsWith(target: Target): Act[] {
  const groups = target.kind === 'member' ? memberGroups : [[otherGroups[target.kind], faults] as const];
  return groups.flatMap(([group, records]) =>
    (records as readonly AnyFault[]).flatMap((record) =>
      (record.menu?.(target) ?? []).map(([id, words, action]) => ({ id, words, group, actions: [action] })),
    ),
  );
}

// --- in other worlds

/** Simpler forms of an action, the simplest first. None of them has a simpler form that is the action again. */
export function plainer(action: InterventionAction): readonly InterventionAction[] {
  return faultOf(action).milder?.(action) ?? [];
}

/**
 * A list for a world whose endpoints, and the clients among themselves, have other numbers (null: the clients keep theirs). What concerns
 * only those without a new number is left out.
 */
export function renumbered(
  list: readonly Intervention[],
  endpoints: NewNumbers['endpoints'],
  clients: NewNumbers['clients'] = null,
): Intervention[] {
  return list.flatMap((each) => renumberedOne(each, { endpoints, clients }) ?? []);
}

function renumberedOne(intervention: Intervention, to: NewNumbers): Intervention | null {
  const { fields } = faultOf(intervention);
  const moved: Record<string, unknown> = { ...intervention };
  for (const [name, field] of Object.entries(fields)) {
    if (field.moved === undefined || moved[name] === undefined) continue;
    moved[name] = field.moved(moved[name], to);
    if (moved[name] === undefined) return null;
  }
  return moved as Intervention;
}

/** Whether it makes no sense for other systems. `only` names types of raft's messages. */
export function needsEtcd(action: InterventionAction): boolean {
  return faultOf(action).needsEtcd === true || ('only' in action && action.only !== undefined);
}
