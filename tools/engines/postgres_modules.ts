// Builds PostgreSQL's loadable modules, libpq and initdb, in a server tree that `compileServer` returned.
//
// The runtime has no dynamic linker, so the modules are linked into the server, and `dlopen` finds them in a
// table. Every module defines the same entry points, such as `_PG_init`, which therefore get a prefix.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { cFiles, type Compiler } from './compiler.ts';
import { preemptionFlag } from './postgres_server.ts';
import { stage } from './stage.ts';

/** The libraries' source trees. */
interface Libraries {
  openssl: string;
  utilLinux: string;
}

/** The extensions in contrib that `CREATE EXTENSION` finds. */
export const extensions = [
  'btree_gin',
  'btree_gist',
  'citext',
  'fuzzystrmatch',
  'hstore',
  'ltree',
  'pg_trgm',
  'pgcrypto',
  'unaccent',
  'uuid-ossp',
];

const entryPoints = ['Pg_magic_func', '_PG_init', '_PG_output_plugin_init'];
const commonFlags = ['-D_GNU_SOURCE', '-fno-strict-aliasing', '-fwrapv', '-Isrc/include'];
const conversions = 'src/backend/utils/mb/conversion_procs';
const libpq = 'src/interfaces/libpq';

/** Returns each module's files and its own flags, by the name of its library. */
function listModules(root: string, { openssl, utilLinux }: Libraries) {
  const inDirectory = (directory: string, ...flags: string[]): { files: string[]; flags: string[] } => ({
    files: cFiles(root, directory),
    flags,
  });
  const snowball = 'src/backend/snowball';
  const conversionNames = readdirSync(join(root, conversions), { withFileTypes: true })
    .filter((entry) => entry.isDirectory())
    .map((entry) => entry.name);
  return {
    ...Object.fromEntries(extensions.map((name) => [name, inDirectory(`contrib/${name}`)])),
    ...Object.fromEntries(conversionNames.map((name) => [name, inDirectory(`${conversions}/${name}`)])),
    pgcrypto: inDirectory('contrib/pgcrypto', `-I${openssl}/include`),
    'uuid-ossp': inDirectory(
      'contrib/uuid-ossp',
      '-DHAVE_UUID_E2FS',
      '-DHAVE_UUID_H',
      `-I${utilLinux}/libuuid/src`,
    ),
    plpgsql: inDirectory('src/pl/plpgsql/src'),
    pgoutput: inDirectory('src/backend/replication/pgoutput'),
    libpqwalreceiver: inDirectory('src/backend/replication/libpqwalreceiver', `-I${libpq}`),
    dict_snowball: {
      files: [...cFiles(root, snowball), ...cFiles(root, `${snowball}/libstemmer`)],
      flags: ['-Isrc/include/snowball', '-Isrc/include/snowball/libstemmer'],
    },
    // The C functions of PostgreSQL's own test suites.
    regress: { files: ['src/test/regress/regress.c'], flags: [] },
  };
}

/**
 * Returns a directory with a static library for each module, and `modules.json`, which maps each module's
 * exported names to their names in its library.
 */
export function compileModules(compiler: Compiler, root: string, libraries: Libraries) {
  const inputs = [[root, ...Object.values(libraries)].map((path) => basename(path)), extensions, commonFlags];
  return stage(
    { name: 'postgres-modules', title: "Compiling PostgreSQL's modules", inputs },
    async (step) => {
      const generated = ['pl_gram.c', 'plerrcodes.h', 'pl_reserved_kwlist_d.h', 'pl_unreserved_kwlist_d.h'];
      await compiler.make(step, ['-C', 'src/pl/plpgsql/src', ...generated], root);
      await compiler.make(step, ['-C', 'contrib/fuzzystrmatch', 'daitch_mokotoff.h'], root);
      const table: Record<string, Record<string, string>> = {};
      const modules = Object.entries(listModules(root, libraries)).sort(([a], [b]) => (a < b ? -1 : 1));
      const groups = modules.map(([name, { files, flags }]) => ({
        name,
        files,
        flags: [
          ...commonFlags,
          ...flags,
          preemptionFlag,
          ...entryPoints.map((symbol) => `-D${symbol}=${linkName(name, symbol)}`),
        ],
      }));
      const objects = await compiler.library(step, root, 'modules.a', groups);
      for (const [i, { name }] of groups.entries())
        table[name] = exportsOf(name, await compiler.symbols(step, objects[i] as string[]));
      writeFileSync(join(step.directory, 'modules.json'), JSON.stringify(table));
    },
  );
}

const linkName = (module: string, symbol: string): string => `${module.replaceAll('-', '_')}_${symbol}`;

/** The server looks up a module's entry points, and for each SQL function `f` both `f` and `pg_finfo_f`. */
function exportsOf(module: string, symbols: string[]) {
  const present = entryPoints.filter((symbol) => symbols.includes(linkName(module, symbol)));
  const functions = symbols
    .filter((symbol) => symbols.includes(`pg_finfo_${symbol}`))
    .flatMap((symbol) => [symbol, `pg_finfo_${symbol}`]);
  return Object.fromEntries([
    ...present.map((symbol) => [symbol, linkName(module, symbol)]),
    ...functions.map((symbol) => [symbol, symbol]),
  ]);
}

/** Returns the table that `compileModules` wrote into `directory`. */
export function readModuleTable(directory: string): Record<string, Record<string, string>> {
  return JSON.parse(readFileSync(join(directory, 'modules.json'), 'utf8'));
}

/**
 * The files of src/common that libpq needs, and that the server has too in a variant which allocates with
 * palloc. libpq gets its own copies, under other names.
 */
const libpqCommon = [
  'cryptohash',
  'hmac',
  'jsonapi',
  'link-canary',
  'md5_common',
  'saslprep',
  'scram-common',
  'unicode_norm',
];
const libpqOmitted = /openssl|gssapi|win32|secure-common|legacy/;

const initdbFiles = [
  'src/bin/initdb/initdb.c',
  'src/bin/initdb/findtimezone.c',
  'src/timezone/localtime.c',
  'src/fe_utils/option_utils.c',
  'src/fe_utils/string_utils.c',
];

/** Returns a directory with `libpq.a`, which a replica uses to connect to its primary, and `initdb.a`. */
export function compileClients(compiler: Compiler, root: string) {
  const inputs = [basename(root), libpqCommon, initdbFiles, commonFlags];
  return stage({ name: 'postgres-clients', title: 'Compiling libpq and initdb', inputs }, async (step) => {
    const objects = libpqCommon.map((name) => join(root, `src/common/${name}.o`));
    const renames = join(step.directory, 'renames.h');
    const symbols = await compiler.symbols(step, objects);
    writeFileSync(renames, symbols.map((name) => `#define ${name} libpq_${name}\n`).join(''));
    const flags = [
      ...commonFlags,
      `-I${libpq}`,
      '-Isrc/port',
      '-Isrc/timezone',
      '-DUSE_PRIVATE_ENCODING_FUNCS',
    ];
    const renamed = [...flags, '-DJSONAPI_USE_PQEXPBUFFER', '-include', renames];
    await compiler.library(step, root, 'libpq.a', [
      { files: cFiles(root, libpq).filter((file) => !libpqOmitted.test(file)), flags: renamed },
      { files: libpqCommon.map((name) => `src/common/${name}.c`), flags: [...renamed, '-DFRONTEND'] },
    ]);
    await compiler.library(step, root, 'initdb.a', [{ files: initdbFiles, flags: [...flags, '-DFRONTEND'] }]);
  });
}
