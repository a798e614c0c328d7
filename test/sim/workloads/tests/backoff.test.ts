/** The pace of a test file that keeps failing after the faults. */
import { describe, expect, it } from 'vitest';
import type { Scenario } from '../../../../sim/run/scenario/scenario.ts';
import { infoOf, nodeTest, outcomesOf, server, suiteOf } from './suites.ts';

describe('after a restart', { tags: 'slow' }, () => {
  const bounce: Scenario = {
    recoverWithinMs: 60_000,
    *nemesis(nemesis) {
      yield* nemesis.sleep(500);
      yield* nemesis.bounce('api', 100, 'keep');
    },
  };
  const top = "const isRestarted = fs.existsSync('/data/a'); fs.writeFileSync('/data/a', ''); let count = 0;";
  const run = (answer: string) =>
    infoOf(
      suiteOf(
        {
          'api.mjs': server(`return isRestarted ? ${answer} : 'right';`, top),
          'a.test.mjs': nodeTest("it('reads', async () => assert.equal((await call('GET')).text, 'right'));"),
        },
        bounce,
      ),
    );

  it.each([
    ['lasts', "'wrong'"],
    ['ends just after the deadline', "process.uptime() < 63 ? 'wrong' : 'right'"],
  ])('a wrong answer that %s fails after few executions', (_, answer) => {
    const info = run(answer);
    expect(info.verdict.violations).toMatchObject([{ id: 'tests/pass-again' }]);
    expect(outcomesOf(info)[0]?.failed).toBeLessThan(20);
  });

  it.each([
    ['a wrong answer that ends just before the deadline', "process.uptime() < 58 ? 'wrong' : 'right'"],
    ['errors that end only after many requests', "++count < 40 ? 500 : 'right'"],
  ])('%s passes', (_, answer) => {
    const info = run(answer);
    expect(outcomesOf(info)[0]?.failed).toBeGreaterThan(5);
    expect(info.verdict.violations).toEqual([]);
  });
});
