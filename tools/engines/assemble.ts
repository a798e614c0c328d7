// The last stages of every engine: linking its programs, and laying out its package.
//
//     engine.json    the name, the versions, the sources and a hash of `root`
//     root/          the files that a simulated machine has. A file in a `bin` directory is WebAssembly
//     licenses/      the licences of everything that is linked in
//     sbom.cdx.json  the source releases, for an audit
import { createHash } from 'node:crypto';
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import type { Compiler } from './compiler.ts';
import { linkCommands, shimDirectory } from './shim/link.ts';
import { engineSbom } from '../sbom.ts';
import { root as repository } from '../setup.ts';
import type { Source } from './sources.ts';
import { sha256, stage, type Step } from './stage.ts';
import { emscriptenVersion } from './toolchain.ts';

/** The directory with the engines' packages and C files. */
const enginesDirectory = import.meta.dirname;

/** Returns the sorted relative paths of all files below a directory. */
function filesBelow(directory: string) {
  return readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .filter((path) => statSync(join(directory, path)).isFile())
    .sort((a, b) => (a < b ? -1 : 1));
}

function hashOfTree(directory: string) {
  const hash = createHash('sha256');
  for (const path of filesBelow(directory))
    hash.update(`${path} ${sha256(readFileSync(join(directory, path)))}\n`);
  return hash.digest('hex');
}

interface LinkOptions {
  /** Objects, libraries and linker flags. */
  inputs: string[];
  /** The symbols of each linked module, as `{ module: { exportedName: linkName } }`. */
  modules?: Record<string, Record<string, string>>;
  /** A C file here, with its flags. Its `__wrap_` functions are applied. */
  hooks?: { file: string; flags: string[] };
}

/** Links a program and returns its path. */
export async function link(compiler: Compiler, name: string, { inputs, modules = {}, hooks }: LinkOptions) {
  const own = [{ file: 'modules.c', flags: [] }, ...(hooks === undefined ? [] : [hooks])];
  const texts = own.map(({ file }) => readFileSync(join(enginesDirectory, file), 'utf8'));
  const key = [compiler.identity, hashOfTree(shimDirectory), texts, inputs, modules];
  const directory = await stage(
    { name: `link-${name}`, title: `Linking ${name}`, inputs: key },
    async (step) => {
      const entries = Object.entries(modules).flatMap(([module, symbols]) =>
        Object.entries(symbols).map(([symbol, target]) => ` \\\n  X("${module}", "${symbol}", ${target})`),
      );
      writeFileSync(join(step.directory, 'modules.h'), `#define SYMBOLS(X)${entries.join('')}\n`);
      const units = own.map(({ file, flags }) => ({
        file,
        object: `${basename(file)}.o`,
        flags: [...flags, `-I${step.directory}`, `-I${shimDirectory}`],
      }));
      await compiler.compile(step, enginesDirectory, units);
      const wrapped = new Set(texts.join('').match(/(?<=\b__wrap_)[a-zA-Z]\w*(?=\()/g));
      const commands = linkCommands({
        inputs: [
          ...units.map((unit) => unit.object),
          ...[...wrapped].map((each) => `--wrap=${each}`),
          ...inputs,
        ],
        output: name,
        emscripten: compiler.emscripten,
        sysroot: compiler.sysroot,
      });
      const env = { ...compiler.env, BINARYEN_CORES: String(compiler.jobs) };
      for (const [tool, ...args] of commands) {
        step.progress = tool;
        await step.run(compiler.pathOf(tool), args, { env });
      }
    },
  );
  return join(directory, name);
}

/** Its C library is linked into every program. */
const emscripten = {
  title: 'Emscripten',
  version: emscriptenVersion,
  url: 'https://github.com/emscripten-core/emscripten',
};

const toolchainLicenses = {
  emscripten: 'LICENSE',
  musl: 'system/lib/libc/musl/COPYRIGHT',
  'compiler-rt': 'system/lib/compiler-rt/LICENSE.TXT',
};

/** Returns the distinct comments in these directories' C files that grant a licence of their own. */
function noticesIn(directories: string[]) {
  const grants = /Redistribution and use|Permission (?:is hereby|to use)|Licensed under|Boost Software/;
  const comments = directories.flatMap((directory) =>
    filesBelow(directory)
      .filter((path) => /\.[ch]$/.test(path))
      .flatMap(
        (path) => readFileSync(join(directory, path), 'utf8').match(/\/\*[^]*?\*\/|(?:^\/\/.*\n)+/gm) ?? [],
      ),
  );
  return [...new Set(comments.filter((comment) => grants.test(comment)))].join('\n\n');
}

interface PackageContents {
  /** The engine's releases, starting with the server's. */
  sources: readonly [Source, ...Source[]];
  /** The linked programs, by their paths in the simulated machine. */
  programs: Record<string, string>;
  /** The licence files, by name. */
  licenses: Record<string, string>;
  /** The directories of the C files that were compiled. */
  noticeDirectories: string[];
  /** Adds any other files. */
  install?: (step: Step, root: string) => Promise<void>;
}

/** Lays out the package of the engine `name` and returns its directory. */
export function assemble(
  compiler: Compiler,
  name: string,
  { sources, programs, licenses, noticeDirectories, install }: PackageContents,
) {
  const template = join(enginesDirectory, name);
  const copied = ['package.json', 'README.md'];
  const texts = copied.map((file) => readFileSync(join(template, file), 'utf8'));
  const npmManifest = JSON.parse(readFileSync(join(template, 'package.json'), 'utf8'));
  const sbom = engineSbom(npmManifest, [...sources, emscripten]);
  const inputs = [texts, sbom, programs, licenses, String(install)];
  return stage({ name: `package-${name}`, title: `Assembling @detcd/${name}`, inputs }, async (step) => {
    const { directory } = step;
    const root = join(directory, 'root');
    rmSync(root, { recursive: true, force: true });
    for (const [path, program] of Object.entries(programs)) cpSync(program, join(root, path));
    await install?.(step, root);
    for (const file of copied) cpSync(join(template, file), join(directory, file));
    mkdirSync(join(directory, 'licenses'), { recursive: true });
    const all = [
      ...Object.entries(licenses),
      ...Object.entries(toolchainLicenses).map(
        ([title, path]) => [title, join(compiler.emscripten, path)] as const,
      ),
      ['detcd', join(repository, 'LICENSE')] as const,
    ];
    for (const [title, path] of all) cpSync(path, join(directory, 'licenses', `${title}.txt`));
    writeFileSync(join(directory, 'licenses', 'notices.txt'), noticesIn(noticeDirectories));
    writeFileSync(join(directory, 'sbom.cdx.json'), sbom);
    const manifest = {
      name,
      version: sources[0].version,
      hash: hashOfTree(root),
      detcd: npmManifest.version,
      sources,
    };
    writeFileSync(join(directory, 'engine.json'), `${JSON.stringify(manifest, null, 2)}\n`);
  });
}
