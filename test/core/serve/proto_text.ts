/**
 * Generates the .proto files in core/serve/proto from the API's message schemas and their doc comments. The
 * files serve gRPC reflection and clients that generate their own stubs.
 */
import { readFileSync } from 'node:fs';
import type { AnySchema, EnumSchema, MessageSchema, NamedField } from '../../../core/api/schema.ts';

export interface ProtoFile {
  readonly name: string;
  readonly package: string;
  readonly about: string;
  readonly imports: readonly string[];
}

export const protoSources: readonly ProtoFile[] = [
  {
    name: 'kv.proto',
    package: 'mvccpb',
    about: 'Key-value pairs and watch events.',
    imports: [],
  },
  { name: 'auth.proto', package: 'authpb', about: 'Users and role permissions.', imports: [] },
  {
    name: 'rpc.proto',
    package: 'etcdserverpb',
    about: 'The client services of etcd 3.6, except Downgrade, and their messages.',
    imports: ['kv.proto', 'auth.proto'],
  },
  {
    name: 'v3lock.proto',
    package: 'v3lockpb',
    about: 'Server-side locks.',
    imports: ['rpc.proto'],
  },
  {
    name: 'v3election.proto',
    package: 'v3electionpb',
    about: 'Server-side elections.',
    imports: ['rpc.proto', 'kv.proto'],
  },
];

export interface ProtoMethod {
  readonly path: string;
  readonly requestStream: boolean;
  readonly responseStream: boolean;
  readonly request: MessageSchema<unknown>;
  readonly response: MessageSchema<unknown>;
}

/** The source files that declare the schemas and the store's message interfaces. */
const sources = [
  ...['kv', 'lease', 'watch', 'cluster', 'maintenance', 'auth'].map((name) => `core/api/${name}.ts`),
  'core/serve/endpoints/lock.ts',
  'core/store/mvcc/revision.ts',
  'core/store/watch/messages.ts',
].map((path) => readFileSync(new URL(`../../../${path}`, import.meta.url), 'utf8'));

type Comments = ReadonlyMap<string, readonly string[]>;

/**
 * Comments by message, such as `etcdserverpb.PutRequest`, and by field, such as
 * `etcdserverpb.PutRequest.lease`.
 */
function readComments(): Comments {
  const comments = new Map<string, readonly string[]>();
  const comment = String.raw`(?:\/\*\*((?:(?!\*\/)[\s\S])*)\*\/\n *)?`;
  const add = (name: string, text: string | undefined): void => {
    const lines = (text ?? '').split('\n').map((line) => line.replace(/^ *\*? ?/, '').trimEnd());
    const nonEmpty = lines.filter((line) => line !== '');
    if (nonEmpty.length > 0) comments.set(name, nonEmpty);
  };
  const addFields = (message: string, body: string): void => {
    const fields = new RegExp(String.raw`${comment}(?:readonly )?(\w+)\??:`, 'g');
    for (const [, text, field] of body.matchAll(fields)) add(`${message}.${field}`, text);
  };
  const all = sources.join('\n');
  for (const [, text, message, body] of all.matchAll(
    new RegExp(
      String.raw`${comment}(?:export )?const \w+ = messageSchema\(\s*'([\w.]+)', \{([\s\S]*?)\n?\}\)`,
      'g',
    ),
  )) {
    add(message as string, text);
    addFields(message as string, body as string);
  }
  for (const [, message, fields] of all.matchAll(
    /unionSchema<[\s\S]*?>\(\s*'([\w.]+)',\s*'\w+',\s*(\w+),/g,
  )) {
    const body = new RegExp(String.raw`const ${fields} = \{([\s\S]*?)\n\};`).exec(all)?.[1];
    addFields(message as string, body ?? '');
  }
  for (const [, type, message] of all.matchAll(/schemaOf<(\w+)>\(\s*'([\w.]+)'/g)) {
    // The store's doc comments start with the protobuf message name. Strip it.
    const declared = new RegExp(String.raw`${comment}(?:export )?interface ${type} \{([\s\S]*?)\n\}`).exec(
      all,
    );
    add(
      message as string,
      declared?.[1]?.replace(/^ *[\w.]+(?:: (\w)|\. *$)/, (_all, first = '') => first.toUpperCase()),
    );
    addFields(message as string, declared?.[2] ?? '');
  }
  return comments;
}

const packageOf = (name: string): string => name.slice(0, name.indexOf('.'));
const lastPart = (name: string): string => name.slice(name.lastIndexOf('.') + 1);

const scalars: Readonly<Record<string, string>> = { int64Id: 'int64', uint64Id: 'uint64' };

/** Generates one file. `methods` lists all served methods. */
export function protoText(file: ProtoFile, methods: readonly ProtoMethod[]): string {
  const comments = readComments();
  const messages = schemasOf(methods).filter(({ name }) => packageOf(name) === file.package);
  const enums = new Map<string, EnumSchema<string>>();
  for (const { fields } of messages)
    for (const { type } of fields)
      if (type.kind === 'enum' && type.enumName.split('.').length === 2) enums.set(type.enumName, type);
  const parts = [
    ...servicesOf(methods.filter(({ path }) => path.startsWith(`/${file.package}.`))),
    ...[...enums.values()].map((one) => enumText(one, '')),
    ...messages.map((schema) => messageText(schema, comments)),
  ];
  const imports = file.imports.map((name) => `import "${name}";\n`).join('');
  return [
    `// ${file.about} Names and numbers are etcd's.\n// Generated from the schemas in core/api: see test/core/serve/proto.test.ts.`,
    `\nsyntax = "proto3";\npackage ${file.package};\n${imports === '' ? '' : `\n${imports}`}\n`,
    parts.join('\n'),
  ].join('');
}

/** Returns each schema that the methods use once, in order of first use. */
function schemasOf(methods: readonly ProtoMethod[]): readonly MessageSchema<unknown>[] {
  const found = new Map<string, MessageSchema<unknown>>();
  const visit = (schema: AnySchema): void => {
    const { name, fields } = schema as MessageSchema<unknown>;
    if (found.has(name)) return;
    found.set(name, schema as MessageSchema<unknown>);
    for (const { type } of fields) if (type.kind === 'message') visit(type.schema());
  };
  for (const { request, response } of methods) {
    visit(request);
    visit(response);
  }
  return [...found.values()];
}

function servicesOf(methods: readonly ProtoMethod[]): readonly string[] {
  const services = new Map<string, string[]>();
  for (const { path, requestStream, responseStream, request, response } of methods) {
    const [, service = '', method = ''] = path.split('/');
    const type = (stream: boolean, { name }: MessageSchema<unknown>): string =>
      `(${stream ? 'stream ' : ''}${lastPart(name)})`;
    const line = `  rpc ${method}${type(requestStream, request)} returns ${type(responseStream, response)};\n`;
    services.set(service, [...(services.get(service) ?? []), line]);
  }
  return [...services].map(([name, lines]) => `service ${lastPart(name)} {\n${lines.join('')}}\n`);
}

function enumText({ enumName, names }: EnumSchema<string>, indent: string): string {
  const values = names.map((name, number) => `${indent}  ${name} = ${number};\n`).join('');
  return `${indent}enum ${lastPart(enumName)} {\n${values}${indent}}\n`;
}

function messageText({ name, fields, oneofName }: MessageSchema<unknown>, comments: Comments): string {
  const commentOf = (key: string, indent: string): string =>
    (comments.get(key) ?? []).map((line) => `${indent}// ${line}\n`).join('');
  const head = `${commentOf(name, '')}message ${lastPart(name)} {`;
  if (fields.length === 0) return `${head}}\n`;
  const enums = fields.flatMap(({ type }) =>
    type.kind === 'enum' && type.enumName.startsWith(`${name}.`) ? [enumText(type, '  ')] : [],
  );
  const line = (field: NamedField, indent: string): string =>
    `${commentOf(`${name}.${field.name}`, indent)}${indent}${fieldText(field, name)}\n`;
  const first = fields.findIndex(({ presence }) => presence === 'oneof');
  const lines = fields.map((field, position) => {
    if (field.presence !== 'oneof') return line(field, '  ');
    if (position !== first) return '';
    const members = fields
      .filter(({ presence }) => presence === 'oneof')
      .map((member) => line(member, '    '));
    return `  oneof ${oneofName} {\n${members.join('')}  }\n`;
  });
  return `${head}\n${enums.join('')}${lines.join('')}}\n`;
}

function fieldText({ name, number, type, repeated }: NamedField, message: string): string {
  const full = type.kind === 'message' ? (type.schema() as MessageSchema<unknown>).name : '';
  const known = type.kind === 'enum' ? lastPart(type.enumName) : (scalars[type.kind] ?? type.kind);
  const short = packageOf(full) === packageOf(message) ? lastPart(full) : full;
  return `${repeated ? 'repeated ' : ''}${type.kind === 'message' ? short : known} ${name} = ${number};`;
}
