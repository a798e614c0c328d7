/** Reduces the results of runs to the data of the results page. The viewer uses it too, for dropped files. */
import { messageOf, verbatim } from '../base/message.ts';
import { faultFamilies } from '../faults/families.ts';
import { hasHeldOnData } from '../run/verdict/tested_something.ts';
import {
  type FailureGroup,
  groupFailures,
  settingsOf,
  type SwarmResult,
  tallyGoals,
} from '../search/swarm.ts';
import { notesOf, sumNotes } from '../trace/summary/notes.ts';
import { outcomeOf } from '../trace/summary/outcome.ts';
import type {
  Distribution,
  GridCell,
  ListedRun,
  Results,
  RunFinding,
  RunIndex,
  SubjectResults,
  SubjectTally,
} from '../trace/summary/results.ts';
import { type CampaignResults, commandFor, neverArmed } from './swarm_report.ts';
import type { MetricRow } from '../trace/summary/comparison.ts';
import { withServedShare } from '../trace/summary/service_text.ts';

const limits = { seeds: 100, findings: 20, examples: 8, points: 60, notes: 200 };

/** The ways to repeat a subject's runs. */
export interface RunOrigin extends Pick<SubjectTally, 'address' | 'tolerated' | 'env'> {
  readonly commandOf: (run: SwarmResult) => string;
  /** Returns `ListedRun.saved`. */
  readonly savedOf?: ((run: SwarmResult) => string | undefined) | undefined;
}

/** Adds a run to those that the page lists. */
type ListRun = (run: SwarmResult) => RunIndex;

/** Returns the page's data for a swarm or a comparison. */
export function campaignResults(collected: CampaignResults, savedOf?: RunOrigin['savedOf']): Results {
  const { counted, verdict, sources, tolerated, metrics, variants } = collected;
  const { outcome, reasons } = verdict;
  const tested = [...Map.groupBy(counted.results, ({ scenario }) => scenario)].map(([name, own]) => {
    const commandOf = (run: SwarmResult): string => commandFor(run, collected);
    const { path: address, env } = sources[name] ?? {};
    const origin = { address, env, tolerated: tolerated[name], commandOf, savedOf };
    const rows = metrics.rows.filter(({ scenario }) => variants.length > 0 && scenario === name);
    const ownReasons = reasons.filter(({ scenario, fields }) => (scenario ?? fields['scenario']) === name);
    const status = outcomeOf([...own.map(withOutcome), ...ownReasons]);
    return { name, status, tally: tallySubject(own, origin, rows, counted.groups) };
  });
  tested.sort((a, b) => variants.indexOf(a.name) - variants.indexOf(b.name));
  const skipped = collected.notApplicable.map(({ scenario, message }): SubjectResults => ({
    name: scenario,
    status: 'notApplicable',
    summary: message,
  }));
  const { build, elapsedMs, seedsPerMinute } = collected;
  const { canary, virtualNs } = counted;
  const failpoints = { ...counted.failpoints };
  if (Object.keys(failpoints).length > 0) for (const site of neverArmed(counted)) failpoints[site] = 0;
  return {
    kind: 'detcd results',
    subjects: [...tested, ...skipped],
    campaign: {
      outcome,
      reasons,
      isComparison: variants.length > 0,
      build,
      elapsedMs,
      seedsPerMinute,
      virtualNs,
      canary,
      failpoints,
    },
  };
}

function withOutcome({ passed, outcome = 'failed' }: SwarmResult) {
  return { outcome: passed ? 'passed' : outcome } as const;
}

/** Adds up the runs of one scenario or test. `causes` are those of its whole swarm, if it is part of one. */
export function tallySubject(
  runs: readonly SwarmResult[],
  origin: RunOrigin,
  metrics: readonly MetricRow[] = [],
  causes?: readonly FailureGroup[],
): SubjectTally {
  const indexes = new Map(runs.slice(0, limits.seeds).map((run, at) => [run, at]));
  const list: ListRun = (run) => indexes.get(run) ?? indexes.set(run, indexes.size).size - 1;
  const names = new Set(runs.map(({ scenario }) => scenario));
  const groups = (causes ?? groupFailures(runs))
    .map((group, cause) => ({ group, cause, own: group.runs.filter(({ scenario }) => names.has(scenario)) }))
    .filter(({ own }) => own.length > 0);
  const known = knownFindings(runs, list);
  const findings = groups
    .slice(0, limits.findings)
    .map(({ group, cause, own }) => ({ ...newFinding(group, own, list), ...(causes && { cause }) }));
  const cells = gridCells(runs);
  const distributions = metrics.map((row) => distributionOf(row, runs, list));
  const notes = sumNotes(runs.map(notesOf));
  const outage = notes.service?.longestOutage;
  const outageRun = outage && runs.find(({ seed }) => seed === outage.seed);
  return {
    ...notes,
    notes: notes.notes.slice(0, limits.notes),
    address: origin.address,
    tolerated: origin.tolerated,
    env: origin.env,
    faults: runs.reduce((sum, run) => sum + countFaults(run), 0),
    outageRun: outageRun && list(outageRun),
    findings: [...findings, ...known],
    findingCount: groups.length + known.length,
    machines: [...new Set(runs.flatMap(({ activity }) => activity?.machines ?? []))],
    cells,
    untestedFamilies: faultFamilies.filter(
      (family) => !runs.some(({ activity }) => activity?.faults[family]),
    ),
    distributions,
    properties: tallyProperties(runs),
    goals: tallyGoals(runs),
    listed: [...indexes.keys()].map((run) => listedRun(run, origin)),
  };
}

function listedRun(run: SwarmResult, { commandOf, savedOf }: RunOrigin): ListedRun {
  const { seed, passed, digest } = run;
  const saved = passed ? undefined : savedOf?.(run);
  return { seed, passed, digest, options: settingsOf(run), command: commandOf(run), saved };
}

const countFaults = ({ faults }: SwarmResult): number => Object.values(faults).reduce((a, b) => a + b, 0);

/** Returns the runs with the fewest faults, and the first run, which is the one that may have a report. */
function examplesOf(runs: readonly SwarmResult[]): SwarmResult[] {
  const bySize = runs.toSorted((a, b) => countFaults(a) - countFaults(b) || a.traceEvents - b.traceEvents);
  return [...new Set([...bySize.slice(0, limits.examples), ...runs.slice(0, 1)])];
}

/** Describes a cause, with its `own` runs in one subject. */
function newFinding(
  { example, headline, runs: [first] }: FailureGroup,
  own: readonly SwarmResult[],
  list: ListRun,
): RunFinding {
  return {
    id: example.id,
    messages: [headline ?? [], messageOf(example)].flat(),
    outcome: first.outcome ?? 'failed',
    runs: own.length,
    examples: examplesOf(own).map(list),
    ...(own[0] === first && { described: list(first) }),
  };
}

function knownFindings(runs: readonly SwarmResult[], list: ListRun): RunFinding[] {
  const counts = runs.flatMap((run) => (run.knownFailures ?? []).map((count) => ({ ...count, run })));
  return [...Map.groupBy(counts, ({ entry }) => JSON.stringify(entry)).values()].map((own) => {
    const { id, reason } = own[0].entry;
    const affected = own.filter((count) => count.runs > 0).map(({ run }) => run);
    const examples = examplesOf(affected).map(list);
    return { id, messages: [verbatim(reason)], outcome: 'passed', runs: affected.length, examples };
  });
}

function gridCells(runs: readonly SwarmResult[]): GridCell[] {
  const cells = new Map<string, GridCell>();
  for (const run of runs) {
    const { tries = [], machines = [] } = run.activity ?? {};
    for (const [family, target, count] of tries)
      for (const machine of target === null ? machines : [target]) {
        const key = `${family} ${machine}`;
        cells.set(key, { family, machine, tries: (cells.get(key)?.tries ?? 0) + count });
      }
  }
  return [...cells.values()];
}

function distributionOf(row: MetricRow, runs: readonly SwarmResult[], list: ListRun): Distribution {
  const ranked = runs
    .map((run) => ({ run, value: withServedShare(run).metrics?.[row.metric] ?? NaN }))
    .filter(({ value }) => Number.isFinite(value))
    .sort((a, b) => a.value - b.value);
  const step = Math.max(1, (ranked.length - 1) / (limits.points - 1));
  const ranks = new Set(Array.from({ length: limits.points }, (_, at) => Math.round(at * step)));
  const chosen = ranked.filter((_, rank) => ranks.has(rank));
  return { ...row, points: chosen.map(({ value, run }) => [value, list(run)]) };
}

function tallyProperties(runs: readonly SwarmResult[]): SubjectTally['properties'] {
  const properties = new Map<string, { id: string; runs: number; violated: number }>();
  for (const run of runs) {
    const { violated = [], 'known failure': known = [] } = run.checks ?? {};
    for (const id of run.checked ?? []) {
      const property = properties.get(id) ?? { id, runs: 0, violated: 0 };
      const isViolated = violated.includes(id) || known.includes(id);
      if (isViolated) property.violated++;
      if (isViolated || hasHeldOnData(id, run)) property.runs++;
      properties.set(id, property);
    }
  }
  return [...properties.values()];
}
