/** `detcd init` chooses a workload that works, and a runner that loads the test. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { hasGo } from '../../runtimes/go/support.ts';
import { installIn } from '../../search/swarm/my_scenario.ts';
import { detcdIn } from '../run_here.ts';
import { directoryWith, type Files, httpServer, initIn, linkPackage, service } from './projects.ts';

const documentOf = (path: string): object => ({ swagger: '2.0', paths: { [path]: { post: {} } } });
const testOf = (body: string): string => `require('node:test').test('works', async () => { ${body} });`;
const calling = (path: string): string =>
  testOf(`await fetch('http://localhost:3000${path}', { method: 'POST' })`);

const server = `const db = new (require('node:sqlite').DatabaseSync)('a.db');
  db.exec('create table if not exists notes (a)');
  const pages = { '/': '', '/notes': '', '/manual': '<html>', '/manual-json': '${JSON.stringify(documentOf('/notes'))}' };
  require('http').createServer(({ url }, response) => {
    if (url === '/notes') db.exec('insert into notes values (1)');
    response.writeHead(url in pages ? 200 : 404).end(pages[url]);
  }).listen(3000, () => console.log('see http://localhost:3000/manual'));`;
const served = "openApi: 'http://api:3000/manual-json'";

it.each<[string, Files, string]>([
  [
    'the tests that work and reach the service',
    {
      'a.test.js': calling('/notes'),
      'web/package.json': {},
      'web/a.test.js': calling('/notes'),
      'unit.test.js': testOf(''),
      'broken.test.js': `require('absent'); ${calling('/notes')}`,
    },
    "tests(['./a.test.js'])",
  ],
  ['a document, if the tests write nothing', { 'a.test.js': calling('/') }, served],
  ["the document's file", { 'docs/swagger.json': documentOf('/notes') }, "openApi: './docs/swagger.json'"],
  ['the served document, if the file is of another API', { 'openapi.json': documentOf('/other') }, served],
])('the workload is %s', (_, files, part) => {
  const { code, out, test } = initIn(service({ 'server.js': server, ...files }));
  expect(test, out).toContain(part);
  expect(out).toContain('wrote to notes');
  expect(out).not.toContain('WARNING');
  expect(code).toBe(0);
});

it.each([
  ['{}', 'detcd.test.mjs', true],
  ["{ exclude: ['*.mjs'], passWithNoTests: true }", 'detcd-test.mjs', false],
  ["{ globalSetup: './reset.cjs' }", 'detcd-test.mjs', false],
])('with the vitest options %s, it leaves only %s', (options, path, hasPlugin) => {
  const folder = directoryWith(
    service({
      'server.js': httpServer(),
      'reset.cjs': "module.exports = () => require('fs').writeFileSync('was-reset', '')",
      'vitest.config.mjs': `export default { test: ${options} };`,
    }),
  );
  installIn(folder);
  linkPackage(folder, 'vitest');
  const before = readdirSync(folder);
  const { code, out } = detcdIn(folder, 'init');
  expect([code, readdirSync(folder).filter((name) => !before.includes(name))], out).toEqual([0, [path]]);
  expect(readFileSync(join(folder, 'vitest.config.mjs'), 'utf8').includes('detcd()')).toBe(hasPlugin);
});

it('writes a test for node:test if the runner is not installed', () => {
  const folder = directoryWith(service({ 'server.js': httpServer() }, { devDependencies: { vitest: '*' } }));
  installIn(folder);
  const { code, out } = detcdIn(folder, 'init');
  expect([code, out]).toEqual([0, expect.stringMatching(/^vitest is not installed\.\nWrote detcd-test/m)]);
});

it.each<[Files, string]>([
  [{}, 'lacks the package detcd'],
  [{ 'node_modules/detcd/package.json': {}, 'node_modules/detcd/index.js': '' }, 'SyntaxError'],
])('fails if the written file cannot run, as with %j', (files, reason) => {
  const { code, out } = detcdIn(directoryWith(service({ 'server.js': httpServer(), ...files })), 'init');
  expect([code, out]).toEqual([1, expect.stringContaining(reason)]);
});

it.runIf(hasGo)(
  'a Go service gets its tagged tests, although others do not build',
  { timeout: 300_000 },
  () => {
    const { code, out, test } = initIn({
      'go.mod': 'module example.com/shop\n\ngo 1.26\n',
      'main.go': 'package main\nimport "net/http"\nfunc main() { http.ListenAndServe(":3000", nil) }',
      'broken/a_test.go': 'package broken\nfunc TestA(t *absent.T) {}',
      'api/a_test.go': `//go:build integration\n\npackage api\nimport ("net/http"; "testing")
func TestA(t *testing.T) { if _, err := http.Get("http://localhost:3000"); err != nil { t.Fatal(err) } }`,
    });
    expect(test, out).toContain("tests(['./api'], { goArgs: ['-tags=integration'] })");
    expect(code, out).toBe(0);
  },
);

it.runIf(hasGo)('the report says why Go tests are of no use', { timeout: 300_000 }, () => {
  const { out } = initIn({
    'go.mod': 'module example.com/shop\n\ngo 1.26\n',
    'main.go': 'package main\nimport "time"\nfunc main() { time.Sleep(time.Hour) }',
    'api/a_test.go': `package api\nimport "testing"
func TestUnit(t *testing.T) {}
func TestStore(t *testing.T) { t.Fatal("no driver") }
func TestOrders(t *testing.T) { t.Log("starting"); t.Skip("needs SHOP_URL") }`,
  });
  expect(out).toMatch(/api skips 1 of its tests: "needs SHOP_URL".* `env`/);
  expect(out).toMatch(/api "TestStore": .*no driver/);
});

it.runIf(hasGo)('the report names the fields for a Go service that needs cgo', { timeout: 300_000 }, () => {
  const { code, out } = initIn({
    'go.mod': 'module example.com/shop\n\ngo 1.26\n',
    'main.go': 'package main\nimport "example.com/shop/store"\nfunc main() { store.Open() }',
    'store/c.go': 'package store\nimport "C"\nfunc Open() {}',
    'store/stub.go': '//go:build !cgo\n\npackage store\nfunc Open() { panic("no driver") }',
  });
  expect([code, out]).toEqual([1, expect.stringMatching(/C code in example.com\/shop\/store.* `env`/)]);
});

it("the report's own words after the name of a secret are not redacted as SQL", () => {
  const { out } = initIn(
    service({
      'server.js': httpServer(),
      'compose.yml': `services: { app: { build: ., environment: { JWT_SECRET: a } }, set: { build: ./set } }`,
      'a.test.js': testOf("throw new Error('got 7')"),
    }),
  );
  expect(out).toMatch(/set in compose.*dummies for JWT_SECRET.*got 7/s);
});
