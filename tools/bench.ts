// `npm run bench -- NAME [OPTIONS]`: builds what one benchmark needs, and runs it.
import { join } from 'node:path';
import { build } from './build_targets.ts';
import { fail, root, run } from './setup.ts';

/** The suites of bench/speed/main.ts, which are bundled in the same way as the CLI. */
const suite = { targets: ['bench'], entry: 'dist/speed/main.js', takesName: true };
const withViewer = ['program', 'viewer'];

interface Benchmark {
  /** Its line in the usage text. */
  purpose: string;
  /** The targets of build_targets.ts to build first. */
  targets: string[];
  /** The script that receives the options. */
  entry: string;
  /** Whether that script also receives the benchmark's name, as its first argument. */
  takesName?: boolean;
}

const benchmarks: Record<string, Benchmark> = {
  sim: { purpose: 'speed and memory of the simulator', ...suite },
  checkers: { purpose: 'speed of the history checkers, including elle', ...suite },
  elle: { purpose: 'speed of the transaction checker', ...suite },
  sizes: { purpose: 'sizes of the package and the viewer', ...suite },
  suites: { purpose: 'all of the above, or the ones that you name', ...suite, takesName: false },
  porcupine: {
    purpose: '`detcd check` against Porcupine on the same files',
    targets: ['program'],
    entry: 'bench/speed/porcupine/main.ts',
  },
  real: {
    purpose: '`detcd etcd serve` against a real etcd',
    targets: withViewer,
    entry: 'bench/speed/real.ts',
  },
  cluster: {
    purpose: 'one simulated scenario against a real five-member etcd under the same load',
    targets: ['program'],
    entry: 'bench/speed/cluster.ts',
  },
  outages: {
    purpose: 'what the same faults cost writes, leases and watches on native and on simulated etcd',
    targets: ['program'],
    entry: 'bench/speed/outages/main.ts',
  },
  'go-tests': {
    purpose: 'the results of public Go suites, natively and simulated, test by test',
    targets: ['program'],
    entry: 'test/external/go_compatibility/suites.ts',
  },
  page: {
    purpose: 'loading and frame times of the viewer in a browser',
    targets: withViewer,
    entry: 'bench/speed/page/bench_page.ts',
  },
  fleet: {
    purpose: "cost of the fleet's queue and database",
    targets: withViewer,
    entry: 'bench/speed/fleet.ts',
  },
  bugs: {
    purpose: 'runs and CPU time until a search finds each bug of a set, optionally against another commit',
    targets: ['program', 'report'],
    entry: 'bench/bugs/main.ts',
  },
  weights: {
    purpose: "the default swarm's weights, from what each scenario finds among random mutants",
    targets: [],
    entry: 'bench/mutants/weights.ts',
  },
  findings: {
    purpose: 'how many seeds of the recorded search for the injected bugs still find their bug',
    targets: [],
    entry: 'bench/bugs/findings.ts',
  },
  work: {
    purpose: 'noise-free counts of the work of fixed runs, against their record',
    targets: ['program', 'report'],
    entry: 'bench/speed/work_count/main.ts',
  },
  verdict: {
    purpose: 'CPU time to a pass and to an explained failure, optionally against another commit',
    targets: ['program', 'report'],
    entry: 'bench/speed/verdict/main.ts',
  },
};

const usage = `usage: npm run bench -- NAME [OPTIONS]

${Object.entries(benchmarks)
  .map(([name, { purpose }]) => `  ${name.padEnd(13)}${purpose}`)
  .join('\n')}

\`npm run bench -- NAME --help\` lists the options of a benchmark.`;

const [name, ...options] = process.argv.slice(2);
if (name === '--help') {
  process.stdout.write(`${usage}\n`);
  process.exit(0);
}
if (name === undefined) fail(usage);
const benchmark = Object.hasOwn(benchmarks, name) ? benchmarks[name] : undefined;
if (benchmark === undefined) fail(`there is no benchmark "${name}".\n\n${usage}`);
await build(...benchmark.targets);
const args = benchmark.takesName ? [name, ...options] : options;
run(process.execPath, [join(root, benchmark.entry), ...args], { cwd: process.cwd() });
