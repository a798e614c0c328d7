/** The output of a run's programs, for the terminal. */
import { formatShortTime } from '../faults/schedule.ts';
import type { RunFile } from '../trace/codec.ts';
import { type LoggedLine, logsOf } from '../trace/queries/listings.ts';

/** Their lines would bury those of the user's programs. */
const databases = new Set(['etcd', 'postgres', 'redis']);

/** Returns the lines of the user's programs and clients. Those at the level `debug` are the simulator's. */
export function programOutputOf(file: RunFile): LoggedLine[] {
  const own = file.info.lanes.filter(({ service = '' }) => !databases.has(service)).map(({ name }) => name);
  return logsOf(file).filter(({ machine, level }) => own.includes(machine) && level !== 'debug');
}

/** Returns the output of `file` that `other` lacks. */
export function outputBesides(file: RunFile, other: RunFile): LoggedLine[] {
  // In Go, a new line delays the later ones by nanoseconds.
  const keyOf = ({ atNs, machine, text }: LoggedLine): string =>
    `${formatShortTime(atNs)} ${machine} ${text}`;
  const unmatched = Map.groupBy(programOutputOf(other), keyOf);
  return programOutputOf(file).filter((line) => unmatched.get(keyOf(line))?.pop() === undefined);
}

/** Formats lines as `  2.051 s  ledger  debited 5`, each with its newline. */
export function formatOutput(lines: readonly LoggedLine[]): string {
  const timeWidth = formatShortTime(lines.at(-1)?.atNs ?? 0).length;
  const machineWidth = lines.reduce((width, { machine }) => Math.max(width, machine.length), 0);
  const format = ({ atNs, machine, text }: LoggedLine): string => {
    const prefix = `  ${formatShortTime(atNs).padStart(timeWidth)}  ${machine.padEnd(machineWidth)}  `;
    return `${prefix}${text.replaceAll('\n', `\n${' '.repeat(prefix.length)}`)}\n`;
  };
  return lines.map(format).join('');
}
