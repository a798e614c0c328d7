/** Runs the experiments of testdata/probe on the world's clocks, disks and network. */
import { describe, expect, it } from 'vitest';
import { processes, versions } from '../../../../sim/run/scenario/deployment.ts';
import { openRun, runScenario } from '../../../../sim/run/run.ts';
import { go } from '../../../../sim/runtimes/go/go.ts';
import { hasGo, lineOf, probe, probeFolder, scenarioOf, simulated } from './support.ts';
import { firstProblemIn } from '../../run/support.ts';

const alone = (command: string) => simulated({ machines: { app: probe(command) } });

describe('go()', () => {
  it.each([
    ['./missing', {}, /not found/],
    [`${probeFolder}/main.go`, {}, /name the directory/],
    ['example.com/server@latest', {}, /exact version/],
    [probeFolder, { cont: 3 }, /cont/],
  ])('rejects %s with %j', (program, options, message) => {
    expect(() => go(program, options as never)).toThrow(message);
  });
});

describe.runIf(hasGo)('a Go process', () => {
  it('gets the name, arguments, environment and files of its machine', () => {
    const app = probe('', {
      count: 2,
      args: ({ names }) => ['identity', names.join()],
      env: ({ index }) => ({ ROLE: `role ${index}` }),
      files: { config: 'text' },
    });
    const { state, violations } = simulated({ machines: { app } });
    expect(violations).toEqual([]);
    expect(state.logs('identity').find(({ machine }) => machine === 'app-2')).toMatchObject({
      host: 'app-2',
      args: '[probe identity app-1,app-2]',
      role: 'role 1',
      config: 'text',
    });
    expect(state.exits).toMatchObject([{ code: 0 }, { code: 0 }]);
  });

  it('has one limit for its files and sockets', () => {
    const { state } = simulated({ machines: { app: probe('exhaust', { openFilesMax: 16 }) } });
    expect(state.logs('exhaust').map(({ result }) => result)).toEqual([
      ...['socket', 'open /', 'accept'].map((call) =>
        expect.stringMatching(new RegExp(`${call}: too many open files`, 'i')),
      ),
      '<nil>',
    ]);
  });

  it("follows the steps and the drift of its machine's clock", () => {
    const { state } = simulated({
      machines: { app: probe('tick') },
      *nemesis(nemesis) {
        yield* nemesis.sleep(100);
        nemesis.clockStep('app', 60_000);
        nemesis.clockDrift('app', 500_000);
      },
    });
    const [first] = state.logs('tick');
    expect(first?.atMs).toBeLessThan(850);
    expect(Math.round(first?.['elapsedMs'] / 100)).toBe(10);
    expect(Math.abs(first?.['wallMs'] - first?.['elapsedMs'] - 60_000)).toBeLessThan(2);
  });

  it('handles SIGTERM if it has asked for it, and otherwise ends at once', () => {
    const { state } = simulated({
      machines: { handles: probe('signals'), plain: probe('tick') },
      *nemesis(nemesis) {
        yield* nemesis.sleep(500);
        for (const machine of ['handles', 'plain']) nemesis.stop(machine);
      },
    });
    expect(state.logs('signal')[0]).toMatchObject({ name: 'terminated' });
    expect(
      state.shutdowns.map(({ machine, code, durationMs }) => [machine, code, durationMs >= 100]),
    ).toEqual([
      ['plain', 143, false],
      ['handles', 143, true],
    ]);
  });

  it('gives a recorder the source line of a log, without changing the run', () => {
    const request = { scenario: scenarioOf({ machines: { app: probe('tick') } }), seed: '1' };
    const run = openRun({ ...request, capture: 'sources' });
    expect(run.close().info.digest).toBe(runScenario(request).info.digest);
    expect(run.world.recorder?.sources.get(run.world.logs.eventsOf('tick')[0] ?? -1)).toEqual({
      ...lineOf('the output'),
      stack: ['main.report', 'main.tick', 'main.main'].map((name) =>
        expect.objectContaining({ function: name }),
      ),
    });
  });

  it('is upgraded by versions()', () => {
    const { state } = simulated({ machines: { app: versions({ v1: probe('tick'), v2: probe('order') }) } });
    expect(state.logs('order')).toHaveLength(1);
  });
});

describe.runIf(hasGo)('a failure', () => {
  it("is a violation with Go's stack if the program panics", () => {
    const [violation] = alone('panic').violations;
    expect(violation).toMatchObject({
      id: 'process/no-failure',
      fields: { machine: 'app', text: 'panic: assignment to entry in nil map' },
      location: lineOf('the panic'),
    });
    expect(violation?.details.at(-1)?.message).toMatch(
      /^at main\.main \(example\.com\/probe\/main\.go:\d+\)$/,
    );
  });

  it.each([
    ['deadlock', { id: 'process/no-failure', fields: { text: expect.stringContaining('deadlock') } }],
    ['exit', { id: 'process/no-failure', fields: { code: 3 } }],
    ['overflow', { id: 'process/fully-simulated', fields: { path: '/data/mapped', mebibytes: 256 } }],
    ['dial apq:7', { id: 'process/fully-simulated', fields: { address: 'apq' } }],
    [
      'spawn',
      {
        id: 'process/fully-simulated',
        fields: { feature: 'child processes' },
        location: lineOf('the spawn'),
      },
    ],
  ])('is reported for %s', (command, violation) => {
    expect(firstProblemIn(alone(command).info.verdict)).toMatchObject(violation);
  });

  it('is not confused with a harmless signal or a log line', () => {
    const { state, violations } = alone('noise');
    expect(state.logs()[0]).toMatchObject({ text: 'fatal error: only a log line' });
    expect(violations[0]?.fields).toMatchObject({ text: 'panic: assignment to entry in nil map' });
  });

  it("is the simulator's own if a recursion is too deep for V8", () => {
    expect(alone('recurse 5000').violations).toEqual([]);
    expect(firstProblemIn(alone('recurse 1000000').info.verdict)).toMatchObject({
      id: 'process/fully-simulated',
      messageId: 'go/too-deep',
      location: lineOf('the recursion'),
    });
  });

  it('only restarts a program that may fail', () => {
    const { state, violations } = simulated({ machines: { app: probe('panic', { mayFail: true }) } });
    expect([violations, state.exits.slice(0, 2)]).toMatchObject([[], [{ code: 2 }, { code: 2 }]]);
  });
});

describe.runIf(hasGo)('files', () => {
  it('have the names, modes and errors of Linux', () => {
    expect(alone('files').state.logs()).toMatchObject([
      {
        tail: 'world',
        entries: '[d b/ L link - two]',
        many: 400,
        mode: '-rw-r-----',
        folderMode: 'drwxr-x---',
        error: 'open /data/a/one: no such file or directory',
      },
      { left: 0 },
    ]);
  });

  it.each([
    ['kill', 'synced cached'],
    ['crash', 'synced'],
  ] as const)('keep what a %s leaves, and a sync blocks only its goroutine', (fault, contents) => {
    const { state } = simulated({
      machines: { app: probe('journal') },
      *nemesis(nemesis) {
        nemesis.slowDisk('app', { syncMinMs: 100, syncMeanMs: 101 });
        yield* nemesis.sleep(1500);
        if (fault === 'kill') nemesis.kill('app');
        else nemesis.crash('app', 'drop');
        nemesis.restart('app');
      },
    });
    expect(state.logs('synced')[0]?.['ticks']).toBeGreaterThan(5);
    expect(state.logs('recovered')).toMatchObject([{ contents }]);
  });

  it('report a failed sync', () => {
    const { state } = simulated({
      machines: { app: probe('journal') },
      *nemesis(nemesis) {
        nemesis.diskFaults('app', { syncError: true });
        yield* nemesis.sleep(1);
      },
    });
    expect(state.logs('synced')).toMatchObject([{ error: 'sync /data/journal: input/output error' }]);
  });

  it('are locked against other processes until the holder ends', () => {
    const { state } = simulated({ machines: { app: processes({ a: probe('lock'), b: probe('lock') }) } });
    expect(state.logs('tried')).toMatchObject([
      { error: '<nil>' },
      { error: 'resource temporarily unavailable' },
    ]);
    expect(state.logs('locked').map(({ atMs }) => atMs > 1000)).toEqual([false, true]);
  });

  it('show later writes and truncations in a mapping', () => {
    expect(alone('mapping').state.logs()).toMatchObject([
      { first: 'before', later: 'after', truncated: 0, error: '<nil>' },
    ]);
  });
});

describe.runIf(hasGo)('the network', () => {
  it('carries more than the buffers hold', () => {
    const { state } = simulated({ machines: { echo: probe('echo'), client: probe('flood echo:7') } });
    expect(state.logs('flood')).toMatchObject([{ bytes: 3 << 20 }]);
  });

  it('connects a wildcard address to the machine itself', () => {
    const { state, violations } = alone('wildcard');
    expect([violations, state.exits]).toMatchObject([[], [{ code: 0 }]]);
  });

  it.each(['127.0.0.1:9', 'group:9'])('allows the absent address %s as the program wrote it', (address) => {
    const machines = {
      group: probe('echo', { count: 2 }),
      app: probe(`dial ${address}`, { absent: [address] }),
    };
    expect(simulated({ machines }).violations).toEqual([]);
  });

  it('needs only one machine of a group to listen', () => {
    const group = probe('', { count: 3, args: ({ index }) => [index === 0 ? 'echo' : 'tick'] });
    const { violations } = simulated({ machines: { group, app: probe('dial group:7') }, durationMs: 9000 });
    expect(violations).toEqual([]);
  });

  it('is ready only once it listens on the port of `ready`', () => {
    const violationsWith = (port: number) =>
      simulated({ machines: { echo: probe('echo', { ready: { port } }) } }).violations;
    expect(violationsWith(7)).toEqual([]);
    expect(violationsWith(8)).toMatchObject([{ id: 'service/ready', messageId: 'ready/never' }]);
  });

  it('is subject to faults of DNS, links and processes', () => {
    const { state, violations } = simulated({
      machines: { echo: probe('echo'), client: probe('dial echo:7') },
      durationMs: 4900,
      *nemesis(nemesis) {
        yield* nemesis.sleep(1700);
        nemesis.dns(['client'], 'fail');
        yield* nemesis.sleep(1000);
        nemesis.dns(['client'], 'normal');
        nemesis.partition(['client'], ['echo']);
        yield* nemesis.sleep(1000);
        nemesis.heal();
        nemesis.kill('echo');
      },
    });
    expect(violations).toEqual([]);
    expect(
      state
        .logs('dial')
        .map(({ result }) => result as string)
        .slice(0, 4),
    ).toEqual([
      'ping from 10.0.0.1:7',
      'dial tcp: lookup echo: server misbehaving',
      'dial tcp 10.0.0.1:7: i/o timeout',
      'dial tcp 10.0.0.1:7: connect: connection refused',
    ]);
  });
});
