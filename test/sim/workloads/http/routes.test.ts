import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import * as z from 'zod';
import { runScenario } from '../../../../sim/run/run.ts';
import { KnownIds } from '../../../../sim/workloads/http/known_ids.ts';
import { type Route, type RouteRequest, routesOfDocument } from '../../../../sim/workloads/http/routes.ts';
import { httpWorkload } from '../../../../sim/workloads/http/workload.ts';
import { deterministic } from '../../../../sim/world/guard.ts';
import { RandomStream } from '../../../../sim/world/random.ts';
import { project, scenarioOf } from '../../runtimes/node/project.ts';

function routesOf(document: object, files: Record<string, string> = {}): readonly Route[] {
  const folder = project({ 'api.json': JSON.stringify({ openapi: '3.1.0', ...document }), ...files });
  return routesOfDocument(join(folder, 'api.json'), 'api.json');
}

function draws(route: Route | undefined, ids = new KnownIds()): RouteRequest[] {
  return deterministic(() =>
    Array.from({ length: 40 }, (_, i) => (route as Route).draw(new RandomStream(String(i)), ids)),
  );
}

const post = (schema: object) => ({ post: { requestBody: { content: { 'application/json': { schema } } } } });
const ref = (name: string) => ({ $ref: `#/components/schemas/${name}` });
const object = (properties: object) => ({ type: 'object', properties, required: Object.keys(properties) });

const schemas = {
  Tree: {
    properties: { parent: ref('Tree'), children: { type: 'array', items: ref('Tree') } },
    required: ['children'],
  },
  Cat: object({ lives: { type: 'integer' } }),
  Pet: {
    oneOf: [ref('Cat')],
    discriminator: { propertyName: 'kind', mapping: { cat: '#/components/schemas/Cat' } },
  },
  Loop: { anyOf: [ref('Loop'), { type: 'boolean' }] },
};

function bodiesOf(schema: object, files?: Record<string, string>): unknown[] {
  const [route] = routesOf({ paths: { '/': post(schema) }, components: { schemas } }, files);
  return draws(route).map(({ body = '' }) => JSON.parse(body) as unknown);
}

describe('a generated body', () => {
  const tree: z.ZodType = z.lazy(() => z.strictObject({ parent: tree.optional(), children: z.array(tree) }));

  it.each<[object, z.ZodType]>([
    [{ type: 'string', format: 'uuid' }, z.uuid()],
    [{ type: 'string', format: 'email' }, z.email()],
    [{ type: 'string', format: 'date-time' }, z.iso.datetime()],
    [{ type: 'string', format: 'date' }, z.iso.date()],
    [{ type: 'string', format: 'uri' }, z.url()],
    [{ type: 'string', pattern: '^[A-Z]{2}-\\d{3}$' }, z.string().regex(/^[A-Z]{2}-\d{3}$/)],
    [{ type: 'string', pattern: '^(?=a).*$' }, z.string()],
    [{ type: 'string', pattern: '^[^ -~]+$' }, z.string()],
    [{ type: 'string', pattern: '^[^a-z\\d]$' }, z.string().regex(/^[^a-z\d]$/)],
    [{ type: ['null', 'string'], minLength: 20, maxLength: 21 }, z.string().min(20).max(21)],
    [{ enum: ['a', 2] }, z.literal(['a', 2])],
    [{ type: 'integer', exclusiveMinimum: 5, maximum: 7 }, z.literal([6, 7])],
    [{ type: 'integer', maximum: -3, exclusiveMaximum: true }, z.int().max(-4)],
    [{ type: 'integer', multipleOf: 25 }, z.int().multipleOf(25)],
    [{ type: 'number', minimum: 0, maximum: 1 }, z.number().min(0).max(1)],
    [{ type: 'array', items: { type: 'boolean' }, minItems: 2 }, z.array(z.boolean()).min(2)],
    [object({ id: { readOnly: true }, a: { const: 1 } }), z.strictObject({ a: z.literal(1) })],
    [{ allOf: [ref('Cat'), object({ name: {} })] }, z.strictObject({ lives: z.int(), name: z.string() })],
    [ref('Pet'), z.strictObject({ kind: z.literal('cat'), lives: z.int() })],
    [object({ workEmail: { type: 'string' } }), z.object({ workEmail: z.email() })],
    [ref('Tree'), tree],
    [ref('Loop'), z.boolean().nullable()],
  ])('satisfies %j', (schema, expected) => {
    for (const body of bodiesOf(schema)) expect(expected.safeParse(body).error).toBeUndefined();
  });

  it('is sometimes the example, and follows a reference into a YAML file', () => {
    const files = { 'parts/a.yaml': "A: { $ref: '#/B' }\nB: { type: string, example: hello }" };
    const bodies = bodiesOf({ $ref: './parts/a.yaml#/A' }, files);
    expect(bodies).toContain('hello');
    expect(new Set(bodies).size).toBeGreaterThan(5);
    expect(bodiesOf({ $ref: './parts/a.yaml#/A' }, files)).toEqual(bodies);
  });

  it('follows a percent-encoded reference', () => {
    const files = { 'my parts.yaml': 'Caf\u00e9: { const: 1 }' };
    expect(bodiesOf({ $ref: 'my%20parts.yaml#/Caf%C3%A9' }, files)[0]).toBe(1);
  });
});

it('encodes parameters, and takes the base path from the first server', () => {
  const parameter = (name: string, place: string, value: unknown, more = {}) => ({
    name,
    in: place,
    required: true,
    schema: { const: value },
    ...more,
  });
  const parameters = [
    parameter('key', 'path', 'a/b'),
    parameter('tag', 'query', [1, 2]),
    parameter('ids', 'query', [1, 2], { explode: false }),
    parameter('where', 'query', { a: 'x y' }, { style: 'deepObject' }),
    parameter('X-Tenant', 'header', 't'),
  ];
  const upload = { requestBody: { required: true, content: { 'multipart/form-data': {} } } };
  const routes = routesOf({
    servers: [
      {
        url: 'https://{host}/api/{version}/',
        variables: { host: { default: 'a.b' }, version: { default: 'v2' } },
      },
    ],
    paths: { '/kv/{key}': { parameters, get: {}, put: upload } },
  });
  expect(routes).toMatchObject([{ method: 'GET', serverPath: '/api/v2' }]);
  expect(draws(routes[0])[0]).toMatchObject({
    path: '/kv/a%2Fb?tag=1&tag=2&ids=1,2&where%5Ba%5D=x%20y',
    headers: { 'x-tenant': 't' },
  });
});

it('reads the base path, the parameters, the bodies and the forms of Swagger 2', () => {
  const id = { name: 'id', in: 'path', type: 'integer', enum: [7] };
  const tags = { name: 'tags', in: 'query', required: true, enum: [['a', 'b']] };
  const field = { name: 'a', in: 'formData', required: true, enum: ['b'] };
  const routes = routesOf({
    openapi: undefined,
    swagger: '2.0',
    basePath: '/v1',
    definitions: { Cat: object({ lives: { enum: [9] } }) },
    paths: {
      '/cats/{id}': {
        parameters: [id],
        get: { parameters: [tags] },
        post: { parameters: [field] },
        put: { parameters: [{ name: 'cat', in: 'body', schema: { $ref: '#/definitions/Cat' } }] },
        patch: { parameters: [{ ...field, type: 'file' }] },
      },
    },
  });
  expect(routes[0]?.serverPath).toBe('/v1');
  expect(routes.map((route) => draws(route)[0])).toMatchObject([
    { path: '/cats/7?tags=a,b' },
    { body: 'a=b' },
    { body: '{"lives":9}' },
  ]);
});

it('reuses the ids of responses for the same resource, until they are deleted', () => {
  const [users, user, deletion, posts] = routesOf({
    paths: {
      '/users': post({}),
      '/users/{id}': { get: {}, delete: {} },
      '/posts': post(object({ user_id: { type: 'integer' } })),
    },
  });
  const ids = new KnownIds();
  const count = (route: Route | undefined, text: string): number =>
    draws(route, ids).filter(({ path, body }) => (path + body).includes(text)).length;
  draws(users, ids)[0]?.onSuccess?.('{"data":{"id":7001}}', undefined);
  draws(posts, ids)[0]?.onSuccess?.('', '/posts/9001');
  expect(count(user, '/users/7001')).toBeGreaterThan(25);
  expect(count(posts, '"user_id":7001')).toBeGreaterThan(25);
  draws(deletion, ids)
    .find(({ path }) => path === '/users/7001')
    ?.onSuccess?.('', undefined);
  expect(count(user, '7001')).toBe(0);
});

it.each([
  [{ openapi: undefined }, 'expected an OpenAPI document'],
  [{ paths: {} }, 'no operation'],
  [
    { paths: { '/': post(ref('Missing')) } },
    'api.json: the $ref "#/components/schemas/Missing" leads nowhere',
  ],
  [{ paths: { '/': post({ $ref: 'bad.yaml' }) } }, 'cannot parse bad.yaml'],
])('rejects the document %j', (document, message) => {
  expect(() => routesOf(document, { 'bad.yaml': 'a: [' })).toThrow(message);
});

it('changes a run and its fingerprint when the document is edited', () => {
  const documentOf = (path: string): string => `openapi: 3.0.0\npaths: { ${path}: { get: {} } }`;
  const openApi = join(project({ 'api.yaml': documentOf('/a') }), 'api.yaml');
  const api = "import { createServer } from 'node:http'; createServer((_, r) => r.end()).listen(80)";
  const scenario = scenarioOf(
    { 'api.mjs': api },
    { workload: httpWorkload('http://api', { openApi }), durationMs: 500 },
  );
  const before = runScenario({ scenario, seed: '1' }).info;
  writeFileSync(openApi, documentOf('/b'));
  const after = runScenario({ scenario, seed: '1' }).info;
  expect(after.digest).not.toBe(before.digest);
  expect(after.fingerprint).not.toEqual(before.fingerprint);
});
