/**
 * The record of the programs' use of their databases: each SQL statement with the HTTP request that caused
 * it, and the keys of Redis and etcd. It is not part of the trace. The checks of incomplete writes and the
 * summary of a pass read it at the end of a run.
 */
import type { LaneId } from '../../base/lane.ts';
import type { StructuredMessage } from '../../base/message.ts';
import { Kind } from '../../trace/kinds.ts';
import type { SqlFacts } from '../../trace/sql.ts';
import type { ProcessHost } from './process.ts';

/** The lane that has sent a request, and the position in the trace at which it did. */
export interface RequestOrigin {
  readonly lane: LaneId;
  readonly event: number;
}

/** An HTTP request, as its server saw it. */
export interface ServedRequest {
  readonly host: ProcessHost;
  readonly method: string;
  /** Without the query string. */
  readonly path: string;
  /** The trace event that delivered it. */
  readonly event: number;
  readonly origin: RequestOrigin;
  /** Set once the server has ended its response. */
  status?: number;
  /** Whether its response is a GraphQL result with `errors`. */
  hasErrors?: boolean;
  /** The number of its statements that the driver has not sent, because they have no connection. */
  unsent: number;
}

/** A statement that a program has issued. */
export interface IssuedStatement {
  readonly facts: SqlFacts;
  readonly engine: SqlEngine;
  readonly atNs: number;
  /** Its `invoke` event, or on a client of the workload the log event of its end (-1 until then). */
  event: number;
  /** Its position among the statements of the run. */
  readonly order: number;
  /** Null if no request caused it. Undefined if the runtime cannot tell. */
  readonly request: ServedRequest | null | undefined;
  /** The result of `isInService` when it was issued. */
  readonly wasInService: boolean;
  /** Whether it has left no transaction open. */
  endsTransaction: boolean;
}

/** The facts that differ between SQL databases. */
export interface SqlEngine {
  readonly name: string;
  /** The error codes for a duplicate key. */
  readonly duplicateCodes: readonly string[];
}

/** One connection of a program to a SQL database. */
export interface SqlConnection {
  readonly engine: SqlEngine;
  readonly host: ProcessHost;
  /** The local port of the TCP connection. An embedded database has none. */
  readonly port: number | string | undefined;
  readonly statements: readonly IssuedStatement[];
  /** The `request` of its next statements. */
  request: IssuedStatement['request'];
  /** Whether either end has closed it. */
  isClosed: boolean;
}

/** A statement that was meant to commit changes. */
export interface CommitAttempt {
  readonly connection: SqlConnection;
  readonly facts: SqlFacts;
  /** Whether the program was told that it had succeeded. */
  readonly isConfirmed: boolean;
}

/** Says which of the attempts on its own connections a database has at the end. It omits unclear ones. */
export type CommitOracle = (attempts: readonly CommitAttempt[]) => ReadonlyMap<CommitAttempt, boolean>;

/** The way in which a program has used a table or a key. */
export type AccessKind = 'read' | 'write' | 'failedWrite';

interface Clock {
  readonly nowNs: number;
}

const records = new WeakMap<Clock, DataAccess>();

/** Returns the record of a run. A service's own view of the world has the same scheduler. */
export function dataAccessOf({ scheduler }: { readonly scheduler: Clock }): DataAccess {
  return records.getOrInsertComputed(scheduler, () => new DataAccess(scheduler));
}

/**
 * Whether a process is ready and has not been told to stop. At other times it uses data whatever the workload
 * does: for a migration, a readiness probe or a shutdown.
 */
export function isInService({ root, isTerminating }: ProcessHost): boolean {
  return root.readiness?.holds !== false && !isTerminating;
}

/** Finds the trace events of the request that a process is reading. */
function locateRequest({ world, machine }: ProcessHost): Pick<ServedRequest, 'event' | 'origin'> {
  const { trace } = world;
  const { number: lane, cause } = machine;
  if (!machine.isClient) {
    const send = trace.causes[cause] ?? -1;
    return { event: cause, origin: { lane: trace.lanes[send] ?? -1, event: send } };
  }
  // No event delivers a request within a test's process, so the client's latest operation stands for it.
  let event = trace.length - 1;
  while (event >= 0 && (trace.kinds[event] !== Kind.invoke || trace.lanes[event] !== lane)) event--;
  return { event, origin: { lane, event: trace.length } };
}

/** The data that the programs of one run have used. */
export class DataAccess {
  readonly requests: ServedRequest[] = [];
  readonly connections: SqlConnection[] = [];
  readonly oracles: CommitOracle[] = [];
  /** The reason why an oracle could not answer at all, if one could not. */
  oracleFailure: StructuredMessage | undefined;
  /** By process: returns the request on whose behalf it makes a system call, if its runtime knows. */
  readonly requestFinders = new WeakMap<ProcessHost, () => ServedRequest | undefined>();
  /** Each runtime's clause on the statements that it cannot attribute to a request. */
  readonly tracingLimits = new Set<StructuredMessage>();
  /** Each returns the options of a database that its errors since a time point to, for a baseline. */
  readonly advisers: ((sinceNs: number) => StructuredMessage[])[] = [];
  /** The names of the services that report their use here. */
  readonly databases = new Set<string>();
  /** By pattern, such as `session:*`: the last time of each kind of access. */
  readonly keys = new Map<string, Partial<Record<AccessKind, number>>>();
  /** The running processes that have a readiness condition. */
  readonly gated = new Set<ProcessHost>();
  statementCount = 0;
  transactionCount = 0;
  private readonly clock: Clock;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** Records the request that a process is reading. `target` is its path with any query string. */
  addRequest(host: ProcessHost, method: string, target: string): ServedRequest {
    const request = { host, method, path: target.replace(/\?.*/, ''), ...locateRequest(host), unsent: 0 };
    this.requests.push(request);
    return request;
  }

  /** `isInService` for a server that knows its client's machine, but not the process. */
  isMachineInService(name: string): boolean {
    return [...this.gated].every(
      (host) => host.world.nameOf(host.machine.number) !== name || isInService(host),
    );
  }

  /** Records an access. Only a key's first word is kept, because the rest is data and may be a credential. */
  noteKey(key: string, { isWrite, hasFailed }: { isWrite: boolean; hasFailed: boolean }): void {
    if (hasFailed && !isWrite) return;
    const kind: AccessKind = hasFailed ? 'failedWrite' : isWrite ? 'write' : 'read';
    const [prefix = ''] = /^[/{]?[a-z]{1,16}(?:[:/._}-]|$|(?=\d+$))/i.exec(key) ?? [];
    const pattern = prefix === key ? key : `${prefix}*`;
    this.keys.set(pattern, { ...this.keys.get(pattern), [kind]: this.clock.nowNs });
  }
}
