/** Runs the experiments of testdata/host: UDP, DNS, the host's settings, and what is not simulated. */
import { describe, expect, it } from 'vitest';
import { hasGo, hostProbe, outputOf, simulated } from './support.ts';
import { undecidedIn } from '../../run/support.ts';

describe.runIf(hasGo)('UDP', () => {
  it('is refused by a machine that has no socket for it', () => {
    const machines = { other: hostProbe('ticker'), app: hostProbe('call other:9') };
    expect(outputOf({ machines })).toEqual(['10.0.0.2 read udp: read: connection refused']);
  });

  it('carries a multicast to the other members of its group', () => {
    const { state } = simulated({ machines: { app: hostProbe('multicast', { count: 2 }) } });
    expect(
      state
        .logs()
        .map(({ machine, text }) => `${text} to ${machine}`)
        .sort(),
    ).toEqual(['app-1 to app-2', 'app-2 to app-1']);
  });
});

describe.runIf(hasGo)('DNS', () => {
  it('has the addresses of names, and the names of addresses', () => {
    const machines = { group: hostProbe('ticker', { count: 2 }), app: hostProbe('names group') };
    expect(outputOf({ machines })).toEqual(['[10.0.0.1 10.0.0.2] [group-1.] [localhost] group.']);
  });

  it('finds no other record, and is subject to faults and deadlines', () => {
    const output = outputOf({
      machines: { other: hostProbe('ticker'), app: hostProbe('records other') },
      durationMs: 3500,
      *nemesis(nemesis) {
        yield* nemesis.sleep(1500);
        nemesis.dns(['app'], 'fail');
        yield* nemesis.sleep(1000);
        nemesis.dns(['app'], 'slow');
        yield* nemesis.sleep(900);
      },
    });
    expect(output.slice(0, 3)).toEqual(['5 [not found]', '5 [temporary]', '5 [timeout]']);
  });

  it('stands in for a public name server, but not for one inside the run', () => {
    expect(outputOf({ machines: { app: hostProbe('resolver') } })).toEqual([
      '[10.0.0.1] false',
      '[127.0.0.1] <nil>',
      '[] true',
      '[127.0.0.1] <nil>',
    ]);
  });
});

describe.runIf(hasGo)('a machine', () => {
  it('has two interfaces and a user', () => {
    expect(outputOf({ machines: { app: hostProbe('machine') } })).toEqual([
      'lo up|loopback|running [127.0.0.1/8 ::1/128]',
      'eth0 up|broadcast|multicast|running [10.0.0.1/16]',
      'app 1000 /home [1000]',
    ]);
  });

  it('lets time pass while goroutines poll with tiny sleeps', () => {
    expect(outputOf({ machines: { app: hostProbe('poll') } })).toEqual(['true']);
  });
});

describe.runIf(hasGo).each([
  ['syslog', 'unixgram sockets'],
  ['path', 'child processes'],
  ['exec', 'child processes'],
  ['proc', '/proc'],
  ['dup', 'dup'],
])('the unsupported call %s', (call, feature) => {
  const reacting = (reaction: string) =>
    simulated({ machines: { app: hostProbe(`missing ${call} ${reaction}`) } });

  it('is only a warning if the program tolerates it', () => {
    const { info, violations } = reacting('tolerate');
    expect(violations).toEqual([]);
    expect(info.warnings).toMatchObject([
      { messageId: 'go/unavailable', fields: { feature }, location: { file: 'example.com/host/missing.go' } },
    ]);
  });

  it('leaves the run undecided if the program exits at once', () => {
    expect(undecidedIn(reacting('exit').info.verdict)).toMatchObject([
      { id: 'process/fully-simulated', fields: { feature } },
    ]);
  });

  it('does not explain a later bug', () => {
    expect(reacting('bug').violations).toMatchObject([{ id: 'process/no-failure' }]);
  });
});

describe.runIf(hasGo)('a failure', () => {
  it.each([
    ['exit', { env: { PROBE: 'proc' } }, ['/proc']],
    ['own-words', {}, []],
    ['system-file', {}, ['a file of a Linux installation']],
    ['cgo', {}, ['cgo']],
  ])('by %s with %j fails the run, with a hint at %j', (reaction, options, features) => {
    const app = hostProbe(`missing nothing ${reaction}`, options);
    const { violations, info } = simulated({ machines: { app } });
    expect(violations).toMatchObject([{ id: 'process/no-failure' }]);
    expect((info.obstacles ?? []).map(({ name }) => name)).toEqual(features);
  });

  it('is not explained by a file below /proc that the scenario supplies', () => {
    const app = hostProbe('missing proc exit', { files: { '/proc/meminfo': '' } });
    expect(simulated({ machines: { app } }).violations).toMatchObject([{ id: 'process/no-failure' }]);
  });
});
