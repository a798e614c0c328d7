/** `tests()` with Jest, which only the installed project has. */
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { equipped, sh, write } from './installed.ts';

it("runs a project's Jest tests with their configuration", async () => {
  const folder = join(equipped(), 'own-tests');
  write(folder, {
    'package.json': '{}',
    'tsconfig.json': '{ "compilerOptions": { "module": "commonjs" } }',
    'jest-e2e.json': JSON.stringify({
      transform: { '\\.ts$': 'ts-jest' },
      moduleNameMapper: { '^@/(.*)$': '<rootDir>/$1' },
      setupFilesAfterEnv: ['./setup.ts'],
    }),
    'setup.ts': `beforeEach(() => { process.env.READY = 'yes'; });`,
    'one.ts': 'export const one = (): number => 1;',
    'app.e2e-spec.ts': `import * as numbers from '@/one';
      it('spies', () => { jest.spyOn(numbers, 'one').mockReturnValue(2); expect(numbers.one()).toBe(2); });
      it('mocks', () => { jest.doMock('@/one'); });
      it('fails', () => expect(process.env.READY).toBeUndefined());`,
    'main.mjs': `import { run, tests } from 'detcd';
      const { violations, warnings } = run({ workload: tests('./*.e2e-spec.ts') });
      console.log(JSON.stringify({ violations, warnings }));`,
  });
  expect(JSON.parse((await sh('node main.mjs', folder)).output)).toMatchObject({
    violations: [
      { id: 'tests/pass', cause: { test: 'mocks' }, details: [{ fields: { features: ['jest.doMock()'] } }] },
      { id: 'tests/pass', cause: { test: 'fails' }, location: { line: 4 } },
    ],
    warnings: [],
  });
});
