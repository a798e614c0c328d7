/**
 * Prepares the data directory that every seed starts from. Each step takes an image of the files, runs a
 * server on it in a world of its own, shuts it down and captures the next image:
 *
 *     initdb  ->  the user and the database  ->  the user's SQL or program  ->  ...
 *
 * Each image is cached under the content of all steps up to it, so a changed file repeats only the later
 * steps. No step depends on the run's seed, and the clocks show the day before the run.
 */
import { join, relative } from 'node:path';
import { UsageError } from '../../base/input.ts';
import type { AnyService } from '../../run/scenario/service.ts';
import { hostFiles, isDirectory } from '../../host/inputs.ts';
import { cachedImage, type FileImage, loadEngine, Sandbox } from '../../runtimes/posix/posix.ts';
import type { Obstacle } from '../../trace/obstacle.ts';
import { type Client, StatementError } from './client.ts';
import { migrate, type PreparedImage } from './migration.ts';
import { PrivateServer, StartError } from './private_server.ts';
import { binDirectory, failureIn, firstDataDirectory, type ServerOptions } from './server.ts';
import { quoteLiteral, quoteName, type ScriptStatement, splitScript, withoutRollback } from './sql_text.ts';
import { decodeText } from '../../host/text_file.ts';

/** SQL that is given as text. */
export interface InlineSql {
  /** One or more statements, separated by semicolons. */
  readonly sql: string;
}

/** A step of a setup: the path of a SQL file or of a directory of them, SQL as text, or a program. */
export type SetupStep = string | InlineSql | AnyService;

interface Script {
  /** Its name in error messages. */
  readonly name: string;
  readonly text: string;
}

/**
 * Returns the files of the service `name` after these steps, whose paths must be absolute, and the obstacles
 * that their programs met. Throws UsageError if a step fails or the server rejects a setting.
 */
export function prepareImage(
  name: string,
  options: ServerOptions,
  steps: readonly SetupStep[],
): { readonly image: FileImage; readonly obstacles: readonly Obstacle[] } {
  const engine = loadEngine('postgres');
  const { user, database } = options;
  const next = (
    before: Omit<PreparedImage, 'load'>,
    content: unknown,
    create: () => FileImage,
  ): PreparedImage => {
    const key = [...before.key, JSON.stringify(content)];
    return { key, obstacles: before.obstacles, load: () => cachedImage(engine, key, create) };
  };
  const withSessions = (
    image: FileImage,
    account: Record<string, string>,
    sessions: readonly ((client: Client) => void)[],
  ): FileImage => {
    const server = new PrivateServer({ image }, options);
    try {
      for (const work of sessions) {
        const client = server.connect({ ...account, ...unlimited });
        work(client);
        client.close();
      }
      return server.stop();
    } finally {
      server.close();
    }
  };
  try {
    const empty = next({ key: [], obstacles: [] }, initdbArguments, initdb);
    const first = next(empty, options, () =>
      withSessions(empty.load(), { user: 'postgres' }, [(client) => createAccount(client, options)]),
    );
    const last = steps.reduce((before, step, at) => {
      if (typeof step !== 'string' && 'create' in step) return migrate(name, options, before, step);
      const scripts =
        typeof step === 'string' ? readScripts(step) : [{ name: `setup[${at}].sql`, text: step.sql }];
      const texts = scripts.map(({ text }) => text);
      // A script's SET must not reach the next one. A dump, for example, empties the search path.
      const sessions = scripts.map((each, index) => (client: Client) => {
        const problem = runScript(client, each);
        if (problem !== undefined)
          throw new UsageError([problem, ...listEarlier(scripts.slice(0, index))].join('\n'));
      });
      return next(before, texts, () => withSessions(before.load(), { user, database }, sessions));
    }, first);
    return { image: last.load(), obstacles: last.obstacles };
  } catch (error) {
    if (!(error instanceof StartError || error instanceof StatementError)) throw error;
    throw new UsageError(`machines.${name}: Postgres cannot be set up with these options: ${error.message}`);
  }
}

/** A timeout in `settings` is meant for the programs under test. */
export const unlimited = {
  statement_timeout: '0',
  transaction_timeout: '0',
  idle_session_timeout: '0',
  client_encoding: 'UTF8',
};

const initdbArguments = [
  `--pgdata=${firstDataDirectory}`,
  '--username=postgres',
  '--auth=trust',
  '--encoding=UTF8',
  // Unlike the C library's locales, this one knows the case of all letters and is the same everywhere.
  '--locale=C.UTF-8',
  '--locale-provider=builtin',
  // The first write to a file copies it from the image.
  '--wal-segsize=1',
  '--no-sync',
  // Without these, initdb starts a server for each guess.
  '--set=shared_buffers=8MB',
  '--set=dynamic_shared_memory_type=sysv',
];

function initdb(): FileImage {
  const sandbox = new Sandbox({ engine: loadEngine('postgres') });
  try {
    const command = { program: `${binDirectory}/initdb`, args: initdbArguments, env: { TZ: 'UTC' } };
    const { code, output } = sandbox.run(command);
    if (code !== 0) throw new StartError(failureIn(output.split('\n')));
    return sandbox.capture('/data');
  } finally {
    sandbox.close();
  }
}

/** initdb takes many seconds, so all services share its result, in which the superuser is `postgres`. */
function createAccount(client: Client, { user, password, database }: ServerOptions): void {
  if (user !== 'postgres') client.execute(`create role ${quoteName(user)} superuser login`);
  if (password !== undefined)
    client.execute(`alter role ${quoteName(user)} password ${quoteLiteral(password)}`);
  if (database !== 'postgres')
    client.execute(`create database ${quoteName(database)} owner ${quoteName(user)} strategy file_copy`);
}

/** Returns a file, or the `.sql` files below a directory in the order of their paths. */
function readScripts(path: string): Script[] {
  const paths = isDirectory(path)
    ? pathsBelow(path)
        .filter((each, _, all) => each.endsWith('.sql') && !isRollback(each, all))
        .sort(compareNumbered)
        .map((each) => join(path, each))
    : [path];
  if (paths.length === 0)
    throw new UsageError(`postgres(): \`setup\` names ${path}, which has no .sql file.`);
  return paths.map(readScript);
}

const rollbackWord = /^(?:down|downgrade|undo|rollbacks?|revert)$/;

/**
 * Whether a file undoes a migration. It does if a directory or a whole part of its name says so, as in
 * `down/1.sql` or `1.undo.users.sql`. A word in a title, as in `3_thumbs_down.sql` or Flyway's `U3__a.sql`,
 * counts only beside another file of the same version.
 */
function isRollback(path: string, all: readonly string[]): boolean {
  const wordsOf = (name: string): string[] =>
    name
      .replace(/\bU(?=\d)/, 'undo')
      .toLowerCase()
      .match(/[a-z]+/g)
      ?.slice(0, -1) ?? [];
  const isSuspect = (name: string): boolean =>
    wordsOf(name).at(-1) !== 'up' && wordsOf(name).some((word) => rollbackWord.test(word));
  const versionOf = (name: string): string =>
    (name.match(/\d+/g) ?? wordsOf(name).filter((word) => word !== 'up' && !rollbackWord.test(word))).join();
  if (!isSuspect(path)) return false;
  if (
    path
      .toLowerCase()
      .split(/[./\\]/)
      .some((part) => rollbackWord.test(part))
  )
    return true;
  return all.some(
    (other) => other.endsWith('.sql') && !isSuspect(other) && versionOf(other) === versionOf(path),
  );
}

function pathsBelow(folder: string): string[] {
  return hostFiles
    .names(folder)
    .flatMap((name) =>
      isDirectory(join(folder, name)) ? pathsBelow(join(folder, name)).map((each) => join(name, each)) : name,
    );
}

function readScript(path: string): Script {
  const name = relative('.', path);
  if (/\.[cm]?[jt]s$/.test(path))
    throw new UsageError(
      `postgres(): \`setup\` reads ${name} as SQL. To run a program, pass node('${name}').`,
    );
  const text = decodeText(hostFiles.bytes(path), name);
  if (text.includes('\0'))
    throw new UsageError(`${name} is not SQL in UTF-8. For a dump, use pg_dump --format=plain.`);
  return { name, text: withoutRollback(text) };
}

/** Puts `2_b.sql` before `10_a.sql`. */
function compareNumbered(a: string, b: string): number {
  const padded = (path: string): string => path.replaceAll(/\d+/g, (digits) => digits.padStart(20, '0'));
  return padded(a) < padded(b) ? -1 : 1;
}

/** Returns the problem that has stopped the script, if any. */
function runScript(client: Client, { name, text }: Script): string | undefined {
  for (const statement of splitScript(text)) {
    // pg_dump writes these to guard psql against the commands of a malicious server.
    if (/^\\(?:un)?restrict /.test(statement.text)) continue;
    if (statement.text.startsWith('\\'))
      return `${name}:${statement.line}: ${statement.text.split(/\s/, 1)[0]} is a command of psql, and \`setup\` runs only SQL: remove it.`;
    try {
      client.execute(statement.text, statement.copyData);
    } catch (error) {
      if (!(error instanceof StatementError)) throw error;
      return `${name}:${lineOf(statement, error)}: ${error.message}`;
    }
  }
  return client.isInTransaction ? `${name}: a transaction is still open at its end: add COMMIT.` : undefined;
}

function listEarlier(scripts: readonly Script[]): string[] {
  if (scripts.length === 0) return [];
  return [
    'These files ran before it. To change the order, list the files in `setup`:',
    ...scripts.map(({ name }) => `  ${name}`),
  ];
}

/** The server counts characters, and reports no position for an error that arises during execution. */
function lineOf({ text, line, copyData }: ScriptStatement, { fields }: StatementError): number {
  const [, row] = /^COPY .+?, line (\d+)/m.exec(fields?.context ?? '') ?? [];
  if (copyData !== undefined && row !== undefined) return line + text.split('\n').length - 1 + Number(row);
  const before = Array.from(text).slice(0, (fields?.position ?? 1) - 1);
  return line + before.filter((character) => character === '\n').length;
}
