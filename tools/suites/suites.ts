// The suites of `npm run test:full`, the runners that start them, and the inputs that each suite declares. inputs.ts
// turns those into cache keys. Every path here is a prefix.

/**
 * The parts of the product that only some suites use. A file belongs to the subject with the longest matching
 * prefix. A file without a subject is an input of every suite, so a new directory is safe by default.
 */
export const subjects: Record<string, string[]> = {
  etcd: ['core/', 'sim/services/etcd/', 'scenarios/'],
  node: ['sim/runtimes/node/'],
  go: ['sim/runtimes/go/', 'sim/services/etcd/upstream/', 'scenarios/upstream/'],
  engines: ['tools/engines/', 'sim/runtimes/posix/', 'sim/services/postgres/', 'sim/services/redis/'],
  cli: ['cli/'],
  viewer: ['viz/'],
  fleet: ['fleet/'],
  lab: ['scenarios/lab/', 'cli/lab/'],
  pictures: ['docs/'],
  project: ['.ci/', '.github/', '.oxlintrc', '.prettier', 'LICENSE', 'bench/records/results/'],
  // These files are exceptions from the subjects above, or build and start every suite.
  shared: [
    ...below('core', 'base/ host/ bugs limits ports version raft/message_names'),
    ...below('cli', 'node_version require_node'),
    'sim/services/etcd/faults/index',
    ...below('sim/runtimes/node', 'bundler tsconfig'),
    ...below(
      'tools',
      'build library_guard license_texts name_pattern prepare program.vite sbom scenario_index setup suites/run test.',
    ),
    ...below('test/support', 'compile_cache long/ native_sources quiet seed testdata/ tiers timeouts'),
  ],
};

/**
 * Shell commands that print the version of a tool or of outside data. The output is part of the key of each suite
 * that has the file among its inputs, so a suite that skipped tests runs again once their tool is installed.
 */
export const probes = {
  'sim/runtimes/go/build.ts': 'go env GOVERSION GOFLAGS GOEXPERIMENT',
  'sim/runtimes/posix/engine.ts':
    'cd "${DETCD_CACHE_DIR:-${XDG_CACHE_HOME:-$HOME/.cache}/detcd}/engines" && readlink postgres valkey',
  'test/sim/services/postgres/suites.engine.test.ts': '"${PG_CONFIG:-pg_config}" --version',
  'test/sim/runtimes/posix/programs.engine.test.ts':
    'gcc --version; em-config CACHE; cd "${DETCD_CACHE_DIR:-${XDG_CACHE_HOME:-$HOME/.cache}/detcd}" && ls engines/stages/emscripten-*/.complete',
  'test/support/etcd_process.ts': 'etcd --version; etcdctl version',
  'test/support/jest.ts': 'cksum test/support/jest/node_modules/jest/package.json',
  'test/e2e/browser/chromium.ts': '"${CHROMIUM_PATH:-/usr/bin/chromium}" --version',
  'test/fleet/postgres.ts': 'ls /usr/lib/postgresql/*/bin/initdb',
  'test/support/conformance_data.ts':
    'cd "${DETCD_CONFORMANCE:-conformance}" && find . -type f -exec cksum {} + | sort',
  'test/external/node_suite/main.ts': 'cat "$DETCD_NODE_SOURCE"/test/parallel/*.js | cksum',
};

export interface Suite {
  /** An estimate of the cost, for a clone in which the suite has not passed yet. */
  cpuMinutes: number;
  /** A shell command (default: `npm run test:long --`). It receives the test files. */
  command?: string;
  /** A test file belongs to the first suite that matches it. */
  tests?: (string | RegExp)[];
  /** Subjects and paths, besides `shared` and the subjects that the tests import. */
  inputs: string[];
  /** The parts of Markdown files that the suite reads, by path. */
  pages?: Record<string, RegExp>;
  /** Set if it skips tests, or fails, without the database engines. */
  needsEngines?: true;
}

function below(directory: string, names: string): string[] {
  return names.split(' ').map((name) => `${directory}/${name}`);
}

/** A program that `npm run suite -- NAME` starts. */
interface Runner {
  /** Its line in the usage text. */
  purpose: string;
  /** Node's arguments, which the user's follow. */
  args: string[];
  /** The targets of build_targets.ts to build first, unless the program builds its own. */
  targets?: string[];
}

const vitestIn = (directory: string): string[] => ['tools/test.ts', `--config=${directory}/vitest.config.ts`];
const withViewer = ['program', 'viewer'];

export const runners: Record<string, Runner> = {
  browser: { purpose: 'the viewer in Chromium', args: vitestIn('test/e2e/browser') },
  oracle: {
    purpose: 'comparisons with a real etcd and a real kernel',
    args: vitestIn('test/external/oracle'),
  },
  engines: { purpose: 'the tests that need a database engine', args: vitestIn('test/e2e/engines') },
  package: {
    purpose: 'the packed package, and the commands in the docs',
    args: vitestIn('test/e2e/package'),
  },
  examples: { purpose: 'the tests of the examples', args: ['tools/test_examples.ts'] },
  translations: {
    purpose: 'missing and unused translations',
    args: [...vitestIn('test/e2e/release'), 'test/e2e/release/translations.test.ts'],
  },
  release: { purpose: 'a rehearsal of a release, on a local registry', args: ['tools/release/main.ts'] },
  conformance: {
    purpose: "the transcripts of etcd's Raft library",
    args: ['test/core/raft/conformance_cli.ts'],
    targets: [],
  },
  'node-suite': {
    purpose: "Node's own tests, simulated",
    args: ['test/external/node_suite/main.ts'],
    targets: withViewer,
  },
  compatibility: {
    purpose: 'widely used npm packages, simulated',
    args: ['test/external/compatibility/main.ts'],
    targets: ['program'],
  },
  'compatibility-go': {
    purpose: 'widely used Go modules, simulated',
    args: ['test/external/go_compatibility/main.ts'],
    targets: ['program'],
  },
  fuzz: {
    purpose: 'generated inputs for the servers and the file readers',
    args: ['test/soak/fuzz/main.ts'],
    targets: withViewer,
  },
  soak: {
    purpose: 'a search on new seeds, for a given time',
    args: ['test/soak/main.ts'],
    targets: withViewer,
  },
};

const everything = /[^]+/g;
const listItems = /^- .*/gm;
const codeBlocks = /^```\w+\n[^]*?^```$/gm;
/** The blocks and the inline commands that test/e2e/package/documents.ts runs. */
const runnable = /^```(?!text|typescript|diff)\w+\n[^]*?^```$|`npx\sdetcd\s[^`]+`/gm;
const firstTutorial = 'docs/tutorials/test-your-service.md';
const protocolTutorial = 'docs/tutorials/write-a-protocol.md';

/** The subjects that a scenario of Node programs and etcd uses, when a command runs it. */
const usual = ['etcd', 'node', 'cli'];
const packageTests = 'npm run suite -- package';
const exampleInputs = [
  'node',
  'cli',
  'tools/test_examples',
  ...below('examples', 'package shrinking vitest'),
];

export const suites: Record<string, Suite> = {
  // These three read all files, including the prose.
  lint: { cpuMinutes: 3, command: 'npm run lint', inputs: [''], pages: { '': everything } },
  docs: {
    cpuMinutes: 3,
    tests: [
      ...below('test', 'tidy/ cli/docs viz/docs_search bench/records sim/faults/records'),
      ...below('test', 'sim/faults/recipes'),
      'test/sim/services/etcd/upstream/known_issues',
      // It reads the types of the whole product.
      'test/e2e/formats/schemas',
    ],
    inputs: [''],
    pages: { '': everything },
  },
  site: {
    cpuMinutes: 2,
    command: `npm run suite -- browser test/e2e/browser/docs.test.ts && ${packageTests}`,
    tests: ['test/e2e/package/site', 'test/e2e/package/reference', 'test/e2e/browser/docs.'],
    inputs: [...Object.keys(subjects), 'examples/', 'tools/site/', 'tools/reference/'],
    pages: { '': everything },
  },

  // Suites that need another program.
  engines: {
    cpuMinutes: 27,
    command: 'npm run engines && npm run suite -- engines',
    tests: [/\.engine\./],
    inputs: ['engines', 'node', 'cli'],
    pages: { 'docs/reference/postgres.md': /^\| `[^|]*/gm },
    needsEngines: true,
  },
  'oracle-programs': {
    cpuMinutes: 1,
    command: 'DETCD_THOROUGH=1 npm run suite -- oracle',
    tests: [/^test\/(?:sim\/runtimes|external\/(?:kernel|oracle\/real_bugs)).*\.oracle\./],
    inputs: [...usual, 'go', 'bench/bugs/programs/'],
  },
  oracle: {
    cpuMinutes: 11,
    command: 'DETCD_THOROUGH=1 npm run suite -- oracle',
    tests: [/\.oracle\./],
    inputs: ['etcd', 'cli'],
  },
  browser: {
    cpuMinutes: 14,
    command: 'npm run suite -- browser',
    tests: ['test/e2e/browser/'],
    inputs: [...usual, 'viewer', 'lab', 'fleet', 'examples/'],
    // The tour's test compares the page's quotations with the viewer.
    pages: { 'docs/tutorials/': codeBlocks, 'docs/how-to/read-a-report.md': /(_|\*\*|`+)[^]+?\1/g },
  },
  upstream: {
    cpuMinutes: 17,
    tests: below('test', 'sim/services/etcd/upstream/ cli/newer_directories'),
    inputs: [...usual, 'go'],
  },
  go: {
    cpuMinutes: 13,
    tests: below('test/sim', 'runtimes/go/ faults/every_runtime services/etcd/fault_replay'),
    inputs: [...usual, 'go'],
  },
  idioms: {
    cpuMinutes: 2,
    tests: below('test', 'e2e/idioms/ sim/trace/availability'),
    inputs: ['node', 'go', 'test/e2e/idioms/'],
  },

  // Suites that use the packed package.
  fleet: {
    cpuMinutes: 8,
    // The package's test runs test/fleet against the installed copy.
    command: packageTests,
    tests: ['test/e2e/package/fleet', 'test/fleet/'],
    inputs: [...usual, 'fleet', 'viewer', 'bench/mutants/'],
  },
  tutorials: {
    cpuMinutes: 11,
    command: packageTests,
    tests: ['test/e2e/package/tutorials'],
    inputs: [...usual, 'fleet'],
    pages: { 'docs/tutorials/': runnable },
  },
  guides: {
    cpuMinutes: 25,
    command: packageTests,
    tests: ['test/e2e/package/guides'],
    inputs: [...usual, 'go', 'fleet', 'lab', 'examples/'],
    pages: {
      'docs/how-to/': runnable,
      'docs/reference/': runnable,
      'docs/concepts/': runnable,
      'docs/contributing/': runnable,
      'docs/ARCHITECTURE.md': runnable,
      'docs/README.md': runnable,
    },
  },
  readme: {
    cpuMinutes: 5,
    command: packageTests,
    tests: ['test/e2e/package/readme'],
    inputs: [
      ...usual,
      'examples/',
      ...below('test', 'sim/services/etcd/corpus core/serve/proto sim/faults/records'),
    ],
    pages: { 'README.md': runnable, 'CONTRIBUTING.md': runnable },
  },
  package: {
    cpuMinutes: 8,
    command: packageTests,
    tests: ['test/e2e/package/'],
    inputs: [...usual, 'go', 'engines', 'viewer', 'fleet', 'lab', 'examples/'],
    pages: { 'docs/how-to/embed-a-run.md': codeBlocks },
  },
  translations: {
    cpuMinutes: 1,
    command: 'npm run suite -- translations',
    tests: ['test/e2e/release/translations'],
    inputs: [...usual, 'go', 'engines', 'viewer', 'lab'],
  },
  release: {
    cpuMinutes: 14,
    command: 'npm run suite -- release',
    tests: ['test/e2e/release/'],
    inputs: [...usual, 'engines', 'fleet', 'tools/release/'],
    pages: {
      'docs/tutorials/': runnable,
      'docs/README.md': /tutorials\/\S+\.md/g,
      'docs/how-to/install.md': /`nodeLinker: .*?`/g,
    },
    needsEngines: true,
  },

  // All tiers of the other tests, by subject.
  viewer: {
    cpuMinutes: 7,
    tests: [
      ...below('test', 'viz/ cli/view cli/convert cli/report'),
      ...below('test/sim', 'report/statements search/shrink/schedule_validation trace/stored_runs'),
    ],
    inputs: [...usual, 'viewer', 'lab', 'pictures'],
  },
  start: {
    cpuMinutes: 7,
    tests: below('test', 'tools/start sim/report/readme_example'),
    inputs: [...usual, 'viewer', 'fleet', 'lab', 'tools/start', 'tools/example'],
    pages: { 'README.md': codeBlocks, [firstTutorial]: codeBlocks },
  },
  'program-bugs': {
    cpuMinutes: 8,
    tests: ['test/bench/bugs/programs'],
    inputs: [...usual, 'engines', 'bench/bugs/'],
    needsEngines: true,
  },
  'deep-bugs': {
    cpuMinutes: 3,
    tests: ['test/bench/bugs/deep'],
    inputs: [...usual, 'go', 'engines', 'bench/bugs/'],
    needsEngines: true,
  },
  tools: {
    cpuMinutes: 5,
    tests: below('test', 'tools/ bench/ soak/'),
    inputs: [...usual, 'lab', 'tools/', 'bench/'],
  },
  'etcd-bugs': { cpuMinutes: 3, tests: ['test/scenarios/bugs/'], inputs: ['etcd'] },
  core: {
    cpuMinutes: 3,
    tests: below('test/core', 'api/ base/ raft/ server/ store/ client/'),
    inputs: ['etcd'],
  },
  storage: { cpuMinutes: 5, tests: ['test/core/storage/'], inputs: ['etcd'] },
  serve: {
    cpuMinutes: 4,
    tests: below('test', 'core/serve/ external/differential/'),
    inputs: ['etcd', 'cli'],
  },
  checkers: {
    cpuMinutes: 19,
    tests: below('test/sim', 'checkers/ services/etcd/checkers/'),
    inputs: ['etcd', 'cli', 'examples/'],
    pages: { 'docs/how-to/check-a-history.md': codeBlocks },
  },
  etcd: {
    cpuMinutes: 27,
    tests: below('test', 'sim/services/etcd/ scenarios/models/'),
    inputs: ['etcd', 'tools/corpus_digests'],
  },
  lab: { cpuMinutes: 21, tests: ['test/scenarios/lab/'], inputs: ['lab', 'cli'] },
  node: {
    cpuMinutes: 18,
    tests: below('test', 'sim/runtimes/node/ external/node_suite/ external/kernel/'),
    inputs: usual,
    pages: { [firstTutorial]: codeBlocks },
  },
  cli: { cpuMinutes: 13, tests: ['test/cli/'], inputs: [...usual, 'go', 'engines', 'lab', 'fleet'] },
  search: {
    cpuMinutes: 11,
    tests: below('test/sim', 'search/ pool/ watchdog/'),
    inputs: [...usual, 'test/sim/faults/testdata/'],
  },
  simulator: {
    cpuMinutes: 18,
    tests: ['test/'],
    inputs: [...usual, 'go', 'engines', 'test/sim/services/testdata/'],
    pages: { [firstTutorial]: codeBlocks, [protocolTutorial]: codeBlocks },
  },

  'examples-go': {
    cpuMinutes: 14,
    command: 'npm run suite -- examples',
    tests: below('examples', 'confd-go/ memberlist/ nats/ raft-store/'),
    inputs: [...exampleInputs, 'etcd', 'go'],
  },
  'examples-engines': {
    cpuMinutes: 13,
    command: 'npm run suite -- examples',
    tests: below(
      'examples',
      'cache/ lost-update/ outbox/ own-tests/ queue/ redis-lock/ stale-replica/ write-skew/',
    ),
    inputs: [...exampleInputs, 'engines'],
    needsEngines: true,
  },
  examples: {
    cpuMinutes: 10,
    command: 'npm run suite -- examples',
    tests: ['examples/'],
    inputs: [...exampleInputs, 'etcd', 'test/support/etcd_process'],
  },

  // Other projects' code.
  'node-suite': {
    cpuMinutes: 35,
    command: 'npm run suite -- node-suite && npm run suite -- node-suite --separate',
    inputs: ['node', 'test/external/node_suite/'],
  },
  compatibility: {
    cpuMinutes: 13,
    command: 'npm run suite -- compatibility',
    inputs: [...usual, 'engines', 'test/external/compatibility/'],
    pages: { 'docs/reference/compatibility.md': listItems },
    needsEngines: true,
  },
  'compatibility-go': {
    cpuMinutes: 7,
    command: 'npm run suite -- compatibility-go',
    inputs: [...usual, 'go', 'engines', 'test/external/go_compatibility/'],
    pages: { 'docs/reference/go-compatibility.md': listItems },
    needsEngines: true,
  },
  'fuzz-corpus': {
    cpuMinutes: 1,
    command: 'npm run suite -- fuzz test/soak/fuzz/corpus/*',
    inputs: ['etcd', 'cli', 'test/soak/fuzz/'],
  },
};
