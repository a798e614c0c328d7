/** The entry point of the bundle that libraries.ts loads. */
export * as fc from 'fast-check';
export { parse as parseYaml } from 'yaml';
