/** The two files of a first test. `TODO` marks what only the user knows. */
import { literal } from '../../sim/base/literal.ts';
import type { DatabaseKind, Project } from './project.ts';

/**
 * The name of the workload. No test runner looks for it, so it never runs against a real service. Both files
 * are JavaScript, because another `.ts` file in the root would change where `tsc` puts its output.
 */
export const workloadFile = 'detcd-workload.mjs';
/** The names of the test. node:test looks for both, but Jest and vitest only for the first. */
export const testFiles = ['detcd.test.mjs', 'detcd-test.mjs'] as const;

/** The place of the test, and the way to run it. */
export interface TestTarget {
  readonly file: string;
  readonly usesVitest: boolean;
  readonly command: string;
}

/** Without the plugin, `vitest --changed` would skip the test after a change of the service. */
export const vitestConfigSource = `import { detcd } from 'detcd/vitest-plugin';

export default { plugins: [detcd()] };
`;

/** Jest needs a flag to load the test, and vitest's configuration is code. node:test always works. */
export function targetOf({ runner, hasVitestConfig }: Project): TestTarget {
  const usesVitest = runner === 'vitest' && !hasVitestConfig;
  const file = testFiles[usesVitest || (runner === undefined && !hasVitestConfig) ? 0 : 1];
  return { file, usesVitest, command: `${usesVitest ? 'npx vitest run' : 'node'} ${file}` };
}

/** By service: the variable that programs usually read, and the lines in `machines`. */
const services: Readonly<Record<DatabaseKind, (project: Project) => { env: object; lines: string[] }>> = {
  postgres: ({ runtime }) => ({
    // The server has no TLS, which some drivers require by default.
    env: { DATABASE_URL: 'postgres://postgres@localhost:5432/postgres?sslmode=disable' },
    lines: [
      '// TODO: Create the schema in `setup`, unless the service does. List SQL files, directories of them,',
      `// or programs: './migrations', ${runtime === 'go' ? "go('./cmd/migrate', { env })" : "node('.', { script: 'migrate', env })"}.`,
      "db: postgres({ user: 'postgres', database: 'postgres', setup: [] }),",
    ],
  }),
  redis: () => ({ env: { REDIS_URL: 'redis://localhost:6379' }, lines: ['cache: redis(),'] }),
  etcd: () => ({ env: { ETCD_ENDPOINTS: 'localhost:2379' }, lines: ['etcd: etcd(),'] }),
};

const alternativesShown = 8;

function programLines({ runtime, programs, hasStartScript }: Project): string[] {
  const isStated = runtime === 'go' ? programs.length === 1 : programs.includes('start');
  const shown = [
    ...programs.slice(0, alternativesShown),
    ...(programs.length > alternativesShown ? ['...'] : []),
  ];
  const options = 'env, ready: { port: true }';
  if (runtime === 'go')
    return [
      ...(isStated ? [] : [`// TODO: Name the service's main package: ${shown.join(', ')}`]),
      ...(hasStartScript
        ? ["// TODO: If `npm start` runs the service, use node('.', { env, ready }), and add its databases."]
        : []),
      `api: go(${literal(isStated ? programs[0] : 'TODO')}, { args: [], ${options} }),`,
    ];
  return [
    ...(isStated
      ? []
      : [
          `// TODO: Name the script that starts the service (${shown.join(', ') || 'there is none'}),`,
          "// or a command such as 'node server.js'.",
        ]),
    `api: node('.', { script: ${literal(isStated ? 'start' : 'TODO')}, ${options} }),`,
  ];
}

/** Returns the source of the test. */
export function testSource(project: Project, { usesVitest, command }: TestTarget): string {
  const { name, runtime, databases, hasTracedSql } = project;
  const parts = databases.map((kind) => services[kind](project));
  const imports = [...databases, runtime, ...(usesVitest ? [] : ['simTest']), 'tests'].sort((a, b) =>
    a < b ? -1 : 1,
  );
  const variables = parts.flatMap(({ env }) =>
    Object.entries(env).map(([key, value]) => `  ${key}: ${literal(value)},`),
  );
  return [
    `// Complete the lines marked TODO, here and in ${workloadFile}. Then run: ${command}`,
    `import { ${imports.join(', ')} } from 'detcd';`,
    ...(usesVitest ? ["import { simTest } from 'detcd/vitest';"] : []),
    '',
    '// TODO: Set the variables that your service reads. Secrets can have any value.',
    ...(runtime === 'node'
      ? ["// To start from a file, add envFile: '.env.example' to the options of node()."]
      : []),
    'const env = {',
    ...variables,
    '};',
    '',
    '// Each seed injects other faults: crashes, partitions, pauses, full disks and more. The test fails if the',
    '// service crashes, loses data, leaves a request hanging, or does not serve again after the faults.',
    `simTest(${literal(`${name} survives faults`)}, {`,
    '  machines: {',
    ...[...parts.flatMap(({ lines }) => lines), ...programLines(project)].map((line) => `    ${line}`),
    '  },',
    ...(databases.length > 0 ? ["  primary: 'api',"] : []),
    '  // The three clients run the file at the same time, which finds races.',
    `  workload: tests('./${workloadFile}', { sideBySide: true }),`,
    ...(hasTracedSql
      ? [
          '  // A request that commits only some of its SQL writes, or succeeds without them, fails too.',
          "  incompleteWrites: 'fail',",
        ]
      : []),
    ...(databases.includes('postgres') && !hasTracedSql
      ? [
          '  // TODO: `incompleteWrites` cannot follow postgres.js, so query for half-done writes, with `none` from detcd:',
          "  // check: ({ services }) => none(services.db.query('select id from orders except select order_id from items')),",
        ]
      : []),
    '  seeds: 20,',
    '  // A large service takes many seconds for each seed.',
    '  timeoutMs: 30 * 60_000,',
    '});',
    '',
  ].join('\n');
}

/** The source of the workload. Its first statement keeps it from passing as it is. */
export const workloadSource = `// What the clients do. They repeat it side by side while faults are injected, so it needs unique names.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test } from 'node:test';

// TODO: Set your service's port.
const origin = 'http://localhost:3000';

test('what is written can be read', async () => {
  // TODO: Replace this example with requests of your service, and delete the next line.
  assert.fail('Complete the lines marked TODO in ${workloadFile}.');
  const name = randomUUID();
  const created = await call('POST', '/notes', { name });
  const found = await call('GET', \`/notes/\${created.body.id}\`);
  assert.equal(found.body.name, name);
});

/** Sends a request, and returns the response's headers and body. Throws unless it has succeeded. */
async function call(method, path, json, headers = {}) {
  const response = await fetch(origin + path, {
    method,
    headers: { ...(json !== undefined && { 'content-type': 'application/json' }), ...headers },
    body: JSON.stringify(json),
  });
  const text = await response.text();
  assert.ok(response.ok, \`\${method} \${path} => \${response.status} \${text}\`);
  return { headers: response.headers, body: /^\\s*[[{]/.test(text) ? JSON.parse(text) : text };
}
`;
