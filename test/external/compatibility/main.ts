// `npm run suite -- compatibility [PATTERN]`: runs each case of cases.ts under detcd, and compares the
// outcome with results.json. With DETCD_UPDATE=1 it records them instead, and regenerates
// docs/reference/compatibility.md. A failing run is saved in runs/compatibility.
// With --determinism it runs each case twice and once observed instead, and compares the digests.
// Once detcd is built, you can run this file directly.
import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import type { Client, HttpResponse, Scenario } from 'detcd';
import { measuredCommit } from '../../../bench/records/commit.ts';
import { fail, install, root } from '../../../tools/setup.ts';
import { findNondeterminism, probeArgs } from '../determinism_net.ts';
import type { App, Case } from './cases.ts';
import type { Results } from './document.ts';

const here = import.meta.dirname;
install(here);
const { node, run } = await import('detcd');
const { groups } = await import('./cases.ts');
const { formatDocument } = await import('./document.ts');
const { outcomeOf, print } = await import('../case_outcome.ts');

const readJson = (path: string) => JSON.parse(readFileSync(path, 'utf8'));
const manifestOf = (name: string): { version: string } =>
  readJson(join(here, 'node_modules', name, 'package.json'));

/** Builds a copy of the app with the real toolchain, unless that is done. Returns its server's path. */
function build({ directory, build: command, server }: App, version: string) {
  const cwd = join(here, 'dist', directory);
  const stamp = join(cwd, `built-with-${version}`);
  if (!existsSync(stamp)) {
    cpSync(join(here, 'apps', directory), cwd, { recursive: true });
    writeFileSync(join(cwd, 'package.json'), '{ "type": "module" }');
    const PATH = [join(here, 'node_modules/.bin'), dirname(process.execPath), process.env['PATH']].join(
      delimiter,
    );
    const env = {
      ...process.env,
      PATH,
      NEXT_TELEMETRY_DISABLED: '1',
      ASTRO_TELEMETRY_DISABLED: '1',
      CHECKPOINT_DISABLE: '1',
      // Prisma would download this program, which only its migrations need. Any existing file prevents that.
      PRISMA_SCHEMA_ENGINE_BINARY: process.execPath,
    };
    const { status, stdout, stderr } = spawnSync(command, { cwd, env, shell: true, encoding: 'utf8' });
    if (status !== 0) fail(`\`${command}\` failed in ${cwd}:\n${stdout}${stderr}`);
    writeFileSync(stamp, '');
  }
  return join(cwd, server);
}

function scenarioOf(
  { packages: [name], program, app, machines, env = {}, request, verify = () => true }: Case,
  nodeArgs: readonly string[] = [],
): Scenario {
  const file =
    app === undefined ? join(here, 'programs', program as string) : build(app, manifestOf(name).version);
  return {
    machines: { ...machines?.(), app: node(file, { env, restart: 'never', nodeArgs }) },
    primary: 'app',
    nemesis: { faults: [] },
    durationMs: 8000,
    // Agents export in batches, after several seconds.
    recoveryMs: 2000,
    *setup(client: Client) {
      yield* client.sleep(2000);
      client.log('result', yield* client.fetch('http://app:3000/', { timeoutMs: 5000, ...request }));
    },
    check(state) {
      const response: HttpResponse | undefined = state
        .logs('result')
        .find(({ machine }) => machine === 'c1')?.['response'];
      if (response === undefined) return 'the request got no response';
      if (response.status !== 200 || !response.body.includes('hello'))
        return `the response is ${response.status} ${response.body.slice(0, 200)}`;
      return verify(state) || 'it serves the request, but its output is missing';
    },
  };
}

const pattern = new RegExp(
  process.argv
    .slice(2)
    .filter((word) => word !== '--determinism')
    .join('|'),
);
const cases = Object.values(groups)
  .flat()
  .filter(({ packages }) => pattern.test(packages[0]));
if (cases.length === 0)
  fail(`no package matches "${pattern.source}": see test/external/compatibility/cases.ts.`);

if (process.argv.includes('--determinism')) {
  const differing = cases.filter((each) => {
    const difference = findNondeterminism(run, scenarioOf(each, probeArgs));
    print(`${each.packages[0].padEnd(26)}${difference ?? 'repeats exactly'}`);
    return difference !== undefined;
  });
  process.exit(differing.length > 0 ? 1 : 0);
}

const updates = process.env['DETCD_UPDATE'] === '1';
const commit = updates ? measuredCommit() : '';
const resultsPath = join(here, 'results.json');
const documentPath = join(root, 'docs/reference/compatibility.md');
const recorded: Results = readJson(resultsPath);

let differences = 0;
for (const each of cases) {
  const [name] = each.packages;
  const result = outcomeOf(name, scenarioOf(each));
  const isAsRecorded = recorded[name]?.outcome === result.outcome;
  if (!isAsRecorded) differences++;
  const note = isAsRecorded ? '' : `  (recorded: ${recorded[name]?.outcome ?? 'nothing'})`;
  print(
    `${name.padEnd(26)}${result.outcome}${result.reason === undefined ? '' : `: ${result.reason}`}${note}`,
  );
  if (updates) recorded[name] = { ...result, commit };
}

const { packages: locked } = readJson(join(here, 'package-lock.json'));
const document = await formatDocument(
  groups,
  recorded,
  (name) => locked[`node_modules/${name}`].version,
  documentPath,
);
if (updates) {
  writeFileSync(resultsPath, `${JSON.stringify(recorded, null, 2)}\n`);
  writeFileSync(documentPath, document);
} else if (differences > 0 || document !== readFileSync(documentPath, 'utf8')) {
  print(
    '\ndocs/reference/compatibility.md is out of date. Fix the packages that now fail, or set DETCD_UPDATE=1.',
  );
  process.exitCode = 1;
}
