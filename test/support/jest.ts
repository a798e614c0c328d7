/** Jest, which test/support/jest installs apart from the other dependencies. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { hasOracle } from './oracle.ts';

const program = join(import.meta.dirname, 'jest/node_modules/jest/bin/jest.js');

/** Whether the tests that need Jest should run. */
export const canUseJest = (): boolean =>
  hasOracle('Jest', existsSync(program), 'run `npm ci --ignore-scripts --prefix test/support/jest`');

/** Node's arguments that run Jest in the working directory. By default, it would transform a linked detcd. */
export const jestArgs = [
  '--experimental-vm-modules',
  program,
  `--config=${JSON.stringify({ transform: {}, testMatch: ['**/*.test.mjs'], cacheDirectory: '<rootDir>/node_modules/.cache' })}`,
];
