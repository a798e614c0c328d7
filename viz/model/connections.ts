/** Works out which machine each client talks to, so that the stage can place the client next to it. */
import type { MessageTable } from './messages.ts';
import type { RunModel } from './run_model.ts';
import { lowerBound } from './trace.ts';

/** The times at which a client turned to another machine, and those machines. */
interface Switches {
  readonly timesNs: number[];
  readonly machines: number[];
}

const switchesByRun = new WeakMap<MessageTable, ReadonlyMap<number, Switches>>();

function switchesOf({ messages, clients }: RunModel): ReadonlyMap<number, Switches> {
  const known = switchesByRun.get(messages);
  if (known !== undefined) return known;
  const all = new Map<number, Switches>(clients.map(({ id }) => [id, { timesNs: [], machines: [] }]));
  for (let row = 0; row < messages.length; row++) {
    const [own, to] = [all.get(messages.from[row] as number), messages.to[row] as number];
    if (own === undefined || own.machines.at(-1) === to) continue;
    own.timesNs.push(messages.sentNs[row] as number);
    own.machines.push(to);
  }
  switchesByRun.set(messages, all);
  return all;
}

/** A client that switches more often than this within a second of an instant has no machine of its own. */
const switchesMax = 6;

/**
 * Returns the machine that a client last sent a message to by `atNs`, or else the first one that it will.
 * Returns undefined if it sends nothing, or if it spreads its requests over the machines and not `isExact`.
 */
export function machineOfClient(
  model: RunModel,
  client: number,
  atNs: number,
  isExact = false,
): number | undefined {
  const { timesNs = [], machines = [] } = switchesOf(model).get(client) ?? {};
  const switches = lowerBound(timesNs, atNs + 1e9) - lowerBound(timesNs, atNs - 1e9);
  if (switches > switchesMax && !isExact) return undefined;
  return machines[Math.max(0, lowerBound(timesNs, atNs + 1) - 1)];
}
