/** The native add-ons that are simulated. loader/add_on_loader.ts handles all others. */

const simulatedAddOns: { readonly paths: RegExp; readonly create: () => object }[] = [];

/** Simulates an add-on. `paths` matches its binary, and the other files of its package. */
export function defineAddOn(paths: RegExp, create: () => object): void {
  simulatedAddOns.push({ paths, create });
}

/** Returns the function that creates the simulated add-on to which a file belongs, if there is one. */
export function simulatedAddOnOf(filename: string): (() => object) | undefined {
  return simulatedAddOns.find(({ paths }) => paths.test(filename))?.create;
}
