// The process whose work is counted: `node simulate.ts PROGRAM NAME [MODE]`. PROGRAM is the directory of
// detcd's bundle. NAME is a fixed run, or a catalogue scenario, of which it runs one seed for 30 s.
// The modes are:
//
//     prepare   only fill the caches of compilers and database setups
//     time      print the CPU seconds of the run once V8 has optimized it
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Scenario } from 'detcd';
import { fixedRuns, type Detcd } from './runs.ts';

process.env['DETCD_REPEAT'] = '0';
const [program = '', name = '', mode] = process.argv.slice(2);
const detcd: Detcd = await import(pathToFileURL(join(program, 'library.js')).href);
const { scenario, seeds, durationMs } = fixedRuns[name] ?? {
  scenario: () => name,
  seeds: [1],
  durationMs: 30_000,
};

/** Returns the CPU seconds that the runs took. Of a whole test, it runs only the first seed. */
function simulate(options = { durationMs }) {
  const before = process.cpuUsage();
  for (const seed of Array.isArray(seeds) ? seeds : [1]) detcd.run(scenario(detcd), { seed, ...options });
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1e6;
}

if (mode === 'time') process.stdout.write(`${Math.min(...Array.from({ length: 12 }, () => simulate()))}\n`);
else if (mode === 'prepare') simulate({ durationMs: 1000 });
else if (Array.isArray(seeds)) simulate();
else {
  const tested = scenario(detcd) as Scenario;
  detcd.simTest(name, { ...tested, name, seeds, durationMs, jobs: 1, timeoutMs: Infinity });
}
