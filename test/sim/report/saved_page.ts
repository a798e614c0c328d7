import { readFileSync } from 'node:fs';
import type { Results } from '../../../sim/trace/summary/results.ts';

/** Returns the data of a saved results page, up to the first "<", at which a browser might stop too. */
export function resultsIn(path: string): Results {
  return JSON.parse(/id="detcd-trace">(\{[^<]*)/.exec(readFileSync(path, 'utf8'))?.[1] ?? '') as Results;
}
