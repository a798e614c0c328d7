/** TypeScript programs, and the bundles of scenario files. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { bundle } from '../../../../sim/runtimes/node/bundler.ts';
import { project, simulated } from './project.ts';

function logsOf(files: Readonly<Record<string, string>>): string[] {
  const { lines, violations } = simulated(files, (node) => ({ machines: { a: node('a.ts') } }));
  expect(violations).toEqual([]);
  return lines;
}

it('evaluates CommonJS and ES imports in source order', () => {
  const files = {
    'a.ts': `import './b.cjs'; import './c.mjs'; import './d.cjs'; console.log('a');`,
    'b.cjs': `console.log('b');`,
    'c.mjs': `console.log('é', import.meta.url.split('/').pop());`,
    'd.cjs': `console.log('d');`,
  };
  expect(logsOf(files)).toEqual(['b', 'é c.mjs', 'd', 'a']);
});

it('loads JSON, computed names and missing optional modules', () => {
  const files = {
    'a.ts': `import b from './b.json' with { type: 'json' };
      import c from './c.json' assert { type: 'json' };
      const name = String('b');
      console.log(b.n, c.n, require('./' + name) === b, await import('absent').catch(() => 'absent'));`,
    'b.json': '{ "n": 1 }',
    'c.json': '{ "n": 2 }',
  };
  expect(logsOf(files)).toEqual(['1 2 true absent']);
});

it('loads the import and export assignments of CommonJS', () => {
  const files = {
    'a.ts': `import b = require('./b'); import { sep } from 'path'; console.log(b, sep);`,
    'b.ts': `export = 5;`,
  };
  expect(logsOf(files)).toEqual(['5 /']);
});

it('lazily imports a cycle with top-level await', () => {
  const files = {
    'a.ts': `console.log('a'); console.log((await import('./b.ts')).b);`,
    'b.ts': `import { c } from './c.ts'; export const b = await c;`,
    'c.ts': `import './b.ts'; console.log('c'); export const c = await 'b';`,
  };
  expect(logsOf(files)).toEqual(['a', 'c', 'b']);
});

it.for([
  [true, 'undefined'],
  [false, 'object'],
] as const)('applies tsconfig.json with experimentalDecorators: %s', ([experimentalDecorators, context]) => {
  const files = {
    'tsconfig.json': JSON.stringify({
      compilerOptions: { experimentalDecorators, paths: { '@/*': ['./*'] } },
    }),
    'a.ts': `import '@/b';`,
    'b.ts': `const log = (target: Function, context?: object) => console.log(target.name, typeof context);
      @log export class B { url = import.meta.url; }`,
  };
  expect(logsOf(files)).toEqual([`B ${context}`]);
});

it('emits decorator metadata, and keeps the source lines', () => {
  const files = {
    'tsconfig.json':
      '{ "compilerOptions": { "experimentalDecorators": true, "emitDecoratorMetadata": true } }',
    'a.ts': `import { Store, Options } from './b.ts';
      const injectable = () => {};
      @injectable export class Api { constructor(store: Store, options: Options) {} }
      console.log(/a\\.ts:\\d+/.exec(new Error().stack)[0]);`,
    'b.ts': `export class Store {}
      export interface Options {}
      Reflect.metadata = (key, types) => () => {
        if (key === 'design:paramtypes') console.log(types.map((type) => type.name).join());
      };`,
  };
  expect(logsOf(files)).toEqual(['Store,Object', 'a.ts:4']);
});

it('keeps the project directory out of stack traces', () => {
  const files = {
    'a.ts': `import './b.cjs';\nconsole.log(new Error('a').stack);`,
    'b.cjs': `console.log(new Error('b').stack);`,
  };
  const logs = logsOf(files);
  expect(logs.join()).toContain('a.ts:2:13');
  expect(logsOf(files)).toEqual(logs);
});

it('reports the location of a syntax error in an imported module', () => {
  expect(() => logsOf({ 'a.ts': `import './b.ts';`, 'b.ts': '\nconst = 1;' })).toThrow('b.ts:2: ');
});

it('keeps detcd external for Node and bundles it for a browser', () => {
  const source = `export * from 'detcd/etcd'; export * as system from 'detcd/system';`;
  const file = join(project({ 'a.ts': source }), 'a.ts');
  expect(bundle({ file, target: 'node' })).toMatchObject({
    code: expect.stringContaining('from "detcd/system"'),
  });
  expect(bundle({ file, target: 'browser' })).toMatchObject({ code: expect.not.stringMatching(/^import /m) });
});

it('bundles a scenario again after one of its imports has changed', () => {
  const folder = project({ 'a.ts': `export * from './b.ts';`, 'b.ts': `export const b = 'first';` });
  const request = { file: join(folder, 'a.ts'), target: 'node' } as const;
  expect(bundle(request)).toMatchObject({ code: expect.stringContaining('first') });
  writeFileSync(join(folder, 'b.ts'), `export const b = 'second';`);
  expect(bundle(request)).toMatchObject({ code: expect.stringContaining('second') });
});

it('bundles a scenario whose tsconfig.json extends a package that is not installed', () => {
  const folder = project({ 'tsconfig.json': '{ "extends": "@base/missing" }', 'a.ts': 'export default 1;' });
  expect(bundle({ file: join(folder, 'a.ts'), target: 'node' })).toHaveProperty('code');
});

it('compiles to CommonJS if tsconfig.json says so, so that hooks see the imports', () => {
  const files = {
    'tsconfig.json': '{ "compilerOptions": { "module": "commonjs" } }',
    'a.ts': `import './hook.js'; import b from './b'; console.log(b, require.main === module);`,
    'b.ts': `export default 'b';`,
    'hook.js': `const { prototype } = require('module'), real = prototype.require;
      prototype.require = function (name) { console.log(name); return real.call(this, name) }`,
  };
  expect(logsOf(files)).toEqual(['./b', 'b true']);
});

it('re-exports types, and takes the default export of compiled ESM', () => {
  const files = {
    'a.ts': `import { b } from './index'; import c from './c.js'; console.log(b, c, require.main === module);`,
    'index.ts': `import { U } from './b'; export { T, b } from './b'; export { U };`,
    'b.ts': `export type T = 1; export type U = 2; export const b = 'b';`,
    'c.js': `exports.__esModule = true; exports.default = 'c';`,
  };
  expect(logsOf(files)).toEqual(['b c true']);
});
