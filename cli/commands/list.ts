/** `detcd list`: the stories of the catalogue. */
import { type CliCommand, type JsonFlags, print, printJson } from '../shared/command.ts';
import { plural, styleFor, wrapped } from '../../sim/api/format.ts';
import { listedScenarios } from '../shared/listed_scenarios.ts';
import { exitCodes } from '../../sim/api/errors.ts';
import { durationText } from '../../sim/api/command_lines.ts';

/** Defines `detcd list`. */
export function defineList(command: CliCommand): void {
  command.explain('Shows every scenario with its story and its defaults.').json().runs(list);
}

function list(flags: JsonFlags): number {
  if (flags.json === true) {
    printJson(listedScenarios);
    return exitCodes.passed;
  }
  const style = styleFor(process.stdout);
  for (const scenario of listedScenarios) {
    const { members, clients, durationMs } = scenario;
    const sizes = `${plural(members, 'member')}, ${plural(clients, 'client')}, ${durationText(durationMs)}`;
    print(`${style(scenario.name, 'bold')}  ${style(sizes, 'dim')}`);
    print(wrapped(scenario.description, '  '));
  }
  return exitCodes.passed;
}
