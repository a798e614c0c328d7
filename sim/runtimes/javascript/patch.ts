/** How the code in this folder changes an object. Each runtime decides who sees the change. */

/** A function of Node's, whose arguments are passed on unchecked. */
export type Callable = (this: unknown, ...args: unknown[]) => unknown;

/** Replaces the function `holder[name]` with the one that `make` returns. */
export type Replace = (
  holder: object,
  name: string,
  make: (original: Callable) => (this: never, ...args: never) => unknown,
) => void;

/** Returns the private symbol with this description, which Node uses as a key of `holder`. */
export function symbolOf(holder: object, description: string): symbol {
  const found = Object.getOwnPropertySymbols(holder).find((key) => key.description === description);
  if (found === undefined) throw new Error(`Node ${process.version} has no symbol ${description}`);
  return found;
}
