/** The questions about one moment of a run, and those after an edit. */
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { replayInProcess } from '../../../cli/view/replay_process.ts';
import type { Question } from '../../../sim/trace/queries/question.ts';
import { UsageError } from '../../../sim/base/usage_error.ts';
import { detcdIn } from '../run_here.ts';
import { testEtcdQueries } from './etcd_queries.ts';
import { savedProject } from './saved_project.ts';

describe('a Node program', () => {
  const app = `import fs from 'node:fs';
    const file = fs.openSync('/data/log', 'w');
    fs.writeSync(file, 'a');
    fs.fsyncSync(file);
    fs.writeSync(file, 'b');
    console.log('between', process.env.API_TOKEN);
    fs.writeSync(file, 'c');
    fs.writeFileSync('/tmp/binary', '\\0' + process.env.API_TOKEN);
    setTimeout(() => fs.writeSync(file, 'd'), 300);
    setInterval(() => {}, 1000);`;
  const project = savedProject({
    'app.mjs': app,
    'scenario.mjs': `import { node } from 'detcd';
      console.log('loaded');
      export default {
        machines: { app: node('./app.mjs', { env: { API_TOKEN: 'tok-8f3a91c2' } }) }, durationMs: 1000,
        *nemesis(nemesis) { yield* nemesis.sleep(500); nemesis.kill('app'); },
        check: () => false,
      };`,
  });
  const { answer, problem, show } = project;
  const edit = (text: string): void => {
    project.write('app.mjs', text);
    onTestFinished(() => project.write('app.mjs', app));
  };

  it("prints the last failure's logs without loading its scenario", () => {
    expect(project.output).toContain('npx detcd show run logs');
    expect(detcdIn(project.folder, 'show', 'logs', '--to', '0.5s').out).toMatch(
      /^0\.\d{6}s +#\d+ +app +between \[redacted\]\n$/,
    );
  });

  it('reads the durable part of a file, and a directory while the machine is down', () => {
    expect(answer('file app:/data/log --at 0.2s --durable').content).toBe('a');
    expect(answer('file app:/data --at 0.8s').entries).toEqual([{ name: 'log', type: 'file', size: 4 }]);
  });

  it('prints binary data in hex, without credentials', () => {
    expect(show('file app:/tmp/binary').out).toMatch(/00000000 +00 5b .* \.\[redacted\]/);
  });

  it('prints an added log line, and still finds an event in the middle of a turn', () => {
    const [{ event }] = answer('logs').logs;
    edit(`console.log('new'); console.log('newer'); ${app}`);
    expect(answer('logs --to 0.5s')).toMatchObject({
      logs: [{ text: 'new' }, { text: 'newer' }, { event }],
      changed: ['app.mjs'],
    });
    expect(answer(`file app:/data/log --at ${event}`)).toMatchObject({ content: 'ab', event });
  });

  it('answers only up to the first event that an edit changes', () => {
    edit(app.replace('300', '310'));
    expect(answer('file app:/data/log --at 0.2s').content).toBe('abc');
    expect(problem('file app:/data/log')).toMatch(/diverged[^]*Changed since then: app.mjs/);
  });

  it.each([
    ['file app:/data/log --at 99s', '99 s is past the end'],
    ['file app:/data/lgo', '/data has log'],
    ['logs --machine ap', 'Did you mean app?'],
    ['logs --durable', '--durable does not apply'],
    ['file /data', 'expected file MACHINE:PATH'],
    ['query app x', 'app takes no queries'],
  ])('rejects %s', (line, message) => {
    expect(problem(line)).toContain(message);
  });

  it('answers a caller that lives on, and validates its question', async () => {
    const [run, flags] = [join(project.folder, 'run'), { scenario: join(project.folder, 'scenario.mjs') }];
    const question = { kind: 'file', machine: 'app', path: '/data/log', at: { atNs: 4e8 } } as const;
    const ask = (asked: Question, signal = new AbortController().signal) =>
      replayInProcess({ path: run, flags, scratch: '', request: { kind: 'ask', question: asked } }, signal);
    expect(await ask(question)).toMatchObject({ content: 'abcd', atNs: 4e8 });
    await expect(ask({ ...question, at: { event: -1 } })).rejects.toThrow(UsageError);
    await expect(ask(question, AbortSignal.abort())).rejects.toMatchObject({
      name: 'AbortError',
    });
  });
});

describe('a time that a report has rounded up', () => {
  const { answer } = savedProject({
    'scenario.mjs': `import { callback } from 'detcd';
      function ticker(machine) {
        for (const ms of [100, 100.25, 100.5, 100.75, 101]) machine.after(ms, () => machine.log('tick'));
        return {};
      }
      export default { machines: { a: callback(ticker) }, nemesis: { faults: [] }, check: () => false };`,
  });

  it('starts a period that has the event', () => {
    const line = (answer('logs').logs as { atNs: number }[]).find(({ atNs }) => atNs % 1e6 >= 5e5);
    expect(answer(`logs --from ${Math.round((line?.atNs ?? 0) / 1e6)}ms`).logs[0]).toEqual(line);
  });
});

describe('etcd', () => {
  const { problem } = testEtcdQueries();
  it('rejects a write', () => {
    expect(problem('query etcd put a 1')).toContain('expected `get KEY`');
  });
});
