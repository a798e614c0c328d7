/** The entry point of the bundle that libraries.ts loads. */
export * as fc from 'fast-check';
