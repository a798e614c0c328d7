/**
 * Fault steps: a nemesis script as data. A fault schedule says exactly when each fault of one run landed,
 * which stops being true as soon as the program changes. Steps say what each fault waited for:
 *
 *     { "until": { "machine": "worker-2", "kind": "log", "text": "charged" } }
 *     { "inject": { "kind": "pause", "member": "worker-2" } }
 *     { "sleepMs": 3000 }
 *     { "inject": { "kind": "resume", "member": "worker-2" } }
 *
 * sim/search/stored/anchors.ts derives steps from a run, and sim/search/stored/neighbourhood.ts runs them.
 */
import * as z from 'zod';
import { wholeNumber } from '../base/input.ts';
import type { Boundary } from '../world/boundaries.ts';
import type { AnyAction } from './fault.ts';
import { aDuration, mapReferences, type MachineRef } from './fields.ts';
import type { FaultRegistry } from './registry.ts';

/** An I/O boundary that a step waits for, described in a way that survives edits to the program. */
export interface Anchor {
  /** The name of the machine that passes the boundary. */
  readonly machine: string;
  /** A `BoundaryKind`, or a kind that the machine's service defines. */
  readonly kind: string;
  /** The peer's name, or the start of the file's path (default: any). */
  readonly target?: string;
  /** A word of the logged line, or the whole type of the message (default: any). */
  readonly text?: string;
  /** Which occurrence to wait for, counted from the end of the previous step (default 1). */
  readonly nth?: number;
  /** The time after which the next step starts anyway (default: `anchorTimeoutMs`). */
  readonly timeoutMs?: number;
}

/** A fault whose parameters name machines and clients instead of numbering them. */
export type NamedAction = AnyAction & Readonly<Record<string, unknown>>;

/** One step. `leader` states which machine led the primary service, so that another one can take its part. */
export type FaultStep =
  | { readonly until: Anchor }
  | { readonly sleepMs: number }
  | { readonly leader: string }
  | { readonly inject: NamedAction };

/** How long a step waits for its anchor by default. */
export const anchorTimeoutMs = 5000;

/** Returns how long a repeated step may wait, so that its faults land even if the anchor never occurs. */
export function repeatedTimeoutMs(durationMs: number): number {
  return Math.ceil(durationMs / 4);
}

const anchorSchema = z.strictObject({
  machine: z.string(),
  kind: z.string(),
  target: z.string().optional(),
  text: z.string().optional(),
  nth: wholeNumber(1).optional(),
  timeoutMs: aDuration.optional(),
});

/** Validates a `FaultStep`. A run validates a fault's parameters, because its services define the kinds. */
export const stepSchema = z
  .strictObject({
    until: anchorSchema,
    sleepMs: aDuration,
    leader: z.string(),
    inject: z.looseObject({ kind: z.string() }),
  })
  .partial()
  .refine((step) => Object.keys(step).length === 1, 'exactly one of until, sleepMs, leader and inject');

/** Whether a boundary has the anchor's kind and text. The caller compares the machine and the target. */
export function hasKindAndText({ kind, text }: Anchor, boundary: Boundary): boolean {
  if (boundary.kind !== kind) return false;
  return text === undefined || (kind === 'log' ? boundary.text.includes(text) : boundary.text === text);
}

/** Whether a boundary has the anchor's target: the same peer, or a path with the same start. */
export function hasTarget({ kind, target = '' }: Anchor, boundary: Boundary): boolean {
  return targetsPeer(kind) ? boundary.target === target : boundary.target.startsWith(target);
}

/** Whether boundaries of this kind have a peer's name as their target. */
export function targetsPeer(kind: string): boolean {
  return ['connect', 'accept', 'receive', 'send', 'close'].includes(kind);
}

/** Returns the name that a machine shares with the others of its group: `worker-` for `worker-2`. */
export function stemOf(name: string): string {
  return name.replace(/\d+$/, '');
}

/**
 * Returns the machines that a fault is aimed at, as the fault names them. Of two lists, such as the sides of
 * a partition, that is the shorter one.
 */
export function victimsOf<Ref extends MachineRef>(action: AnyAction, faults: FaultRegistry): Ref[] {
  const lists: Ref[][] = [];
  mapReferences(faults.find(action)?.fields ?? {}, action, (target) => {
    const add = (machines: unknown): void =>
      void (target !== 'client' && lists.push([machines].flat() as Ref[]));
    return { one: (machine) => (add(machine), 0), many: (machines) => (add(machines), []) };
  });
  const shortest = Math.min(...lists.map(({ length }) => length));
  return lists.filter(({ length }) => length === shortest).flat();
}

/**
 * Returns a copy of a fault in which `replace` has translated each machine and client. A list loses those for
 * which it returns undefined. Returns null if a parameter loses them all. `Ref` says whether the fault has
 * names or numbers.
 */
// oxlint-disable-next-line no-unnecessary-type-parameters
export function replaceMachines<Ref extends MachineRef>(
  action: AnyAction,
  faults: FaultRegistry,
  replace: (machine: Ref, isClient: boolean) => unknown,
): NamedAction | null {
  return mapReferences(faults.find(action)?.fields ?? {}, action as NamedAction, (target) => {
    const one = (machine: MachineRef) => replace(machine as Ref, target === 'client') as number | undefined;
    const many = (machines: unknown): number[] | undefined => {
      const given = [machines].flat() as MachineRef[];
      const left = given.flatMap((machine) => one(machine) ?? []);
      return left.length === 0 && given.length > 0 ? undefined : left;
    };
    return { one, many };
  });
}
