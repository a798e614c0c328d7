/** The ordinary ways to debug: run one seed, print from a check, add a log line, and attach a debugger. */
import { spawn, spawnSync } from 'node:child_process';
import { on, once } from 'node:events';
import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { WebSocket } from 'undici';
import { describe, expect, it, onTestFinished } from 'vitest';
import { readRunFile } from '../../../sim/files/run_files.ts';
import { callsOf, logsOf } from '../../../sim/trace/queries/listings.ts';
import { bin, detcdIn } from '../../cli/run_here.ts';
import { hasGo } from '../runtimes/go/support.ts';
import { project } from '../runtimes/node/project.ts';
import { root } from '../../tidy/sources.ts';
import { testMsMax } from '../../support/timeouts.ts';

const vitest = [join(root, 'node_modules/vitest/vitest.mjs'), 'run'];

/** Vitest would otherwise transform all of the linked package, which an installed one is spared. */
const vitestConfig = {
  'vitest.config.mjs':
    'export default { test: { server: { deps: { external: [/dist.program.(?!vitest)/] } } } };',
};

/** A counter that forgets its total when it is killed. Its responses have a stack frame. */
const counter = {
  ...vitestConfig,
  'counter.ts': `import { createServer } from 'node:http';
    interface Erased { lines: number }
    let total: number = 0;
    console.log('started', new Error().stack?.split('\\n')[1]);
    createServer((_, response) => {
      for (const part of [1, 2, 3])
        console.log('added', { part, total: ++total });
      response.end(new Error().stack?.split('\\n')[1]?.replace(/:\\d+/g, ''));
    }).listen(80);`,
  'shop.mjs': `for (let order = 1; order <= 5; order++) {
      await new Promise((resolve) => setTimeout(resolve, 400));
      await fetch('http://counter/', { method: 'POST', body: 'order ' + order }).catch(() => {});
    }`,
  'sums.mjs': `import { node } from 'detcd';
    export default {
      name: 'sums', durationMs: 3000, machines: { counter: node('./counter.ts'), shop: node('./shop.mjs') },
      *nemesis(nemesis) {
        for (let i = 0; i < 3; i++) {
          yield* nemesis.sleep(700);
          nemesis.kill('counter');
          nemesis.restart('counter');
        }
      },
      check({ logs }) {
        console.log('starts:', logs('started').length);
        return logs('started').length <= 1 || 'it has restarted';
      },
    };`,
  'sums.test.mjs': `import { simTest } from 'detcd/vitest'; import sums from './sums.mjs';
    simTest('sums', { ...sums, seeds: 1 });`,
};

function runVitest(cwd: string, env: Record<string, string> = {}): string {
  const options = { cwd, env: { NO_COLOR: '1', ...env }, encoding: 'utf8', timeout: testMsMax } as const;
  const { stdout, stderr } = spawnSync(process.execPath, vitest, options);
  return stdout + stderr;
}

function edit(folder: string, name: string, from: string, to: string): void {
  writeFileSync(join(folder, name), readFileSync(join(folder, name), 'utf8').replace(from, to));
}

function changeTimes(folder: string): string[] {
  return readdirSync(folder, { withFileTypes: true })
    .filter(({ name }) => name !== 'node_modules')
    .flatMap((entry) => {
      const path = join(folder, entry.name);
      return entry.isDirectory() ? changeTimes(path) : `${path} ${statSync(path).mtimeMs}`;
    });
}

/** Runs a command under a debugger, which evaluates `expression` in the top frame of each pause. */
async function debug(cwd: string, args: string[], expression: string, breakpoint?: object) {
  const before = changeTimes(cwd);
  const child = spawn(process.execPath, args, { cwd, env: { DETCD_INSPECT: '0', DETCD_SEED: '1' } });
  onTestFinished(() => void child.kill('SIGKILL'));
  const closed = once(child, 'close');
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += String(text)));
  for await (const _ of on(child.stderr, 'data', { close: ['close'] })) if (output.includes('Waiting')) break;
  expect(output).toContain('ws:');
  const socket = new WebSocket(/ws:\S+/.exec(output)?.[0] ?? '');
  await once(socket, 'open');
  const send = (method: string, params = {}, id = 1): void =>
    socket.send(JSON.stringify({ id, method, params }));
  const values: unknown[] = [];
  socket.addEventListener('message', ({ data }) => {
    const { id, method, params, result } = JSON.parse(data);
    // Node listens before it waits, and ignores a command to run that arrives in between.
    if (method === 'NodeRuntime.waitingForDebugger') send('Runtime.runIfWaitingForDebugger');
    if (method === 'Debugger.paused')
      send('Debugger.evaluateOnCallFrame', { callFrameId: params.callFrames[0].callFrameId, expression }, 2);
    if (id !== 2) return;
    values.push(result?.result.value);
    send('Debugger.resume');
  });
  send('Debugger.enable');
  if (breakpoint !== undefined) send('Debugger.setBreakpointByUrl', breakpoint);
  send('NodeRuntime.enable');
  const [code] = await closed;
  expect(changeTimes(cwd)).toEqual(before);
  return { code, output, values };
}

describe('a single seed', () => {
  it('prints its output once, and a debugger gets its shrunk run', async () => {
    const folder = project(counter);
    const output = runVitest(folder, { DETCD_SEED: '1' });
    expect(output.match(/seed 1 \| starts: \d/g)).toEqual(['seed 1 | starts: 4']);
    expect(output.match(/\d s {2}counter {2}started/g)).toHaveLength(4);
    const debugged = await debug(folder, vitest, 'typeof total', { urlRegex: 'counter\\.ts', lineNumber: 2 });
    expect(debugged).toMatchObject({ code: 1, values: ['number', 'number'] });
    expect(debugged.output).toContain('it has restarted');
  });

  it('that passes has a report with source lines and bodies', async () => {
    const folder = project(counter);
    edit(folder, 'sums.mjs', '<= 1', '<= 4');
    expect(await debug(folder, vitest, '')).toMatchObject({ code: 0 });
    expect(runVitest(folder, { DETCD_SEED: '1' })).toMatch(/report +\S*sums-1-passed/);
    expect(detcdIn(folder, 'run', './sums.mjs').out).toMatch(/npx detcd show \S+ logs/);
    for (const run of ['runs/sums.test.mjs/sums-1-passed', 'runs/sums-1']) {
      const file = readRunFile(join(folder, run));
      expect(file.info.detail?.sources).toContainEqual(
        expect.objectContaining({ file: 'shop.mjs', line: 3 }),
      );
      expect(callsOf(file)[0]?.body).toBe('order 1');
    }
  });
});

it('a check, a property and a workload print once for each seed, on any thread', () => {
  const folder = project({
    ...vitestConfig,
    'prints.mjs': `import { callback } from 'detcd';
      import { threadId } from 'node:worker_threads';
      export default {
        machines: { a: callback(() => ({ onMessage() {} })) }, clients: 1, durationMs: 500, nemesis: { faults: [] },
        *workload(client) { console.info('workload'); client.log('worked'); },
        sometimes: { once: () => (console.error('property'), true) },
        check({ logs }) {
          console.log('check', threadId);
          // The other thread needs time to start.
          if (threadId === 0) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 300);
          return logs('worked').length > 0;
        },
      };`,
    'prints.test.mjs': `import { simTest } from 'detcd/vitest'; import prints from './prints.mjs';
      simTest('prints', { ...prints, seeds: 60, jobs: 2 });`,
  });
  const swarm = detcdIn(folder, 'swarm', './prints.mjs', '--seeds=60', '--jobs=1');
  for (const output of [runVitest(folder), swarm.out + swarm.err]) {
    expect(output).toMatch(/\| check [1-9]/);
    const lines = output.match(/seed \d+ \| (?:check|property|workload)/g);
    expect([lines?.length, new Set(lines).size]).toEqual([180, 180]);
  }
});

it('logs() rejects a pattern', () => {
  const folder = project(counter);
  edit(folder, 'sums.mjs', "logs('started')", 'logs(/started/)');
  const err = expect.stringContaining('logs(/started/): expected a string');
  expect(detcdIn(folder, 'run', './sums.mjs')).toMatchObject({ code: 2, err });
});

describe('a replay', () => {
  const replay = (folder: string) => JSON.parse(detcdIn(folder, 'replay', 'out', '--json').out);

  it('goes on after a new log line, but not after any other change', () => {
    const folder = project(counter);
    detcdIn(folder, 'run', './sums.mjs', '--out=out');
    const before = changeTimes(join(folder, 'out'));
    edit(folder, 'counter.ts', 'let total', "console.log('new');\nlet total");
    const { code, out } = detcdIn(folder, 'replay', 'out');
    expect([code, out.match(/\d s {2}counter {2}new/g)?.length]).toEqual([1, 4]);
    expect(out).toContain('only in log lines');
    expect(readRunFile(join(folder, 'runs/sums-1-replay')).info.explanation).toBeDefined();
    expect(changeTimes(join(folder, 'out'))).toEqual(before);
    edit(folder, 'sums.mjs', '<= 1', '<= 4');
    expect(replay(folder).logs).toBeUndefined();
    edit(folder, 'sums.mjs', '<= 4', '<= 1');
    edit(folder, 'shop.mjs', '400', '401');
    expect(detcdIn(folder, 'replay', 'out').out).toMatch(/diverged[^]*recorded .* shop invoke/);
  });

  it('diverges if the same code logs other lines', () => {
    const folder = project({
      's.mjs': `import { callback } from 'detcd';
        export default { machines: { a: callback((a) => (a.log('pid ' + process.pid), { onMessage() {} })) } };`,
    });
    detcdIn(folder, 'run', './s.mjs', '--out=out');
    expect(detcdIn(folder, 'replay', 'out').out).toMatch(/diverged[^]*text=pid/);
    const err = expect.stringContaining('this run has none');
    expect(detcdIn(folder, 'replay', 'out', '--inspect')).toMatchObject({ code: 2, err });
  });

  it.runIf(hasGo)('goes on after a new log line in Go', () => {
    const folder = project({
      'app/go.mod': 'module app\ngo 1.22\n',
      'app/main.go': `package main
        import ("fmt"; "log"; "os"; "time")
        func main() {
          for id := range 3 {
            go func() {
              for round := range 5 {
                time.Sleep(100 * time.Millisecond)
                os.WriteFile(fmt.Sprint("/data/", id, round), []byte("x"), 0o644)
              }
            }()
          }
          log.Println("started")
          time.Sleep(time.Hour)
        }`,
      's.mjs': `import { go } from 'detcd';
        export default { machines: { app: go('./app') }, durationMs: 1000, nemesis: { faults: [] } };`,
    });
    detcdIn(folder, 'run', './s.mjs', '--out=out');
    edit(
      folder,
      'app/main.go',
      'os.Write',
      'log.Println("writing", id)\nfmt.Printf("%v\\n", round)\nos.Write',
    );
    expect(replay(folder).logs?.added).toHaveLength(30);
  });

  it('stops a debugger once, in the code behind a step', async () => {
    const folder = project(counter);
    detcdIn(folder, 'run', './sums.mjs', '--out=out');
    const file = readRunFile(join(folder, 'out'));
    const inspect = [bin, 'replay', 'out', '--inspect', '--at'];
    const time = `${Math.round((callsOf(file)[2]?.atNs ?? 0) / 1e6)}ms`;
    const output = expect.stringContaining('identical');
    expect(await debug(folder, [...inspect, time], 'order')).toMatchObject({ values: [3], output });
    edit(folder, 'counter.ts', 'let total', "console.log('new');\nlet total");
    const event = String(logsOf(file).find(({ text }) => text.includes('total: 5'))?.event);
    expect((await debug(folder, [...inspect, event], 'part')).values).toEqual([2]);
    expect(await debug(folder, [bin, 'run', './sums.mjs'], '')).toMatchObject({ code: 1 });
  });

  it('rejects a port that is in use, and a step that does not exist', async () => {
    const cwd = project(counter);
    detcdIn(cwd, 'run', './sums.mjs', '--out=out');
    expect(detcdIn(cwd, 'replay', '--inspect', '--at=1h').err).toContain('past the end');
    expect(detcdIn(cwd, 'replay', '--inspect', '--at=5s').err).toContain('Choose an earlier step');
    const server = createServer().listen(0, '127.0.0.1');
    onTestFinished(() => void server.close());
    await once(server, 'listening');
    const env = { DETCD_INSPECT: String((server.address() as AddressInfo).port) };
    const { stderr } = spawnSync(process.execPath, [bin, 'replay'], { cwd, env, timeout: testMsMax });
    expect(String(stderr)).toContain('expected a free port');
  });
});
