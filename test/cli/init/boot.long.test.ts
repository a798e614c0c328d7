/** `detcd init` boots a project, and corrects its test. These projects need no database engine. */
import { spawnSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { expect, it } from 'vitest';
import { hasGo } from '../../runtimes/go/support.ts';
import { installIn } from '../../search/swarm/my_scenario.ts';
import { bin, detcdIn } from '../run_here.ts';
import { directoryWith, type Files, httpServer, initIn, service } from './projects.ts';

const exitUnless = (condition: string, message: string): string =>
  `if (!(${condition})) { console.error(${JSON.stringify(message)}); process.exit(1); }`;
const program = (source: string, files: Files = {}, manifest = {}): Files =>
  service({ 'server.js': source, ...files }, manifest);

it('the written test passes unedited', () => {
  const folder = directoryWith(program(httpServer("8123, 'localhost'")));
  installIn(folder);
  const { code, out } = detcdIn(folder, 'init');
  expect(out).toMatch(/api is ready on port 8123 after [\d.]+ s/);
  expect(code).toBe(0);
  const test = spawnSync(process.execPath, ['--test', 'detcd.test.mjs'], {
    cwd: folder,
    encoding: 'utf8',
    env: { ...process.env, VITEST: undefined, DETCD_SEED: '1' },
  });
  expect(test.status, test.stdout).toBe(0);
});

it.each<[string, Files, string]>([
  ['the real port', program(httpServer('4000 + 1')), "httpWorkload('http://api:4001'"],
  [
    'a command',
    program(
      exitUnless('process.argv[2]', 'Commands:\n  stop  Ends it\n  start [options]  Begins it') +
        httpServer(),
      {},
      { scripts: {}, bin: 'server.js' },
    ),
    "node('./server.js', { args: ['start']",
  ],
  [
    'a required secret',
    program(exitUnless('process.env.ADMIN_TOKEN', 'ADMIN_TOKEN is required') + httpServer()),
    'ADMIN_TOKEN: dummySecret',
  ],
  [
    'no value for an optional secret that rejects the dummy',
    program(exitUnless('!process.env.COOKIE_SECRET', 'COOKIE_SECRET is too short') + httpServer(), {
      '.env.example': 'COOKIE_SECRET=',
    }),
    "envFile: './.env.example', ready",
  ],
  [
    'a value for an empty key that is required',
    program(exitUnless('process.env.APP_KEY', 'APP_KEY is required') + httpServer(), {
      '.env.example': 'APP_KEY=',
    }),
    'APP_KEY: dummySecret',
  ],
  [
    'the example of a configuration file',
    program(httpServer("require('./config.json').port"), { 'config.example.json': { port: 3000 } }),
    "'config.json': read('./config.example.json')",
  ],
  [
    'an installed equivalent of an add-on',
    program(`require('bcrypt').hash(); ${httpServer()}`, {
      'node_modules/bcrypt/index.js': "module.exports = require('./bcrypt.node')",
      'node_modules/bcrypt/bcrypt.node': '',
      'node_modules/bcryptjs/package.json': {},
      'node_modules/bcryptjs/index.js': 'exports.hash = () => {}',
    }),
    "replace: { bcrypt: 'bcryptjs' }",
  ],
  [
    'an absent agent',
    program(`require('net').connect(4318).on('error', () => {}); ${httpServer()}`),
    "absent: ['localhost:4318']",
  ],
  [
    "SQLite's migration",
    program(`new (require('node:sqlite').DatabaseSync)('a.db').exec('select * from a'); ${httpServer()}`, {
      'migrate.js':
        "new (require('node:sqlite').DatabaseSync)('a.db').exec('create table if not exists a (b)')",
    }),
    "script: 'node migrate.js && npm run start'",
  ],
  [
    'etcd at a fixed address',
    program(`require('net').connect(2379).unref(); ${httpServer()}`),
    "forward: { 2379: 'etcd' }",
  ],
  [
    'another way to start',
    program('', { 'cli.js': httpServer() }, { bin: { shop: 'cli.js' } }),
    "node('./cli.js'",
  ],
])('the test gets %s', (_, files, part) => {
  const { code, out, test } = initIn(files);
  expect(test, out).toContain(part);
  expect(code, out).toBe(0);
});

it.each([
  ['a worker', 'setInterval(() => {}, 1000)', false],
  [
    'another protocol',
    "require('net').createServer((socket) => socket.on('error', () => {}).end('+OK')).listen(3000)",
    true,
  ],
])('%s gets no workload', (_, source, hasPort) => {
  const { code, out, test } = initIn(program(source));
  expect([code, test.includes('httpWorkload'), test.includes('ready:')], out).toEqual([0, false, hasPort]);
});

const handling = (body: string): string =>
  `require('http').createServer(({ url }, response) => { ${body} }).listen(3000);`;

it.each([
  ['never listens', `setInterval(() => {}, 1000); if (false) ${httpServer()}`, /although its source/],
  ['never responds', handling(''), /workload\/setup/],
  ['fails every request', handling('response.writeHead(500).end()'), /No request got a status below 500/],
])('a service that %s fails, and its test keeps the checks', (_, source, problem) => {
  const { code, out, test } = initIn(program(source));
  expect(out).toMatch(problem);
  expect([code, test.includes('httpWorkload('), test.includes('ready:')]).toEqual([1, true, true]);
});

it('the report says that the test exercises next to nothing, and which values it leaves out', () => {
  const { code, out } = initIn(
    program(httpServer(), {
      'compose.yml': 'services: { app: { build: ., environment: { A_PW: a, B: b } }, etcd: { image: etcd } }',
    }),
  );
  for (const part of [/exercises next to nothing/, /inconclusive: .* never reached/, /dummies for A_PW\./])
    expect(out).toMatch(part);
  expect(code).toBe(0);
});

it('the report has no value of an env file that the program loads itself', () => {
  const source =
    "console.log(require('fs').readFileSync('.env', 'utf8').replace(/\\w+=/g, '')); process.exit(1)";
  const { out } = initIn(program(source, { '.env': 'MAILER=Leak51pw\nREGION=europe', '.env.example': '' }));
  expect(out).toContain('europe');
  expect(out).not.toContain('Leak');
});

it('a service that does not boot gets a test, its error and all obstacles', () => {
  const { code, out, test } = initIn(
    program("fetch('https://example.com').catch(() => require('sharp').resize())", {
      'node_modules/sharp/index.js': "module.exports = require('./sharp.node')",
      'node_modules/sharp/sharp.node': '',
    }),
  );
  expect(code).toBe(1);
  expect(test).toContain('simTest(');
  for (const part of [
    /add-on .*sharp.*`replace`/,
    /host .*example\.com.*httpStub/,
    /exits with code 1 before it listens/,
    /`machines.api`.*\n +replace: \{ 'sharp': /,
  ])
    expect(out).toMatch(part);
});

it("the error about Prisma's native engine suggests a change to the project, and not to the test", () => {
  const dependencies = { '@prisma/client': '4' };
  const { code, out } = initIn(program(exitUnless('false', 'Add binaryTargets'), {}, { dependencies }));
  expect(out).toMatch(/Add binaryTargets\n.*adapter-pg.*engineType.*schema\.prisma/);
  expect([code, out.includes('env: {')]).toEqual([1, false]);
});

it('the report of a failed boot has the error and its fix, without the usage text', () => {
  const usage = `Usage: shop\n${'  --verbose  Prints\nmore\n'.repeat(20)}  --help`;
  const { out } = initIn(program(exitUnless('false', `Error: no config file\n${usage}`)));
  expect(out).toMatch(
    /Error: no config file\n +Usage: shop\n.*`machines.api`.*\n.* env: .*\n.* args: .*\n.* files: /,
  );
});

it('a missing engine is named, and nothing is written', () => {
  const folder = directoryWith(service({ '.env.example': 'DATABASE_URL=postgres://localhost/a' }));
  const before = readdirSync(folder);
  const { status, stderr } = spawnSync(process.execPath, [bin, 'init'], {
    cwd: folder,
    encoding: 'utf8',
    env: { ...process.env, DETCD_CACHE_DIR: directoryWith({}) },
  });
  expect(stderr).toMatch(
    /^shop uses Postgres \(DATABASE_URL in \.env\.example\)\. The postgres engine is not installed/,
  );
  expect([status, readdirSync(folder)]).toEqual([2, before]);
});

it.runIf(hasGo)('a Go service gets its env file and the files that it reads', { timeout: 300_000 }, () => {
  const folder = directoryWith({
    'go.mod': 'module example.com/shop\n\ngo 1.26\n',
    '.env.example': 'ADDRESS=:8123',
    'shop.toml': '',
    'cmd/shop/main.go': `package main
      import ("log"; "net/http"; "os")
      func main() {
        if _, err := os.ReadFile("shop.toml"); err != nil { log.Fatal(err) }
        log.Fatal(http.ListenAndServe(os.Getenv("ADDRESS"), nil))
      }`,
  });
  installIn(folder);
  const { code, out } = detcdIn(folder, 'init');
  expect(out).toContain('`go run ./cmd/shop`');
  expect(out).toContain('ready on port 8123');
  expect(code).toBe(0);
});
