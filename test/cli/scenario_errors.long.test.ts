import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { detcdHere } from './run_here.ts';

let folder = '';

beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'detcd-errors-'));
});
afterAll(() => rmSync(folder, { recursive: true }));

/** Runs a scenario file with `line` in its nemesis or workload, and returns the error message. */
function errorOf(name: string, line: string, where: 'nemesis' | 'workload' = 'nemesis'): string {
  const path = join(folder, `${name}.mjs`);
  const [nemesis, workload] = where === 'nemesis' ? [line, ''] : ['', line];
  writeFileSync(
    path,
    `export default { name: '${name}', clients: 1, durationMs: 1000,
      *nemesis(nemesis) { yield* nemesis.sleep(10);
${nemesis}
      }, *workload(client) { yield* client.sleep(10);
${workload}
      } };`,
  );
  const { code, err, out } = detcdHere('run', path, '--no-out');
  expect([code, out]).toEqual([2, '']);
  return err.replace(`${path}:`, '').trimEnd();
}

it('an error in a scenario is reported with its line and column, and without a stack trace', () => {
  expect(errorOf('typo', 'nemesis.foo();')).toBe('3:9: TypeError: nemesis.foo is not a function');
  expect(errorOf('zero', 'nemesis.crash(0);')).toBe(
    '3:9: there is no machine 0: use 1 (n1), 2 (n2), 3 (n3), 4 (c1). leader() and untilLeader() return 0 when there is no leader.',
  );
  expect(errorOf('half', 'nemesis.links({ lossPer10k: 0.5 });')).toMatch(
    /^3:9: links: expected `lossPer10k` to be a whole number from 0 to 10000, found 0.5/,
  );
  expect(errorOf('client', 'nemesis.partitionClient(2);')).toMatch(
    /^3:9: there is no client 2: the run has 1/,
  );
  expect(errorOf('clock', 'Date.now();')).toMatch(/^3:\d+: Date.now was called during a run/);
  expect(errorOf('past', 'yield* client.sleep(-1);', 'workload')).toMatch(
    /^5:\d+: sleep: expected a finite, non-negative number of milliseconds, got -1/,
  );
  expect(errorOf('spin', 'for (;;) yield* nemesis.sleep(0);')).toMatch(/a script was resumed 100000 times/);
});

it.for(['latin1', 'utf16le'] as const)('a scenario that is saved as %s is refused', (encoding) => {
  const path = join(folder, `${encoding}.mjs`);
  writeFileSync(path, "export default { name: 'Müller', clients: 1 };", encoding);
  expect(detcdHere('run', path, '--no-out')).toMatchObject({
    code: 2,
    err: `${path}: the file is not UTF-8. Save it with the encoding UTF-8.\n`,
  });
});
