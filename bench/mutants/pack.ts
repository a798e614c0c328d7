/** Packs a sample of random mutants for `detcd fleet submit --build DIR --seeds RUNS`. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { Command } from 'commander';
import { buildProgram, draw, mutatedDirectories, withSwitches } from './mutants.ts';

const command = new Command('node bench/mutants/pack.ts')
  .argument('<DIR>', 'the directory to write')
  .option('--only <TEXT>', 'mutate only the directories of core with this in their path', '')
  .option('--sample <N>', 'mutants to draw', '300')
  .option('--sample-seed <S>', 'the seed of the sample', '1')
  .parse();
const { only, sample, sampleSeed } = command.opts<Record<'only' | 'sample' | 'sampleSeed', string>>();
const directories = mutatedDirectories.filter((each) => each.includes(only));
if (directories.length === 0)
  command.error(`--only: expected a part of a path, such as raft, got "${only}".`);
if (!/^[1-9]\d*$/.test(sample)) command.error(`--sample: expected a whole number from 1, got "${sample}".`);

const folder = resolve(command.args[0] as string);
const drawn = await draw(directories, Number(sample), sampleSeed);
await buildProgram(join(folder, 'dist/program'), (file, source) => withSwitches(file, source, drawn), {
  entry: 'swarm.ts',
  name: 'pool_thread.js',
});
mkdirSync(join(folder, 'cli'), { recursive: true });
writeFileSync(join(folder, 'cli/detcd.mjs'), "import '../dist/program/pool_thread.js';\n");
const manifest = {
  name: 'detcd-mutants',
  version: '0.0.0',
  type: 'module',
  mutants: drawn.map(({ name }) => name),
};
writeFileSync(join(folder, 'package.json'), JSON.stringify(manifest));
