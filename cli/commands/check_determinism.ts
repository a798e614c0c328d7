/**
 * `detcd check --determinism`: runs a scenario twice in this process and once in a new one, and compares the
 * digests.
 */
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { Option } from 'commander';
import { packageRoot } from '../../core/host/package_root.ts';
import { findScenario } from '../../scenarios/catalogue.ts';
import { grouped } from '../../sim/base/format_values.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { exitCodes } from '../../sim/report/exit_codes.ts';
import { formatVerdict, styleFor } from '../../sim/report/format.ts';
import { compareRuns } from '../../sim/pool/confirm.ts';
import { ranOutOfMemory } from '../../sim/trace/run_info.ts';
import { execute } from './run.ts';
import { type CliCommand, print, printJson } from '../shared/command.ts';
import { runArguments, type RunFlags, runOptions } from '../shared/flags.ts';
import { scenarioRequest } from '../shared/run_selection.ts';

/** Adds `--determinism`, which excludes `historyFlags`, and the flags that select its run. */
export function addDeterminismMode(command: CliCommand, historyFlags: readonly string[]): void {
  const selector = new Option('--determinism', 'check a scenario instead of histories');
  command.addMode(selector.conflicts([...historyFlags]), runOptions());
}

/** Throws UsageError if the name of a history is that of a scenario. */
export function refuseScenario(name: string): void {
  if (existsSync(name) || findScenario(name) === undefined) return;
  throw new UsageError(
    `detcd check: ${name} is a scenario, not a history. Add --determinism, or use \`detcd run\`.`,
  );
}

/** Returns the exit code. */
export function checkDeterminism([name = '', ...more]: readonly string[], flags: RunFlags): number {
  if (more.length > 0)
    throw new UsageError(`detcd check: --determinism takes one scenario. Remove "${more.join(' ')}".`);
  const request = scenarioRequest(name, flags);
  const { scenario } = request;
  const json = flags.json === true;
  const one = execute(request, !json).file;
  const two = ranOutOfMemory(one.info) ? one : execute(request, !json).file;
  const [first, second] = [one.info, two.info];
  if (ranOutOfMemory(second)) {
    if (json) printJson({ scenario: scenario.name, seed: request.seed, verdict: second.verdict });
    else
      print(
        formatVerdict(
          'inconclusive',
          'a run stopped for lack of memory: try a shorter --duration',
          styleFor(process.stdout),
        ),
      );
    return exitCodes.inconclusive;
  }
  const third = digestInNewProcess([name, ...runArguments(flags)]);
  const digests = { first: first.digest, second: second.digest, newProcess: third };
  const divergence = compareRuns(request, one, two);
  const same = divergence === undefined && first.digest === third;
  if (json) {
    const { traceEvents } = first.summary;
    printJson({ scenario: scenario.name, seed: request.seed, same, digests, traceEvents });
  } else {
    const style = styleFor(process.stdout);
    print(`${scenario.name}  seed ${request.seed}  ${grouped(first.summary.traceEvents)} events`);
    print(`  first run    ${digests.first}`);
    print(`  second run   ${digests.second}`);
    print(`  new process  ${digests.newProcess}`);
    for (const { message } of divergence?.details ?? []) print(`  ${message}`);
    print(
      same
        ? formatVerdict('passed', 'all three runs are identical', style)
        : formatVerdict('failed', 'nondeterminism detected: the runs differ', style),
    );
  }
  return same ? exitCodes.passed : exitCodes.failed;
}

const program = fileURLToPath(new URL('cli/detcd.mjs', packageRoot));

function digestInNewProcess(args: readonly string[]): string {
  const child = spawnSync(process.execPath, [program, 'run', ...args, '--no-out', '--json'], {
    encoding: 'utf8',
    maxBuffer: 1024 * 1024 * 1024,
  });
  // The scenario file, or a package such as dotenv, may print around the JSON.
  const digest = /^ {2}"digest": "(\w+)"/m.exec(child.stdout)?.[1];
  if (digest === undefined) throw new Error(`the run in a new process failed: ${child.stderr}`);
  return digest;
}
