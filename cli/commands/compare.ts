/**
 * `detcd compare`: runs a swarm of the same seeds for each variant, and reports them together. Each variant
 * has a results file in one directory. The statistics are in sim/trace/summary/comparison.ts.
 */
import { existsSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { dirname, join } from 'node:path';
import { printError } from '../../core/host/printing.ts';
import { studies } from '../../scenarios/catalogue.ts';
import { hintFor } from '../../sim/base/near_name.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { namesFile } from '../../sim/load/loader.ts';
import { UnknownParameter, withParameter } from '../../sim/load/parameters.ts';
import { namesTestFile } from '../../sim/load/test_file.ts';
import { seedsNeeded } from '../../sim/trace/summary/comparison.ts';
import type { CliCommand } from '../shared/command.ts';
import { integer, knownFailuresOption, type RunFlags, runOptions, sharedOption } from '../shared/flags.ts';
import { loader, withAllTests } from '../shared/run_selection.ts';
import { resultsPath, runSwarm, type SwarmFlags, swarmOptions } from './swarm.ts';

interface Variation {
  readonly name: string;
  readonly values: readonly string[];
}

interface Variant {
  readonly label: string;
  readonly address: string;
  readonly flags?: RunFlags;
}

/** Defines `detcd compare`. */
export function defineCompare(command: CliCommand): void {
  command
    .explain(
      `Runs scenarios on the same seeds, and compares their metrics with those of the first. It says which differences are within the noise. SCENARIOS are your own files, names from \`detcd list\`, or a built-in study: ${[...studies.keys()].join(', ')}.`,
    )
    .argument('[SCENARIOS...]')
    .option(
      '--vary <NAME=A,B>',
      'run each scenario with each value of a parameter of its file, or of a flag such as members or etcd',
      parseVariation,
    )
    .addOptions([
      sharedOption('seeds', 'for each variant').argParser(integer(1, 100_000)).default(20),
      sharedOption('from', 'the first seed').default(1),
      sharedOption('jobs').default(availableParallelism(), 'all cores'),
      sharedOption('out', 'a folder; default: the next of runs/compare, runs/compare-2, ...'),
      sharedOption('run-limit', 'default: 10m'),
      ...runOptions('seed'),
      knownFailuresOption(),
    ])
    .verbose('every metric with its range, and every note')
    .json()
    .exitCodes(
      '0 PASSED (with or without a difference), 1 FAILED (a run failed), 2 usage error, 3 INCONCLUSIVE',
    )
    .runs(compare);
}

function compare(names: string[], flags: SwarmFlags & { readonly vary?: Variation }): Promise<number> {
  const variants = withSameStreams(variantsOf(names, flags.vary));
  // An empty `out` claims no directory before every variant has been validated.
  const swarms = variants.map(({ label, address, flags: own }, index) => {
    // A variant may be a control, which need not reach the goals.
    const swarm = swarmOptions([address], { ...flags, ...own, canary: false, goalRuns: 0, out: '' });
    return { ...swarm, labels: { ...swarm.labels, variant: { label, index, count: variants.length } } };
  });
  const first = resultsPath('results.jsonl', flags, 'runs', 'compare');
  if (flags.out !== undefined && existsSync(first))
    throw new UsageError(`--out: ${flags.out} already has results. Choose another folder.`);
  warnOfTooFewSeeds(variants, flags.seeds as number);
  const fileOf = (index: number): string =>
    index === 0 ? first : join(dirname(first), `results-${index + 1}.jsonl`);
  return runSwarm(
    swarms.map((swarm, index) => ({ ...swarm, file: fileOf(index) })),
    flags,
  );
}

/** The figures of a `Measurement`, which a scenario without `metrics` reports. */
const defaultMetricCount = 6;
/** Only a run shows how many `metrics` a scenario has. Ten seeds of two variants cover this many. */
const ownMetricsMax = 25;

function warnOfTooFewSeeds(variants: readonly Variant[], seeds: number): void {
  const hasOwn = variants.some(({ address }) => loader.load(address).metrics !== undefined);
  const metrics = hasOwn ? ownMetricsMax : defaultMetricCount;
  const needed = seedsNeeded(metrics, variants.length);
  if (seeds >= needed) return;
  let covered = 0;
  while (seedsNeeded(covered + 1, variants.length) <= seeds) covered++;
  printError(
    `Use --seeds ${needed} to tell a difference among ${hasOwn ? 'up to ' : ''}${metrics} metrics. --seeds ${seeds} is ${covered === 0 ? 'too few for any' : `enough for only ${covered}`}.\n`,
  );
}

function parseVariation(given: string, earlier?: Variation): Variation {
  if (earlier !== undefined)
    throw new UsageError("give it once. Fix other parameters as in './a.mjs?size=3'.");
  const [, name, list = ''] = /^([\w-]+)=(.+)$/.exec(given) ?? [];
  const values = list.split(',').map((value) => value.trim());
  if (name !== undefined && !values.includes('')) return { name, values };
  throw new UsageError(`expected a name and its values, such as timeoutMs=1000,5000, got "${given}".`);
}

/** Returns at least two variants, whose labels differ. Throws UsageError. */
function variantsOf(names: readonly string[], vary: Variation | undefined): Variant[] {
  const addresses = withAllTests(
    names.flatMap((name) => studies.get(name)?.map((each) => each.name) ?? name),
  );
  const variants = addresses.flatMap((address): Variant[] => {
    const label = address.replace(/^(?:\.{1,2}\/)+/, '');
    if (vary === undefined) return [{ label, address }];
    const prefix = addresses.length > 1 ? `${label} ` : '';
    return vary.values.map((value) => ({
      label: `${prefix}${vary.name}=${value}`,
      ...varied(address, vary.name, value),
    }));
  });
  if (variants.length < 2) {
    const known = [...studies.keys()];
    throw new UsageError(
      `detcd compare needs two scenarios, one with --vary NAME=A,B, or a study. ${hintFor(names[0] ?? '', known, `The studies are ${known.join(', ')}.`)}`,
    );
  }
  return variants.map((variant, index) => {
    const isRepeated = variants.findIndex(({ label }) => label === variant.label) < index;
    return isRepeated ? { ...variant, label: `${variant.label} (${index + 1})` } : variant;
  });
}

const takesParameters = (address: string): boolean => namesFile(address) && !namesTestFile(address);

/** Sets a file's parameter, or else the flag of that name. */
function varied(address: string, name: string, value: string): Omit<Variant, 'label'> {
  const options = runOptions('seed', 'env');
  const option = options.find((each) => each.name() === name);
  if (takesParameters(address)) {
    const withValue = withParameter(address, name, value);
    try {
      loader.load(withValue);
      return { address: withValue };
    } catch (error) {
      if (option === undefined || !(error instanceof UnknownParameter)) throw error;
    }
  }
  if (option === undefined)
    throw new UsageError(
      `--vary: ${address} has no parameter "${name}". Vary one of ${options.map((each) => each.name()).join(', ')}.`,
    );
  try {
    return { address, flags: { [name]: option.parseArg?.(value, undefined) ?? value } };
  } catch (error) {
    throw new UsageError(`--vary ${name}: ${(error as Error).message}`);
  }
}

/** A scenario's name seeds its runs. So a file gets the baseline's `seedPrefix`, unless it sets one. */
function withSameStreams(variants: readonly Variant[]): Variant[] {
  const baseline = loader.load((variants[0] as Variant).address);
  const wanted = baseline.seedPrefix ?? baseline.name;
  return variants.map((variant) => {
    if (!takesParameters(variant.address)) return variant;
    const { name, seedPrefix = name, origin } = loader.load(variant.address);
    if (seedPrefix === wanted || origin.hasOwnSeedPrefix === true) return variant;
    return { ...variant, address: withParameter(variant.address, 'seedPrefix', wanted) };
  });
}
