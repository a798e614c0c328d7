import { compareStrings } from '../../core/base/bytes.ts';

/**
 * Like `JSON.stringify`, but the text does not depend on the order in which an object got its keys. Use it
 * for input that reaches a digest: a script, a link and an exported test each build a fault in their own
 * order.
 */
export function sortedJson(data: object): string {
  return JSON.stringify(data, (_, value: unknown) =>
    typeof value === 'object' && value !== null && !Array.isArray(value)
      ? Object.fromEntries(Object.entries(value).sort(([a], [b]) => compareKeys(a, b)))
      : value,
  );
}

/** Puts `kind` first, because a reader looks for it first. */
function compareKeys(a: string, b: string): number {
  return Number(b === 'kind') - Number(a === 'kind') || compareStrings(a, b);
}
