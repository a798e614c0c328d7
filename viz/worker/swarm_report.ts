/** A swarm's results, counted as `detcd report` counts them. Files may be shards of one swarm. */
import { findScenario } from '../../scenarios/catalogue.ts';
import { collect, reportJson } from '../../sim/api/swarm_report.ts';
import { parsedResults, type ResultsFile } from '../../sim/search/swarm_results.ts';
import type { FailureRow, SwarmReport, SwarmRequest } from '../model/worker_protocol.ts';

const minuteMs = 60_000;

/** The numbers of `detcd report`, of files that the page was given. Throws ResultsError, or UsageError for files of different builds. */
export function swarmReport({ files }: SwarmRequest): SwarmReport {
  const read = files.map(({ name, text }) => parsedResults(name, text));
  const collected = collect(read);
  const report = reportJson(collected);
  return {
    type: 'swarm',
    ...report,
    failures: report.failures.map((failure, at): FailureRow => {
      const results = collected.counted.groups[at]?.runs ?? [];
      return {
        ...failure,
        runs: failure.runs.map(({ scenario, seed, again }, of) => {
          const { members = 0, clients = 0, durationMs = 0, bugs = [] } = results[of] ?? {};
          const known = findScenario(scenario) !== undefined;
          return { scenario, seed, members, clients, durationMs, bugs, again, known };
        }),
      };
    }),
    pace: paceOf(read),
  };
}

/** Files are shards, side by side; sessions of one file follow each other. */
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
