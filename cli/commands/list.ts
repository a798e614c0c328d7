/** `detcd list`: the built-in scenarios, grouped by subject. */
import { type CliCommand, type JsonFlags, print, printJson } from '../shared/command.ts';
import { plural, styleFor, wrapped } from '../../sim/report/format.ts';
import { listedScenarios } from '../shared/listed_scenarios.ts';
import { exitCodes } from '../../sim/report/exit_codes.ts';
import { durationText } from '../../sim/base/format_values.ts';
import { UsageError } from '../../sim/base/usage_error.ts';

interface ListFlags extends JsonFlags {
  readonly verbose?: true;
  readonly upstream?: true;
}

/** The examples that a search also finds. No built-in scenario has a program that needs the gateway. */
const examples = [
  {
    name: 'examples/confd',
    description: 'A confd in Node renders a file from keys that it watches through the gateway.',
  },
  {
    name: 'examples/metad',
    description: 'A metad in Node serves metadata that it watches through the gateway.',
  },
];

/** Defines `detcd list`. */
export function defineList(command: CliCommand): void {
  command
    .explain(
      `Lists the built-in scenarios by subject. With WORDS, it describes those whose name, group or
      description contains all of them, ignoring case, and any matching examples.`,
    )
    .argument('[WORDS...]', 'for example: MVCC, or disk crash')
    .verbose("every scenario's description")
    .option('--upstream', 'list those that run on upstream etcd, and why the other etcd scenarios do not')
    .json()
    .runs(list);
}

function list(words: readonly string[], flags: ListFlags): number {
  const hasWords = (text: string): boolean =>
    words.every((word) => text.toLowerCase().includes(word.toLowerCase()));
  const matches = listedScenarios.filter((each) =>
    hasWords(`${each.name} ${each.group} ${each.description}`),
  );
  const foundExamples = examples.filter(({ description }) => words.length > 0 && hasWords(description));
  if (matches.length + foundExamples.length === 0)
    throw new UsageError(`detcd list: no scenario matches "${words.join(' ')}". \`detcd list\` shows all.`);
  const applicable = matches.filter(
    ({ notOnUpstream }) => flags.upstream === undefined || notOnUpstream === undefined,
  );
  if (flags.json === true) printJson(applicable);
  else {
    printNotApplicable(matches.filter((each) => each.group.startsWith('etcd') && !applicable.includes(each)));
    printExamples(foundExamples);
    if (matches.length > 0) printGroups(applicable, words.length > 0 || flags.verbose === true);
  }
  return exitCodes.passed;
}

function printNotApplicable(scenarios: typeof listedScenarios): void {
  if (scenarios.length > 0) print(styleFor(process.stdout)('not applicable to upstream etcd', 'bold'));
  for (const { name, notOnUpstream } of scenarios) print(wrapped(`${name}: ${notOnUpstream}`, '  '));
}

function printExamples(found: typeof examples): void {
  if (found.length > 0)
    print(styleFor(process.stdout)('examples (examples/README.md says how to run them)', 'bold'));
  for (const { name, description } of found) print(`  ${name}\n${wrapped(description, '    ')}`);
}

function printGroups(scenarios: typeof listedScenarios, describe: boolean): void {
  const style = styleFor(process.stdout);
  for (const heading of new Set(scenarios.map(({ group }) => group))) {
    const inGroup = scenarios.filter(({ group }) => group === heading);
    print(style(heading, 'bold'));
    if (!describe) print(wrapped(inGroup.map(({ name }) => name).join(', '), '  '));
    else
      for (const { name, description, members, clients, durationMs } of inGroup) {
        const sizes = `${plural(members, 'member')}, ${plural(clients, 'client')}, ${durationText(durationMs)}`;
        print(`  ${name}  ${style(sizes, 'dim')}`);
        print(wrapped(description, '    '));
      }
  }
  print(
    `\n${plural(scenarios.length, 'scenario')}. \`detcd run NAME\` runs one, and \`detcd list WORD\` searches.`,
  );
}
