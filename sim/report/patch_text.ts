/** Formats the rows of a swarm's report that are about a patch: its changed lines, and the comparison. */
import { printable } from '../../core/base/bytes.ts';
import { grouped } from '../base/format_values.ts';
import { formatRow, hanging, plural, seconds, wrappedRow } from './format.ts';
import { type CampaignResults, commandFor } from './swarm_report.ts';

const itemsShown = 8;

/** Returns the rows. They start with the differences, or else with the changed lines that never ran. */
export function patchRows(collected: CampaignResults, verbose: boolean): string[] {
  const parts = [changeRows(collected, verbose), differenceRows(collected, verbose)];
  return (collected.comparison?.groups[0] === undefined ? parts : parts.reverse()).flat();
}

/** Returns the first items, and a note on the others. */
function firstOf(items: readonly string[], verbose: boolean): string[] {
  const more = verbose ? 0 : items.length - itemsShown;
  return more > 0 ? [...items.slice(0, itemsShown), `and ${grouped(more)} more (--verbose)`] : [...items];
}

/** Writes `a.go:1` and `a.go:7` as `a.go:1, 7`. */
function byFile(lines: readonly string[]): string[] {
  const files = Map.groupBy(lines, (line) => line.slice(0, line.lastIndexOf(':') + 1));
  return [...files].map(([file, own]) => file + own.map((line) => line.slice(file.length)).join(', '));
}

const rows = (label: string, items: readonly string[]): string[] =>
  items.flatMap((item, at) => wrappedRow(at === 0 ? label : '', item));

/** Reports the changed lines. Those that never ran come first, and then the rarest. */
function changeRows({ changes, counted }: CampaignResults, verbose: boolean): string[] {
  if (changes === undefined) return [];
  const { base, lines, declarations, uncompared } = changes;
  const missed = lines.filter(({ runs }) => runs === 0).map(({ line }) => line);
  const all = `${plural(lines.length, 'statement')} changed since ${base}`;
  const reached = Map.groupBy(
    lines.filter(({ runs }) => runs > 0).sort((a, b) => a.runs - b.runs),
    ({ runs, faults }) =>
      `in ${grouped(runs)} of ${plural(counted.runs, 'run')}, ${faults.length === 0 ? 'never under a fault' : `under ${faults.join(', ')}`}`,
  );
  const ran = [...reached].map(([where, own]) => {
    const hits = own.reduce((sum, each) => sum + each.hits, 0);
    const landed = hits === 0 ? '' : `. ${plural(hits, 'fault')} landed there`;
    return `${byFile(own.map(({ line }) => line)).join('; ')} ${where}${landed}`;
  });
  const isUnchanged = lines.length + declarations.length + uncompared.length === 0;
  return [
    ...(missed.length > 0
      ? rows('never ran', [`${grouped(missed.length)} of ${all}:`, ...firstOf(byFile(missed), verbose)])
      : []),
    ...(ran.length > 0
      ? rows('ran', [...(missed.length === 0 ? [`${all}:`] : []), ...firstOf(ran, verbose)])
      : []),
    ...rows('uncounted', [
      ...firstOf(byFile(declarations), verbose).map((each, at) =>
        at === 0 ? `changed declarations: ${each}` : each,
      ),
      ...uncompared.map((module) => `${module}, because Go cannot download it at ${base}`),
    ]),
    ...(isUnchanged ? wrappedRow('changed', `no code of the server since ${base}`) : []),
  ];
}

/** Lists the differences from the other build, each with a request and a command that shows it again. */
function differenceRows(collected: CampaignResults, verbose: boolean): string[] {
  if (collected.comparison === undefined) return [];
  const { against, responses, compared, groups } = collected.comparison;
  const shown = verbose ? groups : groups.slice(0, itemsShown);
  const share = Math.floor((100 * compared) / Math.max(1, responses));
  const result = groups.length === 0 ? ', and found no difference' : '';
  return [
    ...shown.flatMap(({ example: { kind, field, expected, found, request, member, atNs }, runs }) => {
      const prefix = `  ${grouped(runs.length)}x  `;
      const indent = ' '.repeat(prefix.length);
      const subject = field === 'error' ? kind : `${kind}.${field}`;
      return [
        ...hanging(prefix, `${subject}: ${found}, but ${against} returns ${expected}`),
        ...hanging(indent, `n${member} at ${seconds(atNs)}: ${request}`, indent.length + 2),
        indent + printable(commandFor(runs[0], collected, against)),
      ];
    }),
    ...(groups.length > shown.length
      ? [`  and ${plural(groups.length - shown.length, 'more difference')} (--verbose)`]
      : []),
    ...hanging(
      formatRow('compared', ''),
      `${grouped(compared)} of ${plural(responses, 'response')} (${share}%) with ${against}${result}${compared < responses ? '. The others came after their runs had lost step' : ''}`,
    ),
  ];
}
