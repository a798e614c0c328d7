/** The error of a setup program that failed: its reason, its obstacles and the path of its whole log. */
import { mkdtempSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { scratchFolder } from '../../host/disk_cache.ts';
import { formatVirtualTime } from '../../base/format_values.ts';
import { UsageError } from '../../base/usage_error.ts';
import { errorLines } from '../../base/usage_text.ts';
import { noFailure } from '../../run/machines/process.ts';
import type { AnyService } from '../../run/scenario/service.ts';
import type { World } from '../../run/world/world.ts';
import { type Obstacle, obstacleLines } from '../../trace/obstacle.ts';
import { Redactor } from '../../trace/redaction/redact.ts';

const linesShown = 12;

/** The run of a setup program, which is on `machine`. */
interface SetupRun {
  readonly world: World;
  readonly machine: string;
  readonly program: AnyService;
  readonly obstacles: readonly Obstacle[];
}

/** Writes the log of a failed setup, and returns its error. Credentials are redacted in both. */
export function createSetupError(headline: string, run: SetupRun): UsageError {
  const { world, machine, program } = run;
  const found = {
    log: world.logs.lines.map(
      ({ atNs, machine: name, text }) => `${formatVirtualTime(atNs)}  ${name}: ${text}\n`,
    ),
    reasons: reasonsOf(world, machine),
    obstacles: run.obstacles,
  };
  const { log, reasons, obstacles } =
    process.env['DETCD_REDACT'] === '0' ? found : new Redactor([program.env ?? {}]).redact(found);
  const logPath = writeLog(machine, log.join(''));
  const lines = [...reasons, ...obstacleLines(obstacles), ...(logPath === null ? [] : [`log: ${logPath}`])];
  return new UsageError([headline, ...lines.map((line) => `  ${line}`)].join('\n'));
}

/** Returns the program's uncaught error or else its last output, and the server's last error. */
function reasonsOf({ violations, logs }: World, machine: string): string[] {
  const entries = logs.lines.filter((line) => line.machine === machine).map(({ text }) => text);
  const linesOf = (texts: readonly string[]): string[] => errorLines(texts.join('\n'));
  const crash = violations.find(({ id, fields }) => id === noFailure.id && !('code' in fields));
  const place = crash?.location === undefined ? '' : `${crash.location.file}:${crash.location.line}: `;
  // The violation has only the first line of the error's message.
  const uncaught = entries.filter((text) => text.startsWith('Uncaught ')).slice(0, 1);
  const serverError = logs.lines.findLast(({ text }) => /^postgres\[\d+\]: (?:ERROR|FATAL):/.test(text));
  return [
    ...(crash === undefined
      ? linesOf(entries).slice(-linesShown)
      : [place + crash.message, ...linesOf(uncaught).slice(1, linesShown)]),
    ...(serverError === undefined ? [] : [serverError.text]),
  ];
}

/** A directory that cannot be written must not hide the program's error. */
function writeLog(machine: string, text: string): string | null {
  try {
    const path = join(mkdtempSync(join(scratchFolder(), 'detcd-setup-')), `${machine}.log`);
    writeFileSync(path, text);
    return path;
  } catch {
    return null;
  }
}
