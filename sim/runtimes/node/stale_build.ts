/**
 * Detects a compiled program that is not built from its current source. detcd runs no build, so it has two
 * kinds of evidence:
 *
 *     times      a source was written after all of the output, and not merely by a copy or a checkout
 *     content    the entry module's source has a string that no compiler removes, and the output lacks it
 *
 * They decide only a warning, so they are no input of the run. Neither can prove that a build is current.
 */
import { readdirSync, readFileSync, type Stats, statSync } from 'node:fs';
import { createRequire } from 'node:module';
import { basename, dirname, join, parse, relative, resolve, sep } from 'node:path';
import type * as Swc from '@swc/wasm';
import { getTsconfig } from 'get-tsconfig';
import { msg } from '../../base/message.ts';
import type { World } from '../../run/world/world.ts';
import { withoutGuard } from '../../world/guard.ts';
import { cachedOnDisk } from '../../host/disk_cache.ts';
import { packageOf } from '../../host/mounts.ts';

const outputFlag = /\s(?:--out-?(?:dir|file)|--output-path|--dir|--file|-[do])[= ]["']?([^\s"']+)/i;
const javaScript = /\.[cm]?js$/;
const typeScript = /\.[cm]?tsx?$/;
const sourceName = /(?<!\.(?:test|spec|d))\.[cm]?[jt]sx?$/;
/** The time within which a copy writes one directory. */
const copyMs = 5000;

interface DatedFile extends Pick<Stats, 'mtimeMs' | 'birthtimeMs'> {
  readonly path: string;
}

/** The paths of a build. Each is a file or a directory. */
interface Build {
  readonly source: string;
  readonly output: string;
  /** The source of the entry module, if a build command names it. */
  readonly entry?: string;
}

/**
 * If `program` is the output of a build, warns that it is `stale`, or else lists that as `unchecked`.
 * `isListed` says that the run lists a skipped build step anyway.
 */
export function warnIfStale(world: World, program: string, isListed = false): void {
  if (!javaScript.test(program) || program.split(sep).includes('node_modules')) return;
  withoutGuard(() => {
    try {
      const root = packageOf(program);
      const build = buildOf(root, program);
      if (build === undefined || statOf(build.source) === undefined) return;
      const shown = (path: string): string => relative(root, path).replaceAll(sep, '/');
      const changed = changedSource(root, program, build);
      if (changed === undefined) {
        const unverified = msg(
          'node/build-unverified',
          '{output} may not be built from the current source. detcd runs no build, so build before you test.',
          { output: shown(build.output) },
        );
        if (!isListed) world.warn(unverified, { kind: 'unchecked' });
        return;
      }
      world.warn(
        msg(
          'node/stale-build',
          '{source} has changed since the build of {output}, which is what runs. Build the project first, or give node() the source of its entry module.',
          { source: shown(changed), output: shown(build.output) },
        ),
        { kind: 'stale' },
      );
    } catch {
      // A file that cannot be read or parsed is no evidence.
    }
  });
}

/** Finds the build that writes `program`: in the package's scripts, in tsconfig.json, or by convention. */
function buildOf(root: string, program: string): Build | undefined {
  const sibling = program.replace(/js$/, 'ts');
  if (statOf(sibling) !== undefined) return { source: sibling, output: program };
  const manifest = join(root, 'package.json');
  if (statOf(manifest) === undefined) return undefined;
  const isOutput = (path: string): boolean => path !== root && isInside(program, path);
  const { scripts = {} } = JSON.parse(readFileSync(manifest, 'utf8')) as { scripts?: object };
  const source = join(root, 'src');
  for (const command of Object.values(scripts).join(';').split(/[;&|]/)) {
    const output = resolve(root, outputFlag.exec(command)?.[1] ?? '');
    if (!isOutput(output)) continue;
    const paths = command.split(/[\s"']+/).map((word) => resolve(root, word));
    const inputs = paths.filter(
      (path) =>
        path !== root && !isInside(path, output) && !basename(path).includes('config') && statOf(path),
    );
    const entry = inputs.findLast(
      (path) => sourceName.test(path) && (output === program || isNamedAlike(path, program)),
    );
    // These flags remove calls, and with them the strings that `entry` would be checked for.
    if (entry !== undefined && !/--(?:drop|pure)\b/.test(command))
      return { source: dirname(entry) === root ? entry : dirname(entry), output, entry };
    return { source: inputs.find((path) => statOf(path)?.isDirectory()) ?? source, output };
  }
  const { outDir = '', rootDir } =
    (statOf(join(root, 'tsconfig.json')) && getTsconfig(root)?.config.compilerOptions) ?? {};
  if (isOutput(resolve(root, outDir)))
    return { source: statOf(source) ? source : resolve(root, rootDir ?? ''), output: resolve(root, outDir) };
  const output = ['dist', 'build', 'built', 'out', 'lib'].map((name) => join(root, name)).find(isOutput);
  // Next to sources in JavaScript, `lib` is often written by hand.
  if (output === undefined || (basename(output) === 'lib' && filesIn(source, typeScript).length === 0))
    return undefined;
  return { source, output };
}

function changedSource(root: string, program: string, { source, output, entry }: Build): string | undefined {
  const sources = filesIn(source, source === root ? typeScript : sourceName).filter(
    ({ path }) => !isInside(path, output),
  );
  const outputs = filesIn(output, javaScript);
  // An incremental build writes only the files that have changed, which may be none but its own record.
  const [built] = [...outputs, ...filesIn(join(root, 'tsconfig.tsbuildinfo'), /./)].sort(
    (a, b) => b.mtimeMs - a.mtimeMs,
  );
  if (built === undefined) return undefined;
  // Output that was written before the sources' directory existed has not been built here, but copied.
  const stats = statOf(source);
  const createdMs = (stats?.isDirectory() && stats.birthtimeMs) || built.mtimeMs;
  const isCopy = built.birthtimeMs <= built.mtimeMs && built.mtimeMs <= createdMs;
  const editedAfterMs = isCopy ? createdMs + copyMs : built.mtimeMs;
  // A module that has no output and that no source names, such as a workload, is no part of the build.
  const isBuilt = (path: string): boolean =>
    [entry ?? program, 'index', ...outputs.map((each) => each.path)].some((each) =>
      isNamedAlike(each, path),
    ) ||
    !sources.some((each) => each.path === entry || isNamedAlike(each.path, program)) ||
    sources.some(
      (each) => !isTest(each.path) && readFileSync(each.path, 'utf8').includes(`/${parse(path).name}`),
    );
  const edited = sources.find(
    ({ path, mtimeMs }) => mtimeMs > editedAfterMs && !isTest(path) && isBuilt(path),
  );
  if (edited !== undefined) return edited.path;
  // A source that only has the program's name may not be its entry module, so a later build overrules it.
  const place = output === program ? source : join(source, relative(output, program));
  const main =
    entry ??
    sources.find(
      ({ path, mtimeMs }) =>
        dirname(path) === dirname(place) && isNamedAlike(path, program) && mtimeMs > built.mtimeMs - copyMs,
    )?.path;
  if (main === undefined) return undefined;
  const text = readFileSync(main, 'utf8');
  let words = cachedOnDisk([String(wordsIn), text], () => liveWords(text));
  for (const { path } of [{ path: program }, ...outputs]) {
    const code = words.length > 0 ? readFileSync(path, 'latin1') : '';
    words = words.filter((word) => !code.includes(word));
  }
  return words.length > 0 ? main : undefined;
}

/** Returns the words in the strings of a module's top-level calls and throws, which no bundler drops. */
function liveWords(text: string): string[] {
  const swc = createRequire(import.meta.url)('@swc/wasm') as typeof Swc;
  const hasEffect = ({ init }: Swc.VariableDeclarator): boolean =>
    init?.type === 'CallExpression' || init?.type === 'AwaitExpression';
  return swc.parseSync(text, { syntax: 'typescript', decorators: true }).body.flatMap((node) => {
    if (node.type === 'VariableDeclaration') return wordsIn(node.declarations.filter(hasEffect));
    return node.type === 'ThrowStatement' ||
      (node.type === 'ExpressionStatement' && node.expression.type !== 'StringLiteral')
      ? wordsIn(node)
      : [];
  });
}

function wordsIn(node: unknown): string[] {
  if (typeof node !== 'object' || node === null) return [];
  const {
    type = '',
    value = '',
    callee,
  } = node as { type?: string; value?: string; callee?: { type: string; value?: string } };
  if (type === 'StringLiteral') return value.match(/\w+/g) ?? [];
  // A compiler removes types, dead branches and unused locals, folds operators, and rewrites imports.
  const mayVanish = /^(?:Ts\w*Type|If|Switch|Conditional|Binary|Unary|Computed|Labeled)|Declaration$/.test(
    type,
  );
  return mayVanish || callee?.type === 'Import' || callee?.value === 'require'
    ? []
    : Object.values(node).flatMap(wordsIn);
}

const statOf = (path: string): Stats | undefined => statSync(path, { throwIfNoEntry: false });
const isInside = (path: string, outer: string): boolean => (path + sep).startsWith(outer + sep);
const isNamedAlike = (a: string, b: string): boolean => parse(a).name === parse(b).name;
const isTest = (path: string): boolean =>
  /['"](?:detcd|vitest|node:test)['"/]/.test(readFileSync(path, 'utf8'));

function filesIn(path: string, names: RegExp): DatedFile[] {
  const stats = statOf(path);
  if (stats?.isDirectory() !== true)
    return stats && names.test(path)
      ? [{ path, mtimeMs: stats.mtimeMs, birthtimeMs: stats.birthtimeMs }]
      : [];
  return readdirSync(path)
    .filter((name) => !/^(?:\..*|node_modules|runs|tests?|__\w+__)$/.test(name))
    .flatMap((name) => filesIn(join(path, name), names));
}
