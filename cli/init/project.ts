/**
 * Reads what a project's manifest, package.json or go.mod, states about its service. Everything else, such as
 * the port, the variables and the schema, is left to the user.
 */
import { existsSync, readdirSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, join, posix, relative, resolve, sep } from 'node:path';
import { UsageError } from '../../sim/base/usage_error.ts';
import { failureReason } from '../../sim/files/errors.ts';
import { ignoringErrors } from '../../sim/files/leftovers.ts';
import { readOpened } from '../../sim/files/opened_file.ts';
import { findInstalled, type Manifest, readJson, stringsOf } from '../../sim/runtimes/node/launch/project.ts';

/** The services that detcd has. */
export type DatabaseKind = 'postgres' | 'redis' | 'etcd';

/** The facts from which the template is filled in. */
export interface Project {
  readonly name: string;
  readonly runtime: 'node' | 'go';
  /** The names of its scripts, or the paths of its main packages from its directory. */
  readonly programs: readonly string[];
  /** Whether a Go module has a `start` script too, so that either may be the service. */
  readonly hasStartScript?: boolean;
  readonly databases: readonly DatabaseKind[];
  /** Whether `incompleteWrites` can follow its SQL driver. */
  readonly hasTracedSql: boolean;
  /** The runner of its own tests, if that would pick up a file such as `detcd.test.mjs`. */
  readonly runner: 'vitest' | 'jest' | undefined;
  /** Whether vitest would read a configuration, which may exclude the test or set up a real database. */
  readonly hasVitestConfig: boolean;
}

/** Matches each service's drivers, and the libraries that bring one along: npm packages and Go modules. */
const drivers: Readonly<Record<DatabaseKind, RegExp>> = {
  postgres:
    /^(?:pg|pg-(?:promise|pool|boss)|postgres|slonik|graphile-worker|postgraphile|@prisma\/adapter-pg|@mikro-orm\/postgresql|@fastify\/postgres|@databases\/pg)$|jackc\/pgx|lib\/pq$|driver\/postgres$|pgdriver$|go-pg\/pg/,
  redis:
    /^(?:redis|ioredis|iovalkey|bull|bullmq|bee-queue|rsmq|@redis\/client|@keyv\/redis|@fastify\/redis)$|go-redis|redigo|rueidis|valkey-go|hibiken\/asynq/,
  etcd: /^etcd3$|etcd\/client/,
};
/** Go ignores these directories, and npm's are large. */
const skippedNames = /^(?:[._].*|vendor|testdata|node_modules)$/;
/** Keeps the search of a huge module within a second. The shallowest directories come first. */
const directoriesMax = 3000;

/** Throws UsageError unless `path` is the directory of an npm package, or one in a Go module. */
export function readProject(path: string): Project {
  if (ignoringErrors(() => statSync(path))?.isDirectory() !== true)
    throw new UsageError(`${path} is not a directory. Name the directory of your service.`);
  const directory = resolve(path);
  const manifest = readManifest(directory);
  const module = ancestorsOf(directory).find((each) => existsSync(join(each, 'go.mod')));
  // A Go service has a package.json too, to install detcd.
  const hasStartScript = 'start' in stringsOf(manifest?.['scripts']);
  const isGo = module !== undefined && (module === directory || !hasStartScript);
  const mainPackages = isGo ? findMainPackages(directory) : [];
  if (isGo && mainPackages.length > 0) {
    const required = readOpened(join(module, 'go.mod'), String).match(
      /(?<=^(?:require)?\s+)\S+(?= v\S+[ \t]*(?:\/\/(?! indirect).*)?\r?$)/gm,
    );
    const databases = databasesOf(required ?? []);
    return {
      name: basename(directory),
      runtime: 'go',
      programs: mainPackages,
      hasStartScript,
      databases,
      hasTracedSql: databases.includes('postgres'),
      ...runnerOf(directory),
    };
  }
  if (manifest === undefined)
    throw new UsageError(
      `${directory} has no package.json and no main package of a Go module. Name the directory of your service, as in \`detcd init packages/api\`.`,
    );
  const dependencies = dependenciesOf(directory, manifest);
  return {
    name: stringsOf(manifest)['name'] ?? basename(directory),
    runtime: 'node',
    programs: Object.keys(stringsOf(manifest['scripts'])),
    databases: databasesOf(dependencies),
    hasTracedSql: dependencies.some(
      (name) => name === 'better-sqlite3' || (name !== 'postgres' && drivers.postgres.test(name)),
    ),
    ...runnerOf(directory),
  };
}

function readManifest(directory: string): Manifest | undefined {
  try {
    return readJson(join(directory, 'package.json'));
  } catch (error) {
    throw new UsageError(
      error instanceof SyntaxError ? error.message : `${directory}: ${failureReason(error)}`,
    );
  }
}

const ancestorsOf = (path: string): string[] => [
  path,
  ...(dirname(path) === path ? [] : ancestorsOf(dirname(path))),
];

const namesIn = (directory: string): string[] =>
  (ignoringErrors(() => readdirSync(directory)) ?? []).sort((a, b) => (a < b ? -1 : 1));

function databasesOf(dependencies: readonly string[]): DatabaseKind[] {
  const kinds = Object.keys(drivers) as DatabaseKind[];
  return kinds.filter((kind) => dependencies.some((name) => drivers[kind].test(name)));
}

/** Includes those of the workspace's own packages that it uses, because one of them often has the driver. */
function dependenciesOf(directory: string, manifest: Manifest): string[] {
  const namesOf = (each: Manifest | undefined): string[] => Object.keys(stringsOf(each?.['dependencies']));
  return namesOf(manifest).flatMap((name) => {
    const installed = findInstalled(directory, name);
    const folder = installed && realpathSync(installed);
    const isOwn = name !== 'detcd' && folder?.split(sep).includes('node_modules') === false;
    return [name, ...(isOwn ? namesOf(ignoringErrors(() => readManifest(folder))) : [])];
  });
}

function runnerOf(directory: string): Pick<Project, 'runner' | 'hasVitestConfig'> {
  // The runner of a workspace's root looks for tests in all of its packages.
  const manifests = ancestorsOf(directory).map((each) => ignoringErrors(() => readManifest(each)));
  const declared = manifests.flatMap((each) =>
    Object.keys({ ...stringsOf(each?.['dependencies']), ...stringsOf(each?.['devDependencies']) }),
  );
  return {
    runner: (['jest', 'vitest'] as const).find((name) => declared.includes(name)),
    hasVitestConfig: ancestorsOf(directory)
      .flatMap(namesIn)
      .some((name) => /^vite(?:st)?\.(?:config|workspace)\./.test(name)),
  };
}

function findMainPackages(root: string): string[] {
  const directories = [root];
  for (const directory of directories) {
    if (directories.length > directoriesMax) break;
    for (const entry of ignoringErrors(() => readdirSync(directory, { withFileTypes: true })) ?? [])
      if (entry.isDirectory() && !skippedNames.test(entry.name))
        directories.push(join(directory, entry.name));
  }
  return directories
    .filter(isMainPackage)
    .map((each) => posix.join(relative(root, each).replaceAll(sep, '/')).replace(/^(?!\.$)/, './'));
}

/** All files of a package declare the same name, unless a build constraint excludes them. */
function isMainPackage(directory: string): boolean {
  for (const name of namesIn(directory).filter((each) => /(?<!_test)\.go$/.test(each))) {
    const source = ignoringErrors(() => readOpened(join(directory, name), String)) ?? '';
    if (!/^\/\/go:build (?:ignore|tools)\b/m.test(source)) return /^package main\b/m.test(source);
  }
  return false;
}
