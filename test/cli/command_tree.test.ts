/** The commands and flags as a whole. */
import type { Command, Option } from 'commander';
import { expect, it } from 'vitest';
import { createProgram } from '../../cli/command_line.ts';
import { detcdHere, loaded } from './run_here.ts';

const program = createProgram(loaded);
const optionsBelow = (command: Command): Option[] => [
  ...command.options,
  ...command.commands.flatMap(optionsBelow),
];

it('the help lists fourteen commands on one screen', () => {
  const { out } = detcdHere('--help');
  const lines = out.split('\n');
  expect(out.match(/(?<=^ {2})\S+/gm)?.join(' ')).toBe(
    'init list run check swarm compare view shrink show replay export lab fleet etcd',
  );
  expect(lines.length).toBeLessThanOrEqual(24);
  expect(lines.filter((line) => line.length > 80)).toEqual([]);
});

it('a flag has the same value and meaning in every command, apart from a detail in parentheses', () => {
  const meanings = [...Map.groupBy(optionsBelow(program), ({ long = '' }) => long).values()].map(
    (options) => new Set(options.map(({ flags, description }) => `${flags} ${description.split(' (')[0]}`)),
  );
  expect(meanings.length).toBeGreaterThan(50);
  expect(meanings.filter(({ size }) => size > 1)).toEqual([]);
});

it("suggests the group of a group's command", () => {
  // A report is more likely that of a swarm.
  const others = new Set([...program.commands.map((each) => each.name()), 'help', 'report']);
  for (const group of program.commands) {
    const names = group
      .createHelp()
      .visibleCommands(group)
      .map((each) => each.name());
    for (const name of names.filter((each) => !others.has(each)))
      expect(detcdHere(name, '--flag')).toMatchObject({
        code: 2,
        err: expect.stringContaining(`Did you mean \`detcd ${group.name()} ${name}\`?`),
      });
  }
});

it.each([
  ['replay a --inject {}', '--inject applies only with --at'],
  ['replay a --rest recorded', '--rest applies only with --at'],
  ['replay a --no-out', '--no-out applies only with --at'],
  ['replay a --rows 5', '--rows applies only with --diff'],
  ['replay a --diff b --at 1s', 'cannot be used with'],
  ['replay a --at 1s --inspect --label b', 'cannot be used with'],
  ['run split-vote --json --verbose', 'cannot be used with'],
  ['shrink split-vote --scenario a.ts', '--scenario applies only to a trace'],
  ['export a --out a.md --seed 1', '--seed applies only to a test'],
  ['export a --json', '--json does not apply to a test'],
  ['view a --html a.html --no-open', 'cannot be used with'],
  ['view a.ts --html a.html', '--html needs a run or a swarm'],
  ['check a --seed 1', '--seed applies only with --determinism'],
  ['etcd import a --check --seed 1', 'cannot be used with'],
  ['fleet work --json', "unknown option '--json'"],
  ['fleet report --allow-host a', '--allow-host applies only with --listen'],
  ['fleet report --listen 0 --out a', 'cannot be used with'],
])('rejects a flag that would be ignored: %s', (line, message) => {
  expect(detcdHere(...line.split(' '))).toMatchObject({ code: 2, err: expect.stringContaining(message) });
});
