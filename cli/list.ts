/** `detcd list`: the stories of the catalogue. */
import { type Command, parseFlags, print, printJson } from './command.ts';
import { plural, styleFor, wrapped } from '../sim/api/format.ts';
import { listedScenarios } from './listed_scenarios.ts';
import { exitCodes, UsageError } from '../sim/api/errors.ts';
import { durationText } from './report.ts';

export const list: Command = {
  help: `usage: detcd list [--json]

Shows every scenario with its story and its defaults.`,
  run(args) {
    const parsed = parseFlags('list', args, {});
    if (parsed.positionals.length > 0) {
      throw new UsageError(`detcd list: expected no arguments, got "${parsed.positionals.join(' ')}".`);
    }
    if (parsed.values['json'] === true) {
      printJson(listedScenarios);
      return exitCodes.passed;
    }
    const style = styleFor(process.stdout);
    for (const scenario of listedScenarios) {
      const { members, clients, durationMs } = scenario;
      const sizes = `${plural(members, 'member')}, ${plural(clients, 'client')}, ${durationText(durationMs)}`;
      print(`${style(scenario.name, 'bold')}  ${style(sizes, 'dim')}`);
      print(wrapped(scenario.sentence, '  '));
    }
    return exitCodes.passed;
  },
};
