/** Native add-ons, whose system calls would bypass the simulator. Only that of better-sqlite3 is simulated. */
import { msg } from '../../base/message.ts';
import { unavailableError } from './process.ts';
import { createBetterSqlite3AddOn } from './sqlite/better_sqlite3.ts';

/** Packages in JavaScript or WebAssembly that have the same API as an add-on. */
const equivalents = new Map([
  ['bcrypt', 'bcryptjs'],
  ['@node-rs/bcrypt', 'bcryptjs'],
  ['sodium-native', 'sodium-javascript'],
  ['node-sass', 'sass'],
  ['lightningcss', 'lightningcss-wasm'],
  ['@swc/core', '@swc/wasm'],
  ['rollup', '@rollup/wasm-node'],
]);

const inBetterSqlite3 = /\/node_modules\/better-sqlite3(?:-\d+)?\/(?!node_modules\/)/;

/** Returns the exports of the add-on at this path. Throws, and adds a warning to the run, if it is not simulated. */
export function loadAddOn(filename: string): object {
  if (inBetterSqlite3.test(filename) || filename.endsWith('/better_sqlite3.node'))
    return createBetterSqlite3AddOn();
  throw addOnError(filename);
}

/**
 * Returns what a file gets for the package `bindings`, which searches for a compiled add-on, or undefined for the
 * real package. A simulated add-on need not have been compiled.
 */
export function bindingsFor(filename: string): (() => object) | undefined {
  return inBetterSqlite3.test(filename) ? createBetterSqlite3AddOn : undefined;
}

function addOnError(filename: string): Error {
  const file = filename.replace(/.*node_modules\//, '');
  // A prebuilt binary is often a package of its own, named after its platform.
  const name = /^(?:@[^/]+\/)?[^/]+(?=\/)/
    .exec(file)?.[0]
    .replace(/-(?:linux|darwin|win32)-.*/, '')
    .replace('@rollup/', '');
  const equivalent = equivalents.get(name ?? '');
  const advice =
    equivalent === undefined
      ? msg(
          'node/advice-replace',
          'if the program needs it, name a JavaScript or WebAssembly equivalent of {name} in the `replace` option of node()',
          { name: name ?? file },
        )
      : msg('node/advice-equivalent', 'install {equivalent}, and pass `replace: {mapping}` to node()', {
          equivalent,
          mapping: `{ '${name}': '${equivalent}' }`,
        });
  return unavailableError(`the native add-on ${file}`, advice, 'ERR_DLOPEN_FAILED');
}
