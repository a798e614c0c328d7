// Compiles C for the POSIX runtime with Emscripten's clang and C library, but none of its JavaScript.
//
// `configure` scripts and makefiles get the compiler as a shell script, `wasm-cc`, on their PATH. So the flags
// that they record in a program contain no path of the machine that built it.
import { existsSync, mkdirSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { systemLibraries, targetFlags } from './shim/link.ts';
import { findStage, stage, type Step } from './stage.ts';
import { emscriptenVersion, searchPath, setUpEmscripten } from './toolchain.ts';

type Directories = Record<'bin' | 'llvm' | 'binaryen' | 'emscripten' | 'sysroot', string>;

/** Warnings in third-party code are of no use here. */
const baseFlags = [...targetFlags, '-w'];

/**
 * Sets up Emscripten, builds its C library if necessary, and returns a `Compiler` that runs `jobs` at once.
 */
export async function createCompiler(jobs: number) {
  const { root: emscripten, llvm, binaryen, sysroot, env } = await setUpEmscripten();
  const libraries = join(sysroot, 'lib', 'wasm32-emscripten');
  const inputs = [emscriptenVersion, baseFlags, llvm, sysroot, systemLibraries];
  const options = { name: 'compiler', title: 'Preparing the compiler', inputs };
  // This stage builds the C library inside Emscripten's directory, so a new installation must repeat it.
  const earlier = findStage(options);
  if (earlier !== undefined && !existsSync(join(libraries, 'libc.a'))) rmSync(earlier, { recursive: true });
  const bin = await stage(options, async (step) => {
    await step.run('embuilder', ['build', ...systemLibraries], { env });
    // A symbol that the C library imports is not an error when `configure` links a test program. Anything else is.
    const archives = ['libc.a', 'libcompiler_rt.a'].map((name) => join(libraries, name));
    const nm = (flag: string) => step.run(join(llvm, 'llvm-nm'), [flag, '--just-symbol-name', ...archives]);
    const imports = join(step.directory, 'imports.txt');
    writeFileSync(imports, await nm('--undefined-only'));
    for (const tool of ['llvm-ar', 'llvm-nm', 'llvm-ranlib']) {
      rmSync(join(step.directory, tool), { force: true });
      symlinkSync(join(llvm, tool), join(step.directory, tool));
    }
    const clang = [join(llvm, 'clang'), ...baseFlags, `--sysroot=${sysroot}`]
      .map((word) => `'${word}'`)
      .join(' ');
    const script = `#!/bin/sh
for argument; do
  case $argument in -c | -E | -MM | --version) exec ${clang} "$@" ;; esac
done
exec ${clang} "$@" -nostdlib '-L${libraries}' -lc -lcompiler_rt \\
  -Wl,--no-entry,--export-if-defined=main,--export-if-defined=__main_argc_argv '-Wl,--allow-undefined-file=${imports}'
`;
    writeFileSync(join(step.directory, 'wasm-cc'), script, { mode: 0o755 });
  });
  return new Compiler({ bin, llvm, binaryen, emscripten, sysroot, jobs });
}

/** Returns the C files directly in `directory` of the tree at `root`, as sorted paths relative to `root`. */
export function cFiles(root: string, directory: string, except: string[] = []) {
  return readdirSync(join(root, directory))
    .filter((name) => name.endsWith('.c') && !except.includes(name))
    .sort()
    .map((name) => `${directory}/${name}`);
}

interface CompilationUnit {
  /** The C file, relative to the source tree. */
  file: string;
  /** The object file, relative to the stage. */
  object: string;
  flags: string[];
}

export class Compiler {
  /** The settings that decide the compiler's output, as an input of stages. */
  readonly identity = [emscriptenVersion, baseFlags];
  readonly jobs: number;
  readonly emscripten: string;
  readonly sysroot: string;
  /** Returns the path of a tool of LLVM or Binaryen. */
  readonly pathOf: (tool: string) => string;
  readonly env: NodeJS.ProcessEnv;

  constructor({ bin, llvm, binaryen, emscripten, sysroot, jobs }: Directories & { jobs: number }) {
    this.jobs = jobs;
    this.emscripten = emscripten;
    this.sysroot = sysroot;
    this.pathOf = (tool) => join(tool === 'wasm-opt' ? binaryen : llvm, tool);
    this.env = {
      PATH: [bin, ...searchPath].join(delimiter),
      LC_ALL: 'C',
      // Keeps the time of the build out of the programs.
      SOURCE_DATE_EPOCH: '0',
      CC: 'wasm-cc',
      AR: 'llvm-ar',
      RANLIB: 'llvm-ranlib',
    };
  }

  /** Runs make, and counts the files that it compiles. */
  async make(step: Step, args: string[], cwd = step.directory) {
    let count = 0;
    const onOutput = (text: string) => {
      count += text.match(/^wasm-cc .* -c /gm)?.length ?? 0;
      step.progress = `${count} files`;
    };
    await step.run('make', [`-j${this.jobs}`, ...args], { cwd, env: this.env, onOutput });
  }

  /** Compiles files of the source tree at `root`. An object that an interrupted build left is kept. */
  async compile(step: Step, root: string, units: CompilationUnit[]) {
    const queue = [...units];
    const work = async () => {
      for (let unit; (unit = queue.shift()) !== undefined;) {
        step.progress = `${units.length - queue.length} of ${units.length} files`;
        const object = join(step.directory, unit.object);
        if (existsSync(object)) continue;
        mkdirSync(dirname(object), { recursive: true });
        const args = ['-O1', ...unit.flags, '-c', unit.file, '-o', object];
        await step.run('wasm-cc', args, { cwd: root, env: this.env }).catch((error) => {
          queue.length = 0;
          throw error;
        });
      }
    };
    await Promise.all(Array.from({ length: this.jobs }, work));
  }

  /**
   * Compiles `groups` of `{ files, flags }` into the stage's static library `name`. Returns each group's
   * objects.
   */
  async library(step: Step, root: string, name: string, groups: { files: string[]; flags: string[] }[]) {
    const units = groups.map(({ files, flags }) =>
      files.map((file) => ({ file, flags, object: `${name}.objects/${file.replace(/\.c$/, '.o')}` })),
    );
    await this.compile(step, root, units.flat());
    const objects = units.map((group) => group.map((unit) => unit.object));
    rmSync(join(step.directory, name), { force: true });
    await step.run('llvm-ar', ['qcs', name, ...objects.flat()], { env: this.env });
    return objects;
  }

  /** Returns the names of the global symbols that object files define. */
  async symbols(step: Step, objects: string[]) {
    const listing = await step.run('llvm-nm', ['--defined-only', '--extern-only', ...objects], {
      env: this.env,
    });
    return [...listing.matchAll(/^\w+ \w (\S+)$/gm)].map(([, name = '']) => name);
  }
}
