/** The output of a scenario's own `console` calls. */
import { Console } from 'node:console';
import { Writable } from 'node:stream';
import { printOut } from '../../core/host/printing.ts';
import { outputRedactorOf } from '../report/redaction.ts';
import type { RunRequest } from '../run/run.ts';
import type { CompleteScenario } from '../run/scenario/scenario.ts';

type Write = (text: string) => void;

/** Returns a console that passes its lines to `write`, each with the seed in front. */
export function consoleOfSeed(scenario: CompleteScenario, seed: string, write: Write): Console {
  const writeLines: Write = (text) =>
    write(
      text
        .split('\n')
        .map((line) => `seed ${seed} | ${line}\n`)
        .join(''),
    );
  return redactingConsole(scenario, { log: writeLines, error: writeLines });
}

/** Returns a request whose scenario prints to the global console. */
export function withOutput<Request extends RunRequest>(request: Request): Request {
  return { ...request, console: redactingConsole(request.scenario, console) };
}

/** Returns a console that prints to `target`, without credentials. */
function redactingConsole(scenario: CompleteScenario, target: Record<'log' | 'error', Write>): Console {
  const redact = outputRedactorOf(scenario);
  const streamTo = (write: Write): Writable =>
    new Writable({
      write(chunk: Buffer, _encoding, done) {
        write.call(target, redact(chunk.toString().replace(/\n$/, '')));
        done();
      },
    });
  // The methods are read now, because a run replaces those of the global console.
  return new Console({ stdout: streamTo(target.log), stderr: streamTo(target.error), ignoreErrors: false });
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
