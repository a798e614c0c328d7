/** `httpWorkload` fetches a served document, registers, logs in, and keeps its session alive. */
import { expect, it } from 'vitest';
import { redacted } from '../../../../sim/report/explained_run.ts';
import { openRun } from '../../../../sim/run/run.ts';
import type { Scenario } from '../../../../sim/run/scenario/scenario.ts';
import { httpWorkload } from '../../../../sim/workloads/http/workload.ts';
import { scenarioOf } from '../../runtimes/node/project.ts';

/** The strings are expressions in the server's handler. */
interface Variant extends Pick<Scenario, 'nemesis'> {
  readonly scheme?: object;
  /** The body and the headers of the response to a login. */
  readonly grant?: string;
  readonly isAuthorized?: string;
  readonly canRegister?: boolean;
  readonly accounts?: string;
  readonly noteStatus?: string;
  readonly served?: string;
  readonly headers?: Record<string, string>;
}

const properties = { email: { type: 'string', example: 'admin@a.b' }, password: { example: 'admin' } };
const post = { requestBody: { content: { 'application/json': { schema: { properties } } } } };

/** Runs a server that keeps its accounts and its token in memory. */
function runWith({
  scheme = { type: 'http', scheme: 'bearer' },
  grant = '{ token }',
  isAuthorized = "headers.authorization === 'Bearer ' + token",
  canRegister = true,
  accounts = '{}',
  noteStatus = '201',
  served = 'JSON.stringify(document)',
  headers = {},
  nemesis = { faults: [] },
}: Variant) {
  const document = {
    openapi: '3.0.0',
    components: { securitySchemes: { scheme } },
    paths: {
      '/notes': { post: { security: [{ scheme: [] }] } },
      '/admin': { get: {} },
      '/me': { delete: {} },
      '/password': { put: post },
      '/keys': { post: {} },
      '/login': { post },
      '/signup': { post },
    },
  };
  const api = `import { createServer } from 'node:http'; import * as fs from 'node:fs';
    import { json } from 'node:stream/consumers';
    const document = ${JSON.stringify(document)}, accounts = ${accounts};
    const token = crypto.randomUUID(), key = crypto.randomUUID();
    const isRestarted = fs.existsSync('started'); fs.writeFileSync('started', '');
    function handle({ url, headers }, { email, password }) {
      if (url === '/signup') {
        if (${!canRegister} || !/[A-Z].*\\d/.test(password)) return [422];
        accounts[email] = password;
        return [201];
      }
      if (url === '/login' && password && accounts[email] === password) return [200, ${grant}];
      if (url === '/password' && password && ${canRegister}) accounts[Object.keys(accounts)[0]] = password;
      if (url === '/keys' && headers.authorization === 'Bearer ' + token) return [201, { key }];
      return [url.startsWith('/notes') && ${isAuthorized} ? ${noteStatus} : 401];
    }
    createServer(async (request, response) => {
      if (request.url === '/docs') return response.end(${served});
      const [status, body, headers] = handle(request, await json(request).catch(() => ({})));
      console.log(request.url.split('?')[0], status, isRestarted ? 'again' : 'first');
      response.writeHead(status, headers).end(JSON.stringify(body));
    }).listen(80);`;
  const scenario = scenarioOf({ 'api.mjs': api }, (program) => ({
    machines: { api: program('api.mjs', { ready: { port: 80 } }) },
    workload: httpWorkload('http://api', { openApi: 'http://api/docs', headers }),
    clients: 1,
    durationMs: 1000,
    recoveryMs: 0,
    nemesis,
  }));
  const run = openRun({ scenario, seed: '1' });
  const file = run.close();
  const { verdict, warnings = [] } = file.info;
  return {
    scenario,
    file,
    violations: verdict.violations,
    warnings,
    requests: run.world.logs.lines.map(({ text }) => text),
  };
}

const apiKey = (place: string, name: string): object => ({ type: 'apiKey', in: place, name });

it.each<[string, Variant]>([
  ['a bearer token', {}],
  ['a nested token', { grant: "{ tokens: { refresh: { token: 'no' }, access: { token } } }" }],
  [
    'a cookie',
    {
      grant: "{}, { 'set-cookie': `id=${token}; HttpOnly` }",
      isAuthorized: "headers.cookie === 'id=' + token",
    },
  ],
  ['a key in a header', { scheme: apiKey('header', 'X-Key'), isAuthorized: "headers['x-key'] === key" }],
  ['a key in the query', { scheme: apiKey('query', 'k'), isAuthorized: "url.endsWith('?k=' + key)" }],
  [
    'another prefix',
    { scheme: apiKey('header', 'Authorization'), isAuthorized: "headers.authorization === 'Token ' + token" },
  ],
  [
    'a password',
    {
      scheme: { type: 'http', scheme: 'basic' },
      isAuthorized: "headers.authorization === 'Basic ' + btoa(Object.entries(accounts)[0].join(':'))",
    },
  ],
  ["the example's account", { canRegister: false, accounts: "{ 'admin@a.b': 'admin' }" }],
  [
    "the document in Swagger UI's script",
    { served: '`var options = ${JSON.stringify({ swaggerDoc: document, a: {} }, null, 2)};`' },
  ],
])('writes with %s, and keeps its account', { tags: 'slow' }, (_, variant) => {
  const { requests, violations, warnings, file } = runWith(variant);
  expect(file.info.activity?.open).toBeUndefined();
  expect(requests).toContain('/notes 201 first');
  expect(requests).not.toContain('/me 401 first');
  if (variant.canRegister !== false) expect(requests).not.toContain('/login 401 first');
  expect([violations, warnings]).toEqual([[], []]);
});

it.each([
  [201, []],
  [500, [{ id: 'workload/serves-again', cause: { operation: 'POST /notes' } }]],
])(
  'logs in again after a restart, and sees the status %i behind the 401',
  { tags: 'slow' },
  (status, expected) => {
    const { requests, violations } = runWith({
      noteStatus: `(isRestarted ? ${status} : 201)`,
      *nemesis(nemesis) {
        yield* nemesis.sleep(990);
        nemesis.kill('api');
        nemesis.restart('api');
      },
    });
    expect(requests).toContain(`/notes ${status} again`);
    expect(violations).toMatchObject(expected);
  },
);

it.each([
  ['Authorization', []],
  ['Accept', ['/me', '/password']],
])('with the header %s, it edits the account at %j', { tags: 'slow' }, (name, expected) => {
  const { requests } = runWith({ canRegister: false, headers: { [name]: 'given' }, isAuthorized: 'true' });
  expect(requests).toContain('/notes 201 first');
  expect(['/me', '/password'].filter((path) => requests.includes(`${path} 401 first`))).toEqual(expected);
});

it('has no password, token or cookie in a report', { tags: 'slow' }, () => {
  const { scenario, file } = runWith({
    grant: "{ token: 'leak-a1b2c3d4' }, { 'set-cookie': 'id=leak-e5f6a7b8' }",
  });
  const secrets = /leak-|Vq7/;
  expect(file.trace.strings.join()).toMatch(secrets);
  expect(redacted({ scenario }, file).trace.strings.join()).not.toMatch(secrets);
});

it('names the request that kept it from logging in', { tags: 'slow' }, () => {
  const { scenario, file } = runWith({ canRegister: false });
  expect(file.info.activity?.open).toMatchObject([
    { messageId: 'http/no-login', fields: { reason: { fields: { route: 'POST /signup' } } } },
  ]);
  const line = file.info.activity?.open?.[0]?.fields?.['line'] as string;
  expect(line).toMatch(/\[.*'POST \/notes'.*\]\.includes/);
  // oxlint-disable-next-line typescript/no-implied-eval
  const exempt = { ...scenario, ...(new Function(`return { ${line} }`)() as Scenario) };
  expect(openRun({ scenario: exempt, seed: '1' }).close().info.activity?.open).toBeUndefined();
});

it('rejects a URL that has no document, or is not of the service', { tags: 'slow' }, () => {
  expect(runWith({ served: "'<html>'" }).violations).toMatchObject([
    { id: 'workload/setup', messageId: 'http/bad-document' },
  ]);
  expect(() => httpWorkload('http://api', { openApi: 'https://a.b/c' })).toThrow(
    'must start with http://api:80/',
  );
});
