/** Leaves out the steps of a start script that only prepare the databases, because the test has its own. */
import type { ScriptProblem } from '../../sim/runtimes/node/launch/script.ts';
import { formatWords, splitLine } from '../../sim/runtimes/node/launch/shell.ts';
import type { Application, Launch } from './application.ts';
import { lineOf, wordsOf } from './command_line.ts';
import { commandWithoutSecrets } from './secrets.ts';

/** Returns a command line with the other steps, or undefined if the script has another kind of problem. */
export function withoutNativeSteps(
  application: Application,
  { script }: Launch,
  problems: readonly ScriptProblem[],
): Launch | undefined {
  const { scripts } = application.manifest;
  const isPreparation = ({ kind, part }: ScriptProblem): boolean =>
    kind === 'native-migration' || /^docker|wait-(?:for|on)/.test(part);
  if (script === undefined || !problems.every(isPreparation)) return undefined;

  const isLeftOut = (words: readonly string[]): boolean => {
    const commands = splitLine(lineOf(words));
    const written = Array.isArray(commands) ? formatWords(commands[0]?.words ?? []) : undefined;
    return problems.some(({ part }) => part === written);
  };
  /** Returns the steps that remain of a command. A script stays a call unless it loses a step. */
  const stepsOf = (words: readonly string[]): (readonly string[])[] => {
    if (isLeftOut(words)) return [];
    const [, name = ''] = /^(?:npm|pnpm|yarn)(?: run)? (\S+)$/.exec(words.join(' ')) ?? [];
    const lines = [`pre${name}`, name, `post${name}`].flatMap((each) => (name && scripts[each]) || []);
    const all = lines.map(commandsOf);
    const left = all.map((commands) => commands.flatMap(stepsOf));
    if (JSON.stringify(left) === JSON.stringify(all)) return [words];
    // Each script has a shell of its own.
    return left.flatMap((steps) =>
      steps.some(([first]) => first === 'cd' || first === 'export') ? [['sh', '-c', join(steps)]] : steps,
    );
  };
  const join = (steps: readonly (readonly string[])[]): string =>
    steps.map((words) => lineOf(commandWithoutSecrets(application, words))).join(' && ');

  const line = join((script in scripts ? [['npm', 'run', script]] : commandsOf(script)).flatMap(stepsOf));
  return line.includes(' ') ? { path: '.', script: line } : undefined;
}

function commandsOf(line: string): string[][] {
  const commands: string[][] = [[]];
  for (const word of wordsOf(line))
    if (word === '&&' || word === ';') commands.push([]);
    else commands.at(-1)?.push(word);
  return commands.filter(({ length }) => length > 0);
}
