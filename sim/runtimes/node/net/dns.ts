/**
 * The functions beneath Node's `dns` module, in place of getaddrinfo(3) and c-ares. Both ask the world's
 * resolver, which has only IPv4 addresses and their names.
 */
import { nsPerMs } from '../../../../core/limits.ts';
import { msg } from '../../../base/message.ts';
import { type Lookup, numericAddressOf } from '../../../world/dns.ts';
import { isLoopback } from '../../../world/ports.ts';
import { captureStack, current, locationOf, type NodeProcess, notSimulatedStub } from '../process.ts';
import { errno, isIP, normalize } from './addresses.ts';

/** The object that Node passes along with a query. The status is an error number, or a code from c-ares. */
interface Query {
  oncomplete(status: number | string | null, ...results: unknown[]): void;
}

const isLocalhost = (name: string): boolean => /^(?:.*\.)?localhost\.?$/i.test(name);

/** Returns a name's addresses, and reports an unknown name, so that a run with a wrong address fails. */
function lookUp(
  process: NodeProcess,
  name: string,
  family: number,
): Partial<Lookup> & Pick<Lookup, 'result'> {
  if (isLocalhost(name) || process.isOver) return { result: [family === 6 ? '::1' : '127.0.0.1'] };
  const lookup = process.system.call.lookUp(name);
  if (lookup.result === 'EAI_NONAME')
    process.system.send.unreachable(name, null, [], locationOf(captureStack()));
  return family === 6 && typeof lookup.result !== 'string' ? { ...lookup, result: 'EAI_NONAME' } : lookup;
}

function namesOf(process: NodeProcess, address: string): string[] {
  const ip = normalize(address);
  return isLoopback(ip) ? ['localhost'] : process.system.call.namesOf(ip);
}

export function getaddrinfo(query: Query, name: string, family: number): number {
  const process = current();
  const numeric = family === 6 ? null : numericAddressOf(name);
  const { delayNs, result }: ReturnType<typeof lookUp> =
    numeric === null ? lookUp(process, name, family) : { result: [numeric] };
  process.later(
    () => (typeof result === 'string' ? query.oncomplete(errno(result)) : query.oncomplete(0, [...result])),
    delayNs,
  );
  return 0;
}

/** The names that /etc/services gives to the common TCP ports. Any other port's name is its number. */
const services: Readonly<Record<number, string>> = {
  21: 'ftp',
  22: 'ssh',
  23: 'telnet',
  25: 'smtp',
  53: 'domain',
  80: 'http',
  110: 'pop3',
  143: 'imap2',
  389: 'ldap',
  443: 'https',
  465: 'submissions',
  587: 'submission',
  636: 'ldaps',
  993: 'imaps',
  995: 'pop3s',
  3306: 'mysql',
  5432: 'postgresql',
  5672: 'amqp',
  6379: 'redis',
  8080: 'http-alt',
};

export function getnameinfo(query: Query, address: string, port: number): number {
  const process = current();
  const [name] = namesOf(process, address);
  process.later(() =>
    name === undefined
      ? query.oncomplete(errno('EAI_NONAME'))
      : query.oncomplete(0, name, services[port] ?? String(port)),
  );
  return 0;
}

type Server = readonly [ip: string, port: number];

/** Each process's servers for each resolver, because all processes share Node's default resolver. */
const serversOf = () => new WeakMap<ChannelHandle, readonly Server[]>();
/** Each process's queries that are in progress, with their resolvers. */
const queriesOf = () => new Map<Query, ChannelHandle>();
const defaultServers: readonly Server[] = [['127.0.0.53', 53]];
const ttlSeconds = 30;

const refuseServer = notSimulatedStub(
  'a query to a name server that a program runs',
  msg('node/advice-name-server', "leave out setServers: the simulated DNS knows the machines' names"),
);

/** The handle beneath a `dns.Resolver`. */
export class ChannelHandle {
  /** The time after which a query fails. c-ares doubles the timeout with each try. */
  private readonly timeoutNs: number;

  constructor(timeoutMs = -1, tries = 4) {
    this.timeoutNs = timeoutMs > 0 ? timeoutMs * nsPerMs * ((1 << Math.min(tries, 20)) - 1) : Infinity;
  }

  getServers(): Server[] {
    return (current().own(serversOf).get(this) ?? defaultServers).map((server) => [...server]);
  }

  setServers(servers: readonly (readonly [family: number, ...Server])[]): number {
    current()
      .own(serversOf)
      .set(
        this,
        servers.map(([, ...server]) => server),
      );
    return 0;
  }

  setLocalAddress(first: string, second?: string): void {
    if (isIP(first) === 0 || (second !== undefined && isIP(first) + isIP(second) !== 4 + 6))
      throw Object.assign(new TypeError('Invalid local address.'), { code: 'ERR_INVALID_ARG_VALUE' });
  }

  cancel(): void {
    const process = current();
    const queries = process.own(queriesOf);
    for (const [query, channel] of queries)
      if (channel === this && queries.delete(query)) process.later(() => query.oncomplete('ECANCELLED'), 0);
  }

  queryA(query: Query, name: string): number {
    const { delayNs, result } = lookUp(this.begin(query), name, 4);
    if ((delayNs ?? 0) > this.timeoutNs) return this.end(query, this.timeoutNs, 'ETIMEOUT');
    if (typeof result === 'string')
      return this.end(query, delayNs, result === 'EAI_AGAIN' ? 'ESERVFAIL' : 'ENOTFOUND');
    return this.end(
      query,
      delayNs,
      null,
      [...result],
      result.map(() => ttlSeconds),
    );
  }

  getHostByAddr(query: Query, address: string): number {
    if (isIP(address) === 0) return errno('EINVAL');
    const names = namesOf(this.begin(query), address);
    return this.end(query, undefined, names.length > 0 ? null : 'ENOTFOUND', names);
  }

  /** Responds to a query for any other type of record. */
  queryOther(query: Query, name: string): number {
    const process = this.begin(query);
    const exists = isLocalhost(name) || (!process.isOver && process.system.call.machinesAt(name).length > 0);
    return this.end(query, undefined, exists ? 'ENODATA' : 'ENOTFOUND');
  }

  /** A public server would know no more than the default one, but a server inside the run might. */
  private begin(query: Query): NodeProcess {
    const process = current();
    const servers = process.own(serversOf).get(this) ?? [];
    if (servers.some(([ip]) => ip !== defaultServers[0]?.[0] && namesOf(process, ip).length > 0))
      refuseServer();
    process.own(queriesOf).set(query, this);
    return process;
  }

  private end(
    query: Query,
    delayNs: number | undefined,
    ...outcome: Parameters<Query['oncomplete']>
  ): number {
    const process = current();
    process.later(() => process.own(queriesOf).delete(query) && query.oncomplete(...outcome), delayNs);
    return 0;
  }
}
