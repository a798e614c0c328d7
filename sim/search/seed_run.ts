/**
 * Runs a seed as every search does. A single fault first gets a short run, which ends its fault phase soon
 * after the fault:
 *
 *     short run    |---- kill --|  recovery  |                       if it passes, that is all
 *     full run     |---- kill ---------------------------|  recovery  |
 *
 * A correct program can fail a short run, as when a check expects 40 finished jobs. So only a full run can
 * fail the seed. If both have the same violation, the short one is reported, and needs no shrinking.
 *
 * The first run of most seeds also has a brief recovery (run/phases/brief_recovery.ts).
 */
import { restartSeed, singleFaultOf, singleFaultSeed } from '../base/seed.ts';
import { choosesStrategies } from '../faults/strategies/default_nemesis.ts';
import { executeConfirmed, triesBriefRecovery } from '../run/phases/brief_recovery.ts';
import { injectsFaults, type RunRequest, runScenario, surveyOf } from '../run/run.ts';
import type { RunFile } from '../trace/codec.ts';
import { violationKey } from '../trace/violation.ts';
import { mayBeLackOfProgress } from './kept_parts.ts';

/** The most single faults that a test tries by default. */
export const defaultSingleFaultsMax = 12;

/** The time that the workload gets after the fault, to see what it has done. */
const workAfterMs = 1000;

/** Returns the seed's run, with a request from which `runScenario` repeats it. */
export function runSeed<Request extends RunRequest>(full: Request): { request: Request; file: RunFile } {
  const runOf = (request: Request) => executeConfirmed(request, (each) => ({ file: runScenario(each) }));
  const brief = { ...full, hasBriefRecovery: triesBriefRecovery(full) };
  const number = full.faultSchedule === undefined ? singleFaultOf(full.seed) : 0;
  const survey = number === 0 ? undefined : surveyOf(full);
  const singleFault = survey?.sites.faultOf(full.seed);
  if (survey === undefined || singleFault === undefined) return runOf(brief);
  const durationMs = Math.max(0, singleFault.endMs - survey.bootMs) + workAfterMs;
  if (durationMs >= (full.durationMs ?? full.scenario.durationMs)) return runOf(brief);
  const short = runOf({ ...brief, singleFault, durationMs });
  if (short.file.info.verdict.passed) return short;
  const verified = runOf(full);
  const [[found], [real]] = [short.file.info.verdict.violations, verified.file.info.verdict.violations];
  const isSame = found !== undefined && real !== undefined && violationKey(found) === violationKey(real);
  return isSame && !mayBeLackOfProgress(found, full.scenario, survey.bootMs + durationMs) ? short : verified;
}

/**
 * Returns the number of single faults that come before a scenario's seeds by default. There are none if the
 * user has written a script, or has chosen the strategies. A group that is declared in `failover` is built to
 * survive one fault, so a system of such groups gets little more than its graceful restarts.
 */
export function defaultSingleFaults(scenario: RunRequest['scenario']): number {
  const { nemesis = {}, machines, failover } = scenario;
  if (typeof nemesis === 'function' || !injectsFaults(scenario) || choosesStrategies(nemesis)) return 0;
  const groups = Object.keys(machines);
  const isReplicated = groups.length > 0 && groups.every((name) => failover?.[name] === true);
  return isReplicated ? 2 : defaultSingleFaultsMax;
}

/**
 * Returns the seeds of the first `count` single faults of a seed and of each program's restart, with the
 * number of all its single faults. Unless the user has chosen `count`, the restarts take the places of up to
 * half of those. It takes the run without faults.
 */
export function planSingleFaults(request: RunRequest, count: number, isChosen: boolean) {
  const { sites } = surveyOf(request) ?? {};
  const [faults, restarts] = [sites?.singleFaults ?? [], sites?.restarts.list() ?? []];
  const places = isChosen ? count : Math.max(count - restarts.length, Math.ceil(count / 2));
  const seeds = [
    ...faults.slice(0, places).map((_, at) => singleFaultSeed(request.seed, at + 1)),
    ...restarts.map((_, at) => restartSeed(request.seed, at + 1)),
  ];
  return { seeds, total: faults.length };
}
