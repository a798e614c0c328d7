/** The output of a scenario's own `console` calls, when many seeds run on several threads. */
import { Console } from 'node:console';
import { Writable } from 'node:stream';
import { printOut } from '../../core/host/printing.ts';

/** Returns a console that passes its lines to `write`, each with the seed in front. */
export function consoleOfSeed(seed: string, write: (text: string) => void): Console {
  const stream = new Writable({
    write(chunk: Buffer, _encoding, done) {
      write(chunk.toString().replaceAll(/[^\n]*\n/g, (line) => `seed ${seed} | ${line}`));
      done();
    },
  });
  return new Console({ stdout: stream, ignoreErrors: false });
}

/** Prints the output of each seed of a test once, although several threads may run that seed. */
export class SeedOutput {
  private readonly printed = new Set<string>();

  /** Returns the function that prints the output of one run of a seed. */
  printerOf(seed: string): (text: string) => void {
    if (this.printed.has(seed)) return () => undefined;
    return (text) => {
      this.printed.add(seed);
      printOut(text);
    };
  }
}
