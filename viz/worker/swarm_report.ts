/** Aggregates swarm results in the same way as `detcd show`. The files may be shards of one swarm. */
import { findScenario } from '../../scenarios/catalogue.ts';
import { collect, reportJson } from '../../sim/report/swarm_report.ts';
import { parseResults, type ResultsFile } from '../../sim/search/swarm_results.ts';
import type { FailureRow, SwarmReport, SwarmRequest } from '../model/worker_protocol.ts';

const minuteMs = 60_000;

/**
 * Builds the report for the given files. Throws ResultsError, or UsageError if they come from different
 * builds.
 */
export function swarmReport({ files }: SwarmRequest): SwarmReport {
  const read = files.map(({ name, text }) => parseResults(name, text));
  const collected = collect(read);
  const report = reportJson(collected);
  return {
    type: 'swarm',
    canary: collected.counted.canary,
    failpoints: {},
    failpointsNeverArmed: [],
    ...report,
    failures: report.failures.map((failure, at): FailureRow => {
      const results = collected.counted.groups[at]?.runs ?? [];
      return {
        ...failure,
        runs: failure.runs.map(({ scenario, seed, reproduce: again }, of) => {
          const { members = 0, clients = 0, durationMs = 0, bugs = [], crashPoint } = results[of] ?? {};
          const isBuiltIn =
            findScenario(scenario) !== undefined && !Object.hasOwn(collected.sources, scenario);
          // A link has only the seed, which would run the nemesis.
          const known = isBuiltIn && crashPoint === undefined;
          const fault = crashPoint?.description;
          return { scenario, seed, members, clients, durationMs, bugs, fault, again, known };
        }),
      };
    }),
    pace: paceOf(read),
  };
}

/**
 * Counts the runs completed in each wall-clock minute. Different files are assumed to have run in parallel,
 * as shards of one swarm. If a swarm was interrupted and resumed within one file, the interruption is left
 * out.
 */
function paceOf(files: readonly ResultsFile[]): number[] {
  const minutes: number[] = [];
  for (const { results, elapsedMs } of files) {
    const count = Math.max(1, Math.ceil(elapsedMs / minuteMs));
    while (minutes.length < count) minutes.push(0);
    for (const { endedMs } of results) {
      const at = Math.min(count - 1, Math.floor(endedMs / minuteMs));
      minutes[at] = (minutes[at] ?? 0) + 1;
    }
  }
  return minutes;
}
