// Turns object files into a program for the posix runtime: compiles the shim, links and runs Asyncify.
//
// Asyncify rewrites the program so that its call stack can be saved as bytes and restored. That is how a
// process waits, forks and is preempted inside the simulator's one thread.
import { join } from 'node:path';

/** The directory with the shim's sources and posix.h. */
export const shimDirectory = import.meta.dirname;

/** start.c must come first. */
const sources = ['start', 'clocks', 'files', 'memory', 'names', 'processes', 'signals', 'threads'];

/** The libraries that `embuilder build` must have built. */
export const systemLibraries = ['libc', 'libcompiler_rt', 'libsockets'];

/** Clang's flags for every file of a program, besides `--sysroot`. */
export const targetFlags = [
  '--no-default-config',
  '--target=wasm32-unknown-emscripten',
  // setjmp and longjmp go through the kernel.
  '-mllvm',
  '-enable-emscripten-sjlj',
  // As emcc does: loop strength reduction makes WebAssembly larger and slower.
  '-mllvm',
  '-disable-lsr',
  // Asyncify does not support reference types.
  '-mno-reference-types',
];

/** Clang's further flags for a program with threads. The kernel keeps a copy of this section for each. */
export const threadLocalFlags = ['__thread', '_Thread_local'].map(
  (keyword) => `-D${keyword}=__attribute__((section("posix_tls")))`,
);

interface LinkFiles {
  /** Object files, archives and flags of wasm-ld. */
  inputs: string[];
  /** The program. Intermediate files get it as their prefix. */
  output: string;
  /** The directory EMSCRIPTEN_ROOT of `em-config`. */
  emscripten: string;
  /** The directory CACHE/sysroot of `em-config`. */
  sysroot: string;
}

type CommandLine = [tool: string, ...args: string[]];

/** Returns the commands that build a program, to be run in order. */
export function linkCommands({ inputs, output, emscripten, sysroot }: LinkFiles): CommandLine[] {
  const objectOf = (name: string) => `${output}.${name}.o`;
  const plain = `${output}.plain`;
  return [
    ...sources.map((name): CommandLine => [
      'clang',
      ...targetFlags,
      `--sysroot=${sysroot}`,
      `-I${join(emscripten, 'system', 'lib')}`,
      `-ffile-prefix-map=${shimDirectory}=shim`,
      '-O2',
      '-fno-builtin',
      '-fno-strict-aliasing',
      '-D_GNU_SOURCE',
      '-DNDEBUG',
      '-c',
      join(shimDirectory, `${name}.c`),
      '-o',
      objectOf(name),
    ]),
    [
      'wasm-ld',
      ...sources.map(objectOf),
      ...inputs,
      `-L${join(sysroot, 'lib', 'wasm32-emscripten')}`,
      ...systemLibraries.map((name) => name.replace('lib', '-l')),
      // The shim comes first, so its functions replace the library's.
      '--allow-multiple-definition',
      // The kernel reports a call of a function that it does not have.
      '--import-undefined',
      // A stack overflow then traps, instead of overwriting data.
      '--stack-first',
      '-z',
      'stack-size=2097152',
      '--no-entry',
      '--export-table',
      '--export=__stack_pointer',
      '--export=setThrew',
      // Function names are kept for the stack of a trap.
      '--strip-debug',
      '--keep-section=name',
      '--keep-section=target_features',
      '-o',
      plain,
    ],
    ['wasm-opt', plain, '-g', '--no-validation', '--optimize-level', '1', '--asyncify', '-o', output],
  ];
}
