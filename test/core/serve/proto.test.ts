import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { loadSync } from '@grpc/proto-loader';
import { describe, expect, it } from 'vitest';
import { requestKinds, snapshotRpc, watchRpc } from '../../../core/api/rpcs.ts';
import type { AnySchema, MessageSchema, NamedField } from '../../../core/api/schema.ts';
import { rpcOf } from '../../../core/api/wire.ts';
import { memberMethods, protoFiles, protoFolder } from '../../../core/serve/endpoints/grpc.ts';
import { methodName, serviceName } from '../../../core/serve/endpoints/grpc_server.ts';
import { lockMethods, lockRpcs, observeRpc } from '../../../core/serve/endpoints/lock.ts';
import { type ProtoMethod, protoSources, protoText } from './proto_text.ts';

/** proto-loader's description of a message. */
interface Descriptor {
  readonly type: {
    readonly field: readonly {
      readonly name: string;
      readonly number: number;
      readonly type: string;
      readonly label: string;
      readonly typeName: string;
    }[];
  };
}

interface Method {
  readonly path: string;
  readonly requestStream: boolean;
  readonly responseStream: boolean;
}

const folder = protoFolder() as string;
const definition = loadSync([...protoFiles], { includeDirs: [folder], keepCase: true });
const text = protoFiles.map((file) => readFileSync(join(folder, file), 'utf8')).join('\n');

/** Returns the body of the block that starts with `head`. */
function blockOf(head: string, within = text): string {
  const start = within.search(new RegExp(`^ *${head} \\{`, 'm'));
  if (start < 0) throw new Error(`there is no ${head}`);
  let depth = 0;
  for (let at = within.indexOf('{', start); ; at++) {
    if (within[at] === '{') depth++;
    if (within[at] === '}' && --depth === 0) return within.slice(within.indexOf('{', start) + 1, at);
  }
}

function messageBlock(name: string): string {
  return blockOf(`message ${name.slice(name.lastIndexOf('.') + 1)}`);
}

/**
 * Returns the fields of a message's oneof by parsing the .proto text, because proto-loader does not report
 * them.
 */
function membersOfOneof(name: string): readonly string[] {
  const inside = /oneof \w+ \{([^}]*)\}/.exec(messageBlock(name))?.[1] ?? '';
  return [...inside.matchAll(/(\w+) = \d+;/g)].map(([, member]) => member as string);
}

function enumNames(message: string, field: NamedField): readonly string[] {
  const block = messageBlock(message);
  const type = new RegExp(`(\\w+) ${field.name} = ${field.number};`).exec(block)?.[1] ?? '';
  const values = blockOf(`enum ${type}`, block.includes(`enum ${type} `) ? block : text);
  return [...values.matchAll(/(\w+) = (\d+);/g)].map(([, name], i) => `${name} ${i}`);
}

const wireTypes: Readonly<Record<string, string>> = {
  bool: 'TYPE_BOOL',
  int64: 'TYPE_INT64',
  int64Id: 'TYPE_INT64',
  uint64: 'TYPE_UINT64',
  uint64Id: 'TYPE_UINT64',
  uint32: 'TYPE_UINT32',
  bytes: 'TYPE_BYTES',
  string: 'TYPE_STRING',
  enum: 'TYPE_ENUM',
  message: 'TYPE_MESSAGE',
};

const rpcsOfAll = [...requestKinds.map(rpcOf), watchRpc, snapshotRpc, ...lockRpcs, observeRpc] as readonly {
  readonly grpcPath: string;
  readonly request: MessageSchema<unknown>;
  readonly response: MessageSchema<unknown>;
}[];

/** Returns all schemas that the methods use, including nested ones, by name. */
function allSchemas(): ReadonlyMap<string, AnySchema> {
  const found = new Map<string, AnySchema>();
  const visit = (schema: AnySchema): void => {
    if (found.has(schema.name)) return;
    found.set(schema.name, schema);
    for (const { type } of schema.fields) if (type.kind === 'message') visit(type.schema());
  };
  for (const { request, response } of rpcsOfAll) {
    visit(request);
    visit(response);
  }
  return found;
}

function ofTable({ name, number, type, repeated, presence }: NamedField): string {
  const nested = type.kind === 'message' ? ` ${(type.schema() as { readonly name: string }).name}` : '';
  const many = repeated ? ' repeated' : '';
  return `${name} = ${number}: ${wireTypes[type.kind]}${nested}${many}${presence === 'oneof' ? ' oneof' : ''}`;
}

const none = undefined as never;
const served = [...memberMethods(none, none, none), ...lockMethods(none, none)];

describe('the .proto files', () => {
  it('are generated from the schemas (DETCD_UPDATE=1 rewrites them)', { tags: 'slow' }, () => {
    const methods = rpcsOfAll.map(({ grpcPath, request, response }): ProtoMethod => {
      const method = served.find(({ definition: { path } }) => path === grpcPath) as (typeof served)[0];
      const { requestStream, responseStream } = method.definition;
      return { path: grpcPath, requestStream, responseStream, request, response };
    });
    for (const file of protoSources) {
      const path = join(folder, file.name);
      const made = protoText(file, methods);
      if (process.env['DETCD_UPDATE'] === '1') writeFileSync(path, made);
      expect(readFileSync(path, 'utf8')).toBe(made);
    }
  });

  it('match the schemas field by field', () => {
    for (const [name, schema] of allSchemas()) {
      const { field } = (definition[name] as unknown as Descriptor).type;
      const theirs = field.map((one) => {
        const nested = one.type === 'TYPE_MESSAGE' ? ` ${nameOf(one.typeName, name)}` : '';
        const many = one.label === 'LABEL_REPEATED' ? ' repeated' : '';
        const oneof = membersOfOneof(name).includes(one.name) ? ' oneof' : '';
        return `${one.name} = ${one.number}: ${one.type}${nested}${many}${oneof}`;
      });
      const sorted = (list: readonly string[]): string[] => list.toSorted((a, b) => (a < b ? -1 : 1));
      expect([name, ...sorted(theirs)]).toEqual([name, ...sorted(schema.fields.map(ofTable))]);
    }
  });

  it('list enum values in the same order as the schemas', () => {
    for (const [name, schema] of allSchemas()) {
      for (const field of schema.fields) {
        if (field.type.kind !== 'enum') continue;
        const ours = field.type.names.map((value, i) => `${value} ${i}`);
        expect([name, field.name, ...enumNames(name, field)]).toEqual([name, field.name, ...ours]);
      }
    }
  });

  it('declare exactly the methods that are served', () => {
    const ours = served.map(({ definition: { path, requestStream, responseStream } }) =>
      line({ path, requestStream, responseStream }),
    );
    const services = [...new Set(served.map(({ definition: { path } }) => serviceName(path)))];
    const theirs = services.flatMap((name) =>
      Object.values(definition[name] as unknown as Readonly<Record<string, Method>>).map(line),
    );
    expect(ours.toSorted()).toEqual(theirs.toSorted());
    expect(services).toHaveLength(8);
    expect(methodName('/a.B/C')).toBe('C');
  });
});

function line({ path, requestStream, responseStream }: Method): string {
  return `${path} ${requestStream} ${responseStream}`;
}

/** Qualifies a type name. An unqualified name belongs to the enclosing message's package. */
function nameOf(typeName: string, within: string): string {
  const name = typeName.replace(/^\./, '');
  return name.includes('.') ? name : `${within.slice(0, within.lastIndexOf('.'))}.${name}`;
}
