// The measurements that the docs publish. A page shows one between the lines `<!-- record: NAME -->` and
// `<!-- end of record -->`. `npm run record -- NAME` measures it again.

/**
 * @typedef {object} Measurement
 * @property {string} command A shell command, which runs in the repository's root.
 * @property {{ columns: string[], row: RegExp }} [table] Each match in the output is a row, with a cell for each
 *   group.
 * @property {RegExp[]} [lines] The matches in the output are shown as they are, after the table. Each pattern must
 *   match.
 */

/**
 * Returns a table of the lines that have exactly these columns, separated by two or more spaces, and a number
 * in one of them.
 * @param {string[]} columns
 */
function aligned(...columns) {
  const cells = columns.map(() => String.raw`(\S+(?: \S+)*)`).join(' {2,}');
  return {
    columns,
    row: new RegExp(String.raw`^(?=.*  \d[\d,./]*(?: (?:%|s|of \d+))?(?:  |$))${cells}$`, 'gm'),
  };
}

/** @type {Record<string, Measurement>} */
export const measurements = {
  'first-failure': {
    command: 'npm run bench -- verdict programs known --lanes 2',
    table: {
      columns: ['Set', 'Bugs', 'Budget in CPU seconds', 'Found', 'Median CPU seconds'],
      row: /^([A-Z]+) *$[^]*?^found of (\d+), in (\d+) CPU s each +(\d+)\nmedian.* (\S+)$/gm,
    },
  },
  runtimes: {
    command: 'npm run bench -- verdict runtimes scaling',
    table: aligned(
      'Runtime or jobs',
      'Seeds/s',
      'Seeds per CPU second',
      'Virtual seconds per seed',
      'Peak MB',
    ),
  },
  cluster: {
    command: 'npm run bench -- cluster',
    table: aligned('Run', 'Wall seconds', 'CPU seconds', 'Operations', 'Pauses', 'Wall ratio', 'CPU ratio'),
  },
  simulator: {
    command: 'npm run bench -- sim',
    table: { columns: ['Benchmark', 'Result'], row: /^sim +(.+?) {2,}(\d.*?)(?: {2}\(at .*)?$/gm },
  },
  viewer: {
    command: 'npm run bench -- page',
    table: { columns: ['Measure', 'Best round'], row: /^(?:ok|MISS) +(.+?) +([\d.]+ \S+) {2}target/gm },
  },
  serve: {
    command: 'npm run bench -- real',
    table: {
      columns: ['Workload', 'etcd, requests/s', 'detcd, requests/s', 'Ratio'],
      row: /^(.+)\n {2}etcd +(\d+) .*\n {2}detcd +(\d+) .*\n {2}throughput (\S+)/gm,
    },
  },
  blocking: {
    command: 'node tools/run.mjs test/serve/server/blocking.ts',
    table: { columns: ['Operation', 'Longest delay'], row: /^(.+?) +longest +(\d+ ms)/gm },
  },
  fleet: {
    command: 'npm run bench -- fleet',
    lines: [/^\d+ workers: \S+ ms a batch/gm, /^waiting for .*/gm, /^\d+ bytes .*/gm],
  },
  programs: {
    command: 'npm run bench -- bugs --seeds 50',
    table: { columns: ['Case', 'Seeds to the first failure'], row: /^(\w+\/\S+) +(\S+) /gm },
    lines: [/^found \d.*/gm],
  },
  'random-mutants': {
    command: 'npm run bench -- mutants --sample 150 --seed 7 --runs 150 --tries 10',
    table: aligned('Directory', 'Found', 'Unseen', 'No difference', 'Never reached', 'Score'),
  },
  soak: {
    command: 'npx detcd swarm --seeds 5000 --from 940001',
    lines: [/^ {2}goals .*/gm, /^ {2}canary .*/gm, /^PASSED .*/gm],
  },
  guided: {
    command: 'npx detcd explore --guided everything-at-once --runs 150 --members 3 --clients 2 --duration 6s',
    lines: [/^ *guided .*/gm, /^ *new seeds .*/gm],
  },
  capacity: { command: 'npx detcd compare capacity', lines: [/^ +one group.*(?:\n.+)+/gm] },
  detection: { command: 'npx detcd compare detection', lines: [/^ +machines .*(?:\n.+)+/gm] },
  failover: { command: 'npx detcd compare failover', lines: [/^ +acknowledged .*(?:\n.+)+/gm] },
  memberlist: {
    command: 'cd examples/memberlist && node detection.js',
    lines: [/^first detection .*/gm, /^false positives, .*/gm],
  },
  'node-suite': {
    command: 'npm run node-suite',
    table: { columns: ['Module', 'Passing'], row: /^(\w+) +(\d+ of \d+)/gm },
  },
};
