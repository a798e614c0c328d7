import { join } from 'node:path';
import { expect, it } from 'vitest';
import { checkHelperCalls, findPlainYield } from '../../../sim/load/helper_calls.ts';
import { type Script, sleep } from '../../../sim/world/script.ts';
import { project } from '../runtimes/node/project.ts';

const helpers = 'function* crash(n) {} const pause = function* (n) {}; function note(n) {}';

const imports =
  `import { split, plain, far, shadowed as alias, starred, hidden, outer, careful, group } from './b.js';
  import * as steps from './b.js'; import first, { Steps } from './c'; import old from './d.cjs';
  const { viaExports } = require('./e.cjs'); const local = { *stop(n) {}, note };`.replaceAll('\n', '');
const modules = {
  'b.ts': `export function* split() {} export function plain() {} export function* shadowed() {}
    export { distant as far } from './c'; export * from './c'; function* hidden() {}
    export * as group from './c'; export function* careful(n: unknown) { yield* split(); }
    export function* outer() { split(); }`,
  'c.ts': `export const distant = function* () {}; function* starred() {} export { starred };
    export function hidden() {} export * from './b.ts'; export default function* () {}
    export class Steps { static *all() {} *one() {} }`,
  'd.cjs': 'module.exports = { *wipe() {}, count() {} };',
  'e.cjs': 'exports.viaExports = function* () {};',
};

function check(body: string): void {
  const text = `function* (n) {\n${body}\n}`;
  const file = join(
    project({ ...modules, 'a.mjs': `${imports} ${helpers} export const a = ${text}` }),
    'a.mjs',
  );
  // oxlint-disable-next-line typescript/no-implied-eval -- the check reads a function's source
  checkHelperCalls(file, new Function(`return ${text}`)());
}

it.each([
  'crash(n);',
  'pause(n, (1 + 2) * 3)',
  'if (n.leader() !== 0) crash(n);',
  'for (;;) { note(n); crash(n, ")"); }',
  'split(n);',
  'far(n);',
  'alias(n);',
  'starred(n);',
])('reports the line of %s', (body) => {
  expect(() => check(body)).toThrow(/a\.mjs:2: (crash|pause|split|far|alias|starred)\(\.\.\.\) does nothing/);
});

it.each([
  'steps.split(n);',
  "steps['split']?.(n);",
  'group.distant(n);',
  'first(n);',
  'old.wipe(n);',
  'viaExports(n);',
  'local.stop(n);',
  'Steps.all(n);',
  'new Steps().one(n);',
  'const { split: other } = steps; other(n);',
  'n.leader() && crash(n);',
  'note(/"/); crash(n); note(/"/);',
  'note(() => { const crash = 1; }); crash(n);',
])('reports the line of %s', (body) => {
  expect(() => check(body)).toThrow(/a\.mjs:2: \w+\(\.\.\.\) does nothing without yield/);
});

it('reports the line in a helper of another file', () => {
  expect(() => check('yield* outer(n);')).toThrow(/b\.ts:4: split\(\.\.\.\) does nothing/);
});

it.each([
  ['n.members.forEach(crash);', 'forEach never runs'],
  ['n.members.forEach((m) => crash(m));', 'forEach never runs'],
  ["['a'].forEach(function* (m) { yield* n.bounce(m, 1); });", 'forEach never runs'],
  ['n.kill(1); n.followers().forEach(function* (m) { yield* n.bounce(m, 1); });', 'forEach never runs'],
  ["n.kill(1); defaultNemesis({ faults: ['kill'] });", 'defaultNemesis(...) does nothing by itself'],
])('reports the line of %s', (body, problem) => {
  expect(() => check(body)).toThrow(`a.mjs:2: ${problem}`);
});

it.each([
  'n.members.forEach(function (m) { n.kill(m); });',
  'yield* pool(n).forEach(function* (m) { yield* n.bounce(m, 1); });',
  'yield* defaultNemesis()(n);',
  'const chaos = defaultNemesis(); yield* chaos(n);',
  'const defaultNemesis = () => n.kill(1); defaultNemesis();',
  'yield* crash(n);',
  'yield*\ncrash(n);',
  'note(n);',
  'plain(n);',
  'hidden(n);',
  'shadowed(n);',
  'yield* split(n);',
  'yield* steps.split(n);',
  'yield* careful(n);',
  'steps.plain(n);',
  'old.count(n);',
  'local.note(n);',
  'Steps.one(n);',
  'n.each((crash) => { crash(n); });',
  'let step = crash; step = note; step(n);',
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

it('reports an imported helper in a script that vitest has compiled', () => {
  function* script(): Script {
    yield* sleep(1);
    sleep(2);
  }
  expect(() => checkHelperCalls(import.meta.filename, script)).toThrow(
    /test\.ts:\d+: sleep\(\.\.\.\) does nothing/,
  );
});

it('finds a yield without a star, but not in a comment', () => {
  const text = '// yield a\n/** yield a */\nyield* a();\nyield b();';
  expect(findPlainYield(join(project({ 'a.mjs': text }), 'a.mjs'))).toMatch(/a\.mjs:4$/);
});
