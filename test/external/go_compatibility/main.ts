// `npm run suite -- compatibility-go [-- PATTERN]`: runs each case of cases.ts under detcd, and compares the outcome
// with results.json. With DETCD_UPDATE=1 it records the outcomes instead, and regenerates
// docs/reference/go-compatibility.md. Once detcd is built, you can run this file directly.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { go, UsageError, type Client, type Scenario } from 'detcd';
import { measuredCommit } from '../../../bench/records/commit.ts';
import { fail, root } from '../../../tools/setup.ts';
import { formatGoDocument, type Result } from '../compatibility/document.ts';
import { env, groups, type GoCase } from './cases.ts';
import { outcomeOf, print } from '../case_outcome.ts';

const here = import.meta.dirname;

function scenarioOf({ program, path, count = 1, machines }: GoCase): Scenario {
  const app = go(join(here, 'programs', program), {
    count,
    env,
    args: ({ names }) => names,
    restart: 'never',
  });
  return {
    machines: { ...machines?.(), app },
    primary: 'app',
    nemesis: { faults: [] },
    durationMs: 8000,
    recoveryMs: 0,
    *setup(client: Client) {
      if (path === undefined) return;
      yield* client.sleep(1000);
      const outcome = yield* client.fetch(`http://app:3000${path}`, { timeoutMs: 5000 });
      if (outcome.status === 'ok' && outcome.response.status === 200)
        client.log('result', { value: outcome.response.body });
    },
    check({ logs }) {
      const results = logs('result').filter(({ value }) => String(value).includes('hello'));
      return new Set(results.map(({ machine }) => machine)).size === count || 'the result is missing';
    },
  };
}

function test(each: GoCase): Result {
  try {
    return outcomeOf(`go-${each.program}`, scenarioOf(each));
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    print(error.message);
    return { outcome: 'fails', reason: 'it does not build' };
  }
}

const pattern = new RegExp(process.argv.slice(2).join('|'));
const cases = Object.values(groups)
  .flat()
  .filter(({ program }) => pattern.test(program));
if (cases.length === 0)
  fail(`no case matches "${pattern.source}": see test/external/go_compatibility/cases.ts.`);

const updates = process.env['DETCD_UPDATE'] === '1';
const commit = updates ? measuredCommit() : '';
const resultsPath = join(here, 'results.json');
const documentPath = join(root, 'docs/reference/go-compatibility.md');
const results: Record<string, Result> = JSON.parse(readFileSync(resultsPath, 'utf8'));

let differences = 0;
for (const each of cases) {
  const { program } = each;
  const result = test(each);
  const recorded = results[program]?.outcome;
  if (recorded !== result.outcome) differences++;
  const note = recorded === result.outcome ? '' : `  (recorded: ${recorded ?? 'nothing'})`;
  print(
    `${program.padEnd(12)}${result.outcome}${result.reason === undefined ? '' : `: ${result.reason}`}${note}`,
  );
  if (!updates) continue;
  results[program] = { ...result, commit };
  // At once, because the builds take minutes and may be interrupted.
  writeFileSync(resultsPath, `${JSON.stringify(results, null, 2)}\n`);
}

const required = readFileSync(join(here, 'programs/go.mod'), 'utf8').split(/\s+/);
const document = await formatGoDocument(
  groups,
  results,
  (name) => required[required.indexOf(name) + 1] ?? '',
  documentPath,
);
if (updates) writeFileSync(documentPath, document);
else if (differences > 0 || document !== readFileSync(documentPath, 'utf8')) {
  print(
    '\ndocs/reference/go-compatibility.md is out of date. Fix the modules that now fail, or set DETCD_UPDATE=1.',
  );
  process.exitCode = 1;
}
