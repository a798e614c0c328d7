import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { describe, expect, it, onTestFinished } from 'vitest';
import { injectedBugs } from '../../scenarios/bugs/registry.ts';
import type { EtcdScenario } from '../../sim/services/etcd/service.ts';
import { reviewChanges, takeSnapshot } from '../../tools/renew/changes.ts';
import { findUpdaters } from '../../tools/renew/updaters.ts';
import { checkScript } from '../scenarios/bugs/check_script.ts';
import { renewQuote } from '../e2e/package/renew_quote.ts';
import { candidatesOf, renewSeeds, VerdictError } from '../support/seeded_items.ts';
import { root } from '../tidy/sources.ts';

function directoryWith(files: Readonly<Record<string, string>>): string {
  const directory = mkdtempSync(join(tmpdir(), 'detcd-renew-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text);
  return directory;
}

describe('a seed', () => {
  const sourceWith = (seed: string): string =>
    ['before', 'item', 'after']
      .map((id) => `const ${id} = {\n  id: '${id}',\n  seed: '${id === 'item' ? seed : '7'}',\n};\n`)
      .join('');

  /** Renews an item with the seed 7, and returns the error or null, and the source afterwards. */
  async function renew(check: (seed: string) => void): Promise<[unknown, string]> {
    const directory = directoryWith({ 'items.ts': sourceWith('7') });
    const item = { id: 'item', directory: pathToFileURL(`${directory}/`), seeds: ['7'] };
    const attempt = ([seed = '']: readonly string[]): Promise<Error | null> =>
      Promise.resolve(seed)
        .then(check)
        .then(() => null)
        .catch((error: Error) => error);
    const error = await renewSeeds(item, attempt)
      .then(() => null)
      .catch((thrown: unknown) => thrown);
    return [error, readFileSync(join(directory, 'items.ts'), 'utf8')];
  }

  it('stays while it holds, and otherwise becomes the first one that holds', async () => {
    expect(await renew(() => undefined)).toEqual([null, sourceWith('7')]);
    expect(await renew((seed) => expect(['12', '30']).toContain(seed))).toEqual([null, sourceWith('12')]);
  });

  it('is renewed with a report of each skipped seed that fails without an injected bug', async () => {
    const directory = pathToFileURL(`${directoryWith({ 'items.ts': sourceWith('7') })}/`);
    const errors: Record<string, Error> = {
      7: new Error('own'),
      1: new Error('unlucky'),
      2: new VerdictError('bug'),
    };
    const reported = await renewSeeds({ id: 'item', directory, seeds: ['7'] }, ([seed = '']) =>
      Promise.resolve(errors[seed] ?? null),
    );
    expect(reported).toEqual([errors[7], errors[2]]);
  });

  it('stays shared between the runs that share it', () => {
    const [first, second, third] = candidatesOf(['5', '5', '9']);
    expect([first, second, third].map(String)).toEqual(['1,1,9', '5,5,1', '1,1,1']);
  });

  describe('of a gallery script', { tags: 'slow' }, () => {
    const bug = injectedBugs.find(({ id }) => id === 'lock-without-recheck') ?? expect.unreachable();
    const { scenario, seed: ownSeed } = bug.script ?? expect.unreachable();
    /** Of the seeds of the item, only 1 runs the script. */
    const renewScript = (changed: Partial<EtcdScenario>) =>
      renew((seed) => {
        expect(seed).toBe('1');
        checkScript(bug, { scenario: { ...scenario, ...changed }, seed: ownSeed }, false);
      });

    it('is renewed if the checker finds the bug, but not if the checker is disabled', async () => {
      expect(await renewScript({})).toEqual([null, sourceWith('1')]);
      expect(await renewScript({ check: () => true })).toEqual([expect.any(Error), sourceWith('7')]);
    });

    it('is not renewed if it fails without the bug, although another seed holds', async () => {
      const result = await renew((seed) => {
        const failing = { ...scenario, check: () => false };
        checkScript(bug, { scenario: seed === '7' ? failing : scenario, seed: ownSeed }, seed === '7');
      });
      expect(result).toEqual([expect.any(VerdictError), sourceWith('7')]);
    });
  });
});

describe('a quote', () => {
  const output = [
    'building',
    'FAILED  chaos, seed 1: An entry was lost (raft/durable-state)',
    '  2.6 s  isolate n3 (leader)',
    '  3.0 s  n1 is elected',
    '  digest     0123456789abcdef',
    '  report     runs/chaos-1/report.html',
  ];

  it('that is verbatim becomes the same passage of the output', () => {
    const quote = [
      'FAILED  chaos, seed 1: An entry is gone (raft/durable-state)',
      '  2.5 s  isolate n2 (leader)',
      '  digest     4e899f3d6f44a015',
    ];
    expect(renewQuote(quote, output, true)).toEqual(output.slice(1, 5));
    expect(renewQuote(output.slice(2, 4), output, true)).toEqual(output.slice(2, 4));
  });

  it('that is an excerpt gets new numbers and wording, and keeps its gaps', () => {
    const quote = ['...  isolate n2 ...', '...', 'digest 4e899f3d6f44a015', '  2.9 s  n2 was elected'];
    const renewed = ['...  isolate n3 ...', '...', 'digest 0123456789abcdef', '  3.0 s  n1 is elected'];
    expect(renewQuote(quote, output, false)).toEqual(renewed);
    expect(() => renewQuote(['... crash of a member'], output, false)).toThrow('nothing like');
  });

  it('keeps the label of a line', () => {
    const lines = ['before 2 faults, 3 members', 'after 1 fault, 3 members. Try more attempts'];
    expect(renewQuote(['after 2 faults, 3 members'], lines, false)).toEqual([lines[1]]);
  });

  it('replaces a number in the same way in each line', () => {
    const lines = ['order 3 occurred twice', 'charge 2', 'charge 3'];
    expect(renewQuote(['order 1 ...', 'charge 1'], lines, false)).toEqual(['order 3 ...', 'charge 3']);
  });

  it.each([
    ['PASSED  chaos, seed 1: An entry was lost', 'PASSED'],
    ['FAILED  chaos, seed 1: An entry was lost (raft/commit-quorum)', 'raft/commit-quorum'],
  ])('keeps its verdict: %s', (line, verdict) => {
    for (const isVerbatim of [true, false])
      expect(() => renewQuote([line], output, isVerbatim)).toThrow(`would lose the verdict \`${verdict}\``);
  });
});

it.each([
  ['=> violation\n[history/linearizability] at 3 ms', '=> ok'],
  ['=> violation\n=> ok', '=> ok\n=> violation'],
  ['[history/linearizability] at 3 ms', '[watch/ordered] at 3 ms'],
  ['exit code 1', 'exit code 0'],
  ['{ "violation": "scenario/check" }', '{ "violation": "process/no-failure" }'],
])('a pinned record is restored if its verdict changes: %j', { tags: 'slow' }, (before, after) => {
  const directory = directoryWith({ flipped: before, renewed: `${before}\ndigest 1` });
  execFileSync('git', ['init', '--quiet'], { cwd: directory });
  const snapshot = takeSnapshot(directory);
  writeFileSync(join(directory, 'flipped'), after);
  writeFileSync(join(directory, 'renewed'), `${before}\ndigest 2`);
  expect(reviewChanges(directory, snapshot, { keepsVerdicts: true })).toEqual({
    changes: [expect.stringMatching(/^renewed renewed\n.*digest 1 +-> +digest 2$/)],
    problems: [expect.stringContaining('flipped would lose the verdict')],
  });
  expect(readFileSync(join(directory, 'flipped'), 'utf8')).toBe(before);
});

it('the tests that update a file are found through the functions that they import', () => {
  const read = `process.env['${'DETCD_UPDATE=1'.slice(0, -2)}']`;
  const sources = {
    'a/direct.test.ts': `it('x', () => ${read});`,
    'a/mention.test.ts': `// ${read}\nit('DETCD_UPDATE=1 rewrites it');`,
    'a/support.ts': `const updates = ${read};\nexport function pin() {\n  updates;\n}\nexport const other = 1;`,
    'b/pins.test.ts': `import { other, pin as keep } from '../a/support.ts';`,
    'b/other.test.ts': `import { other } from '../a/support.ts';`,
    'b/costly.test.ts': `/**\n * \`npm run renew\` skips this file: it takes\n * hours.\n */\n${read};`,
  };
  expect(findUpdaters(new Map(Object.entries(sources)))).toEqual([
    { path: 'a/direct.test.ts' },
    { path: 'b/pins.test.ts' },
    { path: 'b/costly.test.ts', skipReason: 'it takes hours' },
  ]);
});

it('`npm run renew` rejects an unknown part', { tags: 'slow' }, () => {
  expect(
    spawnSync(process.execPath, ['tools/renew/main.ts', 'sedes'], { cwd: root, encoding: 'utf8' }),
  ).toMatchObject({
    status: 2,
    stderr: expect.stringContaining('there is no part "sedes"'),
  });
});
