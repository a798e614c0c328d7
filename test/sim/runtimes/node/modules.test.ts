/** Compares the module loader with real Node. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import type { NodeOptions } from '../../../../sim/runtimes/node/node.ts';
import { project, simulated } from './project.ts';

type Files = Readonly<Record<string, string>>;

/** Runs the first file once. */
function runMain(files: Files, options: NodeOptions = {}) {
  return simulated(files, (node) => ({
    machines: { a: node(Object.keys(files)[0] ?? '', { restart: 'never', ...options }) },
  }));
}

const cases: Record<string, Files> = {
  'data that looks like an import': { 'a.cjs': `console.log('CALL import(42)', /import(x)/.source)` },
  'import() in generated code': {
    'a.cjs': `(async () => {
      const all = [new Function('n', 'return import(n)')('./b.mjs'), eval('import("./b.mjs")'), import('./b.mjs')];
      console.log(new Set(await Promise.all(all)).size, (await import('./b.mjs?again')).url.split('/').pop());
      console.log((await import('data:text/javascript,export default 7')).default);
      await import('./none.mjs').catch((error) => console.log(error.code));
    })()`,
    'b.mjs': `console.log('b'); export const url = import.meta.url;`,
  },
  'require of ES modules': {
    'a.cjs': `console.log(require('./b.mjs')(), { ...require('./c.mjs') });
      try { require('./d.mjs') } catch (error) { console.log(error.code) }
      import('./c.mjs').then(({ list }) => console.log(list === require('./c.mjs').list));
      import('./d.mjs').then(({ d }) => console.log(d));`,
    'b.mjs': `const say = () => 'hello'; export { say as 'module.exports' };`,
    'c.mjs': `export default 1; export const list = [];`,
    'd.mjs': `export const d = await 4;`,
  },
  'live bindings': {
    'a.mjs': `import { n, up, pair, last, loop } from './c.mjs'; import * as all from './c.mjs';
      console.log(n, up(), n, all.n); pair(); console.log(n, last); loop(() => console.log(last));
      console.log(Object.keys(all), all.b.n, all.renamed, String(up).includes('n++'), typeof require, this);`,
    'b.mjs': `#!/usr/bin/env node
      export let n = 0, last
      export const up = () => n++
      export function pair(){ { let n = 1; n++ } [n, { last = 'x' }] = [10, {}] }
      export function loop(f) { for (last of [1, 2]) f() }`,
    'c.mjs': `export * from './b.mjs'; export * as b from './b.mjs'; import { n } from './b.mjs'; export { n as renamed };`,
  },
  'default exports': {
    'a.mjs': `import b from './b.mjs'; import c from './c.mjs'; import d from './d.mjs'; import e from './e.mjs'; import f from './f.mjs';
      console.log(b.name, c.name, d, e.name, await e(5), f.name)`,
    'b.mjs': `export default function () {}\n(0)`,
    'c.mjs': `export default class {}\n[0]`,
    'd.mjs': `export let x; export default x = (1, 2)`,
    'e.mjs': `export default async function\n({ y } = {}, z) { return arguments[0] }`,
    'f.mjs': `export default class Named {}`,
  },
  cycles: {
    'a.mjs': `import { read } from './b.mjs'; export const early = 1; console.log(read()); export function hoisted() { return 'hoisted' }`,
    'b.mjs': `import { early, hoisted } from './a.mjs'; console.log(hoisted()); export const read = () => early;`,
  },
  'evaluation order': {
    'a.mjs': `import './b.cjs'; import './c.mjs'; import './d.mjs'; import './e.cjs';
      process.nextTick(() => console.log('tick')); Promise.resolve().then(() => console.log('promise'));`,
    'b.cjs': `console.log('b')`,
    'c.mjs': `console.log('c1'); await new Promise((go) => setTimeout(go, 5)); console.log('c2')`,
    'd.mjs': `console.log('d')`,
    'e.cjs': `console.log('e')`,
  },
  'errors of ES modules': {
    'a.cjs': `(async () => { for (const name of ['b', 'b', 'c']) await import('./' + name + '.mjs').catch((error) => console.log(error.name, error.message)); setTimeout(() => {}, 1) })()`,
    'b.mjs': `console.log('once'); throw new RangeError('b')`,
    'c.mjs': `import { absent } from './d.mjs'`,
    'd.mjs': `export {}`,
  },
  'a top-level await that rejects after a sibling has failed': {
    'a.cjs': `const load = (name) => import(name).catch((error) => console.log(error.message));
      load('./b.mjs').then(() => setTimeout(load, 50, './c.mjs'));`,
    'b.mjs': `import './c.mjs'; import './d.mjs';`,
    'c.mjs': `await new Promise((go) => setTimeout(go, 5)); throw new Error('c')`,
    'd.mjs': `throw new Error('d')`,
  },
  'packages and their conditions': {
    'a.js': `import { createRequire } from 'node:module'; import p, { named } from 'p'; import own from '#own'; import json from './b.json' with { type: 'json' };
      const require = createRequire(import.meta.url);
      console.log(p, named, require('p'), own, json === require('./b'), require('./lib'), import.meta.resolve('p').split('/').pop());
      for (const name of ['p/hidden.cjs', 'none', 'internal/util']) try { require(name) } catch (error) { console.log(error.code) }`,
    'package.json': `{ "imports": { "#own": "./lib/index.js" } }`,
    'b.json': '{}',
    'lib/index.js': `module.exports = 'lib'`,
    'node_modules/p/package.json': `{ "exports": { "import": "./m.mjs", "require": "./hidden.cjs" } }`,
    'node_modules/p/m.mjs': `export * from './named.cjs'; export default 'imported'`,
    'node_modules/p/named.cjs': `exports.named = 'named'`,
    'node_modules/p/hidden.cjs': `module.exports = 'required'`,
  },
  'a CommonJS module that fails': {
    'a.cjs': `const load = (name) => import(name).catch((error) => console.log(error.message));
      (async () => {
        for (const name of ['./b.cjs', './b.cjs', './b.cjs?again', './b.cjs?again']) await load(name);
        try { require('./b.cjs') } catch (error) { console.log(error.message) }
        await load('./b.cjs');
      })()`,
    'b.cjs': `globalThis.count ??= 0; throw new Error('evaluation ' + ++count)`,
  },
  'the hooks of Module': {
    'a.cjs': `const Module = require('module'), seen = [];
      for (const [holder, name] of [[Module.prototype, 'require'], [Module, '_load'], [Module, '_resolveFilename'], [Module._extensions, '.js'], [Module.prototype, '_compile']]) {
        const original = holder[name];
        holder[name] = function (...args) {
          seen.push(name);
          if (name === '_compile') args[0] = args[0].replace('plain', 'patched');
          return original.apply(this, args);
        };
      }
      const b = require('./b.js');
      console.log(seen.join(), b, require.main === module, module instanceof Module, module.children.length);
      delete require.cache[require.resolve('./b.js')];
      require.extensions['.txt'] = (module) => (module.exports = 'text');
      console.log(require('./b.js') === b, require('./c'), Module.Module === Module);`,
    'b.js': `module.exports = ['plain', module.parent.id, module.loaded]`,
    'c.txt': '',
  },
  'files written at run time': {
    'a.cjs': `const fs = require('fs'), at = (name) => __dirname + '/' + name;
      fs.mkdirSync(at('made/node_modules/q'), { recursive: true });
      fs.writeFileSync(at('made/node_modules/q/index.js'), 'module.exports = 1');
      fs.writeFileSync(at('made/x.mjs'), 'import q from "q"; export default q + 1');
      fs.writeFileSync(at('b.json'), '3');
      fs.rmSync(at('c.js'));
      console.log(require('./made/x.mjs').default, require('./b.json'));
      try { require('./c.js') } catch (error) { console.log(error.code) }`,
    'b.json': '0',
    'c.js': '',
  },
  'a top-level await in a package without a type': {
    'a.js': `console.log(await 1); await import('./b.js')`,
    'b.js': `for await (const each of [2]) console.log(each)`,
  },
  'minified assignments to an export': {
    'a.mjs': `export let n=0;function up(){return++n}if(n);else[n]=[5];console.log(up())`,
  },
  'assignments to an export without semicolons': {
    'a.mjs': `export let n = 0
      n++
      [n].forEach((each) => console.log(each))
      function down() {
        const before = n--
        (console.log)(before, n)
        return n++
        [0]
      }
      class Fields { a = n++
        ['b'] = down() }
      for (let at = n++; at < 3; at++) if (at) n++
      else n--
      console.log(new Fields(), n)
      n = () => {}
      /a/.test(console.log(n.name))`,
  },
  'a file that is written after it was resolved': {
    'a.cjs': `require('fs').writeFileSync(require.resolve('./b.json'), '1'); console.log(require('./b.json'))`,
    'b.json': '0',
  },
  'unusual names': {
    'a.cjs': `const fs = require('fs');
      fs.writeFileSync(__dirname + '/node_modules/.made.js', 'console.log(1)');
      require('.made');
      import('./b%23c.mjs');`,
    'b#c.mjs': `console.log(2)`,
  },
  'paths in stack traces': {
    'a.cjs': `console.log(new Error().stack.includes(__filename), require('./b.mjs').at);
      Error.prepareStackTrace = (_, frames) => frames; console.log(new Error().stack[0].getFileName() === __filename);`,
    'b.mjs': `import 'os'; export const at = /b.mjs:\\d+:\\d+/.exec(new Error().stack)[0];`,
  },
};

it.for(Object.entries(cases))('matches real Node: %s', { tags: 'slow' }, ([, files]) => {
  const main = join(project(files), Object.keys(files)[0] ?? '');
  const real = execFileSync(process.execPath, ['--no-warnings', main], { encoding: 'utf8', env: {} });
  const { lines, violations } = runMain(files);
  expect([lines.join('\n'), violations]).toEqual([real.trimEnd(), []]);
});

it('preloads the modules in NODE_OPTIONS', () => {
  const files = { 'a.js': `console.log('a')`, 'b.cjs': `console.log('b')`, 'c.mjs': `console.log('c')` };
  const env = { NODE_OPTIONS: '--import=./c.mjs -r ./b.cjs' };
  expect(runMain(files, { env }).lines).toEqual(['b', 'c', 'a']);
});

it('imports a file of the `files` option', () => {
  const { lines } = runMain(
    { 'a.mjs': `import './made/b.mjs'` },
    { files: { 'made/b.mjs': 'console.log(1)' } },
  );
  expect(lines).toEqual(['1']);
});

it('ignores loader hooks, with a warning', () => {
  const { violations, info } = runMain({ 'a.js': `require('module').register('./hooks.mjs')` });
  expect([violations, info.warnings]).toMatchObject([
    [],
    [{ messageId: 'node/loader-hooks-ignored', location: { file: 'a.js', line: 1 } }],
  ]);
});

describe('a native add-on', () => {
  const packages = {
    'node_modules/bcrypt/index.js': `module.exports = require('./binding.node')`,
    'node_modules/bcrypt/binding.node': '',
    'node_modules/bcryptjs/index.js': `module.exports = 'replaced'`,
    'node_modules/user/index.js': `module.exports = require('bcrypt')`,
  };

  it('throws an error that can be caught, and the warning suggests a replacement', { tags: 'slow' }, () => {
    const main = `try { require('bcrypt') } catch (error) { console.log(error.code) }`;
    const { lines, violations, info } = runMain({ 'a.js': main, ...packages });
    expect([lines, violations, info.warnings]).toMatchObject([
      ['ERR_DLOPEN_FAILED'],
      [],
      [{ messageId: 'node/unavailable', fields: { advice: { fields: { equivalent: 'bcryptjs' } } } }],
    ]);
  });

  it('is replaced in the program and in its dependencies', () => {
    const main = `import a from 'bcrypt'; import b from 'user'; import c from 'absent'; console.log(a, b, c)`;
    const files = { 'a.mjs': main, ...packages };
    const absent = join(project({ 'stub.mjs': `export default 'stub'` }), 'stub.mjs');
    const { lines, info } = runMain(files, { replace: { bcrypt: 'bcryptjs', absent } });
    expect([lines, info.warnings]).toEqual([['replaced replaced stub'], undefined]);
  });
});
