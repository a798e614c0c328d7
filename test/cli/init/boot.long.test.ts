/** `detcd init` boots a project, and corrects its test. These projects need no database engine. */
import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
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
    'the routes that respond',
    program(`// app.get('/users') app.get('/admin') app.get('/close')
      require('http').createServer(({ url }, response) => {
        if (url === '/close') response.destroy();
        else response.writeHead(url === '/users' ? 200 : 404).end();
      }).listen(3000);`),
    "paths: ['/users']",
  ],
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
    'a command that only the source names',
    program(`// cli.command('serve')\nif (process.argv[2] === 'serve') ${httpServer()}`),
    "args: ['serve']",
  ],
  [
    'a required operand',
    program(exitUnless('process.argv[2]', "error: missing required argument 'dbPath'") + httpServer()),
    "args: ['/data/app.db']",
  ],
  [
    'a required flag',
    program(exitUnless('process.argv[3]', 'Missing required argument: database') + httpServer()),
    "args: ['--database', '/data/app.db']",
  ],
  [
    'a required flag that is reported by its alias',
    program(
      exitUnless(
        'process.argv[3]',
        'Options:\n  -d, --database  A file\n  -D, --dir  Other\n\nMissing required argument: d',
      ) + httpServer(),
    ),
    "args: ['--database', '/data/app.db']",
  ],
  [
    'the flags that an error mentions',
    program(
      exitUnless(
        'process.argv[5]',
        'warn: set apiKey\nUsage: shop\n  --app-id  Required\n  --apiKey  Required\n  --masterKey  A key\nappId and masterKey are required',
      ) + httpServer(),
    ),
    "args: ['--app-id', dummySecret, '--masterKey', dummySecret]",
  ],
  [
    'the variable of an option that an error mentions',
    program(exitUnless('process.env.SHOP_MASTER_KEY', 'You must provide a masterKey') + httpServer()),
    'SHOP_MASTER_KEY: dummySecret',
  ],
  [
    'an empty configuration file',
    program(
      exitUnless("require('fs').existsSync('shop.json')", 'The config file could not be found.') +
        httpServer(),
    ),
    "files: { 'shop.json': '{}' }",
  ],
  [
    'the default address if a guessed variable breaks the boot',
    program(
      exitUnless('!process.env.ETCD_HOST', 'oops') + httpServer(),
      {},
      { dependencies: { etcd3: '1' } },
    ),
    "forward: { 2379: 'etcd' }",
  ],
  [
    'no database that only optional features use',
    program(
      `// env.A_ETCD_URL, env.B_ETCD_URL, env.C_ETCD_URL;\n${httpServer()}`,
      {},
      { dependencies: { etcd3: '1' } },
    ),
    'import { httpWorkload, node, simTest }',
  ],
  [
    'the routes below the path that the program prints',
    program(`// router.get('/health')
      console.log('running on http://localhost:3000/shop');
      require('http').createServer(({ url }, response) => {
        response.writeHead(url === '/shop/health' ? 200 : 404).end();
      }).listen(3000);`),
    "paths: ['/shop/health']",
  ],
  [
    'no route that only returns the page of /',
    program(`// app.get('/a') app.get('/b')
      require('http').createServer(({ url }, response) => response.end(url === '/b' ? '{}' : '<html>')).listen(3000);`),
    "paths: ['/', '/b']",
  ],
  [
    'a required secret',
    program(exitUnless('process.env.ADMIN_TOKEN', 'ADMIN_TOKEN is required') + httpServer()),
    'ADMIN_TOKEN: dummySecret',
  ],
  [
    'an empty secret',
    program(exitUnless('process.env.STRIPE_KEY', 'bad key') + httpServer(), {
      '.env.example': 'STRIPE_KEY=',
    }),
    'STRIPE_KEY: dummySecret',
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
  ['has a route that hangs', `// app.get('/a')\n${handling("if (url === '/') response.end()")}`, /\/a hangs/],
])('a service that %s fails, and its test keeps the checks', (_, source, problem) => {
  const { code, out, test } = initIn(program(source));
  expect(out).toMatch(problem);
  expect([code, test.includes('httpWorkload('), test.includes('ready:')]).toEqual([1, true, true]);
});

it('the report lists the routes, the database and the values that the test leaves out', () => {
  const { code, out } = initIn(
    program(
      `// app.get('/a') app.get('/b') app.get('/c/:id') app.post('/d')
      ${handling("response.writeHead({ '/a': 500, '/b': 401 }[url] ?? 200).end()")}`,
      {
        'compose.yml':
          'services: { app: { build: ., environment: { A_PW: a, B: b } }, etcd: { image: etcd } }',
      },
    ),
  );
  for (const part of [
    /without any fault.*GET \/a \(500\)/,
    /credentials.*GET \/b/,
    /parameters.*GET \/c\/:id/,
    /write.*`openApi`: POST \/d/,
    /no request reached a database/,
    /dummies for A_PW\./,
  ])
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
  ])
    expect(out).toMatch(part);
});

it('the report of a failed boot has the error and its fix, without the usage text', () => {
  const usage = `Usage: shop\n${'  --verbose  Prints\nmore\n'.repeat(20)}  --help`;
  const { out } = initIn(program(exitUnless('false', `Error: no config file\n${usage}`)));
  expect(out).toMatch(/Error: no config file\n +Usage: shop\nIt needs a configuration file.*\n +files: /);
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
  const { code, out } = detcdIn(folder, 'init');
  expect(out).toContain('`go run ./cmd/shop`');
  expect(out).toContain('ready on port 8123');
  expect(code).toBe(0);
  expect(readFileSync(join(folder, 'detcd.test.mjs'), 'utf8')).toContain("'shop.toml': read('./shop.toml')");
});
