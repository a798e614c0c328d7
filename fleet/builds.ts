/**
 * A build is an npm tarball of detcd itself or of a user's package with scenarios. The submitter packs it
 * once, and its SHA-256 identifies it from then on.
 *
 * A worker verifies the hash, unpacks the build into a private directory and runs it only through its CLI
 * (`swarm`, `shrink`). Builds of different versions can therefore coexist, and a crashing build cannot take
 * down the worker.
 */
import { execFile, type ExecFileOptions } from 'node:child_process';
import { hash } from 'node:crypto';
import { existsSync, mkdtempSync, realpathSync } from 'node:fs';
import { mkdir, mkdtemp, readdir, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { basename, dirname, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { extract } from 'tar';
import {
  decodeText,
  catalogue,
  failureReason,
  type KnownFailuresFile,
  packageRoot,
  readResults,
  resultsFiles,
  type SwarmResult,
  UsageError,
} from '../cli/internal.ts';
import { filterTarball, type Upload } from './upload.ts';

export interface Build {
  readonly name: string;
  /** The package name. The builds of one package, in submission order, form the history for bisection. */
  readonly package: string;
  readonly sha256: string;
  readonly tarball: Uint8Array;
}

/** The tarball does not match the SHA-256 recorded at submission. */
export class BuildHashMismatchError extends UsageError {}

export const ownFolder = fileURLToPath(packageRoot);

interface Manifest {
  readonly name?: string;
  readonly dependencies?: Readonly<Record<string, string>>;
  readonly mutants?: readonly string[];
}

const manifestIn = async (folder: string): Promise<Manifest> =>
  JSON.parse(decodeText(await readFile(join(folder, 'package.json')), 'package.json'));

/** An installed detcd is complete, and lacks the sources that `prepack` builds in a clone of any release. */
async function isInstalledDetcd(folder: string): Promise<boolean> {
  const { name }: Manifest = await manifestIn(folder).catch(() => ({}));
  return name === 'detcd' && !existsSync(join(folder, 'sim/api'));
}

/** Runs a command and returns its stdout. Removes the database and webhook variables from its environment. */
function run(
  command: string,
  args: readonly string[],
  options: ExecFileOptions,
  goodCodes: unknown[] = [],
): Promise<string> {
  const open = Object.entries(process.env).filter(([name]) => !/^(?:DETCD_DB|DETCD_WEBHOOK|PG)/.test(name));
  const env = { ...Object.fromEntries(open), ...options.env };
  // On Windows, `npm` is a batch file, which only a shell can run. Node's installer puts its script here.
  const isBatchFile = command === 'npm' && process.platform === 'win32';
  const npmScript = join(dirname(process.execPath), 'node_modules/npm/bin/npm-cli.js');
  return new Promise((done, fail) =>
    execFile(
      isBatchFile ? process.execPath : command,
      isBatchFile ? [npmScript, ...args] : args,
      { ...options, env, encoding: 'utf8', maxBuffer: Infinity, killSignal: 'SIGKILL' },
      (error, out, stderr) => {
        if (error === null || (goodCodes.includes(error.code) && out !== '')) return done(out);
        const message =
          stderr.trim().split('\n').slice(0, 6).join('\n') ||
          `${basename(command)}: ${error.signal ?? failureReason(error)}`;
        fail(Object.assign(new UsageError(message), { cause: error.code }));
      },
    ),
  );
}

/** Packs and unpacks builds in a temporary directory, which `close` deletes. */
export class BuildWorkspace {
  private folder: string | null = null;

  private newFolder(): Promise<string> {
    try {
      this.folder ??= mkdtempSync(join(tmpdir(), 'detcd-fleet-'));
    } catch (error) {
      throw new UsageError(`can't create a folder in ${tmpdir()} to unpack builds: ${failureReason(error)}`);
    }
    return mkdtemp(join(this.folder, 'work-'));
  }

  /**
   * Packs `ref`: a tarball, a directory, a commit of the current repository or a registry's `NAME@VERSION`.
   * Removes secrets and run output, except for the files in `include`.
   */
  async pack(ref: string, include: readonly string[] = []): Promise<Omit<Build, 'package'> & Upload> {
    const commitOf = (name: string, cwd: string) =>
      run('git', ['log', '-1', '--format=%h %s', '--end-of-options', name, '--'], { cwd }).then(
        (out) => out.trim(),
        () => null,
      );
    let [file, name] = [ref, basename(resolve(ref))];
    let directory: string | null = null;
    if (!(ref.endsWith('.tgz') && existsSync(ref))) {
      const [cwd, isHere] = [await this.newFolder(), existsSync(ref)];
      const commit = isHere ? await commitOf('HEAD', ref) : await commitOf(ref, '.');
      if (!isHere && commit === null && !/^[\w@].*@/.test(ref))
        throw new UsageError(
          `--build: expected a tarball, a folder, a commit or NAME@VERSION, but "${ref}" is none of these.`,
        );
      // Through a link, such as macOS's /tmp, npm omits the bundled dependencies that are links.
      const source = isHere ? realpathSync(ref) : commit === null ? ref : await this.checkOut(ref);
      if (isHere || commit !== null) directory = source;
      const scripts = isHere && (await isInstalledDetcd(source)) ? ['--ignore-scripts'] : [];
      await run('npm', ['pack', '--loglevel=error', ...scripts, source], { cwd });
      file = join(cwd, (await readdir(cwd))[0] ?? '');
      name = commit === null || source.includes('node_modules') ? basename(file, '.tgz') : commit;
    }
    const options = { scratch: await this.newFolder(), source: directory, include };
    const upload = await filterTarball(file, options).catch((error: unknown) => {
      throw error instanceof UsageError
        ? error
        : new UsageError(`--build ${ref}: can't read it as an npm package: ${failureReason(error)}`);
    });
    const sha256 = hash('sha256', upload.tarball);
    return { name: `${name.slice(0, 60)} (${sha256.slice(0, 8)})`, sha256, ...upload };
  }

  private async checkOut(commit: string): Promise<string> {
    const cwd = await this.newFolder();
    await run('git', ['archive', '--output', `${cwd}.tar`, commit], {});
    await extract({ file: `${cwd}.tar`, cwd });
    if (existsSync(join(cwd, 'package-lock.json'))) await run('npm', ['ci', '--loglevel=error'], { cwd });
    await run('npm', ['run', 'build', '--if-present'], { cwd });
    return cwd;
  }

  /** Throws BuildHashMismatchError if the tarball was modified. */
  async unpack(
    { name, sha256, tarball }: Omit<Build, 'package'>,
    signal?: AbortSignal,
  ): Promise<UnpackedBuild> {
    const found = hash('sha256', tarball);
    if (found !== sha256)
      throw new BuildHashMismatchError(
        `the build ${name} was submitted with SHA-256 ${sha256} and now has ${found}: it is not run.`,
      );
    const cwd = await this.newFolder();
    await writeFile(`${cwd}.tgz`, tarball);
    const manifest = await extract({ file: `${cwd}.tgz`, cwd, strip: 1, strict: true })
      .then(() => manifestIn(cwd))
      .catch((error: unknown) =>
        Promise.reject(new UsageError(`${name}: can't unpack it as an npm package: ${failureReason(error)}`)),
      );
    await rm(`${cwd}.tgz`);
    await installDependencies(cwd, manifest);
    return new UnpackedBuild(cwd, manifest, signal);
  }

  async close(): Promise<void> {
    if (this.folder !== null) await rm(this.folder, { recursive: true, force: true, maxRetries: 3 });
  }
}

/**
 * Installs the build's dependencies. Links the worker's own copies if all versions match, or else runs `npm
 * install` without scripts.
 */
async function installDependencies(cwd: string, manifest: Manifest): Promise<void> {
  const { detcd: _, ...dependencies } = manifest.dependencies ?? {};
  const own = (await manifestIn(ownFolder)).dependencies ?? {};
  const missing = Object.keys(dependencies).filter((name) => !existsSync(join(cwd, 'node_modules', name)));
  const link = async (name: string, target: string): Promise<void> => {
    const path = join(cwd, 'node_modules', name);
    await mkdir(dirname(path), { recursive: true });
    if (!existsSync(path)) await symlink(target, path, 'junction');
  };
  if (missing.every((name) => own[name] === dependencies[name])) {
    for (const name of missing) {
      const places = createRequire(join(ownFolder, 'package.json')).resolve.paths(name) ?? [];
      await link(name, places.map((place) => join(place, name)).find((place) => existsSync(place)) ?? name);
    }
  } else {
    await writeFile(
      join(cwd, 'package.json'),
      JSON.stringify({ ...manifest, dependencies, devDependencies: {} }),
    );
    await run('npm', ['install', '--ignore-scripts', '--no-audit', '--no-fund', '--loglevel=error'], { cwd });
  }
  await link('detcd', ownFolder);
}

export class UnpackedBuild {
  readonly manifest: Manifest;
  private readonly folder: string;
  private readonly signal: AbortSignal | undefined;

  constructor(folder: string, manifest: Manifest, signal: AbortSignal | undefined) {
    this.folder = folder;
    this.manifest = manifest;
    this.signal = signal;
  }

  private async detcd<Result>(
    args: readonly string[],
    read: (out: string, printed: string) => Result,
    { env = {}, knownFailures }: CommandOptions = {},
  ): Promise<Awaited<Result>> {
    const { folder: cwd, signal } = this;
    const out = await mkdtemp(`${cwd}-out-`);
    const bin = existsSync(join(cwd, 'cli/detcd.mjs')) ? 'cli/detcd.mjs' : 'node_modules/detcd/cli/detcd.mjs';
    const listPath = join(out, 'known-failures.json');
    const listFlag = knownFailures ? [`--known-failures=${listPath}`] : [];
    try {
      if (knownFailures) await writeFile(listPath, JSON.stringify(knownFailures.entries));
      return await read(
        out,
        await run(
          process.execPath,
          [bin, ...args, ...listFlag, '--jobs=1', '--json', '--out', out],
          { cwd, env, signal },
          // A command that has printed its report has results, whatever their outcome.
          [1, 2, 3, 4],
        ),
      );
    } finally {
      await rm(out, { recursive: true, force: true });
    }
  }

  /**
   * Returns the scenarios that this build's `swarm` selects for `args`. Runs one seed, so that the submitter
   * sees usage errors.
   */
  scenariosFor(args: readonly string[]): Promise<readonly string[]> {
    return this.detcd(
      ['swarm', ...args, '--seeds=1'],
      (out) =>
        readResults(resultsFiles(out)[0] ?? out).sessions[0]?.scenarios ?? catalogue.map(({ name }) => name),
    );
  }

  swarm(args: readonly string[], options: CommandOptions = {}): Promise<SwarmRuns> {
    return this.detcd(
      ['swarm', ...args, '--no-canary'],
      (out) => {
        const { results, sessions } = readResults(resultsFiles(out)[0] ?? out);
        return { results, goalRuns: Math.max(0, ...Object.values(sessions[0]?.goalRuns ?? {})) };
      },
      options,
    );
  }

  shrink(
    args: readonly string[],
    options: CommandOptions = {},
  ): Promise<{ readonly left: readonly string[]; readonly trace: Buffer }> {
    return this.detcd(
      ['shrink', ...args],
      async (out, printed) => ({
        left: JSON.parse(printed).left,
        trace: await readFile(join(out, 'trace.detcd')),
      }),
      options,
    );
  }

  remove(): Promise<void> {
    return rm(this.folder, { recursive: true, force: true });
  }
}

/** The runs of a swarm, and the number of seeds from which on it checks the goals. */
interface SwarmRuns {
  readonly results: readonly SwarmResult[];
  readonly goalRuns: number;
}

interface CommandOptions {
  readonly env?: Readonly<Record<string, string>>;
  readonly knownFailures?: KnownFailuresFile | null;
}
