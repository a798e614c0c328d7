import { fileURLToPath } from 'node:url';
import { go, node } from '../../sim/api/library.ts';
import type { GoOptions } from '../../sim/runtimes/go/go.ts';

export const testdata = (name: string): string => fileURLToPath(new URL(`testdata/${name}`, import.meta.url));

/** Machines that run the service of testdata, in one of its two languages. */
export function api(runtime: 'node' | 'go', options: Pick<GoOptions, 'count' | 'env' | 'ready'>) {
  return runtime === 'go' ? go(testdata('api'), options) : node(testdata('api.mjs'), options);
}
