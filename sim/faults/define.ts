/** Lets a user's service define its own fault types. */
import * as z from 'zod';
import { checkInput, syncFunction, typeBy } from '../base/input.ts';
import { type StructuredMessage, verbatim } from '../base/message.ts';
import type { AnyAction, AnyFaultType, DrawOptions, NameOf } from './fault.ts';
import type { Fields, ValuesOf } from './fields.ts';

/** The definition of a fault. `Context` is the `faultContext` of the service's instance. */
export interface FaultDefinition<Kind extends string, Of extends Fields, Context> {
  /** The fault's name in the fault schedule. It must be unique among the faults of a scenario. */
  readonly kind: Kind;
  /**
   * The fault's parameters (see `field`). If several groups of machines support this fault type, an injected
   * fault is applied by the group whose machine it names. If it names no machine, the first such group
   * applies it.
   */
  readonly fields: Of;
  /**
   * Injects the fault. A replay calls this too, so every random choice must be stored in the fields. `cause`
   * is the fault's trace event.
   */
  readonly apply: (context: Context, values: ValuesOf<Of>, cause: number) => void;
  /**
   * For a fault that waits for an operation: returns how many operations faults of this type have hit so far.
   * A summary counts an injection only if that number has grown since (default: it counts every injection).
   */
  readonly countHits?: (context: Context, values: ValuesOf<Of>) => number;
  /** Returns a one-line description for reports and the timeline. */
  readonly describe: (values: ValuesOf<Of>, nameOf: NameOf) => string | StructuredMessage;
  /**
   * Returns strictly simpler values for the shrinker to try, simplest first. By default the shrinker only
   * tries to remove the fault.
   */
  readonly shrink?: (values: ValuesOf<Of>) => readonly NoInfer<ValuesOf<Of>>[];
  /**
   * For a fault that stays active: returns the parameter values that end it, one set for each place where it
   * is active. The recovery phase passes each set to `apply`.
   */
  readonly heal?: (context: Context) => readonly NoInfer<ValuesOf<Of>>[];
  /**
   * Whether these values end the fault, like those that `heal` returns (default: never). The shrinker keeps
   * such entries if removing them would make a fault last longer than in the failing run.
   */
  readonly isRepair?: (values: ValuesOf<Of>) => boolean;
  /**
   * Draws random values, so that the default nemesis can inject the fault. Returns null if the fault does not
   * apply right now.
   */
  readonly draw?: (context: Context, options: DrawOptions) => NoInfer<ValuesOf<Of>> | null;
}

/**
 * A fault type returned by `defineFault`. List it in a service's `faults` and pass it to `nemesis.inject`.
 */
export interface CustomFault<Kind extends string = string, Of extends Fields = Fields> extends AnyFaultType {
  /** The fault's name in the fault schedule. */
  readonly kind: Kind;
  /** The fault's parameters. */
  readonly fields: Of;
}

const fieldType = typeBy(
  (value) => 'safeParse' in Object(value) || 'target' in Object(value),
  'a field type such as field.machine, or a zod schema',
);

const definitionSchema = z.strictObject({
  kind: z.string().min(1),
  fields: z
    .record(z.string(), fieldType)
    .refine(
      (fields) => !('kind' in fields || 'atNs' in fields || 'trigger' in fields),
      'an object without the reserved names kind, atNs and trigger',
    ),
  apply: syncFunction,
  countHits: syncFunction.optional(),
  describe: syncFunction,
  shrink: syncFunction.optional(),
  heal: syncFunction.optional(),
  isRepair: syncFunction.optional(),
  draw: syncFunction.optional(),
});

/**
 * Defines a fault that is validated, recorded, replayed, shrunk and shown like the generic ones. Throws
 * UsageError for an invalid definition.
 *
 * @example
 * import { defineFault, field } from 'detcd/extend';
 *
 * // List it in the service's `faults`, and give the service's instance `faultContext: caches`.
 * // A nemesis then calls `nemesis.inject(evict, { machine: 'cache-2' })`.
 * export const evict = defineFault({
 *   kind: 'evict',
 *   fields: { machine: field.machine },
 *   apply: (caches: Map<number, Set<string>>, { machine }) => caches.get(machine)?.clear(),
 *   describe: ({ machine }, nameOf) => `evict the cache of ${nameOf(machine)}`,
 *   draw: (_, { machine }) => ({ machine }),
 * });
 */
export function defineFault<const Kind extends string, Of extends Fields, Context>(
  definition: FaultDefinition<Kind, Of, Context>,
): CustomFault<Kind, Of> {
  const { kind, fields, apply, countHits, describe, shrink, heal, isRepair, draw } = checkInput(
    definitionSchema,
    definition,
    'defineFault()',
  );
  const actionOf = (values: object): AnyAction => ({ kind, ...values });
  const valuesOf = ({
    kind: _kind,
    atNs: _atNs,
    trigger: _trigger,
    ...values
  }: AnyAction & { readonly atNs?: number; readonly trigger?: unknown }) => values as ValuesOf<Of>;
  return {
    kind,
    fields,
    apply: (context: Context, action, cause) => apply(context, valuesOf(action), cause),
    describe(action, nameOf) {
      const description = describe(valuesOf(action), nameOf);
      return typeof description === 'string' ? verbatim(description) : description;
    },
    shrink: (action) => shrink?.(valuesOf(action)).map(actionOf) ?? [],
    restores: (context: Context) => heal?.(context).map(actionOf) ?? [],
    repairs: (action) => isRepair?.(valuesOf(action)) ?? false,
    ...(countHits && {
      hitCounter: (context: Context, action: AnyAction) => () => countHits(context, valuesOf(action)),
    }),
    ...(draw && {
      draw(context: Context, options) {
        const values = draw(context, options);
        return values === null ? null : actionOf(values);
      },
    }),
  };
}
