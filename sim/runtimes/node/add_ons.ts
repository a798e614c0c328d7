/** The error for a native add-on, whose system calls would bypass the simulator. */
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

/** Returns the error for loading the add-on at this path, and adds a warning to the run. */
export function addOnError(filename: string): Error {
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
