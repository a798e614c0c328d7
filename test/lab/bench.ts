/** `npm run bench -- lab`: the seeds and the CPU time until the lab finds each mutant of its reference solution. */
import { Command } from 'commander';
import type { StageGrade } from '../../cli/lab/grading.ts';
import { print } from '../../cli/shared/command.ts';
import { integer } from '../../cli/shared/flags.ts';
import { stageNames, stageNumber } from '../../scenarios/lab/stages.ts';
import { designs } from './designs.ts';
import { graded } from './graded.ts';
import { mutants } from './mutants.ts';
import { edited, referenceSource } from './reference.ts';

const command = new Command('npm run bench -- lab')
  .description('Runs each mutant in the stage that should find it, and exits with 1 if one is missed.')
  .argument('[FILTER...]', 'only the rows whose name or stage contains one of these')
  .option('--seeds <N>', 'seeds for each row', integer(1), 50)
  .option('--from <N>', 'the first seed, to split the seeds among processes', integer(0), 1)
  .option('--reference', 'instead run the reference solution in each stage, which must pass')
  .option('--designs', 'instead run other correct solutions, each in its last stage, which must pass')
  .parse();
const options = command.opts<{ seeds: number; from: number; reference?: true; designs?: true }>();
const mustPass = options.reference ?? options.designs ?? false;

const rows = (
  options.reference
    ? stageNames.map((stage) => ({ id: 'reference', stage, source: referenceSource }))
    : (options.designs ? designs : mutants).map(({ id, stage, edits }) => ({
        id,
        stage,
        source: edited(edits),
      }))
).filter(
  ({ id, stage }) =>
    command.args.length === 0 || command.args.some((word) => `${id} ${stage}`.includes(word)),
);

function describe({ status, seeds, seed, id, message }: StageGrade): string {
  if (status === 'passed') return `${mustPass ? 'passed' : 'MISSED in'} ${seeds} seeds`;
  return `seed ${String(seed ?? '-').padEnd(5)}${id}${mustPass || status === 'error' ? `: ${message}` : ''}`;
}

let count = 0;
for (const { id, stage, source } of rows) {
  const grade = await graded(source, stage, { from: options.from, seeds: options.seeds });
  if (grade.status === (mustPass ? 'passed' : 'failed')) count++;
  const time = `${grade.cpuSeconds?.toFixed(1) ?? '?'} s`;
  print(`${id.padEnd(27)}${stageNumber(stage)} ${stage.padEnd(12)}${time.padStart(8)}  ${describe(grade)}`);
}
print(`${count} of ${rows.length} ${mustPass ? 'passed' : 'found'}`);
process.exitCode = count === rows.length && count > 0 ? 0 : 1;
