// The programs that a build needs. The pinned Emscripten is the one on the PATH, or else a stage of the cache,
// into which a conda client installs it. The user installs all other programs.
import { execFileSync } from 'node:child_process';
import { accessSync, constants, readFileSync, rmSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { BuildError, findStage, stage } from './stage.ts';

/** An installation of Emscripten: its directories, and the environment in which its commands run. */
interface Emscripten extends Record<'root' | 'llvm' | 'binaryen' | 'sysroot', string> {
  env: NodeJS.ProcessEnv;
}

export const emscriptenVersion = '4.0.9';

const emscriptenStage = {
  name: 'emscripten',
  title: `Installing Emscripten ${emscriptenVersion} from conda-forge (about 2 GB)`,
  inputs: emscriptenVersion,
};

/** Debian keeps zic in /usr/sbin, which only root has on its PATH. */
export const searchPath = [...(process.env.PATH ?? '').split(delimiter), '/usr/sbin'];

/** The Debian packages that are not named after their program. */
const debianPackages: Record<string, string> = { xz: 'xz-utils', zic: 'libc-bin' };

function findTool(name: string) {
  return searchPath.map((directory) => join(directory, name)).find(isExecutable);
}

function isExecutable(path: string) {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}

/** Returns the path of a conda client. One that is a shell function has its program in a variable. */
function findConda() {
  const { MAMBA_EXE, CONDA_EXE } = process.env;
  const paths = [...['micromamba', 'mamba', 'conda'].map(findTool), MAMBA_EXE, CONDA_EXE];
  return paths.find((path) => path !== undefined && isExecutable(path));
}

/**
 * Throws a `BuildError` that lists all that is missing of Emscripten and the programs `names`. Emscripten is
 * not missing if the build can install it.
 */
export function requireTools(names: string[]) {
  const problems = [];
  if (findConda() === undefined && findEmscripten() === undefined)
    problems.push(
      `  Emscripten ${emscriptenVersion} (no other version works)`,
      '    Install micromamba (https://mamba.readthedocs.io), mamba or conda, and this command sets it up.',
      `    With emsdk: ./emsdk install ${emscriptenVersion} && ./emsdk activate ${emscriptenVersion} && . ./emsdk_env.sh`,
    );
  const missing = [...new Set(names)].filter((name) => findTool(name) === undefined);
  if (missing.length > 0)
    problems.push(
      `  ${missing.join(', ')}`,
      `    On Debian or Ubuntu: sudo apt-get install ${missing.map((name) => debianPackages[name] ?? name).join(' ')}`,
    );
  if (problems.length > 0)
    throw new BuildError(`The build needs these tools, which are not on the PATH:\n${problems.join('\n')}`);
}

/**
 * Returns the Emscripten on the PATH of `env`, or undefined if it is missing, broken or not the pinned
 * version.
 */
function emscriptenIn(env: NodeJS.ProcessEnv): Emscripten | undefined {
  const config = (name: string) =>
    execFileSync('em-config', [name], { env, encoding: 'utf8', stdio: 'pipe' }).trim();
  try {
    const root = config('EMSCRIPTEN_ROOT');
    const version = /[\d.]+/.exec(readFileSync(join(root, 'emscripten-version.txt'), 'utf8'))?.[0];
    if (version !== emscriptenVersion) return undefined;
    return {
      root,
      llvm: config('LLVM_ROOT'),
      binaryen: join(config('BINARYEN_ROOT'), 'bin'),
      sysroot: join(config('CACHE'), 'sysroot'),
      env,
    };
  } catch {
    return undefined;
  }
}

/**
 * Returns the environment for the Emscripten in a stage. It leaves out the user's variables, because those
 * such as EM_CONFIG and LLVM would select parts of another installation.
 */
function environmentOf(directory: string) {
  const { HOME, TMPDIR } = process.env;
  return { HOME, TMPDIR, PATH: [join(directory, 'prefix', 'bin'), ...searchPath].join(delimiter) };
}

/** Returns the pinned Emscripten from the PATH or from the cache, or undefined if neither has it. */
export function findEmscripten() {
  const cached = findStage(emscriptenStage);
  return (
    emscriptenIn(process.env) ?? (cached === undefined ? undefined : emscriptenIn(environmentOf(cached)))
  );
}

/** Returns the pinned Emscripten, after installing it in the cache if necessary. Call `requireTools` first. */
export async function setUpEmscripten() {
  const onPath = emscriptenIn(process.env);
  if (onPath !== undefined) return onPath;
  const directory = await stage(emscriptenStage, async (step) => {
    const prefix = join(step.directory, 'prefix');
    // A conda client cannot continue an interrupted installation.
    rmSync(prefix, { recursive: true, force: true });
    const channel = ['--override-channels', '--channel', 'conda-forge'];
    const args = ['create', '--yes', '--prefix', prefix, ...channel, `emscripten=${emscriptenVersion}`];
    await step.run(findConda() as string, args);
  });
  const installed = emscriptenIn(environmentOf(directory));
  if (installed !== undefined) return installed;
  throw new BuildError(
    `The Emscripten in ${directory} does not run. Delete that directory, and build again.`,
  );
}
