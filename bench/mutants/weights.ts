/**
 * `npm run bench -- weights`: derives the default swarm's weights from what each scenario finds among random
 * mutants, and writes scenarios/swarm_weights.ts.
 *
 * 1. A survey makes short runs of every scenario, and shows which of them each mutant would affect.
 * 2. A mutant that affects most runs favours no scenario, and is left out. Each other mutant is switched on
 *    in a few of the runs that it affects, until one fails.
 * 3. The mutants that were found decide each scenario's runs (allot_runs.ts).
 *
 * The weights fit their own sample, so evaluate them with another `--sample-seed`.
 */
import { appendFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { CliCommand, print } from '../../cli/shared/command.ts';
import { integer } from '../../cli/shared/flags.ts';
import { catalogue } from '../../scenarios/catalogue.ts';
import { seedsDefault, shortDurationMs } from '../../sim/search/swarm.ts';
import { RandomStream } from '../../sim/world/random.ts';
import { SimulatorProcess } from '../bugs/simulator_process.ts';
import { newPath } from '../speed/verdict/measure.ts';
import { buildProgram, draw, mutatedDirectories, root, withSwitches } from './mutants.ts';
import { affectedBy, type SurveyedRun, surveyRun } from './survey.ts';
import { allotRuns, type ScenarioFinds } from './allot_runs.ts';

/** Far from the seeds with which swarms and benchmarks start. */
const surveySeeds = [70_001, 70_002];
/** The largest share of the survey's runs that a mutant may affect. */
const affectedShareMax = 1 / 3;
const triesMax = 3;
const runCpuSecondsMax = 5;
/** The CPU time of a run's boot and checks, roughly, in events. */
const runOverhead = 10_000;

interface Flags {
  readonly sample: number;
  readonly sampleSeed: string;
  readonly state?: string;
}

/** The indexes of the surveyed runs in which a mutant was tried. If it was found, the last one failed. */
interface Trial {
  readonly id: number;
  readonly tried: readonly number[];
  readonly isFound: boolean;
}

/** Returns the records in a file of JSON lines, with a function that adds one. */
function openLog<Entry>(path: string) {
  const lines = existsSync(path) ? readFileSync(path, 'utf8').split('\n').slice(0, -1) : [];
  const entries = lines.map((line) => JSON.parse(line) as Entry);
  const add = (entry: Entry): void => {
    entries.push(entry);
    appendFileSync(path, `${JSON.stringify(entry)}\n`);
  };
  return { entries, add };
}

async function measure({ sample, sampleSeed, state = newPath() }: Flags) {
  const directory = join(state, `${sample}-${sampleSeed}`);
  const library = join(directory, 'build/library.mjs');
  mkdirSync(directory, { recursive: true });
  if (!existsSync(library)) {
    const drawn = await draw(mutatedDirectories, sample, sampleSeed);
    await buildProgram(join(directory, 'build'), (file, source) => withSwitches(file, source, drawn));
  }
  const simulator = new SimulatorProcess();
  const simulate = simulator.variantOf(root, { library });
  const survey = openLog<SurveyedRun | null>(join(directory, 'survey.jsonl'));
  const trials = openLog<Trial>(join(directory, 'trials.jsonl'));
  const runs = surveySeeds.flatMap((seed) =>
    catalogue.map(({ name, durationMs }) => ({
      scenario: name,
      seed,
      durationMs: shortDurationMs(durationMs),
    })),
  );
  const leaveOut = ({ message }: Error): null => {
    print(`left out: ${message}`);
    return null;
  };
  for (const run of runs.slice(survey.entries.length))
    survey.add(await surveyRun(simulate, run).catch(leaveOut));
  const surveyed = survey.entries.filter((each) => each !== null);
  for (let id = (trials.entries.at(-1)?.id ?? -1) + 1; id < sample; id++) {
    const affected = affectedBy(id, surveyed);
    if (affected.length === 0 || affected.length > affectedShareMax * runs.length) continue;
    const tried: number[] = [];
    let isFound = false;
    for (const each of new RandomStream(`tries/${id}`).shuffle(affected).slice(0, triesMax)) {
      tried.push(surveyed.indexOf(each));
      const mutated = { ...each.run, mutant: id };
      isFound = (await simulate(mutated, runCpuSecondsMax)).failures.length > 0;
      if (isFound) break;
    }
    trials.add({ id, tried, isFound });
  }
  simulator.stop();
  return { surveyed, found: trials.entries.filter(({ isFound }) => isFound) };
}

/** A mutant that took n tries is assumed to fail one in n + 1/2 of the affected runs that were not tried. */
function findsOf(surveyed: readonly SurveyedRun[], found: readonly Trial[]): ScenarioFinds[] {
  const affected = new Map(found.map(({ id }) => [id, new Set(affectedBy(id, surveyed))]));
  const failureRate = ({ id, tried }: Trial, run: SurveyedRun): number => {
    const at = tried.indexOf(surveyed.indexOf(run));
    if (at >= 0) return Number(at === tried.length - 1);
    return affected.get(id)?.has(run) === true ? 1 / (tried.length + 1 / 2) : 0;
  };
  return [...Map.groupBy(surveyed, ({ run }) => run.scenario as string)].map(([scenario, own]) => {
    const mean = (of: (run: SurveyedRun) => number): number =>
      own.reduce((sum, run) => sum + of(run), 0) / own.length;
    const chanceOf = (trial: Trial): number => mean((run) => failureRate(trial, run));
    return {
      scenario,
      cost: runOverhead + mean(({ events }) => events),
      chances: new Map(found.map((trial) => [trial.id, chanceOf(trial)])),
    };
  });
}

async function main(flags: Flags): Promise<number> {
  const { surveyed, found } = await measure(flags);
  const weights = [...allotRuns(findsOf(surveyed, found), seedsDefault)];
  const path = 'scenarios/swarm_weights.ts';
  writeFileSync(
    join(root, path),
    `// Generated by \`npm run bench -- weights --sample ${flags.sample} --sample-seed ${flags.sampleSeed}\`, from ${found.length} mutants.

/** Each scenario's runs in a round of the default swarm, from the best to the worst. */
export const swarmWeights: ReadonlyMap<string, number> = new Map([
${weights.map(([scenario, count]) => `  ['${scenario}', ${count}],`).join('\n')}
]);
`,
  );
  print(`wrote ${path}`);
  return 0;
}

process.exitCode = await new CliCommand('npm run bench -- weights')
  .explain("Derives the default swarm's weights from what each scenario finds among random mutants.")
  .option('--sample <N>', 'the number of mutants to draw', integer(1), 1200)
  .option('--sample-seed <S>', 'the seed of the sample', 'weights')
  .option('--state <DIR>', 'keep the build and the results here, and continue from those that are there')
  .runs(main)
  .execute(process.argv.slice(2));
