/** `detcd compare`: injects the same fault into several systems and prints the results side by side. */
import { clientsMax } from '../../core/limits.ts';
import { type Comparison, detection } from '../../scenarios/models/detection.ts';
import { failover } from '../../scenarios/models/failover.ts';
import { capacity } from '../../scenarios/models/multiraft_scenarios.ts';
import { type CliCommand, type JsonFlags, print, printJson } from '../shared/command.ts';
import { integer, sharedOption } from '../shared/flags.ts';
import { styleFor, wrapped } from '../../sim/report/format.ts';
import { exitCodes } from '../../sim/report/exit_codes.ts';
import { hintFor } from '../../sim/base/near_name.ts';
import { UsageError } from '../../sim/base/usage_error.ts';

const comparisons: readonly Comparison[] = [failover, detection, capacity];

/** Defines `detcd compare`. */
export function defineCompare(command: CliCommand): void {
  command
    .explain(
      'Injects the same fault into several systems and shows how each behaves. Runs all comparisons if none is named.',
    )
    .argument('[NAME...]')
    .addOption(sharedOption('seeds', 'for each row').argParser(integer(1, 1000)).default(5))
    .option(
      '--size <N>',
      `use N machines, up to ${clientsMax}, instead of the default sizes`,
      integer(3, clientsMax),
    )
    .json()
    .addHelpText(
      'after',
      `\nComparisons:\n${comparisons.map(({ name, description }) => `  ${name.padEnd(16)}${description}`).join('\n')}`,
    )
    .exitCodes('0 success, 2 usage error')
    .runs(compare);
}

function compare(names: string[], flags: JsonFlags & { seeds: number; size?: number }): number {
  const { seeds: count, size: machines } = flags;
  const seeds = Array.from({ length: count }, (_, i) => String(i + 1));
  const chosen = names.length === 0 ? comparisons : names.map(comparisonNamed);
  if (machines !== undefined && chosen.includes(failover))
    throw new UsageError(`--size does not apply to ${failover.name}. Name only other comparisons.`);
  if (flags.json === true)
    printJson(chosen.map(({ name, columns, rows }) => ({ name, columns, rows: [...rows(seeds, machines)] })));
  else for (const comparison of chosen) show(comparison, seeds, machines);
  return exitCodes.passed;
}

function comparisonNamed(name: string): Comparison {
  const found = comparisons.find((each) => each.name === name);
  if (found !== undefined) return found;
  const names = comparisons.map((each) => each.name);
  throw new UsageError(
    `there is no comparison "${name}". ${hintFor(name, names, `There are: ${names.join(', ')}.`)}`,
  );
}

/**
 * Prints one comparison as a table. Each row appears as soon as it is computed, so the first column has a
 * fixed width.
 */
function show({ description, columns, rows }: Comparison, seeds: readonly string[], machines?: number): void {
  const style = styleFor(process.stdout);
  const line = (cells: readonly string[]): string =>
    cells
      .map((cell, i) => (i === 0 ? cell.padEnd(nameWidth) : cell.padStart((columns[i] ?? '').length)))
      .join('  ');
  print(style(wrapped(description, ''), 'bold'));
  print(style(line(columns), 'dim'));
  for (const row of rows(seeds, machines)) print(line(row));
  print('');
}
const nameWidth = 24;
