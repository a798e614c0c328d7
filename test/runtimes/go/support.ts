import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { go, type GoOptions, type GoService } from '../../../sim/runtimes/go/go.ts';
import { hasGo as isInstalled, supportedRelease } from '../../../sim/runtimes/go/toolchain.ts';
import { hasOracle } from '../../oracle.ts';

export const hasGo = hasOracle(`Go ${supportedRelease}`, isInstalled(), 'install it from https://go.dev/dl');

export const probeFolder = fileURLToPath(new URL('testdata/probe', import.meta.url));

/** Machines that run an experiment of testdata/probe. `command` is its name and arguments. */
export function probe(command: string, options: GoOptions = {}): GoService {
  return go(probeFolder, { args: command.split(' '), ...options });
}

/** Returns the line of the probe's main.go that ends with this comment. */
export function lineOf(comment: string): { file: string; line: number } {
  const lines = readFileSync(`${probeFolder}/main.go`, 'utf8').split('\n');
  return {
    file: 'example.com/probe/main.go',
    line: lines.findIndex((each) => each.endsWith(`// ${comment}`)) + 1,
  };
}
