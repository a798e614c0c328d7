/** Finds the test data of other projects, which is not committed. CONTRIBUTING.md says where it comes from. */
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { hasOracle } from './oracle.ts';
import { root } from '../tidy/sources.ts';

/**
 * Returns the directory of one data set, and whether its tests should run. Missing data skips them, or fails them
 * if oracles are required. DETCD_CONFORMANCE=none skips them in any case.
 */
export function conformanceData(name: 'raft' | 'linearizability'): {
  directory: string;
  isAvailable: boolean;
} {
  const setting = process.env['DETCD_CONFORMANCE'] || 'conformance';
  const directory = resolve(root, setting, name);
  const remedy = 'see "Conformance data" in CONTRIBUTING.md';
  return {
    directory,
    isAvailable:
      setting !== 'none' && hasOracle(`conformance data (${directory})`, existsSync(directory), remedy),
  };
}
