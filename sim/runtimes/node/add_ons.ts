/** The native add-ons that are simulated or have an equivalent. loader/add_on_loader.ts loads them. */

/** Packages in JavaScript or WebAssembly that have the same API as an add-on. */
export const equivalents: ReadonlyMap<string, string> = new Map([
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
