/** The files of an OpenAPI document, in JSON or YAML, and the `$ref`s between their parts. */
import { dirname, relative, resolve } from 'node:path';
import { UsageError } from '../../base/input.ts';
import { parseJson } from '../../base/parse_json.ts';
import { hostFiles } from '../../host/inputs.ts';
import { parsers } from '../../host/parsers.ts';
import { decodeText, readText } from '../../host/text_file.ts';

/** An object of the document. Real documents often break the specification, so no field has a type. */
export type Fields = Readonly<Record<string, unknown>>;

/** Returns the value if it is an object, and otherwise an empty one. */
export const fieldsOf = (value: unknown): Fields =>
  typeof value === 'object' && value !== null && !Array.isArray(value) ? (value as Fields) : {};

/** Returns the value if it is an array, and otherwise an empty one. */
export const listOf = (value: unknown): readonly unknown[] => (Array.isArray(value) ? value : []);

/** swagger-ui-express serves its document only within the options of the script swagger-ui-init.js. */
function embeddedDocument(script: string): unknown {
  const [, json = ''] = /^ {2}"swaggerDoc": (\{$.*?^ {2}\})/ms.exec(script) ?? [];
  return parseJson(json);
}

/** Unlike `decodeURIComponent`, it accepts a `%` that starts no escape. */
const percentDecoded = (text: string): string =>
  text.replaceAll(/(?:%[\da-f]{2})+/gi, (escapes) =>
    Buffer.from(escapes.replaceAll('%', ''), 'hex').toString(),
  );

/** An OpenAPI 3 or Swagger 2 document. It reads further files as their references are followed. */
export class OpenApiDocument {
  readonly root: Fields;
  private readonly path: string;
  private readonly subject: string;
  private readonly servedText: string | undefined;
  private readonly files = new Map<string, { readonly text: string; readonly content: unknown }>();
  /** The file that each object with a `$ref` is in. */
  private readonly origins = new WeakMap<object, string>();

  /**
   * `subject` starts each error's message. With `servedText`, `path` is a URL, and no file is read. Throws
   * UsageError if it is no such document.
   */
  constructor(path: string, subject: string, servedText?: string) {
    this.path = path;
    this.subject = subject;
    this.servedText = servedText;
    this.root = fieldsOf(this.read(path));
    if (!this.isSwagger2 && !String(this.root['openapi']).startsWith('3'))
      this.reject('expected an OpenAPI document, with a field such as `openapi: 3.1.0` or `swagger: "2.0"`');
  }

  get isSwagger2(): boolean {
    return String(this.root['swagger']).startsWith('2');
  }

  /** Reads its files again, which adds them to the current inputs. Returns whether all are unchanged. */
  isCurrent(servedText?: string): boolean {
    if (servedText !== undefined) return servedText === this.servedText;
    return [...this.files].every(([path, { text }]) => hostFiles.entry(path) && readText(path) === text);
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
    const isServed = this.servedText !== undefined;
    if (/^[a-z]+:/i.test(file) || (isServed && file !== '')) return {};
    const path = file === '' ? origin : resolve(dirname(origin), percentDecoded(file));
    let value =
      this.files.has(path) || hostFiles.entry(path)?.isDirectory === false ? this.read(path) : undefined;
    for (const token of pointer.split('/').slice(1).map(percentDecoded))
      value = Reflect.get(Object(value), token.replaceAll('~1', '/').replaceAll('~0', '~'));
    // A generator leaves such references for types that it does not know, and there is no file to correct.
    if (value === undefined && !isServed) this.reject(`the $ref "${reference}" leads nowhere. Correct it`);
    return fieldsOf(value);
  }

  private read(path: string): unknown {
    const known = this.files.get(path);
    if (known !== undefined) return known.content;
    const text =
      this.servedText === undefined ? readText(path) : decodeText(Buffer.from(this.servedText), path);
    let content: unknown;
    try {
      content = path.endsWith('.json')
        ? JSON.parse(text)
        : (parseJson(text) ??
          embeddedDocument(text) ??
          parsers().parseYaml(text, {
            merge: true,
            uniqueKeys: false,
            maxAliasCount: -1,
            logLevel: 'error',
          }));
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
