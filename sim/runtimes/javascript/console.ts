/** The `console` of a process. Each call of `log` and its siblings is one line of the machine's log. */
import { Console } from 'node:console';
import { formatWithOptions } from 'node:util';
import type { LogLevel } from '../../../core/ports.ts';

/** The parts of a process that its console needs. */
export interface ConsoleHost {
  /** Methods such as `table` write to these. */
  readonly stdout: NodeJS.WritableStream;
  readonly stderr: NodeJS.WritableStream;
  uptimeMs(): number;
  /** `fields` is the JSON of the first object among `args`. */
  log(level: LogLevel, text: string, fields: string | undefined, args: readonly unknown[]): void;
}

/**
 * Converts a logged object to JSON, with bigints as strings. Returns undefined if `fields` is absent or has a
 * circular reference.
 */
function jsonOf(fields: object | undefined): string | undefined {
  try {
    return JSON.stringify(fields, (_, value: unknown) => (typeof value === 'bigint' ? String(value) : value));
  } catch {
    return undefined;
  }
}

/** Returns one of Node's consoles, and the methods that replace its own. */
export function createConsole(host: ConsoleHost): [console: Console, methods: object] {
  const line =
    (level: LogLevel) =>
    (...args: unknown[]): void => {
      const fields = args.find((each): each is object => typeof each === 'object' && each !== null);
      host.log(level, formatWithOptions({ breakLength: Infinity }, ...args), jsonOf(fields), args);
    };
  const [log, begun] = [line('info'), new Map<string, number>()];
  const time = (label = 'default'): void => void begun.set(label, host.uptimeMs());
  const timeLog = (label = 'default'): void =>
    log(`${label}: ${(host.uptimeMs() - (begun.get(label) ?? 0)).toFixed(3)}ms`);
  const [info, debug] = [line('info'), line('info')];
  const levels = { log, info, debug, warn: line('warning'), error: line('error') };
  const own = new Console(host.stdout, host.stderr);
  const timeEnd = (label?: string): void => timeLog(label);
  // In Node, these only reach an inspector.
  const marks = { profile() {}, profileEnd() {}, timeStamp() {} };
  return [own, { ...own, ...levels, ...marks, Console, time, timeLog, timeEnd }];
}
