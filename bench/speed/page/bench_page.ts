import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { runnerImport } from 'vite';
import { root } from '../../../test/tidy/sources.ts';

const usage = `usage: npm run bench -- page [EVENTS | stage | experiments]

Measures the viewer with a trace of EVENTS events (default 1000000). \`stage\` measures only the playback.
\`experiments\` measures the CPU time in which each lesson's experiment responds to its controls.`;

/**
 * `npm run bench -- page [EVENTS | stage | experiments]` compares the viewer's performance with its targets.
 * Vite loads the benchmark, because it imports viewer sources that need a bundler.
 */
async function main(): Promise<void> {
  const [, , argument = 'stage'] = process.argv;
  if (!/^(?:stage|experiments|[1-9]\d*)$/.test(argument)) {
    process.stdout.write(`${usage}\n`);
    process.exit(argument === '--help' ? 0 : 2);
  }
  // The compiled file is in dist, one level below the repository root.
  const checkout = existsSync(join(root, 'package.json')) ? root : join(root, '..');
  const file = argument === 'experiments' ? 'experiment_bench.ts' : 'page_bench.ts';
  await runnerImport(join(checkout, 'bench/speed/page', file), {
    root: checkout,
    configFile: false,
    logLevel: 'error',
  });
}

await main();
