/**
 * Reads a compose file (https://compose-spec.io). Docker fills `${NAME}` from the shell and `.env`, which
 * hold the real secrets. Here only the example file and the defaults fill it.
 */
import { posix } from 'node:path';
import { parse } from 'shell-quote';
import * as z from 'zod';
import { shellQuote } from '../../core/host/printing.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { libraries } from '../../sim/services/http_workload/libraries.ts';
import type { Directory } from './directory.ts';
import { dummySecret, isSecret } from './secrets.ts';

/** A service of a compose file. Its paths are relative to the project's directory. */
export interface ComposeService {
  readonly name: string;
  /** The image's name without its tag, or ''. */
  readonly image: string;
  /** The directory from which it is built, and that of its Dockerfile. */
  readonly buildDirectories: readonly string[];
  readonly command: readonly string[];
  readonly environment: Readonly<Record<string, string>>;
  readonly envFiles: readonly string[];
  readonly ports: readonly { readonly published: number; readonly target: number }[];
  /** The command of its health check, or ''. */
  readonly healthCheck: string;
  readonly dependsOn: readonly string[];
  /** The files and directories that it mounts below /docker-entrypoint-initdb.d, in order. */
  readonly initScripts: readonly string[];
}

export interface ComposeFile {
  readonly path: string;
  readonly services: readonly ComposeService[];
}

type Values = Readonly<Record<string, string>>;

const scalar = z.union([z.string(), z.number(), z.boolean()]).transform(String);
const commandSchema = z.union([z.string(), z.array(scalar)]);
const serviceSchema = z
  .object({
    image: z.string(),
    build: z.union([z.string(), z.object({ context: z.string(), dockerfile: z.string() }).partial()]),
    command: commandSchema.nullable(),
    environment: z.union([z.array(z.string()), z.record(z.string(), scalar.nullable())]).nullable(),
    env_file: z.union([z.string(), z.array(z.union([z.string(), z.object({ path: z.string() })]))]),
    ports: z.array(z.union([scalar, z.object({ target: scalar, published: scalar.optional() })])).nullable(),
    healthcheck: z.object({ test: commandSchema.optional() }),
    depends_on: z.union([z.array(z.string()), z.record(z.string(), z.unknown())]).nullable(),
    volumes: z
      .array(z.union([z.string(), z.object({ source: z.string().optional(), target: z.string() })]))
      .nullable(),
  })
  .partial();
const fileSchema = z.object({ services: z.record(z.string(), serviceSchema.nullable()).optional() });

const fileNames = ['', '.dev', '.development', '.local'].flatMap((variant) =>
  ['compose', 'docker-compose'].flatMap((name) => [`${name}${variant}.yaml`, `${name}${variant}.yml`]),
);

/**
 * Reads the first compose file in one of `folders`, if there is one. Throws UsageError if it is malformed.
 */
export function readCompose(
  directory: Directory,
  folders: readonly string[],
  values: Values,
): ComposeFile | undefined {
  const path = folders
    .flatMap((folder) => [folder, posix.join(folder, 'docker')])
    .flatMap((folder) => fileNames.map((name) => posix.join(folder, name)))
    .find((each) => directory.hasFile(each));
  if (path === undefined) return undefined;
  const malformed = (problem: string): UsageError =>
    new UsageError(
      `${directory.shown(path)} is not a valid compose file: ${problem}. Fix it, and try again.`,
    );
  const text = directory.text(path) ?? '';
  let data: unknown;
  try {
    data = libraries().parseYaml(
      text,
      (_, value) => (typeof value === 'string' ? interpolate(value, values) : value),
      { merge: true, logLevel: 'error', maxAliasCount: 10_000 },
    );
  } catch (error) {
    // The rest of the message quotes the file, which may have a secret on that line.
    throw malformed((error as Error).message.replace(/:?\n[^]*/, ''));
  }
  const { data: file, error } = fileSchema.safeParse(data ?? {});
  if (file === undefined) {
    const field = error.issues[0]?.path.join('.') ?? '';
    throw malformed(field === '' ? 'expected a mapping with `services`' : `\`${field}\` has the wrong type`);
  }
  const inProject = (each: string): string => directory.relative(posix.join(posix.dirname(path), each));
  const services = Object.entries(file.services ?? {}).map(([name, each]) =>
    serviceOf(name, each ?? {}, inProject),
  );
  return { path, services };
}

/** Replaces `$NAME`, `${NAME}`, `${NAME:-default}` and their relatives. A secret becomes the dummy. */
export function interpolate(text: string, values: Values): string {
  return text.replaceAll(
    /\$(?:\$|(\w+)|\{(\w+)(?:(:?)([-+?])((?:[^{}]|\{(?:[^{}]|\{[^{}]*\})*\})*))?\})/g,
    (_, bare?: string, braced?: string, colon?: string, operator?: string, operand: string = '') => {
      const name = bare ?? braced;
      if (name === undefined) return '$';
      const given = Object.hasOwn(values, name) ? values[name] : undefined;
      const isSet = given !== undefined && (given !== '' || colon !== ':');
      if (operator === '+') return isSet ? interpolate(operand, values) : '';
      const value = !isSet && operator === '-' ? interpolate(operand, values) : (given ?? '');
      return (value !== '' || operator === '?') && isSecret(name, value) ? dummySecret : value;
    },
  );
}

/** Splits a command that is written as one string. Operators and variables stay, as `&&` and `${NAME}`. */
export function wordsOf(command: string | readonly string[]): readonly string[] {
  if (typeof command !== 'string') return command;
  try {
    return parse(command, (name) => (name === '' ? '$' : `\${${name}}`)).flatMap((token) => {
      if (typeof token === 'string') return token;
      return 'comment' in token ? [] : token.op === 'glob' ? token.pattern : token.op;
    });
  } catch {
    // A malformed substitution. The project has other ways to start.
    return [];
  }
}

/** Joins the words of `wordsOf` to a command line. */
export function lineOf(words: readonly string[]): string {
  const plain = /^(?:(?:[\w@%+=:,./-]|\$\{[\w:-]+\})+|&&|\|\||;)$/;
  return words.map((word) => (plain.test(word) ? word : shellQuote(word))).join(' ');
}

function serviceOf(
  name: string,
  service: z.infer<typeof serviceSchema>,
  inProject: (path: string) => string,
): ComposeService {
  const { build, environment, depends_on: dependsOn } = service;
  const { context = '.', dockerfile = 'Dockerfile' } =
    typeof build === 'string' ? { context: build } : (build ?? {});
  const variables = Array.isArray(environment)
    ? environment.map((each) => each.split(/=(.*)/s))
    : Object.entries(environment ?? {});
  const mounts = (service.volumes ?? []).map((each) =>
    typeof each === 'string' ? each.split(':') : [each.source, each.target],
  );
  return {
    name,
    image: service.image?.replace(/@.*|:[^/]*$/, '') ?? '',
    buildDirectories:
      build === undefined ? [] : [context, posix.join(context, posix.dirname(dockerfile))].map(inProject),
    command: wordsOf(service.command ?? []),
    // A variable without a value takes that of the shell.
    environment: Object.fromEntries(
      variables.flatMap(([key, value]) => (typeof value === 'string' ? [[key, value]] : [])),
    ),
    envFiles: [service.env_file ?? []]
      .flat()
      .map((each) => inProject(typeof each === 'string' ? each : each.path)),
    ports: (service.ports ?? []).flatMap((each) => {
      const parts = typeof each === 'string' ? each.split(':').reverse() : [each.target, each.published];
      const [target = NaN, published] = parts.map((part) => Number.parseInt(part ?? '', 10));
      return Number.isNaN(target) ? [] : { target, published: published || target };
    }),
    healthCheck: [service.healthcheck?.test ?? []].flat().join(' '),
    dependsOn: Array.isArray(dependsOn) ? dependsOn : Object.keys(dependsOn ?? {}),
    initScripts: mounts
      .filter(([source, target]) => source?.startsWith('.') && target?.includes('docker-entrypoint-initdb.d'))
      .sort(([, a = ''], [, b = '']) => (a < b ? -1 : 1))
      .map(([source = '']) => inProject(source)),
  };
}
