/**
 * Mistakes, and the programs that have them. Stryker says which can be made: a condition that is always true, `<` for `<=`, an empty block. A
 * sample of them is built into one program, each behind the switch (switch.ts). Those made by hand are replacements of text, each in a program of its own.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { compareStrings } from '../../core/base/bytes.ts';
import { packageRoot } from '../../core/serve/config/package_root.ts';
import { RandomStream } from '../../sim/world/random.ts';

export const root = fileURLToPath(packageRoot);

export const rooms = [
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
].map((room) => `core/${room}`);

export interface Mistake {
  readonly name: string;
  /** From the repository's root. */
  readonly file: string;
  readonly right: string;
  readonly mistaken: string;
  /** The stories whose names begin so look for it; absent: etcd's catalogue. */
  readonly stories?: string;
}

export interface Drawn extends Mistake {
  /** Where `right` begins in its file. */
  readonly offset: number;
}

export const sourceOf = (file: string): string => readFileSync(join(root, file), 'utf8');

export function byHand(): readonly Mistake[] {
  return JSON.parse(sourceOf('test/mutants/by_hand.json')) as Mistake[];
}

/** Others change words, or make what no compiler lets pass. */
const mutators = /^(ConditionalExpression|BlockStatement|BooleanLiteral|MethodExpression|\w+Operator)$/;
/** An assertion that is weakened, a line of the log and a planted bug's switch are no behaviour of a right program. */
const noBehaviour = /\b(assert|fail|isLogged|logLine)\(|bugs\.has\(/;

async function mistakesIn(file: string): Promise<Drawn[]> {
  const { Instrumenter } = await import('@stryker-mutator/instrumenter');
  const silent = { debug: () => undefined, info: () => undefined, isDebugEnabled: () => false };
  const content = sourceOf(file);
  const options = { plugins: null, excludedMutations: [], ignorers: [] };
  const { mutants } = await new Instrumenter(silent as never).instrument(
    [{ name: file, content, mutate: true }],
    options,
  );
  const lines = content.split('\n');
  const starts = [0, ...Array.from(content.matchAll(/\n/g), ({ index }) => index + 1)];
  return mutants.flatMap(({ location: { start, end }, mutatorName, replacement: mistaken }) => {
    const offset = (starts[start.line] as number) + start.column;
    const right = content.slice(offset, (starts[end.line] as number) + end.column);
    if (
      !mutators.test(mutatorName) ||
      noBehaviour.test(lines[start.line] ?? '') ||
      /^(case|default|for)\b/.test(right)
    )
      return [];
    return [{ name: `${file}:${start.line + 1}:${start.column + 1}`, file, offset, right, mistaken }];
  });
}

/** So many of all that can be made in these folders, no two of them in one place. */
export async function draw(folders: readonly string[], count: number, seed: string): Promise<Drawn[]> {
  const files = folders.flatMap((folder) =>
    readdirSync(join(root, folder))
      .filter((name) => name.endsWith('.ts'))
      .sort(compareStrings)
      .map((name) => `${folder}/${name}`),
  );
  const all = (await Promise.all(files.map(mistakesIn))).flat();
  const drawn: Drawn[] = [];
  for (const next of new RandomStream(`mutants/${seed}`).shuffle(all)) {
    const overlaps = ({ file, offset, right }: Drawn): boolean =>
      file === next.file && offset < next.offset + next.right.length && next.offset < offset + right.length;
    if (drawn.length < count && !drawn.some(overlaps)) drawn.push(next);
  }
  return drawn;
}

/** A file's text with its drawn mistakes behind the switch; their ids are their places in the list. */
export function withSwitches(file: string, source: string, drawn: readonly Drawn[]): string {
  const own = [...drawn.entries()]
    .filter(([, each]) => each.file === file)
    .sort(([, a], [, b]) => b.offset - a.offset);
  return own.reduce(
    (text, [id, each]) =>
      text.slice(0, each.offset) + switched(id, each) + text.slice(each.offset + each.right.length),
    source,
  );
}

function switched(id: number, { right, mistaken }: Mistake): string {
  if (right.startsWith('{')) return `{ if (!mutation.isOn(${id})) ${right} }`;
  const mayHaveEffects = /[\w.)\]>]\(|\+\+|--|[^=!<>]=[^=>]|[<>]{2}=|\byield\b/.test(right);
  if (!mayHaveEffects) return `mutation.choose(${id}, (${right}), () => (${mistaken}))`;
  const watched = /^(true|false)$/.test(mistaken) ? `mutation.beside(${id}, (${right}), ${mistaken})` : right;
  return `(mutation.isOn(${id}) ? (${mistaken}) : (${watched}))`;
}

/** Bundles runner.ts into a folder, each source changed on its way. Returns the program's path. */
export async function buildProgram(
  outDir: string,
  change: (file: string, source: string) => string,
  [ssr, name] = ['test/mutants/runner.ts', 'runner.mjs'],
): Promise<string> {
  const { build } = await import('vite');
  const transform = (source: string, id: string): string => change(id.slice(root.length), source);
  const rolldownOptions = { treeshake: false, output: { entryFileNames: name, minify: false } };
  await build({
    root,
    configFile: false,
    logLevel: 'error',
    plugins: [{ name: 'mistakes', enforce: 'pre', transform }],
    ssr: { noExternal: true },
    build: { ssr, outDir, minify: false, rolldownOptions },
  });
  return join(outDir, name);
}
