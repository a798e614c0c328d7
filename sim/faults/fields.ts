/**
 * The types of a fault's parameters (its fields). A field is either a zod schema or a reference to machines.
 * References need their own type because the nemesis resolves machine names in them, a run checks that the
 * machines exist, and the shrinker renumbers them.
 */
import * as z from 'zod';
import { checkInput, wholeNumber } from '../base/input.ts';

// detcd's public types import zod's types, which refer to `URL`. This empty declaration lets them compile in
// a project that has neither Node's nor the DOM's type definitions.
declare global {
  interface URL {}
}

/** A machine's number or name: `2`, `'n2'`, `'worker-1'`. */
export type MachineRef = number | string;

/** One machine, a list of machines, or the name of a group or a zone, which stands for all its members. */
export type MachineList = MachineRef | readonly MachineRef[];

/**
 * The kinds of target that a fault's parameter may name:
 *
 * - `machine`: any machine.
 * - `member`: a machine of the service that defines the fault.
 * - `endpoint`: any machine or client on the network.
 * - `client`: a client, by its client number, counted from 1.
 *
 * All but `client` use network endpoint numbers.
 */
export type ReferenceTarget = 'machine' | 'member' | 'endpoint' | 'client';

/**
 * Translates the machines that a fault names to machine numbers. Its methods return undefined if none of the
 * named machines exists any more, for example after shrinking removed them.
 */
export interface ReferenceMapper {
  one(machine: MachineRef): number | undefined;
  many(machines: MachineList): readonly number[] | undefined;
}

/**
 * A fault parameter that names machines. A script passes an `Input`, which may use names, and the fault
 * schedule records a `Value`, which uses numbers.
 */
export interface MachineField<Value, Input = Value> {
  /** The schema of the recorded value. */
  readonly schema: z.ZodType<Value>;
  /** @internal */
  readonly target: ReferenceTarget;
  /** @internal */
  replace(value: Input, mapper: ReferenceMapper): Value | undefined;
}

/** A fault's fields by name. Each is a `MachineField`, or a schema from any version of zod 4. */
export type Fields = Readonly<
  Record<string, { readonly _zod: { readonly output: unknown } } | MachineField<unknown>>
>;

type ValueOf<Of> = Of extends { readonly schema: infer Schema } ? z.output<Schema> : z.output<Of>;
type Flat<Type> = { [Name in keyof Type]: Type[Name] };
type WithOptionals<Of> = Flat<
  { readonly [Name in keyof Of as undefined extends Of[Name] ? never : Name]: Of[Name] } & {
    readonly [Name in keyof Of as undefined extends Of[Name] ? Name : never]?: Exclude<Of[Name], undefined>;
  }
>;

/** The values of a fault's parameters as the fault schedule records them, with machines as numbers. */
export type ValuesOf<Of extends Fields> = WithOptionals<{ [Name in keyof Of]: ValueOf<Of[Name]> }>;

/** The values of a fault's parameters as a script may write them, with machines as names or numbers. */
export type InputsOf<Of extends Fields> = WithOptionals<{
  [Name in keyof Of]: Of[Name] extends MachineField<unknown, infer Input> ? Input : ValueOf<Of[Name]>;
}>;

/** A fault with its parameters, without its time. */
export type ActionOf<Kind extends string, Of extends Fields> = Flat<{ readonly kind: Kind } & ValuesOf<Of>>;

function oneReference(target: ReferenceTarget): MachineField<number, MachineRef> {
  return { schema: z.int(), target, replace: (value, mapper) => mapper.one(value) };
}

function referenceList(target: ReferenceTarget): MachineField<readonly number[], MachineList> {
  return { schema: z.array(z.int()), target, replace: (value, mapper) => mapper.many(value) };
}

export const aMachine = oneReference('machine');
export const aMember = oneReference('member');
export const anEndpoint = oneReference('endpoint');
export const aClient = oneReference('client');
export const memberList = referenceList('member');
export const endpointList = referenceList('endpoint');
export const nanoseconds = wholeNumber(0);
export const per10k = wholeNumber(0, 10_000);

/** Returns a schema for a number of milliseconds in a range, both ends included. Fractions are allowed. */
export function millisecondsBetween(min: number, max: number): z.ZodNumber {
  const expected = `milliseconds from ${min} to ${max}`;
  return z.number(expected).min(min, expected).max(max, expected);
}

/** A schema for a duration in ms. Its limit keeps the duration a safe integer when converted to ns. */
export const aDuration = millisecondsBetween(0, 9_000_000_000);

/** A duration in ms that may be Infinity. */
export const aTimeout = z.union([aDuration, z.literal(Infinity)]);

/**
 * Validates the arguments of the nemesis method `method` as the script wrote them. Throws UsageError.
 * `inject` validates only a fault's fields, so a method must call this for each argument that it converts or
 * renames.
 */
export function checkArguments<Name extends string>(
  method: string,
  values: Readonly<Record<Name, unknown>>,
  types: Readonly<Record<NoInfer<Name>, z.ZodType>>,
): void {
  for (const [name, type] of Object.entries<z.ZodType>(types))
    if (!type.safeParse(values[name as Name]).success) checkInput(z.object({ [name]: type }), values, method);
}

/** The type of the exported `field` object, which provides the field types for `defineFault`. */
export interface FieldTypes {
  /** One machine of the service that has the fault. */
  readonly machine: MachineField<number, MachineRef>;
  /** Several machines of the service that has the fault. */
  readonly machines: MachineField<readonly number[], MachineList>;
  /** A whole number in a range, both ends included. */
  readonly integer: (min: number, max?: number) => z.ZodNumber;
  /** True or false. */
  readonly boolean: z.ZodBoolean;
  /** Any string. */
  readonly string: z.ZodString;
  /** One of the given strings. */
  readonly oneOf: <const Name extends string>(...names: Name[]) => z.ZodType<Name>;
}

/** Field types for `defineFault`. Any zod schema of JSON data is a field type, too. */
export const field: FieldTypes = {
  machine: aMember,
  machines: memberList,
  integer: wholeNumber,
  boolean: z.boolean(),
  string: z.string(),
  oneOf: (...names) => z.enum(names),
};

const schemas = new WeakMap<Fields, z.ZodType>();

/** Returns the schema of an object with exactly these fields. */
export function schemaOf(fields: Fields): z.ZodType {
  const schema =
    schemas.get(fields) ??
    z.strictObject(
      Object.fromEntries(
        Object.entries(fields).map(([name, each]) => [name, 'target' in each ? each.schema : each]),
      ),
    );
  schemas.set(fields, schema);
  return schema;
}

/**
 * Returns a copy of a fault with the machines that it names translated by a mapper. Returns null if one of
 * its fields has no machine left.
 */
export function mapReferences<Action extends object>(
  fields: Fields,
  action: Action,
  mapperFor: (target: ReferenceTarget, name: string) => ReferenceMapper,
): Action | null {
  const copy = { ...action } as Record<string, unknown>;
  for (const [name, each] of Object.entries(fields)) {
    if (!('target' in each) || copy[name] === undefined) continue;
    copy[name] = each.replace(copy[name], mapperFor(each.target, name));
    if (copy[name] === undefined) return null;
  }
  return copy as Action;
}

/** Returns a copy of a fault on one machine for each machine that it names, as with a group or a zone. */
export function splitByMachine<Action extends object>(
  fields: Fields,
  action: Action,
  resolve: (name: string) => readonly number[],
): Action[] {
  const name: unknown = Reflect.get(action, 'member');
  if (fields['member'] !== aMachine || typeof name !== 'string') return [action];
  return resolve(name).map((member) => ({ ...action, member }));
}

/** Lists the machines and clients that a valid fault names, each with the field that names it. */
export function referencesIn(
  fields: Fields,
  action: object,
): { name: string; target: ReferenceTarget; number: number }[] {
  const found: ReturnType<typeof referencesIn> = [];
  mapReferences(fields, action, (target, name) => {
    const one = (number: number): number => {
      found.push({ name, target, number });
      return number;
    };
    return { one, many: (numbers: readonly number[]) => numbers.map(one) };
  });
  return found;
}
