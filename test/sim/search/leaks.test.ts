import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { loader } from '../../../cli/shared/run_selection.ts';
import { node, run } from '../../../sim/api/library.ts';
import { executeRun } from '../../../sim/pool/execute_run.ts';
import { Run, runScenario } from '../../../sim/run/run.ts';
import type { CompleteScenario, Scenario } from '../../../sim/run/scenario/scenario.ts';
import { ResourceGauge } from '../../../sim/run/world/resources.ts';
import { go } from '../../../sim/runtimes/go/go.ts';
import { withLeakWarnings } from '../../../sim/search/leaks.ts';
import { runSimTest } from '../../../sim/testing/running_test.ts';
import { folderWith, hasGo, scenarioOf as goScenarioOf } from '../runtimes/go/support.ts';
import { project, scenarioOf } from '../runtimes/node/project.ts';

/** Breaks the connection from `app` to `server` five times. The connections to `sink` are left alone. */
const resets: Scenario = {
  durationMs: 3000,
  *nemesis(nemesis) {
    for (let fault = 0; fault < 5; fault++) {
      yield* nemesis.sleep(500);
      nemesis.resetConnections(['app'], ['server']);
    }
  },
};

/** Returns the leaks of a run, which must pass and must have raised a suspicion. */
function leaksOf(scenario: CompleteScenario) {
  const request = { scenario, seed: '1' };
  const { info } = withLeakWarnings(request, runScenario(request));
  expect(info.verdict.violations).toEqual([]);
  expect(info.growth).toBeDefined();
  return (info.warnings ?? []).map(({ leaked, location }) => ({ leaked, ...location }));
}

it.each([
  { counts: [2, 9, 3, 3, 4, 8, 5], growth: [{ from: 2, to: 5, steps: 3 }] },
  { counts: [0, 1, 2, 3], growth: [{ from: 0, to: 3, steps: 3 }] },
  { counts: [0, 1, 1, 2, 2, 2, 3, 3, 3], growth: [] },
  { counts: [0, 1, 1, 1, 2, 2, 2, 3, 3, 3, 4, 4, 4, 5, 5, 5, 6], growth: [{ steps: 6 }] },
  { counts: [1, 5, 9, 14, 1], growth: [] },
  { counts: [1, 4, 10, 10, 10], growth: [] },
])('counts only the rises that last in $counts', ({ counts, growth }) => {
  const left = [...counts];
  const gauge = new ResourceGauge({ program: 'app', machine: 1, pid: 1, startedAtNs: 0 }, () =>
    Array.from({ length: left.shift() ?? 0 }, () => ({ kind: 'file' })),
  );
  while (left.length > 1) gauge.sample();
  expect(gauge.findGrowth()).toMatchObject(growth);
});

describe('a Node program', { tags: 'slow' }, () => {
  const server = `require('net').createServer((socket) => socket.on('error', () => {})).listen(80);`;

  /** `onReset` is line 3 of the program. */
  function reconnecting(onReset: string, atStart = ''): CompleteScenario {
    const app = `const fs = require('fs'), net = require('net'), held = [];
      function onReset() {
        ${onReset};
      }
      function connect() {
        net.connect(80, 'server').on('error', onReset).on('close', () => setTimeout(connect, 50));
      }
      connect();
      ${atStart}`;
    return scenarioOf({ 'server.cjs': server, 'sink.cjs': server, 'app.cjs': app }, resets);
  }

  it('is warned of sockets at both ends', () => {
    expect(leaksOf(reconnecting(`net.connect(80, 'sink')`))).toMatchObject([
      { leaked: 'acceptedSocket', file: 'sink.cjs', line: 1 },
      { leaked: 'socket', file: 'app.cjs', line: 3 },
    ]);
  });

  it.each([`fs.openSync('/tmp/a', 'a')`, `fs.createWriteStream('/tmp/a')`])('is warned of %s', (open) => {
    const others = `for (let i = 0; i < 20; i++) fs.openSync('/tmp/b', 'a')`;
    expect(leaksOf(reconnecting(open, others))).toMatchObject([{ leaked: 'file', file: 'app.cjs', line: 3 }]);
  });

  it('is warned in each run of a swarm, with the same digest', () => {
    const scenario = reconnecting(`fs.openSync('/tmp/a', 'a')`);
    for (const seed of ['1', '2'])
      expect(
        executeRun({ scenario: scenario.name, seed, canary: false }, scenario, { bugs: [] }).result,
      ).toMatchObject({
        passed: true,
        digest: runScenario({ scenario, seed }).info.digest,
        warnings: [{ leaked: 'file', location: { line: 3 }, fields: { program: 'app', from: 0, to: 5 } }],
      });
  });

  it('gives up the replay before a limit on wall time fails the run', () => {
    const leaking = () => reconnecting(`fs.openSync('/tmp/a', 'a')`);
    const request = { scenario: leaking(), seed: '1' };
    let looks = 0;
    const { info } = withLeakWarnings(request, runScenario(request), () => ++looks < 5);
    expect([info.warnings, looks]).toEqual([undefined, 5]);
    const settings = { bugs: [] };
    const planned = { scenario: 'leaks', seed: '1', canary: false };
    const inSwarm = executeRun(planned, leaking(), settings, { limitMs: 1 }).result;
    expect([inSwarm.passed, inSwarm.warnings]).toEqual([true, undefined]);
  });

  it('is examined once for all calls of `run`, until its code changes', () => {
    const folder = project({
      'server.cjs': server,
      'app.cjs': `(function connect() {
        require('fs').openSync('/tmp/a', 'a');
        require('net').connect(80, 'server').on('error', () => {}).on('close', () => setTimeout(connect, 50));
      })();`,
    });
    const machines = { server: node(join(folder, 'server.cjs')), app: node(join(folder, 'app.cjs')) };
    const scenario = { ...resets, machines };
    const rounds = vi.spyOn(Run.prototype, 'scheduleFaults');
    onTestFinished(() => rounds.mockRestore());
    const examine = (seed: number) => {
      rounds.mockClear();
      const leaked = run(scenario, { seed }).warnings.flatMap((each) => each.leaked ?? []);
      return { leaked, isReplayed: rounds.mock.calls.length > 0 };
    };
    expect(examine(1)).toEqual({ leaked: ['file'], isReplayed: true });
    expect(examine(2)).toEqual({ leaked: ['file'], isReplayed: false });
    appendFileSync(join(folder, 'app.cjs'), '\nconsole.log(1);');
    expect(examine(2)).toEqual({ leaked: ['file'], isReplayed: true });
  });

  it('is warned by `run` and by `simTest`', async () => {
    const { machines } = reconnecting(`fs.openSync('/tmp/a', 'a')`);
    const scenario = { ...resets, machines, check: () => true };
    expect(run(scenario).warnings).toMatchObject([{ leaked: 'file', location: { line: 3 } }]);
    const write = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
    onTestFinished(() => write.mockRestore());
    const path = join(folderWith({}), 'leaks.test.ts');
    await runSimTest(loader, 'leaks', { jobs: 1, seeds: 2 }, scenario, path);
    expect(write.mock.calls.flat().join('')).toMatch(/^PASSED[^]*app leaks file descriptors/);
  });

  it.each([
    ['fill a pool beyond the end of the run', `if (held.length < 20) held.push(net.connect(80, 'sink'))`, ''],
    ['close them much later', `const s = net.connect(80, 'sink'); setTimeout(() => s.end(), 200_000)`, ''],
    ['open files regardless of faults', '', `setInterval(() => fs.openSync('/tmp/a', 'a'), 300)`],
  ])('may %s', (_, onReset, atStart) => {
    expect(leaksOf(reconnecting(onReset, atStart))).toEqual([]);
  });
});

const goSource = `package main

import (
	"net"
	"net/http"
	"os"
	"sync"
	"time"
)

var held []any
var group sync.WaitGroup

func work() {
	for range time.Tick(10 * time.Second) {
	}
}

func onReset(count int) {
	switch os.Args[1] {
	case "goroutine":
		go work()
	case "group":
		group.Go(func() { select {} })
	case "file":
		file, _ := os.Create("/tmp/a")
		held = append(held, file)
	case "body":
		http.Get("http://sink/")
	case "workers":
		if count < 16 {
			go work()
		}
	case "timeout":
		go time.Sleep(2 * time.Minute)
	}
}

func main() {
	if len(os.Args) == 1 {
		http.ListenAndServe(":80", nil)
	}
	for count := 0; ; time.Sleep(50 * time.Millisecond) {
		if connection, err := net.Dial("tcp", "server:80"); err == nil {
			connection.Read(make([]byte, 1))
			connection.Close()
			onReset(count)
			count++
		}
	}
}
`;

it.skipIf(!hasGo)('warns of the leaks of a Go program, and of nothing else', { tags: 'long' }, () => {
  const folder = folderWith({ 'go.mod': 'module example.com/leaks\n\ngo 1.27\n', 'main.go': goSource });
  const leaksIn = (mode: string) => {
    const machines = { server: go(folder), sink: go(folder), app: go(folder, { args: [mode] }) };
    return leaksOf(goScenarioOf({ ...resets, machines }));
  };
  const lineAfter = (text: string) => goSource.split('\n').findIndex((line) => line.includes(text)) + 2;
  expect(leaksIn('goroutine')).toMatchObject([{ leaked: 'goroutine', line: lineAfter('"goroutine"') }]);
  expect(leaksIn('group')).toMatchObject([{ leaked: 'goroutine', line: lineAfter('"group"') }]);
  expect(leaksIn('file')).toMatchObject([{ leaked: 'file', line: lineAfter('"file"') }]);
  expect(leaksIn('body')).toMatchObject([
    { leaked: 'acceptedSocket', line: lineAfter('len(os.Args)') },
    { leaked: 'socket', line: lineAfter('"body"') },
  ]);
  expect(leaksIn('workers')).toEqual([]);
  expect(leaksIn('timeout')).toEqual([]);
});
