/** Tells the calls of a fault script apart: by their lines, their columns and what they wait for. */
import type { ScriptCall } from '../../world/script.ts';
import { type CallSite, parseCallSite, userFrames } from '../world/location.ts';

/** The place of a call. It includes the callers, because a helper that has two makes two different waits. */
export interface CallPlace {
  /** The files and lines, which are the same in every run. */
  readonly lines: string;
  /** The positions in the compiled code. They depend on the loader, so compare them only within a run. */
  readonly columns: string;
}

/** The keys of a wait, which are the same in every run. */
export interface WaitKeys {
  /** Shared by all waits of one call in the source. */
  readonly site: string;
  /** Shared by those of them that wait for the same thing. */
  readonly filter: string;
}

/** The waits whose first argument is data that says what to wait for. */
const filteredWaits: ReadonlySet<string> = new Set(['untilBoundary', 'untilLog', 'untilDown']);

/** Returns the user's line that has made a call. */
export function callSiteOf({ stack = '' }: Error): CallSite | undefined {
  return parseCallSite(stack);
}

/** Returns the place of a call. A recursive call has the same one at every depth. */
export function placeOf(site: Error): CallPlace {
  const callSite = callSiteOf(site);
  const frames = callSite === undefined ? [] : (callSite.stack ?? [callSite]);
  const compiled = userFrames(site.stack).slice(0, frames.length);
  return {
    lines: [...new Set(frames.map(({ file, line }) => `${file}:${line}`))].join(' '),
    columns: [...new Set(compiled.map((frame) => /\d+:\d+(?=\)?$)/.exec(frame)?.[0]))].join(' '),
  };
}

/** Names the waits of one run. */
export class WaitNames {
  /** By name and line: the columns of the waits, in the order of their first use. */
  private readonly columns = new Map<string, string[]>();

  keysOf(call: ScriptCall): WaitKeys {
    const { lines, columns } = placeOf(call.site);
    const line = `${call.name} ${lines}`;
    const known = this.columns.getOrInsertComputed(line, () => []);
    if (!known.includes(columns)) known.push(columns);
    const site = `${line} #${known.indexOf(columns) + 1}`;
    return { site, filter: `${site} ${filterOf(call)}` };
  }
}

/** Leaves out numbers, as a trigger does, because a counter or the leader differs from round to round. */
function filterOf({ name, args = [] }: ScriptCall): string {
  if (!filteredWaits.has(name)) return '';
  const text = JSON.stringify(args[0], (_, value) => (value instanceof RegExp ? String(value) : value));
  return text.replaceAll(/\d+/g, '0');
}
