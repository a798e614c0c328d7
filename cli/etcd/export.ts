/**
 * `detcd etcd export` writes a simulated member's data directory as of a virtual time. A real etcd can start
 * from it.
 */
import { existsSync, mkdirSync, readdirSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { printError } from '../../core/host/printing.ts';
import { describeOtherBuild } from '../../sim/load/recorded_run.ts';
import { type Run, openRun } from '../../sim/run/run.ts';
import type { RunFile } from '../../sim/trace/codec.ts';
import { firstDifference } from '../../sim/trace/trace.ts';
import { type DiskImage, imageAfterCrash } from '../../sim/world/disk/image.ts';
import { RandomStream } from '../../sim/world/random.ts';
import { Option } from 'commander';
import { type CliCommand, print, printJson } from '../shared/command.ts';
import { sharedOption, type TraceFlags, replayOptions } from '../shared/flags.ts';
import { loadRecording } from '../shared/run_selection.ts';
import { alignColumns, plural, seconds, styleFor } from '../../sim/report/format.ts';
import { exitCodes } from '../../sim/report/exit_codes.ts';
import { writeError } from '../../sim/files/errors.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { clusterOf } from '../../sim/services/etcd/service.ts';
import { deterministic } from '../../sim/world/guard.ts';
import { readRun, runHelp } from '../shared/saved_run.ts';

const name = 'etcd export';

interface ExportFlags extends TraceFlags {
  readonly out: string;
  readonly member: string;
  readonly at: number | 'end';
  readonly crash: ImageMode;
  readonly clean?: true;
}

/** Defines `detcd etcd export`. */
export function defineExport(command: CliCommand): void {
  command
    .explain(
      "Replays a run up to the time T, then writes the member's disk, as a power loss would leave it, as a data directory. A real etcd can start from it.",
    )
    .argument('[RUN]', runHelp)
    .addOption(sharedOption('out', 'a directory that is empty or missing').makeOptionMandatory())
    .requiredOption('--member <nN>', 'the member to export, such as n2')
    .addOption(sharedOption('at', 'or end: after the final reads').makeOptionMandatory())
    .addOption(
      new Option('--crash <MODE>', 'what the power loss does to unsynced writes')
        .choices(crashModes)
        .default('keep'),
    )
    .addOption(
      new Option('--clean', 'no power loss: the member exits as it does after SIGTERM').conflicts('crash'),
    )
    .addOptions(replayOptions())
    .json()
    .exitCodes(
      "0 written, 1 this build does not reproduce the recorded run or the member can't stop cleanly,\n2 a usage error",
    )
    .runs(exportMember);
}

function exportMember(runName: string | undefined, flags: ExportFlags): number {
  const saved = readRun(runName);
  const { path: runPath, file: recorded } = saved;
  if (!recorded.info.lanes.some(({ service }) => service === 'etcd'))
    throw new UsageError(`${runPath}: the run has no etcd. \`detcd export\` writes it in other formats.`);
  const directory = flags.out;
  const mode = flags.clean ? 'clean' : flags.crash;
  mustBeFree(directory);
  const run = openRun(loadRecording(saved, flags).request);
  const member = memberNumber(flags.member, clusterOf(run).members.length);
  advance(run, flags.at, recorded);
  if (!matchesRecording(run, recorded, runPath)) return exitCodes.failed;
  const { clusterState, processes } = clusterOf(run);
  const atNs = clusterState.scheduler.nowNs;
  const process = processes[member - 1] as (typeof processes)[number];
  const wasUp = process.member !== null;
  if (mode === 'clean' && wasUp && !stopCleanly(run, member)) return exitCodes.failed;
  const random = new RandomStream(`export/${recorded.info.digest}/n${member}/${atNs}`);
  const image = imageAfterCrash(process.disk, mode === 'clean' ? 'keep' : mode, random);
  run.dispose();
  writeImage(directory, image);
  const result = { member, mode, atNs, wasUp, directory, image };
  if (flags.json === true) printJson(asJson(result));
  else printResult(result, recorded);
  return exitCodes.passed;
}

type ImageMode = 'keep' | 'drop' | 'tear' | 'clean';
const crashModes: readonly ImageMode[] = ['keep', 'drop', 'tear'];

function memberNumber(given: string, members: number): number {
  const number = Number(/^n(\d+)$/.exec(given)?.[1] ?? NaN);
  if (number >= 1 && number <= members) return number;
  throw new UsageError(`--member: expected n1 to n${members}, got "${given}".`);
}

function advance(run: Run, at: number | 'end', { info }: RunFile): void {
  if (at === 'end') {
    run.finish();
    return;
  }
  const reached = run.runUntil(at);
  if (reached < at) {
    const after = `The rest, up to ${seconds(info.summary.virtualNs)}, is the recovery phase and the final reads: use --at end to export after it.`;
    throw new UsageError(`--at: the run's workload ended at ${seconds(reached)}. ${after}`);
  }
}

function matchesRecording({ trace }: Run, recorded: RunFile, path: string): boolean {
  const same = firstDifference(recorded.trace, trace);
  if (same === trace.length) return true;
  const otherBuild = describeOtherBuild(recorded.info);
  const builds = otherBuild === undefined ? '' : ` ${otherBuild}`;
  printError(
    `detcd ${name}: ${path}: the replay diverges from the recorded run at event ${same}; nothing was written.${builds}\n`,
  );
  return false;
}

/** The virtual time that a member has to flush everything after SIGTERM. */
const terminationNs = 10_000_000_000;

/**
 * Sends a member SIGTERM and runs the simulation until it has stopped. Returns false if the member was down,
 * or could not stop cleanly because its disk failed or stalled.
 */
export function terminateMember(run: Run, number: number): boolean {
  const process = clusterOf(run).processes[number - 1];
  const member = process?.member ?? null;
  if (process === undefined || member === null) return false;
  deterministic(() => {
    // Each export replays the run. After a drain or a transfer, the members' logs would not fit together.
    process.terminate(-1, { skipsRaft: true });
    run.world.run(run.nowNs + terminationNs, () => process.member !== member);
  });
  return member.stopped;
}

function stopCleanly(run: Run, member: number): boolean {
  if (terminateMember(run, member)) return true;
  printError(
    `detcd ${name}: n${member} can't stop cleanly because its disk is failing or stalled; nothing was written. Use --crash MODE instead.\n`,
  );
  return false;
}

interface Exported {
  readonly member: number;
  readonly mode: ImageMode;
  readonly atNs: number;
  /** Whether the member was running at the time of the export. */
  readonly wasUp: boolean;
  readonly directory: string;
  readonly image: DiskImage;
}

function asJson({ member, mode, atNs, wasUp, directory, image }: Exported): unknown {
  const files = image.files.map(({ path, bytes }) => ({ path, bytes: bytes.length }));
  return { member: `n${member}`, mode, atNs, wasUp, directory, files };
}

const modeDescriptions: Readonly<Record<ImageMode, string>> = {
  keep: 'after a power loss that keeps unsynced writes',
  drop: 'after a power loss that drops unsynced writes',
  tear: 'after a power loss that tears unsynced writes',
  clean: 'after a clean stop',
};

function printResult({ member, mode, atNs, wasUp, directory, image }: Exported, { info }: RunFile): void {
  const style = styleFor(process.stdout);
  const when = `${info.scenario} seed ${info.seed} at ${seconds(atNs)}`;
  print(
    `${style(`n${member} of ${when}`, 'bold')}, ${modeDescriptions[mode]}${wasUp ? '' : ' (it was down)'}`,
  );
  const rows = image.files.map(({ path, bytes }) => [path, plural(bytes.length, 'byte')]);
  for (const line of alignColumns(rows)) print(`  ${line}`);
  if (image.files.length === 0) print('  nothing: the disk was empty');
  print('');
  print(`  wrote       ${plural(image.files.length, 'file')} to ${directory}`);
  print(`  look at it  npx detcd etcd dump-logs ${directory}`);
  // Suggest starting etcd only if there is a database, because etcd cannot start without one.
  if (image.files.some(({ path }) => path === 'member/snap/db')) {
    print(`  start it    etcd --data-dir ${directory} --force-new-cluster`);
  }
}

/** etcd requires that only the owner can access a data directory. */
const directoryMode = 0o700;
const fileMode = 0o600;

/** Throws UsageError unless the directory is missing or empty, so that existing files are never touched. */
function mustBeFree(directory: string): void {
  if (!existsSync(directory)) return;
  if (!statSync(directory).isDirectory())
    throw new UsageError(`${directory}: expected a directory, found a file.`);
  if (readdirSync(directory).length > 0) {
    throw new UsageError(`${directory}: is not empty. Name a directory that is empty or does not exist.`);
  }
}

/** Creates `directory` and writes the image into it. */
export function writeImage(directory: string, image: DiskImage): void {
  try {
    mkdirSync(directory, { recursive: true, mode: directoryMode });
    for (const path of image.directories) mkdirSync(join(directory, path), { mode: directoryMode });
    for (const { path, bytes } of image.files)
      writeFileSync(join(directory, path), bytes, { mode: fileMode });
  } catch (error) {
    throw writeError(`${directory}: can't write there`, error);
  }
}
