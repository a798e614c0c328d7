/**
 * Native add-ons, whose system calls would bypass the simulator. Only that of better-sqlite3 is simulated.
 */
import { msg } from '../../base/message.ts';
import { unavailableError } from './process.ts';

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

const simulatedAddOns: { readonly paths: RegExp; readonly create: () => object }[] = [];

/** Simulates an add-on. `paths` matches its binary, and the other files of its package. */
export function defineAddOn(paths: RegExp, create: () => object): void {
  simulatedAddOns.push({ paths, create });
}

/** Returns the function that creates the simulated add-on to which a file belongs, if there is one. */
export function simulatedAddOnOf(filename: string): (() => object) | undefined {
  return simulatedAddOns.find(({ paths }) => paths.test(filename))?.create;
}

/**
 * Returns the exports of the add-on at this path. Throws, and adds a warning to the run, if it is not
 * simulated.
 */
export function loadAddOn(filename: string): object {
  const create = simulatedAddOnOf(filename);
  if (create === undefined) throw addOnError(filename);
  return create();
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
