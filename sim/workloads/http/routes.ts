/** The routes that `httpWorkload` requests: plain paths, and the operations of an OpenAPI document. */
import type { Arbitrary } from 'fast-check';
import { parseJson } from '../../base/parse_json.ts';
import { generateFrom } from '../../run/workload/input.ts';
import type { RandomStream } from '../../world/random.ts';
import { type Fields, fieldsOf, listOf, OpenApiDocument } from './document.ts';
import type { KnownIds } from './known_ids.ts';
import { libraries } from './libraries.ts';
import { Schemas } from './schemas.ts';
import { formType, fromSwagger2 } from './swagger2.ts';

/** One request of a route. */
export interface RouteRequest {
  /** The path with its query, after the base path. */
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
  /** Called with the body and the `Location` header of a response with a status from 200 to 299. */
  onSuccess?(body: string, location: string | undefined): void;
}

/** A kind of request. */
export interface Route {
  readonly method: string;
  /** The path as the user wrote it, such as `/users/{id}`. */
  readonly template: string;
  /** The path that the document's `servers` put before it. Undefined for a route of `paths`. */
  readonly serverPath?: string;
  /** Whether it sends events, so that even its headers may wait for the first one. */
  readonly isEventStream?: boolean;
  /** The security schemes that it requires. */
  readonly schemes?: readonly Fields[];
  /** The names of the fields in its body. */
  readonly bodyFields?: readonly string[];
  draw(random: RandomStream, ids: KnownIds, options?: DrawOptions): RouteRequest;
}

/** The ways to steer a generated body. */
export interface DrawOptions {
  /** Whether it has all its fields, with the document's examples (default false). */
  readonly isTypical?: boolean;
  readonly editBody?: ((body: unknown) => unknown) | undefined;
}

/** Returns a route's name for messages, such as `GET /users/{id}`. */
export const nameOf = ({ method, template }: Route): string => `${method} ${template}`;

/** Returns the route that gets a fixed path. */
export function routeOfPath(path: string): Route {
  return { method: 'GET', template: path, draw: () => ({ path }) };
}

const methods = ['get', 'head', 'post', 'put', 'patch', 'delete'];
const bodyTypes = [/^application\/(?:[\w.-]+\+)?json\b/, /^\*\/\*/, new RegExp(`^${formType}`), /^text\//];
/** The specification says to ignore parameters with these names. */
const reservedHeader = /^(?:accept|content-type|authorization)$/i;

const documents = new Map<
  string,
  { readonly document: OpenApiDocument; readonly routes: readonly Route[] }
>();

/**
 * Returns the routes of the OpenAPI document at `path`, and adds its files to the current inputs. Throws a
 * UsageError that starts with `subject` if it is invalid, or has no operation that can be requested. For a
 * document that a server has returned, `path` is its URL.
 */
export function routesOfDocument(path: string, subject: string, servedText?: string): readonly Route[] {
  const known = documents.get(path);
  if (known?.document.isCurrent(servedText) === true) return known.routes;
  const document = new OpenApiDocument(path, subject, servedText);
  const schemas = { varied: new Schemas(document), typical: new Schemas(document, { isTypical: true }) };
  const routes = Object.entries(fieldsOf(document.root['paths'])).flatMap(([template, given]) => {
    const item = template.startsWith('/') ? document.resolve(given) : {};
    return methods.flatMap((method) =>
      method in item ? (routeOfOperation(document, schemas, template, item, method) ?? []) : [],
    );
  });
  if (routes.length === 0) document.reject('it has no operation that can be requested. Use `paths` instead');
  documents.set(path, { document, routes });
  return routes;
}

interface Parameter {
  readonly name: string;
  readonly place: unknown;
  readonly definition: Fields;
  /** An optional parameter is undefined most of the time. */
  readonly values: Arbitrary<unknown>;
}

/** Returns null if the operation requires a body of a type that is not generated, such as a file upload. */
function routeOfOperation(
  document: OpenApiDocument,
  { varied, typical }: Readonly<Record<'varied' | 'typical', Schemas>>,
  template: string,
  item: Fields,
  method: string,
): Route | null {
  const written = fieldsOf(item[method]);
  const operation = document.isSwagger2 ? fromSwagger2(document, item, written) : written;
  const { content, required } = document.resolve(operation['requestBody']);
  const offered = Object.keys(fieldsOf(content));
  const type = bodyTypes.flatMap((pattern) => offered.filter((each) => pattern.test(each)))[0];
  if (type === undefined && required === true) return null;
  const media = fieldsOf(fieldsOf(content)[type ?? '']);
  const bodies = type === undefined ? null : varied.valuesOf(media);
  const parameters = parametersOf(document, varied, template, [item, operation]);
  const responses = Object.values(fieldsOf(operation['responses'])).map((each) => document.resolve(each));
  return {
    method: method.toUpperCase(),
    template,
    serverPath: serverPathOf([operation, item, document.root]),
    isEventStream: responses.some((each) => 'text/event-stream' in fieldsOf(each['content'])),
    schemes: schemesOf(document, operation),
    bodyFields: varied.fieldNamesOf(media['schema']),
    draw(random, ids, { isTypical = false, editBody = (body: unknown) => body } = {}) {
      // All values first, so that they do not depend on the ids that earlier requests have found.
      const drawn = parameters.map((each) => ({ ...each, value: generateFrom(each.values, random) }));
      const body = bodies && generateFrom(isTypical ? typical.valuesOf(media) : bodies, random);
      const given = drawn.flatMap(({ value, ...each }) => {
        if (value === undefined) return [];
        const { name, place } = each;
        return place === 'path'
          ? { ...each, value: ids.forPath(resourceOf(template, name), name, value, random) }
          : { ...each, value: ids.fill(value, random, name) };
      });
      const inPath = given.filter(({ place }) => place === 'path');
      return {
        ...encode(template, given, type, editBody(ids.fill(body, random))),
        onSuccess(text, location) {
          for (const { name, value } of inPath)
            if (method === 'put') ids.learn(resourceOf(template, name), { [name]: value });
            else if (method === 'delete' && template.endsWith(`{${name}}`))
              return ids.forget(resourceOf(template, name), name, value);
          ids.learn(resourceOf(template), { id: location?.match(/([^/?]+)\/?(?:\?.*)?$/)?.[1] });
          ids.learn(resourceOf(template), parseJson(text));
        },
      };
    },
  };
}

/** Returns the schemes of the first way in which the operation can be authorized. */
function schemesOf(document: OpenApiDocument, operation: Fields): Fields[] {
  const { security, components, securityDefinitions } = document.root;
  const definitions = fieldsOf(securityDefinitions ?? fieldsOf(components)['securitySchemes']);
  const ways = listOf(operation['security'] ?? security).map((each) => Object.keys(fieldsOf(each)));
  return (ways.find(({ length }) => length > 0) ?? []).map((name) => document.resolve(definitions[name]));
}

/** A parameter of a later owner replaces one of an earlier owner. */
function parametersOf(
  document: OpenApiDocument,
  schemas: Schemas,
  template: string,
  owners: readonly Fields[],
): Parameter[] {
  const { fc } = libraries();
  const implied = [...template.matchAll(/\{([^}]+)\}/g)].map(([, name]): Fields => ({ name, in: 'path' }));
  const listed = owners.flatMap(({ parameters }) => listOf(parameters).map((each) => document.resolve(each)));
  const byName = new Map(
    [...implied, ...listed].map((each) => [JSON.stringify([each['in'], each['name']]), each]),
  );
  return [...byName.values()].flatMap((definition) => {
    const { name, in: place, required, content } = definition;
    const isRequired = required === true || place === 'path';
    if (typeof name !== 'string' || (!isRequired && place !== 'query')) return [];
    if (place === 'header' && reservedHeader.test(name)) return [];
    const [media] = Object.values(fieldsOf(content));
    const values =
      media === undefined
        ? schemas.valuesOf(definition)
        : schemas.valuesOf(fieldsOf(media)).map((value) => JSON.stringify(value));
    // Several random filters together would match no row.
    const rarely = fc.oneof(
      { arbitrary: fc.constant(undefined), weight: 3 },
      { arbitrary: values, weight: 1 },
    );
    return { name, place, definition, values: isRequired ? values : rarely };
  });
}

/** Returns the path of the first server of the first owner that has one. */
function serverPathOf(owners: readonly Fields[]): string {
  const { url, variables } = fieldsOf(owners.flatMap(({ servers }) => listOf(servers))[0]);
  const path = (typeof url === 'string' ? url : '')
    .replaceAll(/\{([^}]+)\}/g, (_, name: string) => textOf(fieldsOf(fieldsOf(variables)[name])['default']))
    .replace(/^(?:(?:\w*:)?\/\/[^/]*|[^/]*[.:][^/]*)/, '');
  return `/${path}`.replaceAll(/\/+/g, '/').replace(/\/$/, '');
}

/** Returns the last fixed segment of a template, or the last before one of its parameters. */
function resourceOf(template: string, parameter?: string): string {
  const [start = ''] = parameter === undefined ? [template] : template.split(`{${parameter}}`);
  return start.split('/').findLast((segment) => segment !== '' && !segment.includes('{')) ?? '';
}

// --- Encoding

const textOf = (value: unknown): string =>
  typeof value === 'string' ? value : (JSON.stringify(value) ?? '');
const escape = (value: unknown): string =>
  encodeURIComponent(textOf(value).replaceAll(/\p{Surrogate}/gu, ''));

function encode(
  template: string,
  given: readonly (Parameter & { readonly value: unknown })[],
  type: string | undefined,
  body: unknown,
): RouteRequest {
  const at = (place: string) => given.filter((each) => each.place === place);
  const path = at('path').reduce(
    (text, { name, value }) => text.replaceAll(`{${name}}`, [value].flat().map(escape).join()),
    template.replace(/#.*/, '').replaceAll(/[^!-~]+/g, escape),
  );
  const query = at('query').flatMap(({ name, value, definition }) => pairsOf(name, value, definition));
  const cookies = at('cookie').flatMap(({ name, value }) => pairsOf(name, value, {}));
  const headers = Object.fromEntries([
    ...at('header').map(({ name, value }) => [
      name.toLowerCase(),
      [value]
        .flat()
        .map(textOf)
        .join()
        .replaceAll(/[^ -~]/g, ''),
    ]),
    ...(cookies.length === 0 ? [] : [['cookie', cookies.join('; ')]]),
    ...(type === undefined ? [] : [['content-type', type.includes('*') ? 'application/json' : type]]),
  ]) as Record<string, string>;
  return {
    path: query.length === 0 ? path : `${path}${path.includes('?') ? '&' : '?'}${query.join('&')}`,
    headers,
    ...(type !== undefined && { body: encodeBody(type, body) }),
  };
}

function encodeBody(type: string, body: unknown): string {
  if (type.startsWith(formType)) return pairsOf('', fieldsOf(body), {}).join('&');
  return type.startsWith('text/') ? textOf(body) : JSON.stringify(body);
}

/** Returns the `name=value` pairs of a query parameter, by its `style` and `explode`. */
function pairsOf(
  name: string,
  value: unknown,
  { style = 'form', explode = style === 'form' }: Fields,
): string[] {
  if (typeof value !== 'object' || value === null) return [`${escape(name)}=${escape(value)}`];
  const entries = Object.entries(value);
  if (style === 'deepObject')
    return entries.flatMap(([key, each]) => pairsOf(`${name}[${key}]`, each, { style }));
  if (explode === true)
    return entries.flatMap(([key, each]) => pairsOf(Array.isArray(value) ? name : key, each, {}));
  const separator = style === 'spaceDelimited' ? '%20' : style === 'pipeDelimited' ? '%7C' : ',';
  return [`${escape(name)}=${(Array.isArray(value) ? value : entries.flat()).map(escape).join(separator)}`];
}
