/**
 * Settings of V8's optimizing compiler.
 *
 * A simulation has about 1,500 hot functions, and each new seed reaches branches that discard some of their
 * optimized code. In Node 20, compiling them takes two fifths of the CPU time of the first 24 seeds. With
 * less inlining it takes half as long, and the code runs about 3 % slower. Later versions gain too little.
 */
import thread from 'node:process';
import { setFlagsFromString } from 'node:v8';
import { isMainThread } from 'node:worker_threads';

// Never add `--max-inlined-bytecode-size`: V8 aborts if that changes during a background compilation.
const flags = [
  '--max-inlined-bytecode-size-cumulative=400',
  '--no-turbo-inline-array-builtins',
  '--no-turbo-loop-peeling',
];

/**
 * Applies the settings in Node 20, unless the command line has its own flags for inlining. They affect only
 * speed, but hold for all threads of the process. Call it before any cached code is loaded, because that is
 * valid for one set of flags.
 */
export function tuneOptimizer(): void {
  const hasOwnFlags = thread.execArgv.some((flag) => /^--.*inlin/.test(flag));
  if (isMainThread && thread.versions.node.startsWith('20.') && !hasOwnFlags)
    setFlagsFromString(flags.join(' '));
}
