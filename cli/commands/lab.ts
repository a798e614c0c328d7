/** `detcd lab`: creates, tests and grades the Raft lab (docs/how-to/lab.md). */
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { Option } from 'commander';
import { shellQuote } from '../../core/host/printing.ts';
import {
  guideOf,
  membersOfSeed,
  scenarioFileOf,
  type StageName,
  stageNames,
  stageNumber,
} from '../../scenarios/lab/stages.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { buildIfMissing } from '../../sim/files/build_on_demand.ts';
import { claimDirectory } from '../../sim/files/run_files.ts';
import { usableCores } from '../../sim/pool/core_share.ts';
import { exitCodes } from '../../sim/report/exit_codes.ts';
import { formatVerdict, formatElapsed, formatRow, plural, styleFor } from '../../sim/report/format.ts';
import { reportExperiments } from '../../sim/pool/experiments.ts';
import { reportFailure } from '../../sim/report/test_failure.ts';
import type { SummaryText } from '../../sim/report/summary_text.ts';
import { noteLines } from '../../sim/report/verdict.ts';
import { runScenario } from '../../sim/run/run.ts';
import type { BundleResult } from '../../sim/runtimes/node/bundler.ts';
import { createLab, solutionFile } from '../lab/folder.ts';
import {
  bundleSolution,
  gradeStage,
  gradeSubmission,
  loadStage,
  type StageOptions,
  type StageResult,
} from '../lab/grading.ts';
import { endlessLoopId } from '../lab/sandbox.ts';
import { type CliCommand, print } from '../shared/command.ts';
import { sharedOption } from '../shared/flags.ts';
import { StepProgress } from '../shared/step_progress.ts';
import { type Outcome, outcomeOf } from '../../sim/trace/summary/outcome.ts';
import { withOutput } from '../../sim/pool/seed_console.ts';

/** The size of a stage's cluster without `--members`. */
const defaultMembers = 3;

const stageList = stageNames.map((name) => `${stageNumber(name)} ${name}`).join(', ');

function seedOptions(): Option[] {
  return [
    sharedOption('seeds', 'for each stage').default(50),
    sharedOption('from', 'the first seed').default(1),
    sharedOption('jobs', 'it does not change the result').default(usableCores(), 'all cores'),
  ];
}

/** Defines `detcd lab`. */
export function defineLab(command: CliCommand): void {
  command
    .explain(`A lab in which you write your own Raft (docs/how-to/lab.md). Its stages are ${stageList}.`)
    .withSubcommands()
    .exitCodes('0 every stage passed, 1 a stage failed, 2 usage error, 3 a stage is inconclusive');
  command
    .command('init')
    .description('create a folder with a skeleton, the stages and their guides')
    .argument('[DIR]', 'the new folder', 'raft-lab')
    .runs(init);
  command
    .command('test')
    .description('run the stages of the lab in this folder, and explain the first failing seed')
    .argument('[STAGE]', "a stage's number or name (default: all, in order)", parseStage)
    .addOptions(seedOptions())
    .runs(test);
  command
    .command('grade')
    .description(
      'print one line of JSON for each submission, with the result of each stage. SECURITY.md describes its sandbox',
    )
    .argument('<DIR...>', `the folders that have a ${solutionFile}`)
    .option('--stage <STAGES>', 'only these comma-separated stages (default: all)', (text) =>
      text.split(',').map(parseStage),
    )
    .addOptions(seedOptions())
    .addOption(sharedOption('time', 'for each stage; default: 6s for each seed, at least 1m'))
    .runs(grade);
}

function parseStage(text: string): StageName {
  const stage = stageNames.find((name) =>
    [name, String(stageNumber(name)), `${stageNumber(name)}-${name}`].includes(text),
  );
  if (stage === undefined) throw new UsageError(`there is no stage "${text}". The stages are ${stageList}.`);
  return stage;
}

function init(path: string): number {
  createLab(path);
  // A clone builds its declarations on demand, and the student's editor needs them.
  buildIfMissing('types');
  print(`Created the lab in ${path}. Read its README.md, and then write your Raft in ${solutionFile}:

  cd ${shellQuote(path)}
  npm test           # fails until you have followed ${guideOf('elections')}
  npm run lessons    # serves the lessons that the guides link to`);
  return exitCodes.passed;
}

const titleOf = (stage: StageName): string => `stage ${stageNumber(stage)} (${stage})`;

async function test(only: StageName | undefined, options: StageOptions): Promise<number> {
  const stages = only === undefined ? stageNames : [only];
  const missing = stages.map(scenarioFileOf).find((path) => !existsSync(path));
  if (missing !== undefined)
    throw new UsageError(
      `${missing}: no such file. Run this command in the folder of a lab, which \`detcd lab init\` creates.`,
    );
  const solution = bundleSolution('.');
  for (const stage of stages) {
    const code = await testStage(solution, stage, options); // oxlint-disable-line no-await-in-loop
    if (code !== exitCodes.passed) return code;
  }
  const next = only === undefined ? undefined : stageNames[stageNumber(only)];
  if (next !== undefined) print(`Next: ${guideOf(next)}`);
  return exitCodes.passed;
}

async function testStage(solution: BundleResult, stage: StageName, options: StageOptions): Promise<number> {
  const progress = new StepProgress(titleOf(stage));
  const result = await gradeStage(solution, stage, {
    ...options,
    onProgress: (count) => progress.show(`seed ${count} of ${options.seeds}`),
  });
  progress.clear();
  if (result.status === 'passed') {
    const summary = `${titleOf(stage)}: ${plural(result.seeds, 'seed')} in ${formatElapsed(progress.elapsedMs)}`;
    print(formatVerdict('passed', summary, styleFor(process.stdout)));
    for (const line of result.notes ? noteLines(result.notes) : []) print(`  ${line}`);
    return exitCodes.passed;
  }
  const hasTrace =
    'code' in solution &&
    result.seed !== undefined &&
    result.status !== 'error' &&
    result.id !== endlessLoopId;
  printFailure(
    stage,
    result,
    hasTrace ? explain(solution.code, stage, result, progress) : describeProblem(stage, result),
  );
  return exitCodes[outcomeOfStages([result])];
}

/** A solution that cannot be run has failed. */
function outcomeOfStages(results: readonly StageResult[]): Outcome {
  return outcomeOf(results.map(({ status }) => ({ outcome: status === 'error' ? 'failed' : status })));
}

function describeProblem(stage: StageName, result: StageResult): SummaryText {
  const { id, message = '', location, seed } = result;
  const [first, ...more] = message.split('\n');
  return {
    sentence: `${first} (${id}${location === undefined ? '' : `, ${location.file}:${location.line}`})`,
    body: [
      ...more.map((line) => `  ${line}`),
      ...(seed === undefined ? [] : [formatRow('reproduce', commandFor('run', stage, result))]),
    ],
  };
}

function commandFor(verb: 'run' | 'shrink', stage: StageName, { seed, members }: StageResult): string {
  const size = members === defaultMembers ? '' : ` --members ${members}`;
  return `npx detcd ${verb} ./${scenarioFileOf(stage)} --seed ${seed}${size}`;
}

/** Repeats the failing seed in this process, to shrink it and to write its report. */
function explain(code: string, stage: StageName, result: StageResult, progress: StepProgress): SummaryText {
  const { seed = 0 } = result;
  const request = { scenario: loadStage(code, stage), seed: String(seed), members: membersOfSeed(seed) };
  // The command that reproduces the seed writes a report of its own.
  const name = [request.scenario.name, request.seed, 'shrunk'];
  // A storm is very slow to record, and shrinking would record it twice.
  const attempts = result.id === 'process/no-storm' ? 0 : undefined;
  try {
    const reported = reportFailure(request, runScenario(withOutput(request)), {
      directory: claimDirectory(join('runs', name.join('-')), [name, resolve(scenarioFileOf(stage))]),
      reproduce: commandFor('run', stage, result),
      shrinkFurther: commandFor('shrink', stage, result),
      shrinking: { attempts, onRun: ({ tried }) => progress.show(`shrinking, attempt ${tried}`) },
      explaining: { onReplay: (number) => progress.show(`explaining, replay ${number}`) },
    });
    progress.clear();
    const { sentence, body, footer } = reportExperiments(request, reported);
    return { sentence, body: [...body, ...footer] };
  } finally {
    progress.clear();
  }
}

function printFailure(stage: StageName, result: StageResult, { sentence, body }: SummaryText): void {
  const { seed, members } = result;
  const name = titleOf(stage) + (seed === undefined ? '' : `, seed ${seed} with ${members} members`);
  print(`\n${formatVerdict(outcomeOfStages([result]), `${name}: ${sentence}`, styleFor(process.stdout))}`);
  for (const line of [...body, formatRow('guide', guideOf(stage))]) print(line);
}

async function grade(
  submissions: readonly string[],
  {
    stage: stages = stageNames,
    time,
    ...options
  }: StageOptions & { stage?: readonly StageName[]; time?: number },
): Promise<number> {
  const timeMs = time ?? Math.max(60_000, 6000 * options.seeds);
  const results: StageResult[] = [];
  for (const submission of submissions) {
    const result = await gradeSubmission(submission, stages, { ...options, timeMs }); // oxlint-disable-line no-await-in-loop
    print(JSON.stringify(result));
    results.push(...result.stages);
  }
  return exitCodes[outcomeOfStages(results)];
}
