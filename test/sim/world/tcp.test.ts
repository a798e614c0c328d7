/** The system calls of the world's TCP, without a runtime. They follow RFC 9293 and tcp(7). */
import { describe, expect, it } from 'vitest';
import { nsPerMs, nsPerSecond } from '../../../core/limits.ts';
import { tcpOf } from '../../../sim/run/world/tcp_bridge.ts';
import { World } from '../../../sim/run/world/world.ts';
import { Dns } from '../../../sim/world/dns.ts';
import { defaultLinks } from '../../../sim/world/network.ts';
import { type TcpNetwork, TcpSockets } from '../../../sim/world/tcp.ts';
import { defaultSettings, tcpBufferBytes, type TcpSocket } from '../../../sim/world/tcp_socket.ts';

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

describe('a partition that stops only the acknowledgements', () => {
  it('lets one window through, and the rest once and in order after it is healed', () => {
    const { world, wait, client, server } = connected();
    let received = '';
    server.watch(() => (received += read(server)?.replace('EAGAIN', '') ?? ''));
    world.network.partition(2, 1);
    const texts = Array.from({ length: 50 }, (_, i) => `${i},`.padEnd(10_000, '.'));
    for (const text of texts) {
      client.write(bytesOf(text));
      wait(0.002);
    }
    wait(10);
    expect(received.length).toBe(130_000);
    world.network.heal(2, 1);
    wait(20);
    expect([received === texts.join(''), client.isRetransmitting]).toEqual([true, false]);
  });

  it('stops small writes after the first timeout, and ends the connection', () => {
    const { world, wait, client, server } = connected();
    world.network.partition(2, 1);
    for (const text of ['a', 'b', 'c']) {
      client.write(bytesOf(text));
      wait(0.15);
    }
    wait(1000);
    expect([read(server), read(client)]).toEqual(['ab', 'ETIMEDOUT']);
  });

  it('ends with the next segment of the peer, without waiting for the backoff', () => {
    const { world, wait, client, server } = connected();
    world.network.partition(2, 1);
    client.write(bytesOf('a'));
    wait(30);
    client.write(bytesOf('b'));
    world.network.heal(2, 1);
    server.write(bytesOf('x'));
    wait();
    expect(read(server)).toBe('ab');
  });
});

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

/** Reads until the stream ends or stays empty. Returns the number of bytes and the last result. */
function drain(socket: TcpSocket, wait: () => void): [number, string | null] {
  for (let count = 0; ;) {
    if (!socket.isReadable) wait();
    const result = socket.read();
    if (!(result instanceof Uint8Array)) return [count, result];
    count += result.length;
  }
}

describe("data beyond the peer's window", () => {
  const [total, windowBytes] = [600_000, 131_072];
  type Ends = ReturnType<typeof connected>;

  it.for<[string, (ends: Ends) => unknown, [number, string | null]]>([
    ['a close', ({ client }) => client.close(), [total, null]],
    ['a close and four minutes', ({ client, wait }) => (client.close(), wait(240)), [total, null]],
    [
      'a close and six minutes',
      ({ client, wait }) => (client.close(), wait(360)),
      [windowBytes, 'ECONNRESET'],
    ],
    ['a reset', ({ client }) => client.close('reset'), [windowBytes, 'ECONNRESET']],
    [
      'a close with unread data',
      ({ client, server, wait }) => (server.write(bytesOf('x')), wait(), client.close()),
      [windowBytes, 'ECONNRESET'],
    ],
    [
      'a write to the closed socket',
      ({ client, server }) => (client.close(), server.write(bytesOf('x'))),
      [windowBytes, 'ECONNRESET'],
    ],
    ['the end of the process', ({ client }) => client.onProcessEnd(), [total, null]],
    [
      'the end of a process that set SO_LINGER',
      ({ client }) => (client.configure({ ...defaultSettings, resetsOnClose: true }), client.onProcessEnd()),
      [windowBytes, 'ECONNRESET'],
    ],
    ['a power loss', ({ tcp }) => tcp.powerOff(1), [windowBytes, 'EAGAIN']],
    ['a reboot', ({ tcp }) => (tcp.powerOff(1), tcp.powerOn(1)), [windowBytes, 'ECONNRESET']],
  ])('after %s', ([, act, outcome]) => {
    const ends = connected();
    expect(ends.client.write(new Uint8Array(total))).toBe(total);
    ends.wait();
    act(ends);
    ends.wait();
    expect(drain(ends.server, ends.wait)).toEqual(outcome);
  });

  it('arrives in order on a link that loses and reorders', { tags: 'slow' }, () => {
    const { wait, client, server } = connected({ ...defaultLinks, lossPer10k: 2000, reorderPer10k: 5000 });
    const text = Array.from({ length: 100_000 }, (_, i) => i).join();
    client.write(bytesOf(text));
    client.close();
    let received = '';
    for (let part; (wait(30), (part = read(server))) !== null;) received += part;
    expect(received === text).toBe(true);
  });

  it('is less once the reader has kept up, and more with a small SO_RCVBUF', () => {
    const arrivedAfter = (prepare: (ends: Ends) => void): number => {
      const ends = connected();
      prepare(ends);
      ends.client.write(new Uint8Array(total));
      ends.client.close('reset');
      ends.wait();
      return drain(ends.server, ends.wait)[0];
    };
    const grown = arrivedAfter(({ client, server, wait }) => {
      client.write(new Uint8Array(tcpBufferBytes));
      drain(server, wait);
    });
    const small = arrivedAfter(({ server }) => server.configure({ ...defaultSettings, windowBytes: 6144 }));
    expect([grown > 2 * windowBytes, small]).toEqual([true, 6144]);
  });
});

describe('a user timeout', () => {
  /** Returns the client's error, and the time until it, to a tenth of a second. */
  function failureOf({
    world,
    wait,
    client,
  }: Pick<ReturnType<typeof connected>, 'world' | 'wait' | 'client'>) {
    const startNs = world.scheduler.nowNs;
    while (client.isEstablished || client.isConnecting) wait(0.05);
    return [client.takeError(), Math.floor((world.scheduler.nowNs - startNs) / (100 * nsPerMs)) / 10];
  }
  function withTimeout(userTimeoutMs: number) {
    const ends = connected();
    ends.client.configure({ ...defaultSettings, userTimeoutMs });
    return ends;
  }

  it.for([1, 2000])('of %i s ends a write without an acknowledgement', (seconds) => {
    const ends = withTimeout(1000 * seconds);
    ends.wait(100);
    ends.tcp.powerOff(2);
    ends.client.write(bytesOf('x'));
    expect(failureOf(ends)).toEqual(['ETIMEDOUT', seconds + 0.2]);
  });

  it('ends a write to a peer that does not read, which then gets a reset', () => {
    const ends = withTimeout(1000);
    ends.client.write(new Uint8Array(600_000));
    expect(failureOf(ends)).toEqual(['ETIMEDOUT', 1.2]);
    expect(drain(ends.server, ends.wait)).toEqual([131_072, 'ECONNRESET']);
  });

  it('spares an idle connection, a slow reader and a shorter outage', () => {
    const { world, wait, client, server } = withTimeout(1000);
    client.write(bytesOf('x'));
    wait(100);
    expect(read(server)).toBe('x');
    client.write(new Uint8Array(tcpBufferBytes));
    for (wait(); server.isReadable; wait(0.9)) server.read();
    world.network.partition(1, 2);
    client.write(bytesOf('y'));
    wait(0.5);
    world.network.heal(1, 2);
    wait(100);
    expect([read(server), client.isEstablished]).toEqual(['y', true]);
  });

  // The times are those of Linux 6.18.
  it.for([
    { userTimeoutMs: 500, probes: 5, seconds: 2 },
    { userTimeoutMs: 3500, probes: 1, seconds: 4 },
  ])("of $userTimeoutMs ms replaces keep-alive's $probes probes", ({ userTimeoutMs, probes, seconds }) => {
    const ends = withTimeout(userTimeoutMs);
    ends.client.setKeepAlive({ idleSeconds: 1, intervalSeconds: 1, probes });
    ends.tcp.powerOff(2);
    expect(failureOf(ends)).toEqual(['ETIMEDOUT', seconds]);
  });

  it.for([
    [{ userTimeoutMs: 1500 }, 1.5],
    [{ connectRetries: 1 }, 3],
  ] as const)('or TCP_SYNCNT limits a handshake: %j', ([settings, seconds]) => {
    const ends = connected();
    ends.tcp.powerOff(2);
    const client = ends.connect();
    client.configure({ ...defaultSettings, ...settings });
    expect(failureOf({ ...ends, client })).toEqual(['ETIMEDOUT', seconds]);
  });
});

it('a process that ends resets the connections that it has not accepted', () => {
  const { wait, client, server } = connected();
  server.onProcessEnd();
  wait();
  expect(read(client)).toBe('ECONNRESET');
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
