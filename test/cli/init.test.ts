/** `detcd init`, and the first runs of the test that it writes. */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { installIn } from '../sim/search/swarm/my_scenario.ts';
import { directoryWith, type Files } from './directory_with.ts';
import { detcdHere } from './run_here.ts';

const start = { scripts: { start: 'node server.js' } };
const mainPackage = '// A comment.\npackage main\n';

/** Runs the command in a new project, and returns the test that it has written. */
function init(files: Files, path = '.', prepare?: (root: string) => void) {
  const root = directoryWith(files);
  prepare?.(root);
  const folder = join(root, path);
  const result = detcdHere('init', folder);
  const name = existsSync(folder) ? readdirSync(folder).find((each) => /^detcd.test/.test(each)) : undefined;
  return {
    ...result,
    folder,
    name,
    test: name === undefined ? '' : readFileSync(join(folder, name), 'utf8'),
  };
}

describe('the template', () => {
  it('has the start script and the databases of package.json, and runs nothing', () => {
    const { code, test, folder } = init({
      'package.json': {
        name: 'shop',
        ...start,
        dependencies: { pg: '8', ioredis: '5' },
        devDependencies: { etcd3: '1' },
      },
      'server.js': "require('fs').writeFileSync('ran', '')",
      '.env': 'SECRET=hunter2',
    });
    expect(code).toBe(0);
    for (const part of [
      "'shop survives faults'",
      "script: 'start'",
      'db: postgres(',
      'cache: redis()',
      "incompleteWrites: 'fail'",
    ])
      expect(test).toContain(part);
    expect(test).not.toMatch(/etcd\(|hunter2/);
    expect(readdirSync(folder).sort()).toEqual([
      '.env',
      'detcd-workload.mjs',
      'detcd.test.mjs',
      'package.json',
      'server.js',
    ]);
  });

  it("adds detcd's plugin if vitest runs the test", () => {
    const { folder } = init({ 'package.json': { ...start, devDependencies: { vitest: '4' } } });
    expect(readFileSync(join(folder, 'vitest.config.mjs'), 'utf8')).toContain('plugins: [detcd()]');
  });

  it('does not choose among other scripts', () => {
    const { test } = init({ 'package.json': { scripts: { dev: 'node a.js', serve: 'node b.js' } } });
    expect(test).toMatch(/TODO: .*\(dev, serve\)[^]*script: 'TODO'/);
  });

  it('leaves out `incompleteWrites` if it could never pass', () => {
    expect(init({ 'package.json': { ...start, dependencies: { postgres: '3' } } }).test).toMatch(
      /^(?![^]*incompleteWrites:)[^]*postgres\([^]*TODO.*\n.*check:/,
    );
  });

  it("has the drivers of the workspace's own packages", () => {
    const files = {
      'api/package.json': { ...start, dependencies: { store: '*' } },
      'store/package.json': { dependencies: { pg: '8' } },
    };
    const link = (root: string): void => {
      mkdirSync(join(root, 'node_modules'));
      symlinkSync(join(root, 'store'), join(root, 'node_modules/store'), 'junction');
    };
    expect(init(files, 'api', link).test).toContain('postgres(');
  });

  it("has a Go module's main package and its direct drivers", () => {
    const module = {
      'go.mod':
        'module x\n\nrequire (\n\tgithub.com/lib/pq v1.10.9 // pinned\n\tgithub.com/redis/go-redis/v9 v9.0.0 // indirect\n)\n',
      'package.json': {},
      'a_generate.go': '//go:build ignore\n\npackage main\n',
      'x.go': 'package x\n',
      'testdata/main.go': mainPackage,
      'cmd/api/main.go': mainPackage,
    };
    expect(init(module).test).toMatch(
      /^(?![^]*redis)[^]*postgres\([^]*api: go\('\.\/cmd\/api'[^]*incompleteWrites/,
    );
    expect(init({ ...module, 'package.json': start }).test).toMatch(/TODO: .*npm start.*\n.*api: go/);
    const several = { ...module, 'cmd/cron/main.go': mainPackage };
    expect(init(several).test).toMatch(/TODO: .*\.\/cmd\/api, \.\/cmd\/cron\n.*go\('TODO'/);
    expect(init(several, 'cmd/cron').test).toMatch(/postgres\([^]*api: go\('\.'/);
  });

  it.each([
    [{ mocha: '11' }, {}, 'node detcd.test.mjs'],
    [{ vitest: '4' }, {}, 'npx vitest run detcd.test.mjs'],
    [{ vitest: '4' }, { 'vitest.config.ts': '' }, 'node detcd-test.mjs'],
    [{ jest: '30' }, {}, 'node detcd-test.mjs'],
  ])('suits the test runner %j with %j', (devDependencies, files, command) => {
    const { out, name = '', test } = init({ 'package.json': { ...start, devDependencies }, ...files });
    expect(out.trimEnd().split('\n').at(-1)?.trim()).toBe(command);
    expect(command).toContain(name);
    expect(test.includes('detcd/vitest')).toBe(command.includes('vitest'));
  });

  it("stays out of the way of the workspace's runner", () => {
    const files = { 'package.json': { devDependencies: { jest: '30' } }, 'api/package.json': start };
    expect(init(files, 'api').name).toBe('detcd-test.mjs');
  });

  it('loses no edit, even if the name of the test would now be another', () => {
    const { folder } = init({ 'package.json': start });
    const paths = ['detcd.test.mjs', 'detcd-workload.mjs'].map((name) => join(folder, name));
    for (const path of paths) writeFileSync(path, 'edited');
    writeFileSync(join(folder, 'vite.config.js'), '');
    expect(detcdHere('init', folder)).toMatchObject({
      code: 0,
      out: expect.stringMatching(/^Kept .*\nKept .*\n$/),
    });
    expect(paths.map((path) => readFileSync(path, 'utf8'))).toEqual(['edited', 'edited']);
    expect(existsSync(join(folder, 'detcd-test.mjs'))).toBe(false);
  });

  it.each([
    [{}, '.', 'has no package.json'],
    [{}, 'missing', 'is not a directory'],
    [{ 'package.json': '{' }, '.', 'package.json is not valid JSON'],
  ])('is not written for %j in %s', (files, path, error) => {
    expect(init(files, path)).toMatchObject({
      code: 2,
      err: expect.stringContaining(error),
      name: undefined,
    });
  });
});

describe('the first runs', () => {
  const server = `const notes = [];
    require('http').createServer(async (request, response) => {
      if (request.method === 'GET') return response.end(notes[request.url.split('/')[2]]);
      if (!process.env.KEY) return console.log('KEY is not set'), response.writeHead(500).end('sorry');
      response.end(JSON.stringify({ id: notes.push(await require('stream/consumers').text(request)) - 1 }));
    }).listen(3000);`;

  it('fail until the marked lines are complete, and say what to edit', { tags: 'slow' }, () => {
    const { folder } = init({ 'package.json': start, 'server.js': server }, '.', installIn);
    const edit = (name: string, from: RegExp, to: string): void =>
      writeFileSync(join(folder, name), readFileSync(join(folder, name), 'utf8').replace(from, to));
    const run = () =>
      spawnSync(process.execPath, ['detcd.test.mjs'], {
        cwd: folder,
        encoding: 'utf8',
        env: { ...process.env, VITEST: undefined },
      });
    expect(run()).toMatchObject({
      status: 1,
      stdout: expect.stringContaining('Complete the lines marked TODO'),
    });

    edit('detcd-workload.mjs', /.*assert\.fail.*/, '');
    const { stdout } = run();
    for (const part of ['POST /notes {"name"', '500 sorry', 'api: KEY is not set', '`machines.api`'])
      expect(stdout).toContain(part);
    expect(existsSync(join(folder, 'testdata'))).toBe(false);

    edit('detcd.test.mjs', /const env = \{/, "$& KEY: 'x'");
    edit('detcd.test.mjs', /seeds: 20/, "seeds: 1, nemesis: { faults: ['network'] }");
    expect(run()).toMatchObject({ status: 0, stdout: expect.stringContaining('PASSED') });
  });
});
