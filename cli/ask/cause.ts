/** `detcd show RUN cause`: runs the experiments that a test has deferred, and adds them to the saved run. */
import { basename, dirname } from 'node:path';
import { UsageError } from '../../sim/base/usage_error.ts';
import { readRunFile, traceFileName, writeRunFiles } from '../../sim/files/run_files.ts';
import { changesBetween, describeOtherBuild } from '../../sim/load/recorded_run.ts';
import { withExperiments } from '../../sim/pool/experiments.ts';
import { explained } from '../../sim/report/explained_run.ts';
import { experimentLines } from '../../sim/report/explanation_text.ts';
import { hanging } from '../../sim/report/format.ts';
import { runScenario } from '../../sim/run/run.ts';
import type { Explanation } from '../../sim/trace/explanation.ts';
import { describeNames, ownBuildName } from '../../sim/trace/fingerprint.ts';
import { deferredExperiments, describeUnanswered } from '../../sim/trace/summary/unanswered_text.ts';
import type { TraceFlags } from '../shared/flags.ts';
import { loadRecording, prepareRuns } from '../shared/run_selection.ts';
import type { SavedRun } from '../shared/saved_run.ts';

/**
 * Returns a saved failure's explanation with the results of all its experiments. If they have yet to run, it
 * also rewrites the trace and the report in the run's directory. Throws UsageError.
 */
export function findCause(saved: SavedRun, flags: TraceFlags): Explanation {
  const { path, file } = saved;
  const { info } = file;
  if (info.verdict.violations.length === 0)
    throw new UsageError(`${path} has no violation to find the cause of. Name a failing run.`);
  const stored = info.explanation;
  // An older trace does not list the experiments that apply.
  const isListed = stored !== undefined && (stored.unanswered ?? stored.experiments) !== undefined;
  if (isListed && deferredExperiments(stored).length === 0) return stored;
  const { request } = loadRecording(saved, flags);
  prepareRuns([request.scenario], request.etcd);
  const failing = runScenario(request);
  // Even an edit that leaves the run as it was moves the lines that the saved steps cite.
  const changed = changesBetween(info, failing.info).filter((name) => name !== ownBuildName);
  const isSame = failing.info.digest === info.digest && failing.info.verdict.violations.length > 0;
  if (!isSame || changed.length > 0) {
    const edits = changed.length === 0 ? '' : `Changed since then: ${describeNames(changed)}. `;
    const why = describeOtherBuild(info)?.concat(' ') ?? edits;
    throw new UsageError(`${path} no longer replays as it was saved. ${why}Run its test or its seed again.`);
  }
  const { test = info.scenario, shrunk, reproduce = null } = stored ?? {};
  const first = isListed ? file : explained(request, failing, { test, shrunk, reproduce });
  const isDue = deferredExperiments(first.info.explanation).length > 0;
  const last = isDue ? withExperiments(request, failing, first, { workMax: Infinity }) : first;
  const { explanation, detail } = last?.info ?? {};
  if (explanation === undefined)
    throw new UsageError(`${path}: no replay could explain the failure. Shrink it first, with detcd shrink.`);
  // A test may have replaced the run meanwhile.
  if (isInOwnDirectory(saved) && readRunFile(path).info.digest === info.digest)
    writeRunFiles(dirname(path), { ...file, info: { ...info, explanation, ...(detail && { detail }) } });
  return explanation;
}

/** Whether a trace still has its name, and so a report next to it. Results are added to no other. */
export function isInOwnDirectory({ path }: SavedRun): boolean {
  return basename(path) === traceFileName;
}

/** Formats the results of the experiments, and the reason for each that is missing. */
export function causeLines(explanation: Explanation): string[] {
  const lines = [
    ...experimentLines(explanation),
    ...describeUnanswered(explanation).flatMap(({ question, reason }) =>
      hanging('  ', `${question.message} ${reason.message}`, 2),
    ),
  ];
  if (lines.length > 0) return lines;
  const reason =
    explanation.faults.length === 0 || explanation.withoutFaults === 'fails'
      ? 'the failure needs no fault'
      : 'they need a power loss, one decisive crash or reset, or a JavaScript program';
  return [`No experiment applies: ${reason}.`];
}
