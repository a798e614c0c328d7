// Builds the PostgreSQL engine: the server with its modules, initdb, and the files that both read.
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { assemble, link } from './assemble.ts';
import type { Compiler } from './compiler.ts';
import { compileLibcrypto, compileLibuuid } from './libraries.ts';
import { compileClients, compileModules, extensions, readModuleTable } from './postgres_modules.ts';
import { compileServer, prefix } from './postgres_server.ts';
import { sources } from './sources.ts';
import type { Step } from './stage.ts';

/** The recipe of the engine. `build` returns the directories of its package and of the source tree. */
export const postgres = {
  sources: [sources.postgres, sources.openssl, sources.utilLinux] as const,
  tools: ['make', 'perl', 'bison', 'flex', 'zic', 'tar', 'gzip', 'bzip2', 'xz'],
  async build(compiler: Compiler) {
    const tree = await compileServer(compiler);
    const openssl = await compileLibcrypto(compiler);
    const utilLinux = await compileLibuuid(compiler);
    const clients = await compileClients(compiler, tree);
    const modulesDirectory = await compileModules(compiler, tree, { openssl, utilLinux });
    const modules = readModuleTable(modulesDirectory);
    const shared = (suffix: string) =>
      ['common', 'port'].map((name) => join(tree, `src/${name}/libpg${name}${suffix}.a`));
    const server = await link(compiler, 'postgres', {
      inputs: [
        ...serverObjects(tree),
        ...shared('_srv'),
        join(modulesDirectory, 'modules.a'),
        join(clients, 'libpq.a'),
        join(openssl, 'libcrypto.a'),
        join(utilLinux, 'libuuid.a'),
      ],
      modules,
      hooks: { file: 'postgres/hooks.c', flags: ['-D_GNU_SOURCE', `-I${tree}/src/include`] },
    });
    const initdb = await link(compiler, 'initdb', {
      inputs: [
        '--whole-archive',
        join(clients, 'initdb.a'),
        '--no-whole-archive',
        ...shared(''),
        join(clients, 'libpq.a'),
      ],
    });
    const directory = await assemble(compiler, 'postgres', {
      sources: this.sources,
      programs: { [`${prefix}/bin/postgres`]: server, [`${prefix}/bin/initdb`]: initdb },
      licenses: {
        postgresql: join(tree, 'COPYRIGHT'),
        'postgresql-regex': join(tree, 'src/backend/regex/COPYRIGHT'),
        snowball: join(tree, 'src/backend/snowball/README'),
        openssl: join(openssl, 'LICENSE.txt'),
        libuuid: join(utilLinux, 'Documentation/licenses/COPYING.BSD-3-Clause'),
      },
      noticeDirectories: [
        ...['src/backend', 'src/common', 'src/port', ...extensions.map((name) => `contrib/${name}`)].map(
          (path) => join(tree, path),
        ),
        join(utilLinux, 'libuuid/src'),
      ],
      install: (step, root) => install(compiler, step, tree, root, Object.keys(modules)),
    });
    return { directory, tree };
  },
};

/** Returns the objects of the server, which its makefiles list in a file in each top directory. */
function serverObjects(tree: string) {
  const directories = readdirSync(join(tree, 'src/backend')).map((name) => `src/backend/${name}`);
  return [...directories.sort((a, b) => (a < b ? -1 : 1)), 'src/timezone']
    .map((directory) => join(tree, directory, 'objfiles.txt'))
    .filter((list) => existsSync(list))
    .flatMap((list) => readFileSync(list, 'utf8').match(/\S+/g) ?? [])
    .map((object) => join(tree, object));
}

/** Installs what `make install` puts into share and lib. */
async function install(compiler: Compiler, step: Step, tree: string, root: string, modules: string[]) {
  const share = join(root, prefix, 'share');
  const copy = (from: string, pattern: RegExp, to: string): void => {
    mkdirSync(join(share, to), { recursive: true });
    for (const name of readdirSync(join(tree, from)).filter((each) => pattern.test(each)))
      cpSync(join(tree, from, name), join(share, to, name), { dereference: true });
  };
  await compiler.make(step, ['-C', 'src/backend/snowball', 'snowball_create.sql'], tree);
  copy('src/backend/snowball', /^snowball_create\.sql$/, '');
  copy('src/include/catalog', /\.(?:bki|sql)$/, '');
  copy('src/backend/catalog', /\.sql$|^sql_features\.txt$/, '');
  for (const directory of ['libpq', 'utils/misc']) copy(`src/backend/${directory}`, /\.conf\.sample$/, '');
  copy('src/backend/snowball/stopwords', /\.stop$/, 'tsearch_data');
  copy('src/backend/tsearch/dicts', /_sample/, 'tsearch_data');
  copy('contrib/unaccent', /\.rules$/, 'tsearch_data');
  copy('src/timezone/tznames', /\.txt$|^(?:Default|Australia|India)$/, 'timezonesets');
  for (const directory of ['src/pl/plpgsql/src', ...extensions.map((name) => `contrib/${name}`)])
    copy(directory, /\.(?:control|sql)$/, 'extension');
  const zones = join(step.directory, 'timezone');
  await step.run('zic', ['-b', 'slim', '-d', zones, join(tree, 'src/timezone/data/tzdata.zi')], {
    env: compiler.env,
  });
  // zic makes hard links, which npm does not unpack.
  cpSync(zones, join(share, 'timezone'), { recursive: true, dereference: true });
  // The server checks that a module's file exists before it calls dlopen.
  mkdirSync(join(root, prefix, 'lib'));
  for (const name of modules) writeFileSync(join(root, prefix, 'lib', `${name}.so`), '');
}
