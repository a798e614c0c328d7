// The check of Node's version. It is JavaScript, because an older Node cannot load TypeScript.

/** The same as `engines` in package.json. */
const oldest = '26.15.0';

// Browsers have no version of Node, and Bun and Deno only imitate one.
const { node, bun, deno } = globalThis.process?.versions ?? {};
const isTooOld = node && !bun && !deno && node.localeCompare(oldest, 'en', { numeric: true }) < 0;

/** The error message if this Node is too old for detcd, and otherwise undefined. */
export const oldNodeMessage = isTooOld
  ? `detcd needs Node.js ${oldest} or later, but this is ${node}. Install it from https://nodejs.org.`
  : undefined;
