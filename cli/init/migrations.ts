/** Finds the ways in which a project may create the schema of its Postgres database. */
import { posix } from 'node:path';
import * as z from 'zod';
import type { Application } from './application.ts';
import type { ComposeService } from './compose.ts';
import { type Directory, isAuxiliary } from './directory.ts';

/** A script of the project, or SQL files and directories in the order of their use. */
export type Migration = { readonly script: string } | { readonly paths: readonly string[] };

const scriptName =
  /^(?:(?:db|database|knex|typeorm|sequelize|prisma|drizzle)[:_-])?(?:migrate|migrations?)(?:[:_-](?:db|up|latest|run|deploy|apply|prod))?$/;
const setupScriptName = /^(?:db[:_-](?:setup|init|up)|(?:setup|init)[:_-]?db)$/;
const journalSchema = z.object({ entries: z.array(z.object({ tag: z.string() })) });
const otherDialect = /(?:^|[/._-])(?:mysql|mariadb|sqlite3?|mssql|sqlserver|oracle|clickhouse)(?:[/._-]|$)/i;

/** Returns the scripts that migrate the database, whether or not they can be simulated. */
export function findMigrationScripts({ manifest, directory }: Application): string[] {
  const names = Object.keys(manifest.scripts);
  const hasKnexfile = directory.names().some((name) => /^knexfile\.[cm]?[jt]s$/.test(name));
  const programs = directory.files().filter((file) => /^(?:[\w-]+\/){0,2}migrate\.[cm]?[jt]s$/.test(file));
  return [
    ...names.filter((name) => scriptName.test(name)),
    ...names.filter((name) => setupScriptName.test(name)),
    ...(hasKnexfile ? ['knex migrate:latest'] : []),
    ...programs.filter((file) => !isAuxiliary(file)).map((file) => `node ${file}`),
  ].slice(0, 3);
}

/** Returns the migrations that are plain SQL, the most likely first. */
export function findSqlMigrations({ directory }: Application): Migration[] {
  const files = directory.files().filter((file) => !isAuxiliary(file) && !otherDialect.test(file));
  const journal = files.find((file) => file.endsWith('meta/_journal.json'));
  const fromJournal = journal === undefined ? [] : drizzlePaths(directory, journal);
  const sql = files.filter((file) => file.endsWith('.sql'));
  // Prisma has a directory for each migration.
  const folders = sql
    .map((file) => posix.dirname(file.replace(/\/migration\.sql$/, '')))
    .filter((folder) =>
      /(?:^|\/)(?:migrations?|migrate|schemas?)(?:\/(?:pg|postgres\w*|sql))?$/.test(folder),
    );
  const schemas = sql.filter((file) =>
    /(?:^|\/)(?:schema|structure|init|tables|db|database)\.sql$/.test(file),
  );
  const numbered = sql
    .filter((file) => /(?:^|\/)V?\d+[_.-][^/]*$/.test(file))
    .map((each) => posix.dirname(each));
  return [
    ...(fromJournal.length > 0 ? [fromJournal] : []),
    ...[...new Set([...folders, ...schemas, ...numbered])].map((path) => [path]),
  ]
    .slice(0, 2)
    .map((paths) => ({ paths }));
}

/** Drizzle applies only the files that its journal lists, in that order. */
function drizzlePaths(directory: Directory, journal: string): string[] {
  const folder = posix.dirname(posix.dirname(journal));
  const listed = (journalSchema.safeParse(directory.json(journal)).data?.entries ?? []).map(
    ({ tag }) => `${tag}.sql`,
  );
  const present = directory.names(folder).filter((name) => name.endsWith('.sql'));
  if (listed.length > 0 && listed.join() === present.join()) return [folder];
  return listed.filter((name) => present.includes(name)).map((name) => posix.join(folder, name));
}

/** Returns the SQL that Postgres' image runs at its first start. */
export function findInitScripts(directory: Directory, service: ComposeService | undefined): string[] {
  return (service?.initScripts ?? []).filter((path) =>
    directory.hasFile(path)
      ? path.endsWith('.sql')
      : directory.names(path).some((name) => name.endsWith('.sql')),
  );
}
