import { join } from 'node:path';
import { expect, it } from 'vitest';
import { checkHelperCalls, findPlainYield } from '../../../sim/load/helper_calls.ts';
import { project } from '../runtimes/node/project.ts';

const helpers = 'function* crash(n) {} const pause = function* (n) {}; function note(n) {}';

function check(body: string): void {
  const text = `function* (n) {\n${body}\n}`;
  const file = join(project({ 'a.mjs': `${helpers} export const a = ${text}` }), 'a.mjs');
  // oxlint-disable-next-line typescript/no-implied-eval -- the check reads a function's source
  checkHelperCalls(file, new Function(`return ${text}`)());
}

it.each([
  'crash(n);',
  'pause(n, (1 + 2) * 3)',
  'if (n.leader() !== 0) crash(n);',
  'for (;;) { note(n); crash(n, ")"); }',
])('reports the line of %s', (body) => {
  expect(() => check(body)).toThrow(/a\.mjs:2: (crash|pause)\(\.\.\.\) does nothing/);
});

it.each([
  'yield* crash(n);',
  'yield*\ncrash(n);',
  'note(n);',
  'n.crash(1);',
  'const steps = [\ncrash(n),\npause(n)\n];',
  'const step =\ncrash(n);',
  'crash(n).next();',
  '// note(n); crash(n);',
  'note("; crash(n);");',
  'const crash = () => 1; crash(n);',
  'yield* n.huntLeaders(1, () => crash(n));',
])('accepts %s', (body) => {
  expect(() => check(body)).not.toThrow();
});

it('finds a yield without a star, but not in a comment', () => {
  const text = '// yield a\n/** yield a */\nyield* a();\nyield b();';
  expect(findPlainYield(join(project({ 'a.mjs': text }), 'a.mjs'))).toMatch(/a\.mjs:4$/);
});
