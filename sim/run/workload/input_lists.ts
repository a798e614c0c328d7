/** Finds and edits the lists in a value of fast-check: its arrays, and the values of `fc.commands`. */

/** The value of `fc.commands`. fast-check wraps each command, to record whether it has run. */
interface CommandList {
  readonly commands: readonly { readonly cmd: object; hasRan: boolean }[];
}

export function isCommandList(value: unknown): value is CommandList {
  const isIterable = typeof value === 'object' && value !== null && Symbol.iterator in value;
  return isIterable && Array.isArray(Reflect.get(value, 'commands'));
}

/** The keys that lead from a value to one of its parts. */
type Location = readonly string[];

/** A list in a value. */
export interface InputList {
  readonly location: Location;
  readonly items: readonly unknown[];
}

/** Deeper lists are left to the arbitrary. This also ends the search in a circular value. */
const depthMax = 6;

function isContainer(value: unknown): value is Record<string, unknown> {
  if (typeof value !== 'object' || value === null) return false;
  return Array.isArray(value) || [Object.prototype, null].includes(Object.getPrototypeOf(value));
}

/** Lists the arrays and command lists in a value, each before those that it contains. */
export function listsIn(value: unknown, location: Location = []): InputList[] {
  if (isCommandList(value)) return [{ location, items: value.commands }];
  if (!isContainer(value) || location.length > depthMax) return [];
  const inner = Object.entries(value).flatMap(([key, part]) => listsIn(part, [...location, key]));
  return Array.isArray(value) ? [{ location, items: value }, ...inner] : inner;
}

export function partAt(value: unknown, location: Location): unknown {
  return location.reduce((part, key) => Reflect.get(Object(part), key), value);
}

/** Returns a copy of a value with one part replaced. It shares all other parts. */
export function withPart(value: unknown, [key, ...rest]: Location, part: unknown): unknown {
  if (key === undefined) return part;
  const copy: object = Array.isArray(value) ? [] : Object.create(Object.getPrototypeOf(value));
  const fields = Object.getOwnPropertyDescriptors(value);
  const changed = { ...fields[key], value: withPart(partAt(value, [key]), rest, part) };
  return Object.defineProperties(copy, { ...fields, [key]: changed });
}
