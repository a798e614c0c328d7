/** A property cannot see a change that a callback program makes to a module variable. */
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { run } from '../../../sim/api/library.ts';
import { project } from '../runtimes/node/project.ts';

function runWith(program: string, property: string): boolean {
  const folder = project({
    'state.mjs': 'export const imported = [];',
    'main.mjs': `import { callback } from 'detcd';
      import { imported } from './state.mjs';
      const booted = [];
      export default {
        machines: { a: callback(({ number }) => { ${program}; return {}; }) },
        durationMs: 100,
        nemesis: { faults: [] },
        check: () => ${property},
      };`,
  });
  return run(join(folder, 'main.mjs')).violations.length === 0;
}

describe('a check that reads a module variable', { tags: 'slow' }, () => {
  it.for(['booted', 'imported'])('is rejected if a program changes it (%s)', (name) => {
    expect(() => runWith(`${name}.push(number)`, `${name}.length < 2`)).toThrow(
      expect.objectContaining({ name: 'UsageError', path: ['check'] }),
    );
  });

  it('is accepted if the program changes only another', () => {
    expect(runWith('imported.push(number)', 'booted.length === 0')).toBe(true);
  });
});
