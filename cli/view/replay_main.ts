/** The process that does one replay for replay_server.ts. */
import { join } from 'node:path';
import { faultsOf } from '../../sim/faults/registry.ts';
import { isRepair } from '../../sim/faults/classify.ts';
import { isAnnotation } from '../../sim/faults/schedule.ts';
import { writeTrace } from '../../sim/files/run_files.ts';
import { type LoadedRequest, withVariables } from '../../sim/load/loader.ts';
import { changesBetween } from '../../sim/load/recorded_run.ts';
import { whenLoaded } from '../../sim/load/still_loading.ts';
import { withExperiments } from '../../sim/pool/experiments.ts';
import { detailed, redacted } from '../../sim/report/explained_run.ts';
import { redactorOf } from '../../sim/report/redaction.ts';
import { runScenario } from '../../sim/run/run.ts';
import { useProjectPaths } from '../../sim/host/project_paths.ts';
import {
  type ReplayRequest,
  rerunPrefix,
  type RerunRequest,
  type RerunResult,
  type RunSources,
} from '../../sim/trace/queries/replay_requests.ts';
import { type RunInfo, verdictNameOf } from '../../sim/trace/run_info.ts';
import { answerHere } from '../ask/answer.ts';
import { findCause } from '../ask/cause.ts';
import { forked, withoutEffect } from '../replay/fork.ts';
import type { TraceFlags } from '../shared/flags.ts';
import { loader, loadRecording, prepareRuns } from '../shared/run_selection.ts';
import { readRun } from '../shared/saved_run.ts';
import { sourcesOf } from './sources.ts';
import { isUsageError, UsageError } from '../../sim/base/usage_error.ts';
import { recordScenario } from '../../sim/files/run_records.ts';
import { executeConfirmed } from '../../sim/run/phases/brief_recovery.ts';
import { runSeed } from '../../sim/search/seed_run.ts';
import type { ListedRun, SubjectTally } from '../../sim/trace/summary/results.ts';
import type { GivenVariable } from '../../sim/load/variables.ts';

/** The message to this process. */
export interface ReplayJob {
  /** The run's directory or trace. */
  readonly path: string;
  readonly flags: TraceFlags;
  /** The temporary directory below which a rerun is written, at its address. */
  readonly scratch: string;
  readonly request: ReplayRequest;
}

/** The other message: to repeat a run of the results page from its seed, and to save it in `directory`. */
export interface RepeatJob extends Pick<SubjectTally, 'tolerated'> {
  readonly address: string;
  readonly run: ListedRun;
  readonly variables: readonly GivenVariable[];
  readonly directory: string;
}

/** Its response: a result, or the message of a UsageError. */
export type ReplayOutcome = { readonly result: unknown } | { readonly problem: string };

useProjectPaths();
process.once('message', (job: ReplayJob | RepeatJob) => {
  // The user's modules must not send messages of their own.
  const send = process.send?.bind(process);
  delete process.send;
  void outcomeOf(job).then((outcome) => send?.(outcome, () => process.exit()));
});

async function outcomeOf(job: ReplayJob | RepeatJob): Promise<ReplayOutcome> {
  try {
    return { result: await whenLoaded(() => ('run' in job ? repeat(job) : replay(job))) };
  } catch (error) {
    if (!isUsageError(error)) throw error;
    return { problem: error.message };
  }
}

function replay({ path, flags, scratch, request }: ReplayJob): unknown {
  const saved = readRun(path);
  if (request.kind === 'ask') return answerHere(saved, request.question, flags);
  if (request.kind === 'cause') return (findCause(saved, flags), null);
  const { info } = saved.file;
  const { request: run } = loadRecording(saved, flags);
  if (request.kind === 'sources') return readSources(run, info);
  if (request.kind === 'rerun') return rerun(run, info, request, scratch);
  // The user is trying other faults by hand, so the explanation makes no replays of that kind.
  writeTrace(join(scratch, rerunPrefix + info.digest), detailed(run, saved.file, { replays: 0 }));
  return null;
}

function repeat({ address, run, variables, tolerated, directory }: RepeatJob): null {
  const { seed, digest, command } = run;
  const { members, clients, durationMs, bugs, etcd } = run.options;
  const scenario = withVariables(loader.load(address), variables);
  prepareRuns([scenario], etcd);
  const seeded = {
    scenario,
    seed,
    members,
    clients,
    durationMs,
    bugs,
    ...(etcd !== undefined && { etcd }),
    ...(tolerated && { knownFailures: tolerated }),
  };
  const { request, file } = runSeed(seeded);
  if (file.info.digest !== digest || file.info.verdict.passed !== run.passed)
    throw new UsageError(
      `Seed ${seed} of ${address} no longer gives the run in these results, which had the digest ${digest}. The code or its environment has changed, so run the seeds again.`,
    );
  const shown = detailed(request, file, { reproduce: command });
  writeTrace(directory, shown);
  recordScenario(directory, address);
  const narrowed = withExperiments(request, file, shown);
  if (narrowed !== undefined) writeTrace(directory, narrowed);
  return null;
}

function readSources(run: LoadedRequest, recorded: RunInfo): RunSources {
  const file = runScenario({ ...run, capture: 'sources' });
  const redact = redactorOf(run.scenario, file);
  const sources = sourcesOf(run.scenario, file.info);
  // The redactor treats `lines` as code, in which `token = next()` is no credential, and keeps their number.
  const shown = redact(sources.map(({ text }) => ({ lines: text.split('\n') })));
  const files = sources.map((each, at) => ({ ...each, text: shown[at]?.lines.join('\n') ?? '' }));
  return { files, changed: changesBetween(recorded, file.info) };
}

function rerun(run: LoadedRequest, recorded: RunInfo, request: RerunRequest, scratch: string): RerunResult {
  const faults = faultsOf(run.scenario);
  const faultSchedule = faults.parseSchedule(request.faultSchedule, recorded.lanes);
  const fork = request.fork && {
    ...request.fork,
    faultSchedule: faults.parseSchedule(request.fork.faultSchedule, recorded.lanes),
  };
  const file = redacted(
    run,
    fork
      ? forked(run, faultSchedule, fork)
      : executeConfirmed({ ...run, faultSchedule }, (each) => ({ file: runScenario(each) })).file,
  );
  const { info } = file;
  const address = rerunPrefix + info.digest;
  const wanted =
    fork?.faultSchedule ??
    faultSchedule.filter((each) => !isAnnotation(each) && !isRepair(each, faults, info));
  writeTrace(join(scratch, address), file);
  return {
    address,
    verdict: verdictNameOf(info.verdict),
    violation: info.verdict.violations[0],
    skipped: withoutEffect(wanted, info),
    changed: changesBetween(recorded, info),
  };
}
