/** Typed access to the lines that workload clients log, for the catalogue's checks and goals. */
import { nsPerMs } from '../../core/limits.ts';
import type { WorkloadRecord } from '../../sim/run/scenario/scenario.ts';

/** The part of a run's state that has the logs. */
export type RunLogs = Pick<WorkloadRecord, 'logs'>;

/** A client's line, in the units that the checkers use. */
export interface ClientLog<Fields = unknown> {
  /** The client's number, starting at 1. */
  readonly client: number;
  /** The virtual time of the call, in nanoseconds. */
  readonly ns: number;
  readonly topic: string;
  readonly data: Fields;
}

/**
 * Returns the clients' lines in order: all of them, or those with exactly this topic. It selects from the
 * whole log, because `logs(topic)` also matches longer topics and the lines of machines. And many topics
 * occur only with a violation, so reading them by name would make a user's variant of the scenario
 * inconclusive.
 */
export function clientLogs<Fields = unknown>({ logs }: RunLogs, wanted?: string): ClientLog<Fields>[] {
  const found: ClientLog<Fields>[] = [];
  for (const record of logs()) {
    // Test the machine first, because a program's own field may have replaced `text`.
    if (!/^c\d+$/.test(record.machine) || !record.text.startsWith(wanted ?? '')) continue;
    const { machine, atMs, text, ...fields } = record;
    const [topic = ''] = text.split(' {', 1);
    if (wanted !== undefined && topic !== wanted) continue;
    // Rounding restores the exact nanosecond for times below 2^51 ns, which is 26 days.
    const ns = Math.round(atMs * nsPerMs);
    found.push({ client: Number(machine.slice(1)), ns, topic, data: fields as Fields });
  }
  return found;
}

/** Returns a predicate that is true once any client has logged the topic. */
export function hasLogged(topic: string): (observed: RunLogs) => boolean {
  return (observed) => clientLogs(observed, topic).length > 0;
}

/**
 * Returns `client.log` and `clientLogs`, typed by `Topics`: the fields of each topic, or undefined for none.
 */
export function typedLogs<Topics extends { [Name in keyof Topics]: object | undefined }>(): {
  readonly log: <Name extends keyof Topics & string>(
    client: { log(topic: string, fields?: object): void },
    topic: Name,
    ...fields: Topics[Name] extends undefined ? [] : [Topics[Name]]
  ) => void;
  readonly logged: <Name extends keyof Topics & string>(
    observed: RunLogs,
    topic: Name,
  ) => ClientLog<Topics[Name]>[];
} {
  return {
    log: (client, topic, ...fields) => client.log(topic, ...(fields as [object?])),
    logged: clientLogs,
  };
}
