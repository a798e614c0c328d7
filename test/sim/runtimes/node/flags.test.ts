/** Compares the handling of Node's flags and variables with the real Node. */
import { execFileSync, spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { supportOf, variableSupport } from '../../../../sim/runtimes/node/launch/flag_support.ts';
import { mainNameOf, nodeValueFlags } from '../../../../sim/runtimes/node/launch/flags.ts';
import { node, type NodeOptions } from '../../../../sim/runtimes/node/node.ts';
import { project, simulated } from './project.ts';

const runWith = (program: string, options: NodeOptions) =>
  simulated({ 'a.cjs': program }, (start) => ({
    machines: { a: start('a.cjs', { restart: 'never', ...options }) },
  }));

describe('the lists of flag_support.ts', { tags: 'slow' }, () => {
  const ask = (code: string): unknown =>
    JSON.parse(
      execFileSync(
        process.execPath,
        [
          '--expose-internals',
          '--no-warnings',
          '-p',
          `const { internalBinding } = require('internal/test/binding'); JSON.stringify(${code})`,
        ],
        { encoding: 'utf8' },
      ),
    );

  it('have every flag and alias of this Node, and know which take a value', () => {
    const [options, aliases] = ask(`(({ options, aliases }) =>
      [[...options].map(([name, { type }]) => [name, type]), [...aliases.keys()]])(internalBinding('options').getCLIOptionsInfo())`) as [
      [name: string, type: number][],
      string[],
    ];
    const flags = options.filter(([name]) => name.startsWith('--'));
    const names = [...flags.map(([name]) => name), ...aliases.map((name) => name.replace(/[= ].*/, ''))];
    expect(names.length).toBeGreaterThan(200);
    expect(names.filter((name) => supportOf(mainNameOf(name)) === undefined)).toEqual([]);
    // The types from 3 on are numbers and strings. These two have a value only sometimes.
    const differing = flags.filter(([name, type]) => type >= 3 !== nodeValueFlags.includes(name));
    expect(differing.map(([name]) => name).sort()).toEqual(['--config-file', '--print']);
  });

  it("list each flag in the form that changes this Node's default", () => {
    const defaults = JSON.parse(
      execFileSync(process.execPath, ['--expose-internals', '-'], {
        input: `console.log(JSON.stringify(require('internal/options').getCLIOptionsInfo().options.keys()
          .filter((name) => require('internal/options').getOptionValue(name) === true).toArray()))`,
        encoding: 'utf8',
        env: {},
      }),
    ) as string[];
    const changing = defaults.filter((name) => name.startsWith('--') && supportOf(name) !== 'harmless');
    expect(changing).toEqual(['--expose-internals']);
  });

  it("have every NODE_ variable in this Node's help and in its JavaScript", () => {
    const inSources = ask(`Object.entries(internalBinding('builtins').natives)
      .filter(([id]) => !id.startsWith('internal/deps/'))
      .flatMap(([, text]) => String(text).match(/(?<=env\\.|Getenv\\(')NODE_\\w+/g) ?? [])`) as string[];
    const inHelp =
      execFileSync(process.execPath, ['--help'], { encoding: 'utf8' }).match(/\bNODE_\w+/g) ?? [];
    const names = [...new Set([...inSources, ...inHelp])];
    expect(names.length).toBeGreaterThan(25);
    expect(names.filter((name) => !variableSupport.has(name))).toEqual([]);
  });
});

const survey = `const [dns, http, net, tls] = ['dns', 'http', 'net', 'tls'].map((name) => require(name));
  const attempt = (read) => { try { return read() } catch (error) { return error.code } };
  console.log(JSON.stringify([
    http.maxHeaderSize, dns.getDefaultResultOrder(), net.getDefaultAutoSelectFamily(),
    net.getDefaultAutoSelectFamilyAttemptTimeout(), tls.DEFAULT_MIN_VERSION, tls.DEFAULT_MAX_VERSION, tls.DEFAULT_CIPHERS,
    process.title === 'my "shop"', process.noDeprecation, process.traceDeprecation, process.sourceMapsEnabled,
    Error.stackTraceLimit, attempt(() => typeof {}.__proto__), typeof gc, typeof EventSource, typeof WebSocket,
    typeof navigator, typeof sessionStorage, typeof require('vm').SourceTextModule,
  ]))`;

it.for([
  '--max_http_header_size 100 --dns-result-order=ipv6first --no-network-family-autoselection --expose_gc',
  '--network-family-autoselection-attempt-timeout=70 --tls-min-v1.0 --tls-min-v1.3 --tls-cipher-list=AES128-SHA',
  String.raw`--title "my \"shop\"" --no-deprecation --trace-deprecation --enable-source-maps --tls-max-v1.2`,
  '--stack-trace-limit=3 --disable-proto=delete --experimental-eventsource --experimental-vm-modules',
  '--disable-proto throw --no-experimental-websocket --no-webstorage --no-experimental-global-navigator',
  '--no-deprecation --deprecation --permission --no-permission --max-old-space-size=200 --use-env-proxy',
])('applies %s as Node does, in that process only', { tags: 'slow' }, (NODE_OPTIONS) => {
  const file = join(project({ 'a.cjs': survey }), 'a.cjs');
  const real = (env: Record<string, string>): string =>
    execFileSync(process.execPath, [file], { env, encoding: 'utf8' }).trimEnd();
  const { logs, info } = simulated(
    {},
    {
      machines: {
        a: node(file, { env: { NODE_OPTIONS } }),
        b: node(file),
        c: node(file, { env: { NODE_OPTIONS } }),
      },
    },
  );
  const [flagged, plain] = [real({ NODE_OPTIONS }), real({})];
  expect(Object.fromEntries(logs.map(({ machine, text }) => [machine, text]))).toEqual({
    a: flagged,
    b: plain,
    c: flagged,
  });
  expect(info.obstacles).toBeUndefined();
});

it.for([
  [[], '431'],
  [['--max-http-header-size=65536'], '200'],
] as const)('limits the size of headers with %j', { tags: 'slow' }, ([nodeArgs, status]) => {
  const program = `const http = require('http');
    http.createServer((_, response) => response.end()).listen(80, () =>
      http.get('http://a', { headers: { cookie: 'a'.repeat(20_000) } }, ({ statusCode }) => console.log(statusCode)).on('error', () => {}))`;
  expect(runWith(program, { nodeArgs }).lines).toEqual([status]);
});

it('zeroes buffers, and filters and redirects warnings', { tags: 'slow' }, () => {
  const program = `for (const code of ['A', 'B']) process.emitWarning('careful', { code });
    setTimeout(() => console.log(Math.max(...Buffer.allocUnsafe(9)), require('fs').readFileSync('/tmp/w', 'utf8').trim()), 50)`;
  const nodeArgs = ['--zero-fill-buffers', '--disable-warning', 'A', '--redirect-warnings=/tmp/w'];
  expect(runWith(program, { nodeArgs }).lines).toEqual([
    expect.stringMatching(/^0 \(node:\d+\) \[B\] Warning: careful$/),
  ]);
});

it.for<[string, NodeOptions, string?]>([
  ['--permission', { nodeArgs: ['--permission'] }],
  ['--stack-size', { nodeArgs: ['--stack-size=2000'] }],
  ['--frozen-intrinsics', { env: { NODE_OPTIONS: '--frozen-intrinsics' } }],
  ['--loader hooks', { env: { NODE_OPTIONS: '--loader hooks' } }],
  ['NODE_USE_ENV_PROXY', { env: { NODE_USE_ENV_PROXY: '1', https_proxy: 'http://proxy' } }],
  ['NODE_PRESERVE_SYMLINKS', { env: { NODE_PRESERVE_SYMLINKS: '1' } }],
  ['--jitless', {}, `require('child_process').spawn('node', ['--jitless', '-e', '1'])`],
])('is inconclusive with %s', { tags: 'slow' }, ([name, options, program = '']) => {
  const { verdict, obstacles } = runWith(program, options).info;
  expect([verdict.passed, verdict.violations, obstacles]).toMatchObject([
    false,
    [],
    [{ name, isBlocking: true }],
  ]);
});

it.for<[string, NodeOptions]>([
  ['--no-such-flag', { nodeArgs: ['--no-such-flag'] }],
  ['--unhandled-rejections', { nodeArgs: ['--unhandled-rejections=sometimes'] }],
  ['--max-old-space-sise', { env: { NODE_OPTIONS: '--max-old-space-sise=100' } }],
  ['--env-file', { env: { NODE_OPTIONS: '--env-file=.env' } }],
])('rejects %s, as Node does', { tags: 'slow' }, ([name, options]) => {
  const cwd = project({ 'a.cjs': '', '.env': '' });
  const { nodeArgs = [], env = {} } = options;
  expect(spawnSync(process.execPath, [...nodeArgs, 'a.cjs'], { cwd, env }).status).toBe(9);
  expect(() => node(join(cwd, 'a.cjs'), options)).toThrow(new RegExp(`would not start: .*${name}`));
});

it('takes the flags that tsx passes on to Node', { tags: 'slow' }, () => {
  const start = 'tsx watch --clear-screen=false --max-http-header-size 99 a.ts';
  const files = {
    'package.json': JSON.stringify({ scripts: { start } }),
    'a.ts': `console.log(require('http').maxHeaderSize)`,
  };
  expect(simulated(files, (program) => ({ machines: { a: program('.') } })).lines).toEqual(['99']);
});
