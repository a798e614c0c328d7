/** The system calls of the world's TCP, without a runtime. They follow RFC 9293 and tcp(7). */
import { describe, expect, it } from 'vitest';
import { nsPerMs, nsPerSecond } from '../../../core/limits.ts';
import { tcpOf } from '../../../sim/run/world/tcp_bridge.ts';
import { World } from '../../../sim/run/world/world.ts';
import { Dns } from '../../../sim/world/dns.ts';
import { defaultLinks } from '../../../sim/world/network.ts';
import { type TcpNetwork, TcpSockets } from '../../../sim/world/tcp.ts';
import { tcpBufferBytes, type TcpSocket } from '../../../sim/world/tcp_socket.ts';

const bytesOf = (text: string): Uint8Array => new TextEncoder().encode(text);

/** Returns the result of one read, with bytes as text. */
function read(socket: TcpSocket): string | null {
  const result = socket.read();
  return result instanceof Uint8Array ? Buffer.from(result).toString('latin1') : result;
}

/** Connects machine 1 to machine 2. `wait` runs the world for some seconds. */
function connected(links = defaultLinks) {
  const lanes = [0, 1, 2].map((id) => ({ id, kind: 'machine' as const, name: `m${id}` }));
  const world = new World('tcp', { lanes, dns: new Dns(), sizes: { machines: 2, clients: 0 } }, links);
  const tcp = tcpOf(world);
  const socketsOf = (number: number): TcpSockets =>
    new TcpSockets(tcp, {
      machine: { number, cause: -1 },
      post: (callback, delayNs) => world.after(delayNs, callback),
      onEnd: () => undefined,
      boundary: () => undefined,
    });
  const wait = (seconds = 0.1): void => world.run(world.scheduler.nowNs + seconds * nsPerSecond);
  const accepted: TcpSocket[] = [];
  socketsOf(2).listen(80, (socket) => accepted.push(socket));
  const connect = (port = 80, machine = 2): TcpSocket => socketsOf(1).connect({ machine, port });
  const client = connect();
  while (accepted.length === 0) wait();
  return { world, tcp, wait, connect, accepted, client, server: accepted[0] as TcpSocket };
}

describe('reads', () => {
  it('join the writes that have arrived', () => {
    const { wait, client, server } = connected();
    for (const text of ['a', 'b']) {
      client.write(bytesOf(text));
      wait();
    }
    expect([read(server), read(server)]).toEqual(['ab', 'EAGAIN']);
  });

  it('end at every byte when they are split, and lose nothing', () => {
    const { tcp, wait, client, server } = connected();
    tcp.segmentation.set(2, 'split');
    const text = 'abcdefghijklmnopqrst';
    const firstLengths = new Set<number>();
    for (let i = 0; i < 400; i++) {
      client.write(bytesOf(text));
      wait();
      const parts: (string | null)[] = [];
      while (server.isReadable) parts.push(read(server));
      expect(parts.join('')).toBe(text);
      firstLengths.add(parts[0]?.length ?? 0);
    }
    expect(firstLengths.size).toBe(text.length);
  });

  it('join writes that are 20 ms apart when they are coalesced', () => {
    const { tcp, wait, client, server } = connected();
    tcp.segmentation.set(2, 'coalesce');
    const reads: (string | null)[] = [];
    server.watch(() => reads.push(read(server)));
    for (const text of ['a', 'b']) {
      client.write(bytesOf(text));
      wait(0.02);
    }
    wait(1);
    expect(reads).toEqual(['ab']);
  });

  it('get every byte in order on a link that loses and reorders', () => {
    const { wait, client, server } = connected({ ...defaultLinks, lossPer10k: 2000, reorderPer10k: 5000 });
    const texts = Array.from({ length: 200 }, (_, i) => `${i},`);
    for (const text of texts) {
      client.write(bytesOf(text));
      wait(0.01);
    }
    client.close();
    wait(120);
    expect([read(server), read(server)]).toEqual([texts.join(''), null]);
  });
});

describe('a connection that a proxy closes', () => {
  it('ends at both ends after the data that had arrived, without an error', () => {
    const { tcp, wait, client, server } = connected();
    client.write(bytesOf('a'));
    wait();
    tcp.close(client, -1);
    expect([read(server), read(server), read(client)]).toEqual(['a', null, null]);
    expect(tcp.connectionsBetween([1], [2])).toEqual([]);
    client.shutDown();
    server.close();
    wait();
    expect([client.takeError(), server.takeError(), tcp.live.size]).toEqual([null, null, 0]);
  });

  it('loses the next write, and fails later ones', () => {
    const { tcp, wait, client, server } = connected();
    tcp.close(client, -1);
    expect(server.write(bytesOf('a'))).toBe(1);
    wait();
    expect([server.write(bytesOf('b')), read(client)]).toEqual(['EPIPE', null]);
  });

  it('fails a blocked writer', () => {
    const { tcp, wait, client } = connected();
    client.write(new Uint8Array(tcpBufferBytes + 1));
    wait(1);
    tcp.close(client, -1);
    wait();
    expect(client.takeError()).toBe('EPIPE');
  });
});

describe('a write in transit', () => {
  const text = 'abcdefghijkl';
  const prefixes = Array.from(text, (_, length) => text.slice(0, length));
  const readAll = (socket: TcpSocket): string => {
    let all = '';
    for (let part = socket.read(); part instanceof Uint8Array; part = socket.read())
      all += Buffer.from(part).toString();
    return all;
  };
  type Break = (tcp: TcpNetwork, sender: TcpSocket) => void;
  /** Returns the different results of many connections that break right after their writes. */
  function outcomes(writes: readonly string[], inject: Break, links = defaultLinks): string[] {
    const { tcp, wait, connect, accepted } = connected(links);
    const results = Array.from({ length: 400 }, () => {
      tcp.powerOn(1);
      const sender = connect();
      wait();
      for (const each of writes) sender.write(bytesOf(each));
      inject(tcp, sender);
      wait();
      return readAll(accepted.at(-1) as TcpSocket);
    });
    return [...new Set(results)].sort();
  }
  const reset: Break = (tcp, sender) => tcp.reset(sender, -1);

  it.for<[string, Break]>([
    ['a reset', reset],
    ['a blackhole', (tcp, sender) => tcp.breakPath(sender, 'blackhole', -1)],
    ["a proxy's close", (tcp, sender) => tcp.close(sender, -1)],
    ['a NAT that forgets', (tcp, sender) => tcp.breakPath(sender, 'forgotten', -1)],
  ])('ends at every byte after %s', ([, inject]) => {
    expect(outcomes([text], inject)).toEqual(prefixes);
  });

  it('is whole or ends at any byte after a power loss that tears', () => {
    const results = outcomes([text], (tcp) => {
      tcp.tearOutput(1, -1);
      tcp.powerOff(1);
    });
    expect(results).toEqual([...prefixes.slice(1), text]);
  });

  it('can be torn behind other writes', () => {
    expect(outcomes(['abcd', 'efgh', 'ijkl'], reset)).toEqual(prefixes);
  });

  it('arrives exactly once after a stall', () => {
    const { tcp, wait, client, server } = connected();
    for (let i = 0; i < 20; i++) {
      client.write(bytesOf(text));
      tcp.breakPath(client, 'stall', -1);
      wait();
      tcp.endStalls();
      wait(1);
      expect(readAll(server)).toBe(text);
    }
  });

  it('does not arrive early on a slow link', () => {
    expect(outcomes([text], reset, { ...defaultLinks, delayMinNs: 20 * nsPerMs })).toEqual(['']);
  });

  it('can end after a split read', () => {
    const results = outcomes([text], (tcp) => {
      tcp.segmentation.set(2, 'split');
      const receiver = [...tcp.live].at(-1) as TcpSocket;
      receiver.watch(() => receiver.resetBothEnds(-1));
    });
    expect(results).toEqual([...prefixes.slice(1), text]);
  });
});

describe('closing', () => {
  it('with unread data resets the connection, after the data in flight', () => {
    const { wait, client, server } = connected({ ...defaultLinks, reorderPer10k: 10_000 });
    client.write(bytesOf('unread'));
    wait();
    for (const text of 'abcdefgh') server.write(bytesOf(text));
    server.close();
    wait();
    expect([read(client), read(client), read(client)]).toEqual(['abcdefgh', 'ECONNRESET', null]);
    expect(client.write(bytesOf('x'))).toBe('EPIPE');
  });

  it('lets one more write succeed, and the next fail with EPIPE', () => {
    const { wait, client, server } = connected();
    server.close();
    wait();
    expect(client.write(bytesOf('x'))).toBe(1);
    wait();
    expect([client.write(bytesOf('x')), read(client)]).toEqual(['EPIPE', null]);
  });

  it('frees both ends without a reset', () => {
    const { world, tcp, wait, client, server } = connected();
    for (const socket of [client, server]) {
      socket.close();
      wait();
    }
    expect([tcp.live.size, world.messageTypes]).toEqual([0, ['connect', 'accept', 'close']]);
  });
});

describe('after a power loss', () => {
  it('a reader never finds out, and a writer does after the restart', () => {
    const { tcp, wait, client } = connected();
    tcp.powerOff(2);
    tcp.powerOn(2);
    wait(100_000);
    expect(read(client)).toBe('EAGAIN');
    client.write(bytesOf('x'));
    wait();
    expect(read(client)).toBe('ECONNRESET');
  });

  it('a writer times out after about 15 minutes', () => {
    const { tcp, wait, client } = connected();
    tcp.powerOff(2);
    client.write(bytesOf('x'));
    wait(924);
    expect(read(client)).toBe('EAGAIN');
    wait(1);
    expect(read(client)).toBe('ETIMEDOUT');
  });

  it('a writer that is blocked by a full buffer finds out', () => {
    const { tcp, wait, client } = connected();
    expect(client.write(new Uint8Array(2 * tcpBufferBytes))).toBe(tcpBufferBytes);
    wait();
    tcp.powerOff(2);
    tcp.powerOn(2);
    wait(1);
    expect(client.write(bytesOf('x'))).toBe('ECONNRESET');
  });

  it.for([
    { restarts: true, seconds: 5, error: 'ECONNRESET' },
    { restarts: false, seconds: 15, error: 'ETIMEDOUT' },
  ])('keep-alive reports $error', ({ restarts, seconds, error }) => {
    const { tcp, wait, client } = connected();
    client.setKeepAlive({ idleSeconds: 5, intervalSeconds: 1, probes: 10 });
    wait(100.5);
    tcp.powerOff(2);
    if (restarts) tcp.powerOn(2);
    wait(seconds - 1);
    expect(read(client)).toBe('EAGAIN');
    wait(1);
    expect(read(client)).toBe(error);
  });

  it('what a closed socket had not delivered is lost', () => {
    const { world, tcp, wait, client, server } = connected();
    world.network.partition(1, 2);
    client.write(bytesOf('x'));
    client.close();
    tcp.powerOff(1);
    world.network.heal(1, 2);
    wait(10);
    expect(read(server)).toBe('EAGAIN');
  });
});

it('a connection attempt is refused, unreachable or times out', () => {
  const { world, tcp, wait, connect } = connected();
  const outcomeOf = (socket: TcpSocket) => {
    const startNs = world.scheduler.nowNs;
    while (socket.isConnecting) wait();
    return [socket.takeError(), Math.floor((world.scheduler.nowNs - startNs) / (1000 * nsPerMs))];
  };
  expect(outcomeOf(connect(81))).toEqual(['ECONNREFUSED', 0]);
  expect(outcomeOf(connect(80, 0))).toEqual(['EHOSTUNREACH', 3]);
  tcp.powerOff(2);
  expect(outcomeOf(connect())).toEqual(['ETIMEDOUT', 127]);
});
