/** Rule 1: the run without faults. */
import assert from 'node:assert';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import {
  callback,
  type Client,
  type Machine,
  type Nemesis,
  node,
  replay,
  run,
  type Scenario,
} from '../../../sim/api/library.ts';
import { project } from '../runtimes/node/project.ts';
import { undecidedIn } from './support.ts';

function* bounce(nemesis: Nemesis) {
  yield* nemesis.sleep(100);
  yield* nemesis.bounce(1, 100);
}

/** A scenario that counts the runs in which its machine boots. The machine throws at `throwsAtMs`. */
function counted(throwsAtMs = Infinity) {
  const boots = { count: 0 };
  const start = ({ disk, after }: Machine) => {
    if (disk.readText('started') !== null) return {};
    disk.write('started', '');
    disk.sync('started', () => undefined);
    boots.count++;
    if (throwsAtMs < Infinity) after(throwsAtMs, () => assert.fail('broken'));
    return {};
  };
  const app = callback(start, { count: 1, sharesVariables: true });
  return { boots, scenario: { machines: { app }, durationMs: 1000, nemesis: bounce } satisfies Scenario };
}

describe('the baseline', () => {
  it('runs once for all seeds, and not at all for a scenario without faults', () => {
    const { boots, scenario } = counted();
    for (const seed of [1, 2, 3]) expect(run(scenario, { seed }).passed).toBe(true);
    expect(boots.count).toBe(4);
    run({ ...scenario, nemesis: { faults: [] } }, { seed: 2 });
    expect(boots.count).toBe(5);
  });

  it('takes the place of a seed whose fault would hide its failure', () => {
    const { scenario } = counted(500);
    const result = run(scenario, { seed: 7 });
    expect(result).toMatchObject({
      faultSchedule: [],
      violations: [{ atNs: expect.closeTo(5e8, -8) as number }],
      warnings: expect.arrayContaining([
        expect.objectContaining({ messageId: 'baseline/replaces' }),
      ]) as unknown,
    });
    expect(replay(result)).toMatchObject({ differences: [], passed: false });
  });

  it("ignores the user's properties, which may need a fault", () => {
    const { scenario } = counted();
    const check: Scenario['check'] = ({ summary }) => summary.crashes === 1;
    expect(run({ ...scenario, check }, { seed: 7 })).toMatchObject({
      passed: true,
      warnings: [{ messageId: 'callback/unsealed' }],
    });
  });

  it("runs before a replay, whose closure's state it would otherwise reset", () => {
    const create = (): Scenario => {
      let setups = 0;
      let setupsAtFault = 0;
      return {
        ...counted().scenario,
        *setup() {
          setups++;
          yield* [];
        },
        always: { counts: ({ nowMs }) => void (nowMs < 500 && (setupsAtFault = setups)) },
        check: () => setups === setupsAtFault,
      };
    };
    expect(replay(run(create()), create())).toMatchObject({ passed: true, differences: [] });
  });

  it('must serve each kind of operation, or no seed can show its recovery', () => {
    const app = callback(
      ({ disk }) => {
        const isRestart = disk.readText('started') !== null;
        disk.write('started', '');
        disk.sync('started', () => undefined);
        return { onRequest: (_, respond) => respond({ status: isRestart ? 200 : 503 }) };
      },
      { count: 1 },
    );
    const result = run({
      machines: { app },
      durationMs: 1000,
      nemesis: bounce,
      *workload(client) {
        for (; ; yield* client.sleep(50)) yield* client.request(1, 'get');
      },
    });
    expect(undecidedIn(result)).toMatchObject([{ id: 'workload/operations-succeed' }]);
  });

  it('is computed again for a saved run, and after an edit of a program', { tags: 'slow' }, () => {
    const endsAfterRestart = `const fs = require('fs');
      if (!fs.existsSync('/started')) setInterval(() => {}, 1000);
      fs.writeFileSync('/started', ''), fs.fsyncSync(fs.openSync('/'));`;
    const folder = project({ 'app.cjs': endsAfterRestart });
    const create = (): Scenario => ({
      machines: { app: node(join(folder, 'app.cjs')) },
      durationMs: 1000,
      nemesis: bounce,
    });
    const scenario = create();
    const failed = run(scenario, { seed: 2 });
    expect(failed.violations).toMatchObject([{ id: 'process/keeps-running' }]);
    failed.save(join(folder, 'saved'));
    expect(replay(join(folder, 'saved/trace.detcd'), create())).toMatchObject({
      differences: [],
      violations: [{ id: 'process/keeps-running' }],
    });
    writeFileSync(join(folder, 'app.cjs'), "console.log('a job');");
    expect(run(scenario, { seed: 2 }).violations).toEqual([]);
  });
});

describe('a baseline that does not pass', () => {
  const server = `const db = new (require('node:sqlite').DatabaseSync)(':memory:');
    require('http').createServer(({ url }, response) => {
      try { db.exec(url === '/ok' ? 'select 1' : 'select * from notes'); } catch (error) {
        console.error(new Error('cannot list'));
        for (let line = 0; line < 20; line++) console.log('debug');
        response.statusCode = 500;
      }
      response.end();
    }).listen(80);`;
  const runWith = (paths: readonly string[], more: Scenario = {}) =>
    run(
      {
        machines: { api: node(join(project({ 'api.cjs': server }), 'api.cjs'), { ready: { port: 80 } }) },
        durationMs: 3000,
        *workload(client: Client) {
          for (; ; yield* client.sleep(300))
            for (const path of paths) yield* client.fetch(`http://api${path}`);
        },
        ...more,
      } as Scenario,
      { seed: 2 },
    );

  it('stops the test and quotes the errors if no operation succeeds', { tags: 'slow' }, () => {
    const { passed, faultSchedule, warnings } = runWith(['/notes']);
    expect([passed, faultSchedule]).toEqual([false, []]);
    const text = warnings.map(({ message }) => message).join('\n');
    for (const part of ['api: Error: cannot list\n', 'no such table: notes', '`machines.api`'])
      expect(text).toContain(part);
  });

  it('is none in which some operation succeeds, or that a script may help', { tags: 'slow' }, () => {
    expect(runWith(['/ok', '/notes']).faultSchedule).not.toEqual([]);
    expect(runWith(['/notes'], { nemesis: bounce }).faultSchedule).not.toEqual([]);
  });
});
