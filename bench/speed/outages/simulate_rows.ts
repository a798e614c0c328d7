/** `simulate_rows VERSION TRIALS NAME...`: prints the experiments' trials on both simulated etcds as JSON. */
import { experiments, streamExperiments } from './experiments.ts';
import { measureSimulated, measureSimulatedStreams } from './simulated.ts';

const [version, trials, ...names] = process.argv.slice(2);
const rows = [...experiments, ...streamExperiments].filter(({ name }) => names.includes(name));
const results = rows.map((row) => {
  const measure = (release?: string) =>
    'clients' in row
      ? measureSimulatedStreams(row, Number(trials), release)
      : measureSimulated(row, Number(trials), release);
  return [row.name, { upstream: measure(version), detcd: measure() }];
});
process.stdout.write(JSON.stringify(results));
