/** The world's disks, network, clocks and process faults reach a program. So do images and sandboxes. */
import { describe, expect, it } from 'vitest';
import { UsageError } from '../../../../sim/base/input.ts';
import type { Nemesis } from '../../../../sim/faults/nemesis.ts';
import { OpenFlag } from '../../../../sim/world/disk/open_flags.ts';
import { Poll, Signal } from '../../../../sim/runtimes/posix/kernel/abi.ts';
import { cachedImage, type FileImage, Sandbox } from '../../../../sim/runtimes/posix/posix.ts';
import { tcpBufferBytes } from '../../../../sim/world/tcp_socket.ts';
import { type Guest, type GuestProgram, named, scriptedEngine } from './guest.ts';
import { type ProgramOptions, runPrograms } from './support.ts';

const run = (main: GuestProgram, options?: ProgramOptions) =>
  runPrograms(scriptedEngine({ main }), ['main'], options);
const appending = OpenFlag.readWrite | OpenFlag.create | OpenFlag.append;
const forever = 1e9;

/** A nemesis that injects faults after 100 ms, before programs that first sleep for 200 ms go on. */
const inject = (faults: (nemesis: Nemesis) => void) =>
  function* (nemesis: Nemesis) {
    yield* nemesis.sleep(100);
    faults(nemesis);
    yield* nemesis.sleep(5000);
  };

describe('the disk', () => {
  function writeTwice(guest: Guest): void {
    const fd = guest.open('/data/log', appending);
    guest.print('found', guest.read(fd));
    guest.write(fd, 'a');
    guest.call('fsync', fd);
    guest.write(fd, 'b');
    guest.sleep(forever);
  }

  it.each([
    ['a power loss', (nemesis: Nemesis) => nemesis.crash('main', 'drop'), 'found a'],
    ['SIGKILL', (nemesis: Nemesis) => nemesis.kill('main'), 'found ab'],
  ])('after %s has what the page cache allows', (_, fault, found) => {
    expect(run(writeTwice, { nemesis: inject(fault) }).lines).toEqual(['found ', found]);
  });

  it('makes only a sync that has something to write wait, and only its caller', () => {
    const main = (guest: Guest): void => {
      guest.sleep(200);
      guest.fork(() => (guest.sleep(100), guest.print('other')));
      const fd = guest.open('/data/log', appending);
      for (const file of [fd, fd, guest.open('/share/motd', 0), guest.open('/data', 0)]) {
        const startMs = guest.nowMs();
        guest.call('fsync', file);
        guest.print(guest.nowMs() - startMs >= 500);
      }
    };
    const { lines } = run(main, {
      nemesis: inject((nemesis) => nemesis.slowDisk('main', { syncMinMs: 500, syncMeanMs: 1 })),
    });
    expect(lines).toEqual(['other', 'true', 'false', 'false', 'false']);
  });

  it.each([
    [{ fullAtBytes: 0 }, 'ENOSPC 0'],
    [{ syncError: true }, '1 EIO'],
  ])('reports the errors of %j', (faults, results) => {
    const main = (guest: Guest): void => {
      const fd = guest.open('/data/log', appending);
      guest.sleep(200);
      guest.print(named(guest.write(fd, 'a')), named(guest.call('fsync', fd)));
    };
    expect(run(main, { nemesis: inject((nemesis) => nemesis.diskFaults('main', faults)) }).lines).toEqual([
      results,
    ]);
  });
});

describe('the network', () => {
  /** A `struct sockaddr_in` for port 80. */
  const addressOf = (guest: Guest, ip: number): number => guest.ints(2 | (80 << 24), ip, 0, 0);
  const newSocket = (guest: Guest): number => guest.call('__syscall_socket', 2, 1);

  function accept(guest: Guest): number {
    const listener = newSocket(guest);
    guest.call('__syscall_bind', listener, addressOf(guest, 0));
    guest.call('__syscall_listen', listener);
    return guest.call('__syscall_accept4', listener, 0, 0, 0);
  }

  /** Returns the socket, or a negative errno. */
  function connect(guest: Guest): number {
    const ip = guest.ints(0);
    const found = guest.call('resolve', 'server', ip, 1);
    const fd = newSocket(guest);
    return found < 0 ? found : guest.call('__syscall_connect', fd, addressOf(guest, guest.load(ip))) || fd;
  }

  it('has backpressure', { tags: 'slow' }, () => {
    const size = 2 * tcpBufferBytes;
    const engine = scriptedEngine({
      server(guest) {
        const [fd, at] = [accept(guest), guest.call('grow_heap', size)];
        guest.sleep(1000);
        guest.print('reading');
        while (guest.call('__syscall_recvfrom', fd, at, size, 0) > 0);
      },
      client(guest) {
        const [fd, at] = [connect(guest), guest.call('grow_heap', size)];
        // Exactly fills the buffer, so only the poll tells the world that a writer waits.
        guest.print(guest.call('__syscall_sendto', fd, at, tcpBufferBytes, 0));
        guest.print('writable', guest.call('__syscall_poll', guest.ints(fd, Poll.out), 1, -1));
        guest.print(guest.call('__syscall_sendto', fd, at, size, 0));
      },
    });
    const { lines } = runPrograms(engine, ['server', 'client']);
    expect(lines).toEqual([`${tcpBufferBytes}`, 'reading', 'writable 1', `${size}`]);
  });

  it('applies TCP_USER_TIMEOUT', () => {
    const engine = scriptedEngine({
      server: (guest) => (accept(guest), guest.sleep(forever)),
      client(guest) {
        const [fd, at] = [connect(guest), guest.call('grow_heap', tcpBufferBytes)];
        for (const ms of [-1, 300])
          guest.print(named(guest.call('__syscall_setsockopt', fd, 6, 18, guest.ints(ms))));
        guest.call('__syscall_sendto', fd, at, tcpBufferBytes, 0);
        guest.print(named(guest.call('__syscall_recvfrom', fd, at, 1, 0)));
      },
    });
    expect(runPrograms(engine, ['server', 'client']).lines).toEqual(['EINVAL', '0', 'ETIMEDOUT']);
  });

  it.each([
    ['a reset', (nemesis: Nemesis) => nemesis.resetConnections(['client'], ['server']), ['ECONNRESET', '3']],
    ['a killed server', (nemesis: Nemesis) => nemesis.kill('server'), ['', 'ECONNREFUSED']],
    [
      'failing DNS',
      (nemesis: Nemesis) => (nemesis.dns(['client'], 'fail'), nemesis.kill('server')),
      ['', 'EAGAIN'],
    ],
  ])('passes on %s', (_, fault, results) => {
    const engine = scriptedEngine({
      server: (guest) => (accept(guest), guest.sleep(forever)),
      client(guest) {
        const fd = connect(guest);
        guest.print(guest.read(fd));
        guest.call('close', fd);
        guest.sleep(100);
        guest.print(named(connect(guest)));
      },
    });
    expect(runPrograms(engine, ['server', 'client'], { nemesis: inject(fault) }).lines).toEqual(results);
  });
});

describe('the machine', () => {
  it('steps only the wall clock, and makes timers follow a drift', () => {
    const main = (guest: Guest): void => {
      const [wallMs, monotonicMs] = [guest.nowMs(0), guest.nowMs(1)];
      guest.sleep(3000);
      guest.print(
        Math.round((guest.nowMs(0) - wallMs) / 1000),
        Math.round((guest.nowMs(1) - monotonicMs) / 1000),
      );
    };
    const faults = (nemesis: Nemesis): void => {
      nemesis.clockStep('main', -60_000);
      nemesis.clockDrift('main', 500_000);
    };
    const { logs } = run(main, { nemesis: inject(faults) });
    expect(logs.map(({ text, atMs }) => [text, Math.round(atMs / 1000)])).toEqual([['-57 3', 2]]);
  });

  it.each([undefined, 'SIGINT'] as const)('passes on a stop as the stop signal (%s)', (stopSignal) => {
    const main = {
      routines: ['SIGTERM', 'SIGINT'].map((name) => (guest: Guest) => guest.print(name)),
      main(guest: Guest) {
        guest.handle(Signal.SIGTERM, 0);
        guest.handle(Signal.SIGINT, 1);
        guest.print(named(guest.sleep(forever)));
      },
    };
    const { lines } = run(main, { stopSignal, nemesis: inject((nemesis) => nemesis.stop('main')) });
    expect(lines).toEqual([stopSignal ?? 'SIGTERM', 'EINTR']);
  });

  it('can lose power inside a turn, and replays that', () => {
    const engine = scriptedEngine({
      main(guest) {
        guest.sleep(200);
        for (const word of ['one', 'two']) guest.print(word);
      },
    });
    function* nemesis(self: Nemesis) {
      yield* self.untilLog('one');
      self.crash('main', 'drop');
    }
    const { lines, info, trace } = runPrograms(engine, ['main'], { nemesis });
    expect(lines).toEqual(['one', 'one', 'two']);
    const replay = runPrograms(engine, ['main'], { nemesis, request: { faultSchedule: info.faultSchedule } });
    expect(replay.trace.digestText).toBe(trace.digestText);
    expect(info.fingerprint).toHaveProperty([`<engine> ${engine.name}`], engine.hash.slice(0, 16));
  });
});

describe('images', () => {
  it('keep their changes after a restart, and lose them with the disk', () => {
    const main = (guest: Guest): void => {
      const fd = guest.open('/share/motd', appending);
      guest.print(guest.read(fd));
      guest.write(fd, '!');
      guest.sleep(forever);
    };
    function* nemesis(self: Nemesis) {
      for (const wipes of [false, true]) {
        yield* self.sleep(200);
        self.kill('main');
        if (wipes) self.wipeDisk('main');
        self.restart('main');
      }
    }
    expect(run(main, { nemesis }).lines).toEqual(['welcome', 'welcome!', 'welcome']);
  });

  it('are prepared once, and every run starts from its own copy', () => {
    const engine = scriptedEngine({
      prepare(guest) {
        guest.call('__syscall_mkdirat', -100, '/data/db', 0o700);
        guest.call('__syscall_symlinkat', 'table', -100, '/data/db/link');
        guest.write(guest.open('/data/db/table', appending), String(guest.read(0)));
      },
      main(guest) {
        const [fd, status] = [guest.open('/data/db/link', appending), guest.push(new Uint8Array(96))];
        guest.call('__syscall_stat64', '/data/db', status);
        guest.print(
          guest.read(fd),
          guest.read(guest.open('/share/motd', 0)),
          guest.load(status + 4).toString(8),
        );
        guest.write(fd, ' changed');
      },
    });
    let preparations = 0;
    const image = (): FileImage =>
      cachedImage(engine, ['schema'], () => {
        const sandbox = new Sandbox({ engine });
        preparations++;
        expect(sandbox.run({ program: '/bin/prepare', stdin: 'rows' })).toEqual({ code: 0, output: '' });
        return sandbox.capture('/data/db');
      });
    for (let i = 0; i < 2; i++)
      expect(runPrograms(engine, ['main'], { image }).lines).toEqual(['rows welcome 40700']);
    expect(preparations).toBe(1);
  });
});

describe('a sandbox', () => {
  it('serves a blocking connection', () => {
    const engine = scriptedEngine({
      echo(guest) {
        const listener = guest.call('__syscall_socket', 1, 1);
        guest.call('__syscall_bind', listener, '\x01\0/tmp/socket');
        guest.call('__syscall_listen', listener);
        guest.print('ready');
        const fd = guest.call('__syscall_accept4', listener, 0, 0, 0);
        guest.write(fd, `${guest.read(fd)}!`);
        guest.sleep(forever);
      },
    });
    const sandbox = new Sandbox({ engine });
    sandbox.start({ program: '/bin/echo' });
    expect(sandbox.runUntil(() => sandbox.output === 'ready\n')).toBe(true);
    expect(sandbox.connect(80).error).toBe('ECONNREFUSED');
    const connection = sandbox.connect('/tmp/socket');
    connection.write(Buffer.from('hello'));
    expect(Buffer.from(connection.read() ?? []).toString()).toBe('hello!');
    expect(sandbox.stop().code).toBe(128 + Signal.SIGTERM);
    expect(connection.read()).toBeNull();
  });

  it.each(['missing', 'hangs', 'crashes'])('throws a usage error for the program %s', (name) => {
    const engine = scriptedEngine({
      hangs: (guest) => guest.sleep(forever),
      crashes: (guest) => guest.load(-1),
    });
    expect(() => new Sandbox({ engine }).run({ program: `/bin/${name}` })).toThrow(UsageError);
  });
});
