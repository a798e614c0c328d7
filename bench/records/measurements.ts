// The measurements that the docs publish. A page shows one between the lines `<!-- record: NAME -->` and
// `<!-- end of record -->`. `npm run record -- NAME` measures it again.
import { hitTotals, mutantTotals, runsByOrigin, scoreboard, type ReportView } from './bug_report.ts';
import { huntedPath, huntedSource } from './hunted.ts';

export interface Measurement {
  /** A shell command, which runs in the repository's root. */
  command: string;
  /** Each match in the output is a row, with a cell for each group. */
  table?: { columns: string[]; row: RegExp };
  /** The matches in the output are shown as they are, after the table. Each pattern must match. */
  lines?: RegExp[];
  /** Shows the JSON of a command that ends in `--json`. */
  view?: ReportView;
  /** Whether exit code 1 is recorded too, because its view lists the failures. */
  showsFailures?: true;
  /** Whether the record names the version of Go. */
  usesGo?: true;
  /** For a record that is a source file, and has no block in the docs. */
  module?: { path: string; source: typeof huntedSource };
}

/**
 * Returns a table of the lines that have exactly these columns, separated by two or more spaces, and a number
 * in one of them.
 */
function aligned(...columns: string[]) {
  const cells = columns.map(() => String.raw`(\S+(?: \S+)*)`).join(' {2,}');
  return {
    columns,
    row: new RegExp(String.raw`^(?=.*  \d[\d,./]*(?: (?:%|s|of \d+))?(?:  |$))${cells}$`, 'gm'),
  };
}

/** Shows the table of faults on native and on simulated etcd. */
function outages(command: string): Measurement {
  return {
    command,
    table: aligned(
      'Experiment',
      'Failed: native',
      'upstream',
      "detcd's",
      'Time: native',
      'upstream',
      "detcd's",
    ),
    lines: [/^etcd and clientv3 .*/gm],
    usesGo: true,
  };
}

export const measurements: Record<string, Measurement> = {
  'passing-tests': {
    command: 'npm run bench -- verdict pass',
    table: {
      columns: ['Test', 'Seeds', 'CPU seconds', 'Peak MB'],
      row: /^pass\/(\w+) +(\d+) +(\S+) +(\S+)$/gm,
    },
    usesGo: true,
  },
  'failing-tests': {
    command: 'npm run bench -- verdict failure',
    table: {
      columns: ['Test', 'CPU seconds to the first notice', 'To the end'],
      row: /^failure\/(\w+) +(\S+) +(\S+)$/gm,
    },
    usesGo: true,
  },
  'go-tests': {
    command: 'npm run bench -- go-tests',
    table: {
      columns: ['Suite', 'Tests', 'Same result', 'Native CPU seconds', 'Simulated'],
      row: /^suite {2}(.+?) {2}(\d+) {2}(\d+) {2}(\S+) {2}(\S+)$/gm,
    },
    lines: [/^.+ natively, and .+$/gm],
    usesGo: true,
  },
  porcupine: {
    command: 'npm run bench -- porcupine',
    table: {
      columns: ['History', 'Checker', 'Verdict', 'Wall seconds', 'CPU seconds', 'Peak MB'],
      // Every large history, and a loss and a win on small ones.
      row: /^(Jepsen's etcd logs|[\d,]+00,000 .*?|5,000 on 1 key) {2,}(\w+) {2,}(.+?) {2,}(\S+) +(\S+) +(\d+)$/gm,
    },
    usesGo: true,
  },
  scaling: {
    command: 'npm run bench -- verdict scaling',
    table: {
      columns: ['Jobs', 'Seeds/s', 'Seeds per CPU second', 'Virtual seconds per seed', 'Peak MB'],
      row: /^scaling\/(\d+) +(\S+) +(\S+) +(\S+) +(\S+)$/gm,
    },
  },
  cluster: {
    command: 'npm run bench -- cluster',
    table: aligned('Run', 'Wall seconds', 'CPU seconds', 'Operations', 'Pauses', 'Wall ratio', 'CPU ratio'),
  },
  outages: outages('npm run bench -- outages'),
  partitions: outages('npm run bench -- outages --partitions'),

  programs: { command: 'npm run bench -- bugs programs --warm --json', view: runsByOrigin },

  replicated: {
    command: 'npm run bench -- bugs replicated --cpu 3 --rate --warm --json',
    view: hitTotals,
  },
  'known-bugs': {
    command: 'npm run bench -- bugs known --warm --jobs 2 --json',
    module: { path: huntedPath, source: huntedSource },
  },
  scoreboard: {
    command: 'npm run bench -- bugs upstream --cpu 600 --twins 10 --json',
    view: scoreboard,
    // A release with one fix has other bugs.
    showsFailures: true,
    usesGo: true,
  },
  'random-mutants': {
    command: 'npm run bench -- bugs random-mutants --sample-seed 7 --jobs 2 --json',
    view: mutantTotals,
  },
  soak: {
    command: 'npm run suite -- soak --time 30m',
    lines: [/^(?:PASSED|FAILED|INCONCLUSIVE|\S+ +[\d,]+ runs? from seed) .*/gm],
    showsFailures: true,
  },
  failover: {
    command: 'npx detcd compare failover --seeds 12',
    lines: [/^ +(?:runs +)?median .*(?:\n(?! {2}report ).+)+/gm],
  },
  'node-suite': {
    command: 'npm run suite -- node-suite',
    table: { columns: ['Module', 'Passing'], row: /^(\w+) +(\d+ of \d+)/gm },
  },
};
