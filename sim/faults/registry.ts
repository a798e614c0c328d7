/**
 * Looks up fault types by kind, to validate, describe and shrink faults. A registry holds the generic fault
 * types and those of the services that were added to it. A fault of any other kind is described with the text
 * that its run recorded.
 */
import * as z from 'zod';
import { checkInput, UsageError } from '../base/input.ts';
import { msg, type StructuredMessage, verbatim } from '../base/message.ts';
import type { Lane } from '../base/lane.ts';
import { sortedJson } from '../base/sorted_json.ts';
import { clockFaults } from './clock.ts';
import { diskFaultRecords } from './disk.ts';
import {
  type AnyAction,
  type AnyFaultType,
  faultLabel,
  type FaultLabel,
  type NameOf,
  type MenuTarget,
} from './fault.ts';
import { mapReferences, nanoseconds, type ReferenceTarget, referencesIn, schemaOf } from './fields.ts';
import { genericFaults, type ScheduledFault, type FaultAction, formatShortTime } from './schedule.ts';
import { networkFaults } from './network.ts';
import { describeTrigger, triggerSchema } from './trigger.ts';

/** The part of a service that declares its fault types. */
export interface FaultSource {
  readonly kind: string;
  readonly faults?: readonly AnyFaultType[];
  readonly tasksName?: StructuredMessage | undefined;
}

/** The parts of a run that are needed to describe its faults. */
export interface FaultNames {
  readonly lanes: readonly Lane[];
  readonly faultDescriptions?: Readonly<Record<string, string>>;
}

/** An entry of the viewer's fault menu. */
export interface MenuItem {
  readonly id: string;
  readonly label: StructuredMessage;
  readonly group: 'Process' | 'Network' | 'Disk' | 'Clock' | 'Network link' | 'Client' | 'Cluster';
  readonly action: FaultAction;
}

const entrySchema = z.object({
  atNs: nanoseconds,
  kind: z.string(),
  trigger: triggerSchema.optional(),
  inRecovery: z.literal(true).optional(),
});
const targetGroups = {
  member: 'Process',
  link: 'Network link',
  client: 'Client',
  cluster: 'Cluster',
} as const;
const machineGroups = [
  ['Network', networkFaults],
  ['Disk', diskFaultRecords],
  ['Clock', clockFaults],
] as const;

/**
 * Returns a registry of the fault types that a scenario supports: the generic ones and those of its services.
 */
export function faultsOf({
  machines,
}: {
  readonly machines: Readonly<Record<string, FaultSource>>;
}): FaultRegistry {
  return new FaultRegistry(Object.values(machines));
}

/** A set of fault types, each with a distinct `kind`. */
export class FaultRegistry {
  private readonly byKind = new Map<string, AnyFaultType>(genericFaults.map((each) => [each.kind, each]));
  /**
   * For each fault kind, the services (by their `kind`, such as `etcd`) that define it. Generic faults have
   * no entry.
   */
  private readonly owners = new Map<string, readonly string[]>();
  /** The first `tasksName` of its services. */
  tasksName: StructuredMessage | undefined;

  constructor(services: readonly FaultSource[] = []) {
    for (const service of services) this.add(service);
  }

  /** Adds a service's faults. Throws UsageError if another fault has the same kind. */
  add({ kind: service, faults = [], tasksName }: FaultSource): void {
    this.tasksName ??= tasksName;
    for (const each of faults) {
      const owners = this.owners.get(each.kind) ?? [];
      const isTaken = (this.byKind.get(each.kind) ?? each) !== each && !owners.includes(service);
      if (isTaken || faults.find(({ kind }) => kind === each.kind) !== each)
        throw new UsageError(
          `the service ${service} has a fault "${each.kind}", but that kind is taken: rename it.`,
        );
      this.byKind.set(each.kind, each);
      this.owners.set(each.kind, [...owners, service]);
    }
  }

  get all(): readonly AnyFaultType[] {
    return [...this.byKind.values()];
  }

  find({ kind }: AnyAction): AnyFaultType | undefined {
    return this.byKind.get(kind);
  }

  /**
   * Whether this fault can be injected on a machine of any service. A fault with an `only` field cannot,
   * because that field names Raft message types.
   */
  isGeneric(action: FaultAction): boolean {
    return (
      this.byKind.has(action.kind) &&
      !this.owners.has(action.kind) &&
      !('only' in action && action.only !== undefined)
    );
  }

  // --- Validating faults and fault schedules

  /**
   * Validates one injection of a fault and returns its fault type. Throws UsageError if it is malformed or
   * names a machine that the run does not have.
   */
  checkAction({ kind, ...values }: AnyAction, lanes: readonly Lane[], subject: string): AnyFaultType {
    const known = this.byKind.get(kind);
    if (known === undefined)
      throw new UsageError(
        `${subject}: no service of this scenario has this fault. The kinds are ${[...this.byKind.keys()].join(', ')}.`,
      );
    checkInput(schemaOf(known.fields), values, subject);
    const owners = this.owners.get(kind) ?? [];
    for (const { name, target, number } of referencesIn(known.fields, values)) {
      const choices = choicesFor(target, lanes, owners);
      if (choices.some(({ id }) => id === number)) continue;
      const what =
        target === 'member'
          ? `a machine of ${owners[0]}`
          : `a ${target === 'client' ? target : 'machine'} of this run`;
      const given = target === 'member' && number > 0 ? (lanes[number]?.name ?? number) : number;
      const listed = choices.map((lane) => `${lane.id} (${lane.name})`).join(', ');
      throw new UsageError(
        `${subject}: \`${name}\` is ${given}, which is not ${what}: ${listed === '' ? 'there is none' : `use ${listed}`}.`,
      );
    }
    return known;
  }

  /** Validates a fault schedule and returns it stably sorted by time. Throws UsageError. */
  parseSchedule(entries: readonly unknown[], lanes: readonly Lane[]): readonly ScheduledFault[] {
    for (const [index, entry] of entries.entries()) {
      const {
        atNs: _,
        inRecovery: _inRecovery,
        trigger,
        ...action
      } = checkInput(entrySchema, entry, `fault ${index + 1}`) as ScheduledFault;
      const subject = `fault ${index + 1} (${action.kind})`;
      this.checkAction(action, lanes, subject);
      if (trigger !== undefined && trigger.machine >= lanes.length)
        throw new UsageError(
          `${subject}: \`trigger.machine\` is ${trigger.machine}, which is not a machine of this run: use 1 to ${lanes.length - 1}.`,
        );
    }
    return (entries as readonly ScheduledFault[]).toSorted((a, b) => a.atNs - b.atNs);
  }

  /**
   * Validates the fault schedule of a trace file. Faults of unknown kinds are accepted, because they can
   * still be displayed from their recorded descriptions. Throws UsageError.
   */
  checkRecorded({
    faultSchedule,
    lanes,
  }: FaultNames & { readonly faultSchedule: readonly ScheduledFault[] }): void {
    this.parseSchedule(
      faultSchedule.filter(({ kind }) => this.byKind.has(kind)),
      lanes,
    );
  }

  /** Parses the JSON text of a `fault` trace event. Returns the fault, or null if the text is malformed. */
  actionIn(text: string): FaultAction | null {
    try {
      const action = JSON.parse(text) as FaultAction & { readonly trigger?: unknown };
      const { kind, trigger, ...values } = action;
      const known = this.byKind.get(kind);
      return typeof kind === 'string' &&
        triggerSchema.optional().safeParse(trigger).success &&
        (known === undefined || schemaOf(known.fields).safeParse(values).success)
        ? action
        : null;
    } catch {
      return null;
    }
  }

  // --- Describing faults for reports and the viewer

  /** Describes a fault, with its trigger if it has one: `kill n2, right after n2 truncates state.json`. */
  describe(
    { trigger, inRecovery, ...action }: AnyAction & Pick<ScheduledFault, 'trigger' | 'inRecovery'>,
    { lanes, faultDescriptions }: FaultNames,
  ): StructuredMessage {
    // A description is stored under the text of the fault's event. A schedule may have another order of keys.
    const recorded = (toJson: (data: object) => string): string | undefined =>
      faultDescriptions?.[toJson({ ...action, atNs: undefined })];
    const fault =
      this.find(action)?.describe(action, namesOf(lanes), this.tasksName) ??
      verbatim(recorded(JSON.stringify) ?? recorded(sortedJson) ?? action.kind);
    if (inRecovery === true) return msg('fault/in-recovery', '{fault}, in the recovery phase', { fault });
    if (trigger === undefined) return fault;
    return msg('fault/triggered', '{fault}, {trigger}', {
      fault,
      trigger: describeTrigger(trigger, namesOf(lanes)),
    });
  }

  /** Describes a scheduled fault: `at 2.541 s  crash n2, unsynced writes are lost`. */
  describeTimed(entry: ScheduledFault, run: FaultNames): StructuredMessage {
    return msg('fault/timed', 'at {time}  {fault}', {
      time: formatShortTime(entry.atNs),
      fault: this.describe(entry, run),
    });
  }

  /**
   * Returns one timeline label for faults that happen at the same time: `partition n1 | n2 n3`. Faults of a
   * different kind than the first are ignored.
   */
  flag(actions: readonly FaultAction[], run: FaultNames): FaultLabel {
    const alike = actions.filter(({ kind }) => kind === actions[0]?.kind) as [FaultAction];
    return (
      this.find(alike[0])?.flag?.(alike, namesOf(run.lanes)) ??
      faultLabel(
        verbatim(alike.map((each) => this.describe(each, run).message).join('; ')),
        verbatim(alike[0].kind),
      )
    );
  }

  /**
   * Whether this fault ends another fault, as a restart ends a crash. It is false for `links` and `disk`,
   * which heal by setting the usual parameters. `isRepair` in classify.ts covers those too.
   */
  isRepair(action: FaultAction): boolean {
    return this.find(action)?.repairs?.(action) ?? false;
  }

  /** Whether this fault only sends a request and breaks nothing. */
  isRequest(action: FaultAction): boolean {
    return this.find(action)?.isRequest ?? false;
  }

  /**
   * Returns the entries of the viewer's fault menu for the selected target. If the target is not an etcd
   * member, the caller must keep only the entries that pass `isGeneric`.
   */
  menu(target: MenuTarget): MenuItem[] {
    return this.all.flatMap((each) => {
      const family =
        target.kind === 'member'
          ? machineGroups.find(([, faults]) => faults.some(({ kind }) => kind === each.kind))
          : undefined;
      const group = family?.[0] ?? targetGroups[target.kind];
      return (each.menu?.(target) ?? []).map(([id, label, action]) => ({
        id,
        label,
        group,
        action: action as FaultAction,
      }));
    });
  }

  // --- Shrinking faults and fault schedules

  /** Returns simpler variants of a fault for the shrinker to try, simplest first. */
  shrinkCandidates(action: FaultAction): readonly FaultAction[] {
    return (this.find(action)?.shrink?.(action) ?? []) as readonly FaultAction[];
  }

  /**
   * Renumbers the machines and clients that a fault schedule names, after shrinking has removed some of them.
   * `endpoints` and `clients` map old numbers to new ones. A fault is dropped if one of its fields names only
   * removed machines.
   */
  renumbered(
    schedule: readonly ScheduledFault[],
    endpoints: ReadonlyMap<number, number>,
    clients?: ReadonlyMap<number, number>,
  ): ScheduledFault[] {
    const mapperFor = (target: ReferenceTarget) => {
      const numbers = target === 'client' ? clients : endpoints;
      const one = (number: number): number | undefined =>
        numbers === undefined ? number : numbers.get(number);
      const many = (list: readonly number[]): number[] | undefined => {
        const left = list.flatMap((number) => one(number) ?? []);
        return left.length === 0 ? undefined : left;
      };
      return { one, many };
    };
    return schedule.flatMap((entry) => {
      const { trigger } = entry;
      const mapped = mapReferences(this.find(entry)?.fields ?? {}, entry, mapperFor);
      if (mapped === null || trigger === undefined) return mapped ?? [];
      const machine = endpoints.get(trigger.machine);
      return machine === undefined ? [] : { ...mapped, trigger: { ...trigger, machine } };
    });
  }
}

function namesOf(lanes: readonly Lane[]): NameOf {
  return (endpoint) => lanes[endpoint]?.name ?? `#${endpoint}`;
}

/** Lists the machines or clients that a fault's field with this `target` may name, with their numbers. */
function choicesFor(
  target: ReferenceTarget,
  lanes: readonly Lane[],
  services: readonly string[],
): Pick<Lane, 'id' | 'name'>[] {
  if (target === 'client')
    return lanes.filter(({ kind }) => kind === 'client').map(({ name }, i) => ({ id: i + 1, name }));
  if (target !== 'member') return lanes.slice(1);
  return lanes.filter(({ kind, service }) =>
    service === undefined ? kind === 'member' : services.includes(service),
  );
}
