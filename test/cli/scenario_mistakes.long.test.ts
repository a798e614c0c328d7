import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { detcdHere } from './run_here.ts';

let folder = '';

beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'detcd-mistakes-'));
});
afterAll(() => rmSync(folder, { recursive: true }));

/** Runs a scenario of one's own, with this on the third line of its nemesis or of its workload. */
function told(name: string, line: string, where: 'nemesis' | 'workload' = 'nemesis'): string {
  const path = join(folder, `${name}.mjs`);
  const [nemesis, workload] = where === 'nemesis' ? [line, ''] : ['', line];
  writeFileSync(
    path,
    `export default { name: '${name}', clients: 1, durationMs: 1000,
      *nemesis(story) { yield* story.sleep(10);
${nemesis}
      }, *workload(client) { yield* client.sleep(10);
${workload}
      } };`,
  );
  const { code, err, out } = detcdHere('run', path, '--no-out');
  expect([code, out]).toEqual([2, '']);
  return err.replace(`${path}:`, '').trimEnd();
}

it('what a scenario does wrong is told with its place in the file, and without a stack', () => {
  expect(told('typo', 'story.foo();')).toBe('3:7: TypeError: story.foo is not a function');
  expect(told('nobody', 'story.crash(0);')).toBe(
    '3:7: there is no machine 0: use 1 (n1), 2 (n2), 3 (n3), 4 (c1). leader() and untilLeader() return 0 when there is no leader.',
  );
  expect(told('half', 'story.links({ lossPer10k: 0.5 });')).toMatch(
    /^3:7: links: expected `lossPer10k` to be a whole number from 0 to 10000, found 0.5/,
  );
  expect(told('client', 'story.cutOffClient(2);')).toMatch(/^3:7: there is no client 2: the run has 1/);
  expect(told('clock', 'Date.now();')).toMatch(/^3:\d+: Date.now was called during a run/);
  expect(told('past', 'yield* client.sleep(-1);', 'workload')).toMatch(
    /^5:\d+: sleep: expected milliseconds from 0 on, got -1/,
  );
  expect(told('spin', 'for (;;) yield* story.sleep(0);')).toMatch(/a script went on 100000 times/);
});
