/** `detcd compare`: the same trouble for several systems, side by side. */
import { clientsMax } from '../core/limits.ts';
import { type Comparison, detection } from '../scenarios/models/detection.ts';
import { failover } from '../scenarios/models/failover.ts';
import { capacity } from '../scenarios/models/multiraft_stories.ts';
import { type Command, flagInteger, parseFlags, print, printJson } from './command.ts';
import { styleFor, wrapped } from '../sim/api/format.ts';
import { exitCodes, hintFor, UsageError } from '../sim/api/errors.ts';

const comparisons: readonly Comparison[] = [failover, detection, capacity];
const seedsDefault = 5;
const seedsMax = 1000;

export const compare: Command = {
  help: `usage: detcd compare [NAME...] [--seeds N] [--machines N] [--json]

Puts the same trouble to several systems, and shows what each made of it. All comparisons if none is named:

${comparisons.map(({ name, sentence }) => `  ${name.padEnd(16)}${sentence}`).join('\n')}

  --seeds N         runs for each row (default ${seedsDefault})
  --machines N      so many, up to ${clientsMax}, instead of the usual numbers
  --json            print as JSON
  --help            show this text

exit codes: 0 compared, 2 a mistake on the command line`,
  run(args) {
    const parsed = parseFlags('compare', args, { seeds: { type: 'string' }, machines: { type: 'string' } });
    const count = flagInteger(parsed, 'seeds', 1, seedsMax) ?? seedsDefault;
    const machines = flagInteger(parsed, 'machines', 3, clientsMax);
    const seeds = Array.from({ length: count }, (_, i) => String(i + 1));
    const chosen = parsed.positionals.length === 0 ? comparisons : parsed.positionals.map(comparisonNamed);
    if (parsed.values['json'] === true)
      printJson(
        chosen.map(({ name, columns, rows }) => ({ name, columns, rows: [...rows(seeds, machines)] })),
      );
    else for (const comparison of chosen) show(comparison, seeds, machines);
    return exitCodes.passed;
  },
};

function comparisonNamed(name: string): Comparison {
  const found = comparisons.find((each) => each.name === name);
  if (found !== undefined) return found;
  const names = comparisons.map((each) => each.name);
  throw new UsageError(
    `there is no comparison "${name}". ${hintFor(name, names, `There are: ${names.join(', ')}.`)}`,
  );
}

/** The first column is as wide as its names can be; a row is shown as soon as it is there. */
function show({ sentence, columns, rows }: Comparison, seeds: readonly string[], machines?: number): void {
  const style = styleFor(process.stdout);
  const line = (cells: readonly string[]): string =>
    cells
      .map((cell, i) => (i === 0 ? cell.padEnd(nameWidth) : cell.padStart((columns[i] ?? '').length)))
      .join('  ');
  print(style(wrapped(sentence, ''), 'bold'));
  print(style(line(columns), 'dim'));
  for (const row of rows(seeds, machines)) print(line(row));
  print('');
}
const nameWidth = 24;
