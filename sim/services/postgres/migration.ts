/**
 * Runs the user's migration program as a step of the setup, in a run of its own that has only the server and
 * the program, and no faults.
 *
 * The image is kept, in this thread and on the disk, until something that the program read changes
 * (cached_run.ts). Only the Node runtime records that, so the image of another program stays in this thread.
 */
import { nsPerSecond } from '../../../core/limits.ts';
import { UsageError } from '../../base/input.ts';
import { withoutWatchdog } from '../../run/machines/process.ts';
import { openRun, type Run } from '../../run/run.ts';
import type { AnyService, Service } from '../../run/scenario/service.ts';
import {
  cachedRun,
  hasSameInputs,
  type RecordedResult,
  recordInputs,
} from '../../runtimes/node/cached_run.ts';
import { contentHash } from '../../runtimes/node/disk_cache.ts';
import { isNodeService } from '../../runtimes/node/node.ts';
import { addInputs } from '../../runtimes/node/host_inputs.ts';
import { decodeImage, encodeImage } from '../../runtimes/posix/file_image.ts';
import { captureImage, type FileImage, loadEngine } from '../../runtimes/posix/posix.ts';
import { deterministic } from '../../world/guard.ts';
import { Cluster } from './cluster.ts';
import { privateSettings, type ServerOptions } from './server.ts';

/** An image, and everything that determines it. */
export interface PreparedImage {
  readonly key: readonly string[];
  /** Computes the image, or takes it from a cache. */
  load(): FileImage;
}

type Migrated = RecordedResult<PreparedImage>;

const durationSeconds = 300;
const dayNs = 86_400 * nsPerSecond;
const linesShown = 8;
/** Each takes about 25 MB. */
const imagesMax = 4;
const migrated = new Map<string, Migrated>();

/** Returns the image after `program` has run against it. Throws UsageError unless it exits with code 0. */
export function migrate(
  name: string,
  options: ServerOptions,
  before: PreparedImage,
  program: AnyService,
): PreparedImage {
  const key = [...before.key, JSON.stringify([name, program.kind, program.options])];
  const id = contentHash(JSON.stringify(key));
  let known = migrated.get(id);
  if (known !== undefined && !hasSameInputs(known)) known = undefined;
  known ??= withoutWatchdog(() => {
    const run = (): Uint8Array => encodeImage(runProgram(name, options, before.load(), program));
    const { result, inputs } = isNodeService(program)
      ? cachedRun([loadEngine('postgres').hash, ...key], run)
      : recordInputs(run);
    // If a later step is cached, nothing needs this image.
    let image: FileImage | undefined;
    const load = (): FileImage => (image ??= decodeImage(result));
    return { inputs, result: { key: [...key, contentHash(result)], load } };
  });
  // Without its options, one program could be mistaken for another.
  if (program.options !== undefined) migrated.set(id, known);
  for (const old of [...migrated.keys()].slice(0, -imagesMax)) migrated.delete(old);
  addInputs(known.inputs);
  return known.result;
}

function runProgram(name: string, options: ServerOptions, image: FileImage, program: AnyService): FileImage {
  const server: Service<Cluster> = {
    kind: 'postgres',
    members: 1,
    create(context) {
      const cluster = new Cluster(context, { ...options, image, lagMs: 0, forced: privateSettings });
      return { state: cluster, isReady: () => cluster.isReady, dispose: () => cluster.dispose() };
    },
  };
  const machine = `${name}-setup`;
  const run = openRun({
    seed: '1',
    faultSchedule: [],
    scenario: {
      name: machine,
      description: 'The setup of a database.',
      machines: { [name]: server, [machine]: { ...program, members: 1 } },
      clients: 0,
      durationMs: 1000 * durationSeconds,
    },
  });
  try {
    return deterministic(() => runToExit(run, name, machine));
  } finally {
    run.dispose();
  }
}

function runToExit(run: Run, name: string, machine: string): FileImage {
  const { world } = run;
  const { primary } = run.state.services[name] as Cluster;
  for (const each of run.machines) each.clock.step(-dayNs);
  const findExit = () => world.exits.find((exit) => exit.machine === machine);
  world.run(world.faultsEndNs, () => findExit() !== undefined);
  const code = findExit()?.code;
  if (code !== 0) {
    const problem =
      code === undefined
        ? `has not exited after ${durationSeconds} s of virtual time. Close its connections when it is done`
        : `exited with code ${code}`;
    throw new UsageError(
      [`machines.${name}: the \`setup\` program ${problem}.`, ...reasonsOf(run, machine)].join('\n'),
    );
  }
  const { spawned } = primary;
  spawned.machine.terminate(-1);
  world.run(world.scheduler.nowNs + dayNs, () => !spawned.isUp);
  return captureImage(spawned.machine, '/data');
}

/** Returns the program's uncaught error with its line, or else its last output. */
function reasonsOf({ world }: Run, machine: string): string[] {
  const errors = world.violations.flatMap(({ location, message, fields }) =>
    'text' in fields
      ? `${location === undefined ? '' : `${location.file}:${location.line}: `}${message}`
      : [],
  );
  const lines = world.logs.lines
    .filter((line) => line.machine === machine)
    .flatMap(({ text }) => text.split('\n'));
  const serverError = world.logs.lines.findLast(({ text }) =>
    /^postgres\[\d+\]: (?:ERROR|FATAL):/.test(text),
  );
  return [
    ...(errors.length > 0 ? errors : lines.filter((line) => !/^\s+at /.test(line)).slice(-linesShown)),
    ...(serverError === undefined ? [] : [serverError.text]),
  ].map((line) => `  ${line}`);
}
