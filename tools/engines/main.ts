// `npm run engines [-- OPTIONS]`: builds the database engines from pinned source releases, into the user's
// cache, where postgres() and redis() find them. docs/how-to/engines.md describes it for users.
import { mkdirSync, rmSync, symlinkSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { parseArgs, type ParseArgsConfig } from 'node:util';
import { fail, run } from '../setup.ts';
import { createCompiler } from './compiler.ts';
import { postgres } from './postgres.ts';
import { addLocalSource, fetchSource } from './sources.ts';
import { BuildError, print, removeSupersededStages, stagesDirectory } from './stage.ts';
import { requireTools } from './toolchain.ts';
import { valkey } from './valkey.ts';

const recipes = { valkey, postgres };
type EngineName = keyof typeof recipes;
const isEngineName = (name: string): name is EngineName => Object.hasOwn(recipes, name);

const usage = `usage: npm run engines [-- [ENGINE...] [OPTION...]]

Builds ${Object.keys(recipes).join(' and ')}, or the given engines. Finished stages are cached.
If the pinned Emscripten is not on the PATH, micromamba, mamba or conda installs it in the cache.

  --source PATH   use this release tarball, or those in this directory, instead of downloading (repeatable)
  --jobs N        run N compilers at once (default: the number of CPUs)
  --pack DIR      also write each engine's npm package into this directory`;

function readArguments() {
  const options = {
    source: { type: 'string', multiple: true, default: [] },
    jobs: { type: 'string', default: String(availableParallelism()) },
    pack: { type: 'string' },
    help: { type: 'boolean' },
  } satisfies ParseArgsConfig['options'];
  try {
    return parseArgs({ options, allowPositionals: true });
  } catch (error) {
    return fail(`${(error as Error).message.split('. ')[0]}\n\n${usage}`);
  }
}

/** Makes `name` in the cache point to a stage. */
function publish(name: string, directory: string) {
  const path = join(dirname(stagesDirectory), name);
  rmSync(path, { force: true });
  symlinkSync(directory, path);
}

async function build(
  names: EngineName[],
  { source, jobs, pack }: ReturnType<typeof readArguments>['values'],
) {
  // npm runs scripts in the repository's root, and the user's paths are relative to where npm was called.
  const fromUser = (path: string) => resolve(process.env.INIT_CWD ?? '.', path);
  requireTools(names.flatMap((name) => recipes[name].tools));
  for (const path of source) addLocalSource(fromUser(path));
  for (const name of names) for (const release of recipes[name].sources) await fetchSource(release);
  const compiler = await createCompiler(Number(jobs));
  for (const name of names) {
    const { directory, tree } = await recipes[name].build(compiler);
    publish(name, directory);
    publish(`${name}-source`, tree);
    const [{ title, version }] = recipes[name].sources;
    print(`${title} ${version} is ready: ${directory}`);
    if (pack === undefined) continue;
    mkdirSync(fromUser(pack), { recursive: true });
    run('npm', ['pack', '--loglevel=error', '--pack-destination', fromUser(pack)], { cwd: directory });
  }
  await removeSupersededStages();
}

const { values, positionals } = readArguments();
if (values.help) {
  print(usage);
  process.exit(0);
}
const unknown = positionals.find((name) => !isEngineName(name));
if (unknown !== undefined) fail(`unknown engine "${unknown}"\n\n${usage}`);
if (!/^[1-9]\d*$/.test(values.jobs)) fail(`--jobs ${values.jobs}: expected a whole number from 1.`);
if (process.platform === 'win32') fail('The engines are built on Linux or macOS. On Windows, use WSL.');
try {
  await build((positionals.length > 0 ? positionals : Object.keys(recipes)).filter(isEngineName), values);
} catch (error) {
  if (!(error instanceof BuildError)) throw error;
  fail(error.message);
}
