/** Abbreviates keys for the stage, where a chip has room for only a few characters. */

const wholeLengthMax = 16;
const partLength = 10;

/**
 * Returns a label for each key. A long key is cut down to the part in which it differs from the others:
 * `/registry/pods/default/web-1` next to `/registry/pods/default/web-2` becomes `…/web-1`. Different keys get
 * different labels.
 */
export function keyLabels(keys: readonly string[]): string[] {
  const labels = keys.map((key) => (key.length <= wholeLengthMax ? key : distinctPart(key, keys)));
  return new Set(labels).size === new Set(keys).size ? labels : [...keys];
}

function distinctPart(key: string, keys: readonly string[]): string {
  const letters = Array.from(key);
  const shared = keys
    .filter((other) => other !== key)
    .map((other) => Array.from(other))
    .map((other) => letters.findIndex((letter, at) => letter !== other[at]))
    .map((at) => (at < 0 ? letters.length - 1 : at));
  // A key that resembles no other is known by its end.
  const differsAt = Math.max(0, ...shared) || letters.length - 1;
  const start = Math.max(0, letters.lastIndexOf('/', differsAt), differsAt + 1 - partLength);
  const end = start + partLength;
  return `${start > 0 ? '\u2026' : ''}${letters.slice(start, end).join('')}${end < letters.length ? '\u2026' : ''}`;
}
