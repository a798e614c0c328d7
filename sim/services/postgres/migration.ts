/**
 * Runs the user's migration program as a step of the setup, in a run of its own that has only the server and
 * the program, and no faults.
 *
 * The image is kept, in this thread and on the disk, until something that the program read changes
 * (cached_run.ts). Only the Node runtime records that, so the image of another program stays in this thread.
 */
import { nsPerSecond } from '../../../core/limits.ts';
import { msg } from '../../base/message.ts';
import { withoutWatchdog } from '../../run/machines/process.ts';
import { openRun, type Run } from '../../run/run.ts';
import type { AnyService, Service } from '../../run/scenario/service.ts';
import { tcpOf } from '../../run/world/tcp_bridge.ts';
import {
  cachedRun,
  hasSameInputs,
  type RecordedResult,
  recordInputs,
} from '../../runtimes/node/cached_run.ts';
import { contentHash } from '../../host/disk_cache.ts';
import { isNodeService } from '../../runtimes/node/node.ts';
import { addInputs } from '../../host/inputs.ts';
import { decodeImage, encodeImage } from '../../runtimes/posix/file_image.ts';
import { captureImage, type FileImage, loadEngine } from '../../runtimes/posix/posix.ts';
import type { Obstacle } from '../../trace/obstacle.ts';
import { deterministic } from '../../world/guard.ts';
import { Cluster } from './cluster.ts';
import { privateSettings, type ServerOptions } from './server.ts';
import { createSetupError } from './setup_error.ts';

/** An image, and everything that determines it. */
export interface PreparedImage {
  readonly key: readonly string[];
  /** The obstacles that the programs of its steps met and survived. */
  readonly obstacles: readonly Obstacle[];
  /** Computes the image, or takes it from a cache. */
  load(): FileImage;
}

interface ProgramResult {
  /** The encoded image. */
  readonly bytes: Uint8Array;
  readonly obstacles: readonly Obstacle[];
}

type Migrated = RecordedResult<PreparedImage>;

const durationSeconds = 300;
const dayNs = 86_400 * nsPerSecond;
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
    const run = (): ProgramResult => runProgram(name, options, before.load(), program);
    const {
      result: { bytes, obstacles },
      inputs,
    } = isNodeService(program) ? cachedRun([loadEngine('postgres').hash, ...key], run) : recordInputs(run);
    // If a later step is cached, nothing needs this image.
    let image: FileImage | undefined;
    const load = (): FileImage => (image ??= decodeImage(bytes));
    return {
      inputs,
      result: { key: [...key, contentHash(bytes)], obstacles: [...before.obstacles, ...obstacles], load },
    };
  });
  // Without its options, one program could be mistaken for another.
  if (program.options !== undefined) migrated.set(id, known);
  for (const old of [...migrated.keys()].slice(0, -imagesMax)) migrated.delete(old);
  addInputs(known.inputs);
  return known.result;
}

function runProgram(
  name: string,
  options: ServerOptions,
  image: FileImage,
  program: AnyService,
): ProgramResult {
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
    return deterministic(() => runToExit(run, name, machine, program));
  } finally {
    run.dispose();
  }
}

function runToExit(run: Run, name: string, machine: string, program: AnyService): ProgramResult {
  const { world } = run;
  const { primary } = run.state.services[name] as Cluster;
  for (const each of run.machines) each.clock.step(-dayNs);
  const findExit = () => world.exits.find((exit) => exit.machine === machine);
  world.run(world.faultsEndNs, () => findExit() !== undefined);
  const code = findExit()?.code;
  // A Node or Go program reports its unanswered addresses here.
  run.services.find((service) => service.name === machine)?.instance.finalReads?.();
  const obstacles = [...world.obstacles.values()].map((each): Obstacle => {
    if (each.kind !== 'host') return each;
    // The scenario's other machines are missing from this world, so a handled call to one is no error.
    const message = msg(
      'postgres/setup-host',
      '{machine} calls {address}, but a setup program can reach only {name}:5432: correct the address, or make the program skip the call',
      { machine, address: each.name, name },
    );
    return { ...each, ...message, isBlocking: each.isBlocking && code !== 0 };
  });
  // The wrapper of a native tool may exit with code 0 although the tool has not started.
  const hasGivenUp = tcpOf(world).everCalled.size === 0 && obstacles.some(({ kind }) => kind === 'api');
  if (code !== 0 || hasGivenUp || obstacles.some(({ isBlocking }) => isBlocking)) {
    const problem =
      code === undefined
        ? `has not exited after ${durationSeconds} s of virtual time. Close its connections when it is done`
        : code === 0
          ? 'needs something that is not simulated'
          : `exited with code ${code}`;
    throw createSetupError(`machines.${name}: the \`setup\` program ${problem}.`, {
      world,
      machine,
      program,
      obstacles,
    });
  }
  const { spawned } = primary;
  spawned.machine.terminate(-1);
  world.run(world.scheduler.nowNs + dayNs, () => !spawned.isUp);
  return { bytes: encodeImage(captureImage(spawned.machine, '/data')), obstacles };
}
