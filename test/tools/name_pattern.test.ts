import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { alternativesOf, withPatternCheck } from '../../tools/name_pattern.ts';
import { project } from '../sim/runtimes/node/project.ts';
import { testMsMax } from '../support/timeouts.ts';
import { root } from '../tidy/sources.ts';

it('splits a pattern only between its outermost alternatives', () => {
  expect(alternativesOf(String.raw`a (?:b|c)|[|(\]]|d\|\(`)).toEqual(['a (?:b|c)', '[|(\\]]', 'd\\|\\(']);
});

it.each([
  ['locks > hold|^queues', []],
  ['hold|renamed|skipped', ['renamed', 'skipped']],
  ['no such test', ['no such test']],
])('with the pattern "%s", vitest fails for %j', { tags: 'slow' }, (pattern, unmatched) => {
  const source = `import { describe, it } from 'vitest';
    describe('locks', () => it('hold', () => {}));
    it('queues', () => {});
    it.skip('skipped', () => {});`;
  const args = withPatternCheck([join(root, 'node_modules/vitest/vitest.mjs'), 'run', '-t', pattern]);
  const { status, stderr } = spawnSync(process.execPath, args, {
    cwd: project({ 'a.test.mjs': source }),
    encoding: 'utf8',
    timeout: testMsMax,
  });
  expect([...stderr.matchAll(/no test that ran matches "(.*?)"/g)].map(([, text]) => text)).toEqual(
    unmatched,
  );
  expect(status).toBe(unmatched.length === 0 ? 0 : 1);
});
