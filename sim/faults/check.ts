/**
 * Lists of interventions from outside: JSON that a person wrote, a link, a file that was edited. An entry must be of a known kind, with that
 * kind's fields and no others, and may name only what the run has. Whether it then does something is another question: the crash of a member
 * that is down, or what the atlas forbids, is left out of the run's record.
 */
import { isBugId } from '../../core/bugs.ts';
import { isRecord, ns, type RunSizes } from './fault.ts';
import { fieldsOf, type Intervention, type InterventionAction, interventionKinds } from './intervention.ts';

/** A list of interventions that can't be applied to a run: a kind that is unknown, a field that is missing or wrong, a member that the run has not. */
export class InterventionError extends Error {
  override readonly name = 'InterventionError';
  /** Place in the list, from 0. */
  readonly index: number;

  constructor(index: number, what: string) {
    super(what);
    this.index = index;
  }
}

/** A list from outside in the order of time. Throws InterventionError. */
export function interventionsFrom(list: readonly unknown[], sizes: RunSizes): readonly Intervention[] {
  checkInterventions(list, sizes);
  // Sorting is stable: those of one time stay in the order that was given.
  return [...(list as readonly Intervention[])].sort((a, b) => a.atNs - b.atNs);
}

/** Throws InterventionError unless every entry of a list can be applied to a run of these sizes. */
export function checkInterventions(list: readonly unknown[], sizes: RunSizes): void {
  list.forEach((entry, index) => {
    const fault = entryFault(entry, sizes);
    if (fault !== null) throw new InterventionError(index, `intervention ${index + 1}: ${fault}`);
  });
}

/** What a file says was done to a run. Kinds that only a newer build knows are let through: they are shown, and refused where they would be done. */
export function checkRecorded({
  interventions,
  options: { members, clients, spares = 0 },
  messageTypes,
}: {
  /** Only runs of other systems than etcd have them. */
  readonly messageTypes?: readonly string[];
  readonly interventions: readonly Intervention[];
  readonly options: { readonly members: number; readonly clients: number; readonly spares?: number };
}): void {
  const known = interventions.filter(({ kind }) => fieldsOf(kind) !== null);
  checkInterventions(known, {
    machines: members + spares,
    clients,
    clientsAreMachines: messageTypes !== undefined,
  });
}

function entryFault(entry: unknown, sizes: RunSizes): string | null {
  if (!isRecord(entry)) return `expected an object with atNs and kind, got ${shown(entry)}`;
  const { atNs, ...action } = entry;
  const fault = actionFault(action, sizes);
  if (fault !== null) return fault;
  const time = ns.expects(atNs, runOf(sizes));
  return time === null ? null : `${String(action['kind'])}: expected atNs to be ${time}, got ${shown(atNs)}`;
}

/** What fields are checked against. */
const runOf = (sizes: RunSizes) => ({ isBug: isBugId, ...sizes });

/** Why this can't be done to a run of these sizes at any time; null if it can. */
export function actionFault(
  { kind, ...given }: Readonly<Record<string, unknown>>,
  sizes: RunSizes,
): string | null {
  const fields = fieldsOf(kind);
  if (fields === null)
    return `expected kind to be one of ${interventionKinds.join(', ')}, got ${shown(kind)}`;
  for (const [name, field] of Object.entries(fields)) {
    const expected = field.expects(given[name], runOf(sizes));
    if (expected !== null)
      return `${String(kind)}: expected ${name} to be ${expected}, got ${shown(given[name])}`;
  }
  const extra = Object.keys(given).find((name) => !Object.hasOwn(fields, name));
  if (extra === undefined) return null;
  const known = Object.keys(fields);
  return `${String(kind)}: has no field ${extra}; its fields are ${known.length === 0 ? 'none' : known.join(', ')}`;
}

/** What a row of a trace says was done; null if no run of any size could have done it. */
export function actionIn(text: string): InterventionAction | null {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    return null;
  }
  const fits = isRecord(value) && actionFault(value, { machines: Infinity, clients: Infinity }) === null;
  return fits ? (value as unknown as InterventionAction) : null;
}

function shown(value: unknown): string {
  return value === undefined ? 'nothing' : JSON.stringify(value);
}
