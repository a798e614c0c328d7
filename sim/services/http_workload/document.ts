/** The files of an OpenAPI document, in JSON or YAML, and the `$ref`s between their parts. */
import { dirname, relative, resolve } from 'node:path';
import { UsageError } from '../../base/input.ts';
import { hostFiles } from '../../runtimes/node/host/inputs.ts';
import { libraries } from './libraries.ts';

/** An object of the document. Real documents often break the specification, so no field has a type. */
export type Fields = Readonly<Record<string, unknown>>;

/** Returns the value if it is an object, and otherwise an empty one. */
export const fieldsOf = (value: unknown): Fields =>
  typeof value === 'object' && value !== null && !Array.isArray(value) ? (value as Fields) : {};

/** Returns the value if it is an array, and otherwise an empty one. */
export const listOf = (value: unknown): readonly unknown[] => (Array.isArray(value) ? value : []);

/** Unlike `decodeURIComponent`, it accepts a `%` that starts no escape. */
const percentDecoded = (text: string): string =>
  text.replaceAll(/(?:%[\da-f]{2})+/gi, (escapes) =>
    Buffer.from(escapes.replaceAll('%', ''), 'hex').toString(),
  );

/** An OpenAPI 3 document. It reads further files as their references are followed. */
export class OpenApiDocument {
  readonly root: Fields;
  private readonly path: string;
  private readonly subject: string;
  private readonly files = new Map<string, { readonly text: string; readonly content: unknown }>();
  /** The file that each object with a `$ref` is in. */
  private readonly origins = new WeakMap<object, string>();

  /** `subject` starts each error's message. Throws UsageError if the file is no OpenAPI 3 document. */
  constructor(path: string, subject: string) {
    this.path = path;
    this.subject = subject;
    this.root = fieldsOf(this.read(path));
    const { openapi, swagger } = this.root;
    if (swagger !== undefined)
      this.reject('it is a Swagger 2 document. Convert it to OpenAPI 3, for example with swagger2openapi');
    if (!String(openapi).startsWith('3'))
      this.reject('expected an OpenAPI 3 document, with a field such as `openapi: 3.1.0`');
  }

  /** Reads its files again, which adds them to the current inputs. Returns whether all are unchanged. */
  isCurrent(): boolean {
    return [...this.files].every(
      ([path, { text }]) => hostFiles.entry(path) && hostFiles.text(path) === text,
    );
  }

  /** Returns the object that a value stands for. A reference to a URL stands for an empty one. */
  resolve(value: unknown): Fields {
    const seen = new Set<Fields>();
    let fields = fieldsOf(value);
    while (typeof fields['$ref'] === 'string') {
      if (seen.has(fields)) this.reject(`the $ref "${fields['$ref']}" leads only to itself`);
      seen.add(fields);
      fields = this.follow(fields['$ref'], this.origins.get(fields) ?? this.path);
    }
    return fields;
  }

  /** Throws a UsageError that names the document. */
  reject(problem: string): never {
    throw new UsageError(`${this.subject}: ${problem}.`);
  }

  private follow(reference: string, origin: string): Fields {
    const [file = '', pointer = ''] = reference.split('#');
    if (/^[a-z]+:/i.test(file)) return {};
    const path = file === '' ? origin : resolve(dirname(origin), percentDecoded(file));
    let value =
      this.files.has(path) || hostFiles.entry(path)?.isDirectory === false ? this.read(path) : undefined;
    for (const token of pointer.split('/').slice(1).map(percentDecoded))
      value = Reflect.get(Object(value), token.replaceAll('~1', '/').replaceAll('~0', '~'));
    if (value === undefined) this.reject(`the $ref "${reference}" leads nowhere. Correct it`);
    return fieldsOf(value);
  }

  private read(path: string): unknown {
    const known = this.files.get(path);
    if (known !== undefined) return known.content;
    const text = hostFiles.text(path);
    let content: unknown;
    try {
      content = path.endsWith('.json')
        ? JSON.parse(text.replace(/^\uFEFF/, ''))
        : libraries().parseYaml(text, {
            merge: true,
            uniqueKeys: false,
            maxAliasCount: -1,
            logLevel: 'error',
          });
    } catch (error) {
      const [reason = ''] = (error as Error).message.split('\n');
      this.reject(`cannot parse ${relative(dirname(this.path), path)}: ${reason.replace(/:$/, '')}`);
    }
    this.files.set(path, { text, content });
    // A set visits what is added to it meanwhile, and visits the cycles of YAML's aliases only once.
    const objects = new Set<object>([Object(content)]);
    for (const each of objects) {
      if ('$ref' in each) this.origins.set(each, path);
      for (const child of Object.values(each))
        if (typeof child === 'object' && child !== null) objects.add(child);
    }
    return content;
  }
}
