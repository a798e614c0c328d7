/** Random programs of promises, async functions and timers log in the same order as on the real Node. */
import { execFileSync } from 'node:child_process';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { runs } from '../../../support/runs.ts';
import { projectRunner } from './from_file.ts';

/** Picks a template, and fills each `<kind>` in it. The first templates of a kind need no recursion. */
const grammar: Readonly<Record<string, readonly string[]>> = {
  value: [
    '1',
    'Promise.resolve(2)',
    'quiet(Promise.reject(3))',
    'new Promise((done) => later(() => done(4)))',
    '({ then: (done) => (log(#), done(5)) })',
    ...Array<string>(5).fill('quiet(<promise>)'),
  ],
  promise: [
    'Promise.resolve(6)',
    '(async () => { <block> })()',
    '(async () => { <block> return <value>; })()',
    'new Promise((done) => done(<value>))',
    'Promise.resolve(<value>).then((value) => (log(#, value), <value>))',
    'Promise.resolve(<value>).catch((error) => (log(#, error), <value>))',
    'Promise.resolve(<value>).finally(() => (log(#), <value>))',
    'Promise.all([<value>, <value>])',
    'Promise.race([<value>, <value>])',
    'Promise.any([<value>, <value>])',
    'Promise.allSettled([<value>, <value>])',
    'Promise.try(() => <value>)',
    'Subclass.resolve(<value>).then(() => <value>)',
    'Array.fromAsync(<iterable>)',
    'new Child().method(<value>)',
  ],
  block: ['log(#);', '<statement>', '<statement> <statement>', '<statement> <statement> <statement>'],
  statement: [
    'log(#);',
    'log(#, await <value>);',
    'log(#, await <value>);',
    'spawn(#, <promise>);',
    'later(() => spawn(#, <promise>));',
    'queueMicrotask(() => spawn(#, <promise>));',
    'process.nextTick(() => spawn(#, <promise>));',
    'try { <block> throw 7; } catch (error) { log(#, error); } finally { <block> }',
    'for await (const item of <iterable>) { log(#, item); <block> }',
    'for await (const item of <iterable>) { log(#, item); break; }',
    '{ await using a = <resource>; await using b = <resource>; <block> }',
    '{ using a = { [Symbol.dispose]: () => log(#) }; await using b = <resource>; <block> }',
    'for (const fails of [true, false]) try { for await (const item of [1]) if (fails) throw 8; } catch (error) { log(#, error); }',
    'for (const fails of [true, false]) try { await using a = <resource>; if (fails) throw 9; } catch (error) { log(#, error); }',
    '{ const it = <generator>; spawn(#, it.next()); spawn(#, <call>); spawn(#, <call>); spawn(#, it.next()); }',
  ],
  call: ['it.next(10)', 'it.throw(11)', 'it.return(<value>)'],
  iterable: ['[1, 2]', '[<value>, <value>]', '<generator>', '<generator>'],
  generator: ['(async function* () { yield 12; })()', '(async function* () { <yields> <yields> })()'],
  yields: [
    'yield 13;',
    'log(#, yield <value>);',
    'log(#, yield* <iterable>);',
    'return <value>;',
    '<statement>',
    'try { <yields> <yields> } catch (error) { log(#, error); } finally { <yields> }',
  ],
  resource: [
    'null',
    '({ [Symbol.dispose]: () => log(#) })',
    '({ async [Symbol.asyncDispose]() { <block> } })',
    '<generator>',
  ],
};

function sourceOf(kind: string, depth: number): fc.Arbitrary<string> {
  const templates = grammar[kind]?.filter((each) => depth > 0 || !/<\w+>/.test(each)) ?? [];
  return fc
    .noBias(fc.constantFrom(...templates))
    .chain((template) =>
      fc
        .tuple(
          ...template
            .split(/<(\w+)>/)
            .map((part, i) => (i % 2 ? sourceOf(part, depth - 1) : fc.constant(part))),
        )
        .map((parts) => parts.join('')),
    );
}

/** A chain of microtasks runs alongside, so that one job too many or too few changes the order. */
const moduleOf = (bodies: readonly string[]): string => `
const quiet = (promise) => (promise.catch(() => {}), promise);
class Parent { async method(value) { return await value; } }
class Child extends Parent { async method(value) { return (await super.method(value)) + arguments.length; } }
class Subclass extends Promise {}
const show = (_, value) => (value instanceof Error ? value.name : value);
const programs = [${bodies.map((body) => `async (log, later, spawn) => { ${body} }`).join(',\n')}];
export const count = programs.length;

/** Real timers have a certain order only if they are of one kind and one duration. */
export function start(index, onEnd) {
  const lines = [];
  const log = (...values) => void lines.push(JSON.stringify(values, show));
  const spawn = (id, promise) => void promise.then((value) => log(id, value), (error) => log(id, 'threw', error));
  const wait = index % 2 === 0 ? setImmediate : (then) => setTimeout(then, 1);
  let waiting = 0;
  const later = (then) => {
    waiting++;
    wait(() => {
      let ticks = 0;
      queueMicrotask(function tick() { log('tick'); if (++ticks < 40) queueMicrotask(tick); });
      then();
      wait(() => --waiting === 0 && onEnd(lines));
    });
  };
  later(() => spawn('main', programs[index](log, later, spawn)));
}`;

const runAll = (print: string): string => `(function next(index) {
  if (index < count) start(index, (lines) => (${print}(lines.join(' ')), next(index + 1)));
})(0)`;

it('a program logs in the order of the real Node', { tags: 'slow' }, async () => {
  let id = 0;
  const bodies = (
    await fc.sample(fc.tuple(sourceOf('block', 6), sourceOf('block', 5)), { numRuns: runs(150, 2000) })
  ).map((blocks) =>
    `spawn(#, (async () => { ${blocks[0]} })()); ${blocks[1]}`.replaceAll('#', () => String(++id)),
  );
  const { logs, violations, folder } = projectRunner({
    'programs.mjs': moduleOf(bodies),
    'real.mjs': `import { count, start } from './programs.mjs'; ${runAll('console.log')}`,
    'main.mjs': `import { callback } from 'detcd';
      import { count, start } from './programs.mjs';
      const program = ({ log }) => (${runAll('log')}, {});
      export default ({ name }) => ({ machines: { [name]: callback(program, { count: 1, eventsPerSecondMax: 1e6 }) }, nemesis: { faults: [] }, durationMs: 20_000 });`,
  })('a');
  const real = execFileSync(process.execPath, ['real.mjs'], {
    cwd: folder,
    encoding: 'utf8',
    maxBuffer: 2 ** 28,
  });
  const expected = real.trimEnd().split('\n');
  expect(violations).toEqual([]);
  expect(expected).toHaveLength(bodies.length);
  const compact = (line = ''): string =>
    line.replaceAll(/(?:\["tick"\] ?)+/g, (ticks) => `${ticks.split('[').length - 1} ticks `);
  const differing = bodies
    .map((body, i) => ({ body, real: compact(expected[i]), simulated: compact(logs[i]) }))
    .filter((each) => each.real !== each.simulated)
    .toSorted((a, b) => a.body.length - b.body.length);
  expect(differing.slice(0, 3)).toEqual([]);
});
