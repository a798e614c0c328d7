import { mkdirSync, writeFileSync } from 'node:fs';
import { cpus } from 'node:os';
import { dirname } from 'node:path';
import { parseArgs } from 'node:util';
import { version } from '../../core/version.ts';
import { benchCheckers, benchTransactions } from './checkers.ts';
import { type Figure, isMet } from './measure.ts';
import { benchSim } from './sim.ts';
import { benchSizes } from './sizes.ts';

type Benches = Readonly<Record<string, () => Iterable<Figure> | Promise<Iterable<Figure>>>>;

const suites: Benches = {
  sim: benchSim,
  checkers: benchCheckers,
  sizes: benchSizes,
};

/**
 * The benchmarks that can be named on the command line. `elle` is a part of `checkers` that can also
 * be run on their own. tools/bench.ts lists each of them.
 */
const benches: Benches = { ...suites, elle: benchTransactions };

const usage = `usage: npm run bench -- SUITE... [--out FILE]

The suites are ${Object.keys(benches).join(', ')}.

Prints the figures and writes them as JSON (default runs/bench.json).`;

async function main(): Promise<number> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      out: { type: 'string', default: 'runs/bench.json' },
      help: { type: 'boolean' },
    },
  });
  const unknown = positionals.filter((name) => benches[name] === undefined);
  if (values.help === true || unknown.length > 0) {
    process.stderr.write(
      `${unknown.length > 0 ? `there is no suite "${unknown.join(' ')}"\n\n` : ''}${usage}\n`,
    );
    return unknown.length > 0 ? 2 : 0;
  }
  const chosen = positionals.length > 0 ? positionals : Object.keys(suites);
  const figures: (Figure & { readonly suite: string })[] = [];
  for (const suite of chosen) {
    for (const found of (await benches[suite]?.()) ?? []) {
      const figure = { suite, ...found };
      figures.push(figure);
      process.stdout.write(`${line(figure)}\n`);
    }
  }
  const machine = { node: process.version, cpu: cpus()[0]?.model ?? 'unknown', cores: cpus().length };
  mkdirSync(dirname(values.out), { recursive: true });
  writeFileSync(values.out, `${JSON.stringify({ detcd: version, machine, figures }, null, 2)}\n`);
  process.stdout.write(`written to ${values.out}\n`);
  const missed = figures.filter((figure) => !isMet(figure));
  if (missed.length > 0)
    process.stdout.write(`targets missed: ${missed.map(({ name }) => name).join('; ')}\n`);
  return 0;
}

function line(figure: Figure & { readonly suite: string }): string {
  const { suite, name, unit, value, target, lower = false } = figure;
  const digits = value >= 100 ? 0 : value >= 1 ? 1 : 3;
  const text = value.toFixed(digits).replace(/\B(?=(\d{3})+(?!\d))/g, ',');
  const status = `${lower ? 'at most' : 'at least'} ${target}: ${isMet(figure) ? 'met' : 'MISSED'}`;
  const mark = target === undefined ? '' : `  (${status})`;
  return `${suite.padEnd(9)} ${name.padEnd(72)} ${text.padStart(14)} ${unit}${mark}`;
}

process.exitCode = await main();
