import { fileURLToPath } from 'node:url';
import { go, node, type NodeOptions } from '../../../sim/api/library.ts';

export const testdata = (name: string): string => fileURLToPath(new URL(`testdata/${name}`, import.meta.url));

/** Machines that run the service of testdata, in one of its two languages. */
export function api(runtime: 'node' | 'go', options: Pick<NodeOptions, 'count' | 'env' | 'ready'>) {
  return runtime === 'go' ? go(testdata('api'), options) : node(testdata('api.mjs'), options);
}
