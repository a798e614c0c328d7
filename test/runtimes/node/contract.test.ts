/**
 * Checks the runtime's contract with the running version of Node. testdata/contract.yaml classes each name,
 * and says what to do about a new one.
 */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { expect, it, onTestFinished, vi } from 'vitest';
import { parse } from 'yaml';
import { retireWorker } from '../../../sim/runtimes/node/session.ts';
import { simulated } from './project.ts';

const testdata = (name: string): string => fileURLToPath(new URL(`testdata/${name}`, import.meta.url));
const contract = parse(readFileSync(testdata('contract.yaml'), 'utf8')) as Record<
  string,
  Record<string, string>
>;
const major = Number.parseInt(process.versions.node, 10);

/**
 * Node's modules that load before the timers are replaced. Programs get other instances of them, or a
 * replacement for the function that sets a timer. `blob` sets only immediates, which a turn waits for.
 */
const mayHoldRealTimers = [
  'timers',
  'timers/promises',
  'internal/abort_controller',
  'internal/blob',
  'internal/repl/history',
  'internal/streams/fast-utf8-stream',
  'internal/util/debounce',
  'internal/util/throttle',
];

function declaredClassOf(heading: string, name: string): string | undefined {
  const find = (word: string) =>
    Object.entries(contract[heading] ?? {}).find(([, names]) => names.split(/\s+/).includes(word))?.[0];
  const declared = find(`${name}@${major}`) ?? find(name);
  // The survey sees only that the code is unchanged.
  return declared === 'simulated elsewhere' ? 'harmless' : declared;
}

// Other platforms have other members, and linux.ts replaces more modules there.
it.runIf(process.platform === 'linux' && process.arch === 'x64')(
  'every global, built-in module and member of a replaced binding has its declared class',
  () => {
    const headings = Object.keys(contract);
    vi.stubEnv('NODE_OPTIONS', `--no-warnings --require "${testdata('contract_spy.cjs')}"`);
    retireWorker();
    onTestFinished(() => (vi.unstubAllEnvs(), retireWorker()));
    const survey = testdata('contract_survey.cjs');
    const listed = execFileSync(process.execPath, ['--expose-internals', survey, ...headings], {
      encoding: 'utf8',
    });
    const files = {
      'survey.cjs': readFileSync(survey, 'utf8'),
      'a.cjs': `require('fs').writeFileSync('/data/found', JSON.stringify(require('./survey.cjs').classify(${listed})));`,
    };
    let found = { classes: [] as string[], privateBindings: [] as string[], withRealTimers: [] as string[] };
    simulated(files, (node) => ({
      machines: { a: node('a.cjs') },
      check: ({ file }) => void (found = JSON.parse(file('a', '/data/found') ?? '')),
    }));
    const members = (JSON.parse(listed) as { heading: string; name: string }[]).map(
      ({ heading, name }, i) => ({
        name: `${heading}: ${name}`,
        declared: declaredClassOf(heading, name) ?? 'not in contract.yaml',
        observed: found.classes[i],
      }),
    );
    expect(members.filter(({ declared, observed }) => declared !== observed)).toEqual([]);
    expect(found.withRealTimers.filter((id) => !mayHoldRealTimers.includes(id))).toEqual([]);
    expect(found.privateBindings).toContain('fs');
    expect(found.privateBindings.filter((name) => !headings.includes(`binding ${name}`))).toEqual([]);
  },
);
