/**
 * Generates mutants and builds the programs that contain them.
 *
 * Stryker lists the possible mutations, such as an always-true condition, `<` for `<=`, or an empty block. A
 * sample is compiled into one program, each behind a runtime switch (switch.ts). Directed mutants are
 * text replacements, each built into its own program.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { compareStrings } from '../../core/base/bytes.ts';
import { packageRoot } from '../../core/host/package_root.ts';
import { RandomStream } from '../../sim/world/random.ts';
import { pathIn } from '../speed/verdict/checkouts.ts';

export const root = fileURLToPath(packageRoot);

export const mutatedDirectories = [
  'raft',
  'storage/wal',
  'storage/snap',
  'storage/backend',
  'store/mvcc',
  'store/watch',
  'store/lease',
  'store/auth',
  'server',
  'client',
].map((directory) => `core/${directory}`);

export interface Mutant {
  readonly name: string;
  /** The path of the mutated file, relative to the repository root. */
  readonly file: string;
  readonly original: string;
  readonly mutated: string;
  /** Name prefix of the scenarios to run. Default: the etcd catalogue. */
  readonly scenarioPrefix?: string;
}

export interface SampledMutant extends Mutant {
  /** The offset of `original` in its file. */
  readonly offset: number;
}

export const sourceOf = (file: string): string => readFileSync(join(root, file), 'utf8');

export function directedMutants(checkout = root): readonly Mutant[] {
  return JSON.parse(readFileSync(pathIn(checkout, 'bench/mutants/directed.json'), 'utf8')) as Mutant[];
}

/** The mutators to use. The others change only strings or produce code that would not type-check. */
const mutators = /^(ConditionalExpression|BlockStatement|BooleanLiteral|MethodExpression|\w+Operator)$/;
/**
 * Lines to skip: assertions, logging and injected-bug switches do not affect a correct program's behavior.
 */
const noBehaviour = /\b(assert|fail|isLogged|logLine)\(|bugs\.has\(/;

async function mutantsIn(file: string): Promise<SampledMutant[]> {
  const { Instrumenter } = await import('@stryker-mutator/instrumenter');
  const silent = { debug: () => undefined, info: () => undefined, isDebugEnabled: () => false };
  const content = sourceOf(file);
  const options = { plugins: null, excludedMutations: [], ignorers: [], legacyDecorators: false };
  const { mutants } = await new Instrumenter(silent as never).instrument(
    [{ name: file, content, mutate: true }],
    options,
  );
  const lines = content.split('\n');
  const starts = [0, ...Array.from(content.matchAll(/\n/g), ({ index }) => index + 1)];
  return mutants.flatMap(({ location: { start, end }, mutatorName, replacement: mutated }) => {
    const offset = (starts[start.line] as number) + start.column;
    const original = content.slice(offset, (starts[end.line] as number) + end.column);
    if (
      !mutators.test(mutatorName) ||
      noBehaviour.test(lines[start.line] ?? '') ||
      /^(case|default|for)\b/.test(original)
    )
      return [];
    return [{ name: `${file}:${start.line + 1}:${start.column + 1}`, file, offset, original, mutated }];
  });
}

/** Samples `count` non-overlapping mutants from these folders. */
export async function draw(
  folders: readonly string[],
  count: number,
  seed: string,
): Promise<SampledMutant[]> {
  const files = folders.flatMap((folder) =>
    readdirSync(join(root, folder))
      .filter((name) => name.endsWith('.ts'))
      .sort(compareStrings)
      .map((name) => `${folder}/${name}`),
  );
  const all = (await Promise.all(files.map(mutantsIn))).flat();
  const drawn: SampledMutant[] = [];
  for (const next of new RandomStream(`mutants/${seed}`).shuffle(all)) {
    const overlaps = ({ file, offset, original }: SampledMutant): boolean =>
      file === next.file &&
      offset < next.offset + next.original.length &&
      next.offset < offset + original.length;
    if (drawn.length < count && !drawn.some(overlaps)) drawn.push(next);
  }
  return drawn;
}

/**
 * Returns a file's source with its mutants behind runtime switches. A mutant's id is its index in `drawn`.
 */
export function withSwitches(file: string, source: string, drawn: readonly SampledMutant[]): string {
  const own = [...drawn.entries()]
    .filter(([, each]) => each.file === file)
    .sort(([, a], [, b]) => b.offset - a.offset);
  return own.reduce(
    (text, [id, each]) =>
      text.slice(0, each.offset) + switched(id, each) + text.slice(each.offset + each.original.length),
    source,
  );
}

function switched(id: number, { original, mutated }: Mutant): string {
  if (original.startsWith('{')) return `{ if (!mutation.isOn(${id})) ${original} }`;
  const mayHaveEffects = /[\w.)\]>]\(|\+\+|--|[^=!<>]=[^=>]|[<>]{2}=|\byield\b/.test(original);
  if (!mayHaveEffects) return `mutation.choose(${id}, (${original}), () => (${mutated}))`;
  const watched = /^(true|false)$/.test(mutated)
    ? `mutation.compare(${id}, (${original}), ${mutated})`
    : original;
  return `(mutation.isOn(${id}) ? (${mutated}) : (${watched}))`;
}

/**
 * Bundles `entry`, a file of this directory, with the sources of `checkout`. It passes each source file
 * through `change`, and returns the bundle's path.
 */
export async function buildProgram(
  outDir: string,
  change: (file: string, source: string) => string,
  { checkout = root, entry = 'library.ts', name = 'library.mjs' } = {},
): Promise<string> {
  const { build, normalizePath } = await import('vite');
  const ssr = join(root, 'bench/mutants', entry);
  const resolveId = (path: string, importer = ''): string | null =>
    join(importer) === ssr && path.startsWith('../')
      ? normalizePath(join(checkout, 'bench/mutants', path))
      : null;
  const transform = (source: string, id: string): string =>
    change(normalizePath(relative(checkout, id)), source);
  const rolldownOptions = { treeshake: false, output: { entryFileNames: name, minify: false } };
  await build({
    root,
    configFile: false,
    logLevel: 'error',
    plugins: [{ name: 'mutants', enforce: 'pre', resolveId, transform }],
    ssr: { noExternal: true },
    build: { ssr, outDir, minify: false, rolldownOptions },
  });
  return join(outDir, name);
}
