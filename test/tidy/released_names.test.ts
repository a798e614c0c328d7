/** A documented name of the last release goes only with an upgrade step. See tools/reference/names.ts. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import {
  findLostNames,
  lostNamesAdvice,
  parseReference,
  readPages,
  readReleasedNames,
} from '../../tools/reference/names.ts';
import { root } from './sources.ts';

it('every released name is in the reference, or has an upgrade step', () => {
  const released = readReleasedNames(root);
  const changelog = readFileSync(join(root, 'CHANGELOG.md'), 'utf8');
  expect(findLostNames(released, parseReference(readPages(root)), changelog), lostNamesAdvice).toEqual([]);
  expect(released).toEqual(
    expect.arrayContaining([
      "simTest from 'detcd/vitest'",
      'SimTestOptions.seeds',
      'Scenario.durationMs',
      'Nemesis.crash',
      'KnownFailure.id',
      "FaultFamily 'dns'",
      'detcd fleet work',
      'detcd check --model store',
      'detcd etcd ctl get --prefix',
      'DETCD_SEED',
    ]),
  );
});

const pages = {
  'detcd.md': `# detcd

Described on other pages: [Nemesis](nemesis.md#nemesis).

## run()

\`\`\`ts
function run(scenario: Scenario): Run;
\`\`\`

## Run

- \`passed: boolean\`\\
  Whether it passed.
- \`mode: 'fast' | 'slow'\`\\
  - \`fast\`: prose.

## ShrunkRun

\`\`\`ts
interface ShrunkRun extends Run
\`\`\`

- \`attempts: number\`
`,
  'detcd-etcd.md': `# detcd/etcd

Described on other pages: [run](detcd.md#run).

## Check

- \`passed?: boolean\`
`,
  'nemesis.md': `# The nemesis

## Nemesis

### heal()

\`heal(): void\`

### crash()

\`crash(machine: MachineRef, options?: { downMs?: number }): void\`
`,
  'commands.md': `# Commands

## detcd run

| \`--seed <N>\` | the seed |

## detcd swarm

| \`-s, --seed <A..B>\` | the seeds |
| \`--model <NAME>\` | a model (choices: "store", "set") |
`,
  'environment.md': '# Environment variables\n\n## Tests\n\n### DETCD_SEED\n',
};
const released = [...parseReference(new Map(Object.entries(pages))).names];

type Edit = readonly [file: keyof typeof pages, from: string | RegExp, to: string];

function lostAfter([file, from, to]: Edit, changelog = ''): string[] {
  const page = pages[file].replace(from, to);
  expect(page).not.toBe(pages[file]);
  const reference = parseReference(new Map(Object.entries({ ...pages, [file]: page })));
  return findLostNames(released, reference, changelog).toSorted();
}

const withSteps = (steps: string): string => `# Changelog\n\n## 0.2.0\n\n### Upgrading\n\n${steps}\n`;

describe('a name that goes', () => {
  it.each<[subject: string, edit: Edit, lost: string[]]>([
    ['an export', ['detcd.md', '## run()', '## start()'], ["run from 'detcd'"]],
    ['an export of one entry point', ['detcd-etcd.md', /^Described.*/m, ''], ["run from 'detcd/etcd'"]],
    ['a member that another type has too', ['detcd-etcd.md', 'passed', 'held'], ['Check.passed']],
    [
      'a member that a type argument has too',
      ['detcd-etcd.md', '- `passed?: boolean`', '```ts\ninterface Check extends Base<Run>\n```'],
      ['Check.passed'],
    ],
    ['an inherited member', ['detcd.md', '`passed', '`held'], ['Run.passed', 'ShrunkRun.passed']],
    ['a string', ['detcd.md', "'fast' | ", ''], ["Run.mode 'fast'", "ShrunkRun.mode 'fast'"]],
    ['a method', ['nemesis.md', /heal/g, 'repair'], ['Nemesis.heal']],
    ["a method's option", ['nemesis.md', 'downMs', 'forMs'], ['Nemesis.crash.downMs']],
    ['a command', ['commands.md', 'detcd run', 'detcd go'], ['detcd run', 'detcd run --seed']],
    [
      'a flag that another command has too',
      ['commands.md', '--seed <N>', '--from <N>'],
      ['detcd run --seed'],
    ],
    ['a short flag', ['commands.md', '-s, ', ''], ['detcd swarm -s']],
    ["a flag's choice", ['commands.md', ', "set"', ''], ['detcd swarm --model set']],
    ['a variable', ['environment.md', 'DETCD_SEED', 'DETCD_SEEDS'], ['DETCD_SEED']],
  ])('needs a step: %s', (_, edit, lost) => {
    expect(lostAfter(edit)).toEqual(lost);
    const names = lost.map((name) => `\`${name}\``).join(',\n  ');
    expect(lostAfter(edit, withSteps(`- ${names}: use the new name.`))).toEqual([]);
  });

  it.each([
    ['outside the upgrade steps', '## 0.2.0\n\n- `detcd run --seed`: is gone.\n'],
    ['in a later part', withSteps('### Fixes\n\n- `detcd run --seed`: is gone.')],
    ['in an older release', `## 0.3.0\n\n${withSteps('- `detcd run --seed`: pass `--from`.')}`],
    ["in another step's instruction", withSteps('- `DETCD_OLD`: pass `detcd run --seed`.')],
    ['without an instruction', withSteps('- `detcd run --seed`:\n- `DETCD_OLD`: unset it.')],
    ['without its owner', withSteps('- `--seed`: pass `--from`.')],
    ['with another owner', withSteps('- `detcd swarm --seed`: pass `--from`.')],
    ['of an owner that still exists', withSteps('- `detcd run`: pass `--from`.')],
    ['of a longer name', withSteps('- `detcd run --seeds`: pass `--from`.')],
  ])('is not covered by a mention %s', (_, changelog) => {
    expect(lostAfter(['commands.md', '--seed <N>', '--from <N>'], changelog)).toEqual(['detcd run --seed']);
  });

  it('is covered by a step for its owner, if that is gone too', () => {
    const edit: Edit = ['detcd-etcd.md', '## Check', '## Result'];
    expect(lostAfter(edit)).toEqual(["Check from 'detcd/etcd'", 'Check.passed']);
    expect(lostAfter(edit, withSteps('- `Check`: import `Result`.'))).toEqual([]);
  });
});

it.each<[change: string, edit: Edit]>([
  ['a new member', ['detcd-etcd.md', /$/, '- `id: string`\n']],
  ['a renamed parameter', ['nemesis.md', 'machine:', 'target:']],
  [
    'a member that moves to a base type',
    ['detcd-etcd.md', '- `passed?: boolean`', '```ts\ninterface Check extends Run\n```'],
  ],
  [
    'options that move to a named type',
    [
      'nemesis.md',
      '{ downMs?: number }): void`',
      'CrashOptions): void`\n\n## CrashOptions\n\n- `downMs?: number`',
    ],
  ],
])('a compatible change needs no step: %s', (_, edit) => {
  expect(lostAfter(edit)).toEqual([]);
});

it('rejects two types of one name, whose members would stand in for each other', () => {
  expect(() => lostAfter(['detcd-etcd.md', '## Check', '## Run'])).toThrow('Two types are called Run');
});
