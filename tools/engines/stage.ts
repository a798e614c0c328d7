// The build cache, and how a build runs its tools.
//
// A build is a chain of stages. A stage is a directory in the cache, named after a hash of its inputs, which
// include the directories of the stages before it. So a change repeats only the stages after it: a new C shim
// links the engine again, but compiles nothing. A stage counts only once its marker file exists, and an
// interrupted stage continues in the same directory.
import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { cacheDirectory } from '../setup.ts';

/** An error that the user can fix. The command prints its message without a stack trace. */
export class BuildError extends Error {}

/** The directory of all stages. */
export const stagesDirectory = resolve(cacheDirectory, 'engines', 'stages');

/** Prints a line for the user. */
export const print = (line: string) => process.stdout.write(`${line}\n`);

/** Returns the SHA-256 of a string or of bytes, in hexadecimal. */
export const sha256 = (data: string | Uint8Array) => createHash('sha256').update(data).digest('hex');

const markerName = '.complete';

/** The directories of the stages that this process has used, by the stage's name. */
const usedStages = new Map<string, string>();

interface StageKey {
  name: string;
  /** JSON data, which must change whenever the result would. */
  inputs: unknown;
}

function directoryOf({ name, inputs }: StageKey) {
  return join(stagesDirectory, `${name}-${sha256(JSON.stringify(inputs)).slice(0, 12)}`);
}

/** Returns the directory of a stage, or undefined if it is not finished. */
export function findStage(options: StageKey) {
  const directory = directoryOf(options);
  return existsSync(join(directory, markerName)) ? directory : undefined;
}

/**
 * Returns the directory of a stage, after calling `build(step)` to fill it unless the cache has it. `title`
 * describes the stage to the user.
 */
export async function stage(
  { name, title, inputs }: StageKey & { title: string },
  build: (step: Step) => Promise<void>,
) {
  const directory = directoryOf({ name, inputs });
  const marker = join(directory, markerName);
  mkdirSync(directory, { recursive: true });
  // `removeSupersededStages` reads the time of the last use.
  utimesSync(directory, new Date(), new Date());
  usedStages.set(name, directory);
  if (existsSync(marker)) return directory;
  const unlock = await lock(`${directory}.lock`, title);
  try {
    if (existsSync(marker)) return directory;
    const step = new Step(directory, title);
    await build(step).finally(() => step.stop());
    writeFileSync(marker, '');
    print(`${title}: done in ${step.seconds()} s`);
    return directory;
  } finally {
    unlock();
  }
}

/**
 * Deletes the other versions of the stages that this process has used. Call it once their results are
 * installed. The most recently used other version stays, because a running simulation or another branch may
 * need it. So does a version that another process is building.
 */
export async function removeSupersededStages() {
  const trash = join(stagesDirectory, '.trash');
  const unlock = await lock(`${trash}.lock`, 'Removing old stages');
  const emptyTrash = () => rmSync(trash, { recursive: true, force: true });
  try {
    emptyTrash();
    for (const [name, current] of usedStages) {
      const others = versionsOf(name).filter((each) => each !== current && !isBeingBuilt(each));
      for (const directory of others.slice(1)) {
        // An interrupted deletion must not leave half a stage under its name.
        renameSync(directory, trash);
        emptyTrash();
        for (const suffix of ['.log', '.lock']) rmSync(directory + suffix, { force: true });
      }
    }
  } finally {
    unlock();
  }
}

/** Returns the directories of all versions of a stage, the most recently used first. */
function versionsOf(name: string) {
  const pattern = new RegExp(`^${name}-[\\da-f]{12}$`);
  return readdirSync(stagesDirectory, { withFileTypes: true })
    .filter((entry) => entry.isDirectory() && pattern.test(entry.name))
    .map((entry) => join(stagesDirectory, entry.name))
    .sort((a, b) => statSync(b).mtimeMs - statSync(a).mtimeMs);
}

function isBeingBuilt(directory: string) {
  const path = `${directory}.lock`;
  return existsSync(path) && isAlive(Number(readFileSync(path, 'utf8')));
}

/** Waits until no other live process builds the same stage. Returns the function that releases the lock. */
async function lock(path: string, title: string) {
  for (let attempt = 0; ; attempt++) {
    try {
      writeFileSync(path, String(process.pid), { flag: 'wx' });
      return () => rmSync(path, { force: true });
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
    }
    await sleep(1000);
    const owner = existsSync(path) ? Number(readFileSync(path, 'utf8')) : undefined;
    if (owner === undefined) continue;
    if (!isAlive(owner)) rmSync(path, { force: true });
    else if (attempt === 0) print(`${title}: waiting for process ${owner}, which builds the same`);
  }
}

function isAlive(pid: number) {
  try {
    return pid > 0 && process.kill(pid, 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM';
  }
}

interface CommandOptions {
  /** Default: the stage's directory. */
  cwd?: string;
  env?: NodeJS.ProcessEnv;
  /** Receives the standard output as it arrives. */
  onOutput?: (text: string) => void;
}

/** A stage while it is built. It runs commands, keeps their output in a log and prints the progress. */
export class Step {
  /** How far the stage is, such as `12 of 80 files`. It is printed at intervals. */
  progress = 'running';
  readonly directory: string;
  readonly title: string;
  /** The path of the log. */
  readonly log: string;
  readonly #startedMs = Date.now();
  readonly #timer: NodeJS.Timeout;

  constructor(directory: string, title: string) {
    this.directory = directory;
    this.title = title;
    this.log = `${directory}.log`;
    writeFileSync(this.log, '');
    print(`${title} ...`);
    this.#timer = setInterval(() => print(`${title}: ${this.progress}, ${this.seconds()} s`), 20_000);
  }

  seconds() {
    return Math.round((Date.now() - this.#startedMs) / 1000);
  }

  stop() {
    clearInterval(this.#timer);
  }

  /**
   * Runs a command, and returns its standard output. Throws a `BuildError` with the end of the error output if
   * the command fails.
   */
  run(
    command: string,
    args: string[],
    { cwd = this.directory, env = process.env, onOutput }: CommandOptions = {},
  ): Promise<string> {
    return new Promise((fulfil, reject) => {
      const child = spawn(command, args, { cwd, env, stdio: ['ignore', 'pipe', 'pipe'] });
      let output = '';
      let errors = '';
      child.stdout.setEncoding('utf8').on('data', (text) => {
        output += text;
        onOutput?.(text);
      });
      child.stderr.setEncoding('utf8').on('data', (text) => (errors += text));
      child.on('error', (error) => reject(new BuildError(`Cannot run ${command}: ${error.message}`)));
      child.on('close', (code) => {
        appendFileSync(this.log, `$ ${command} ${args.join(' ')}\n${output}${errors}`);
        if (code === 0) return fulfil(output);
        const end = (errors || output).trimEnd().split('\n').slice(-20).join('\n');
        reject(
          new BuildError(`${this.title}: ${basename(command)} failed.\n${end}\nThe full log is ${this.log}`),
        );
      });
    });
  }
}
