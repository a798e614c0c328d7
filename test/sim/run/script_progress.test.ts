/** The work that a fault script leaves undone makes its test inconclusive, and nothing else does. */
import { constant } from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  callback,
  type Client,
  defaultNemesis,
  type Nemesis,
  run,
  type Script,
  script,
} from '../../../sim/api/library.ts';
import { runResultOf, verdictOf } from '../../../sim/run/verdict/verdict.ts';
import { runScenario } from '../../../sim/run/run.ts';
import { completeScenario } from '../../../sim/load/complete_scenario.ts';

type FaultScript = (nemesis: Nemesis) => Script;

const scenarioWith = (nemesis: FaultScript, more: object = {}) => ({
  name: 'scripted',
  machines: {
    app: callback(
      (machine) => {
        const tick = (): void => {
          machine.disk.append('journal', 'x');
          machine.after(100, tick);
        };
        tick();
        return { onRequest: (_, respond) => respond('ok') };
      },
      { count: 2 },
    ),
  },
  durationMs: 1000,
  recoveryMs: 100,
  nemesis,
  ...more,
});

const undecided = (nemesis: FaultScript, more?: object) =>
  run(scenarioWith(nemesis, more))
    .checks.filter(({ status }) => status === 'unknown' || status === 'violated')
    .map(({ id, detail }) => `${id}: ${detail?.message}`);

const leftOpen = (text: RegExp) => [
  expect.stringMatching(
    new RegExp(`^scenario/started-work-ends: .*${text.source}.*script_progress\\.test\\.ts:\\d+\\)$`),
  ),
];

describe('a wait without a timeout', () => {
  it('that never matches is reported with its line and the nearest events', { tags: 'slow' }, () => {
    expect(
      undecided(function* (n) {
        yield* n.untilBoundary({ machine: 2, kind: 'write', target: 'jornal' });
        n.crash(2);
      }),
    ).toEqual(leftOpen(/were \{ machine: "app-2", kind: "write", target: "journal" \}/));
  });

  it.each<[string, (n: Nemesis) => Script<unknown>]>([
    ['untilLog', (n) => n.untilLog('ready')],
    ['until', (n) => n.until(() => false, Infinity)],
    ['untilLeader', (n) => n.untilLeader(Infinity)],
    ['untilDown', (n) => n.untilDown(1, Infinity)],
  ])('is reported for %s, even after a fault', (name, wait) => {
    expect(
      undecided(function* (n) {
        yield* n.bounce(2, 10);
        yield* wait(n);
      }),
    ).toEqual(leftOpen(new RegExp(`\`${name}\` never matched`)));
  });

  it('is identified by the line that calls its helper', () => {
    function* atWrite(n: Nemesis, target: string): Script {
      yield* n.untilBoundary({ kind: 'write', target });
    }
    expect(
      undecided(function* (n) {
        yield* atWrite(n, 'journal');
        yield* atWrite(n, 'snapshot');
      }),
    ).toEqual(leftOpen(/never matched/));
  });

  it.each<[string, FaultScript]>([
    [
      'a wait',
      function* (n) {
        yield* n.sleep(n.random.pick([10, 950]));
        yield* n.until(() => n.nowNs < 500e6, Infinity);
      },
    ],
    [
      'a fault that may have nothing to act on',
      function* (n) {
        yield* n.sleep(10);
        n.kill(1);
        n.kill(n.random.pick([1, 2]));
      },
    ],
    [
      'a late fault',
      function* (n) {
        yield* n.sleep(n.random.pick([10, 5000]));
        n.crash(1);
      },
    ],
  ])('need only end in one run of a test: %s', (_, nemesis) => {
    const scenario = completeScenario(scenarioWith(nemesis), import.meta.filename);
    const runs = [1, 2, 3, 4, 5, 6].map((seed) =>
      runResultOf(runScenario({ scenario, seed: `${seed}` }).info),
    );
    const open = runs.filter(({ activity }) => activity?.open !== undefined);
    expect(verdictOf(open, 'sample').outcome).toBe('inconclusive');
    expect(verdictOf(runs, 'sample').outcome).toBe('passed');
  });
});

describe('waits that share a line', () => {
  it.each<[string, FaultScript]>(
    Object.entries({
      *'a list'(n) {
        for (const target of ['journal', 'jornal']) yield* n.untilBoundary({ target });
      },
      *'a list before an endless loop'(n) {
        for (const target of [/journal/, /jornal/, /journal/]) yield* n.untilBoundary({ target });
        for (;;) yield* n.sleep(100);
      },
      *'a list in an endless loop'(n) {
        for (;;) for (const target of ['journal', 'jornal']) yield* n.untilBoundary({ target });
      },
      // prettier-ignore
      *'two calls'(n) { yield* n.until(() => true, Infinity); yield* n.until(() => false, Infinity); },
    } satisfies Record<string, FaultScript>),
  )('must each match: %s', (_, nemesis) => {
    expect(undecided(nemesis)).toEqual(leftOpen(/never matched/));
  });

  it.each<[string, number, (round: number) => string]>([
    ['a counter', Infinity, (round) => `tick ${round}`],
    ['a counter, in a loop that ends', 50, (round) => `tick ${round}`],
    ['a new word', Infinity, (round) => `tick ${'x'.repeat(round)}`],
  ])('may leave the last one open if the filter has %s', (_, rounds, lineOf) => {
    const app = callback(({ log, after }) => {
      for (let round = 1; round < 5; round++) after(100 * round, () => log(lineOf(round)));
      return {};
    });
    let round = 0;
    function* nemesis(n: Nemesis): Script {
      for (round = 1; round < rounds; round++) {
        yield* n.untilLog(lineOf(round));
        n.links({ delayMinMs: 50 + round });
      }
    }
    expect(undecided(nemesis, { machines: { app }, check: () => round === 5 })).toEqual([]);
  });
});

describe('a script without a fault', () => {
  function resultsOf(nemesis: FaultScript, seeds: readonly number[] = [1]) {
    const scenario = completeScenario(scenarioWith(nemesis), import.meta.filename);
    return seeds.map((seed) => runResultOf(runScenario({ scenario, seed: `${seed}` }).info));
  }
  const killAt = (target: string) =>
    function* (n: Nemesis): Script {
      if (yield* n.untilBoundary({ target }, 500)) n.kill(1);
    };

  it('is reported at the wait that has always timed out, once', () => {
    expect(undecided(killAt('jornal'))).toEqual(leftOpen(/until its timeout.* target: "journal"/));
    expect(verdictOf(resultsOf(killAt('jornal')), 'test').reasons).toMatchObject([
      { id: 'scenario/started-work-ends' },
    ]);
    expect(verdictOf(resultsOf(killAt('journal')), 'test').outcome).toBe('passed');
  });

  it('passes if another run has a fault', () => {
    const runs = resultsOf((n) => killAt(n.random.pick(['journal', 'jornal']))(n), [1, 2, 3, 4, 5, 6]);
    expect(runs.some(({ activity }) => activity?.open !== undefined)).toBe(true);
    expect(verdictOf(runs, 'test').outcome).toBe('passed');
  });

  it('is not one whose wait times out before a fault', () => {
    const runs = resultsOf(function* (n) {
      if ((yield* n.untilLog('panic', 100)) === null) n.kill(1);
    });
    expect(verdictOf(runs, 'test').outcome).toBe('passed');
  });

  it.each<[string, FaultScript]>(
    Object.entries({
      *'skips it by chance'(n) {
        yield* n.untilBoundary({ target: 'journal' }, 500);
        if (n.random.below(1_000_000) === 0) n.kill(1);
      },
    } satisfies Record<string, FaultScript>),
  )('passes as a single run, but not as a test of one seed, if it %s', (_, nemesis) => {
    const runs = resultsOf(nemesis);
    expect(verdictOf(runs, 'sample').outcome).toBe('passed');
    expect(verdictOf(runs, 'test').reasons).toMatchObject([{ id: 'scenario/fault-phase' }]);
  });
});

describe('a script that the fault phase cuts off', () => {
  it.each<[string, FaultScript]>(
    Object.entries({
      *'a fault after a long sleep'(n) {
        n.isolate(1);
        yield* n.sleep(5000);
        n.heal();
        n.crash(2);
      },
      *'a step after a wait for the leader'(n) {
        yield* n.sleep(5000);
        yield* n.bounce(yield* n.untilLeader(), 10);
      },
      *'a fault after a wait whose timeout is too late'(n) {
        const line = yield* n.untilLog('ready', 5000);
        if (line !== null) n.kill(line.machine);
      },
      *'a fault after a loop'(n) {
        for (let i = 0; i < 10; i++) {
          yield* n.sleep(200);
          yield* n.bounce(1, 100);
        }
        n.crash(2);
      },
      *'a loop that never gets through its first round'(n) {
        for (;;) {
          n.isolate(1);
          yield* n.sleep(5000);
          n.crash(2);
        }
      },
      *'a fault after a loop that waits for a time'(n) {
        n.pause(1);
        while (n.nowNs < 60e9) yield* n.sleep(100);
        n.crash(2);
      },
      // prettier-ignore
      *'the same kind of fault twice on one line'(n) { n.kill(1); yield* n.sleep(5000); n.kill(2); },
      *'a fault after the default nemesis'(n) {
        yield* defaultNemesis({ faults: ['kill'] })(n);
        n.crash(2);
      },
      // prettier-ignore
      *'a late fault on the line of an early one'(n) { n.kill(1); yield* n.sleep(5000); n.crash(2); },
      *'slower links too late'(n) {
        n.kill(1);
        yield* n.sleep(5000);
        n.links({ delayMinMs: 200 });
      },
      'a fault in a wrapped helper': (nemesis) =>
        script(function* (n: Nemesis) {
          yield* n.sleep(5000);
          n.crash(2);
        })(nemesis),
    } satisfies Record<string, FaultScript>),
  )('is inconclusive with %s', (_, nemesis) => {
    expect(undecided(nemesis)).toEqual(leftOpen(/never (reached \S+:\d+|finished): the faults ended/));
  });

  it("does not claim a lack of I/O during the default nemesis's own wait", () => {
    const reasons = undecided(function* (n) {
      yield* defaultNemesis({ faults: ['pause'] })(n);
      n.crash(2);
    });
    expect(reasons).toEqual(leftOpen(/never reached .* shorten the script/));
  });

  it('is inconclusive in the middle of a rollout', () => {
    expect(undecided((n) => n.rollingRestart('crash', 5000))).toEqual(leftOpen(/during `rollingRestart`/));
  });

  it.each<[string, FaultScript]>(
    Object.entries({
      *'only repairs left'(n) {
        n.isolate(1);
        n.kill(2);
        yield* n.sleep(5000);
        n.heal();
        n.restart(2);
        n.note('done');
        yield* n.untilLeader();
      },
      *'only the usual links left to restore'(n) {
        n.links({ delayMinMs: 200 });
        yield* n.sleep(5000);
        n.links({});
      },
      'a machine that is still down': (n) => n.bounce(1, 5000),
      *"a loop's last wait open"(n) {
        for (;;) {
          yield* n.untilBoundary({ machine: 1, kind: 'write' });
          yield* n.bounce(1, 10);
          yield* n.sleep(50);
        }
      },
      *'rounds of a loop left'(n) {
        for (let i = 0; i < 20; i++) {
          yield* n.sleep(200);
          if (i === 10) n.pause(2);
          n.kill(1);
          n.restart(1);
        }
      },
      *'a loop that waits for its fault to take effect'(n) {
        for (;;) {
          yield* n.sleep(300);
          while (n.isUp(1)) n.kill(1);
          n.restart(1);
        }
      },
      *'a repair after a loop that waits for a time'(n) {
        n.pause(1);
        while (n.nowNs < 60e9) yield* n.sleep(100);
        n.resume(1);
      },
      *'a loop that idles'(n) {
        n.kill(1);
        for (;;) yield* n.sleep(50);
      },
      *'a loop that idles in a block'(n) {
        n.kill(1);
        while (true) {
          yield* n.sleep(50);
        }
      },
      *'a polling loop that it has left before'(n) {
        for (;;) {
          while (n.isUp(1) && n.nowNs < 200e6) yield* n.sleep(50);
          if (n.isUp(1)) n.kill(1);
          yield* n.sleep(50);
        }
      },
      *'a polling loop that ends'(n) {
        n.kill(1);
        while (n.isUp(1)) yield* n.sleep(50);
        yield* n.bounce(2, 5000);
      },
      *'the default nemesis'(n) {
        yield* defaultNemesis({ faults: ['kill'] })(n);
      },
      *'a step that it keeps for later'(n) {
        for (;;) {
          const bounce = n.bounce(1, 10);
          yield* n.sleep(300);
          yield* bounce;
        }
      },
    } satisfies Record<string, FaultScript>),
  )('passes with %s', (_, nemesis) => {
    expect(undecided(nemesis)).toEqual([]);
  });

  it('injects nothing in its dry run, which the checks do not see', () => {
    let isPastSleep = false;
    const { violations, faultSchedule } = run(
      scenarioWith(
        function* (n) {
          n.isolate(1);
          yield* n.sleep(5000);
          isPastSleep = true;
          n.crash(2);
        },
        { check: () => !isPastSleep },
      ),
    );
    expect(violations).toEqual([]);
    expect(faultSchedule.map(({ kind }) => kind)).not.toContain('crash');
  });
});

it.each<[string, FaultScript]>(
  Object.entries({
    *'before any fault'(n) {
      while (n.isUp(2)) yield* n.sleep(50);
      n.kill(1);
    },
    *'after a fault'(n) {
      yield* n.bounce(1, 10);
      while (n.leader() !== 99) yield* n.sleep(100);
      n.crash(1);
    },
    *'with its fault inside'(n) {
      n.kill(2);
      for (;;) {
        yield* n.untilBoundary({ kind: 'write' });
        if (n.leader() === 99) n.crash(1);
      }
    },
    *'in the first round of another'(n) {
      for (;;) {
        n.kill(2);
        while (n.isUp(1)) yield* n.until(() => false, 50);
        n.restart(2);
      }
    },
  } satisfies Record<string, FaultScript>),
)('a script that never leaves a loop %s is inconclusive', (_, nemesis) => {
  expect(undecided(nemesis)).toEqual(leftOpen(/never left the loop/));
});

describe('a call whose fault has nothing to act on', () => {
  it.each<[string, (n: Nemesis) => Script<unknown> | void]>([
    ['kill', (n) => void n.kill(1)],
    ['bounce', (n) => n.bounce(1, 10)],
    ['resetConnections', (n) => void n.resetConnections([1], [2])],
  ])('is reported with its line: %s', (name, inject) => {
    expect(
      undecided(function* (n) {
        n.kill(1);
        yield* n.sleep(10);
        yield* inject(n) ?? [];
      }),
    ).toEqual(leftOpen(new RegExp(`\`${name}\` never had anything to act on`)));
  });

  it('passes if it is a repair, optional, or in a loop in which it acts once', () => {
    expect(
      undecided(function* (n) {
        n.heal();
        n.restart(2);
        n.kill(1);
        yield* n.sleep(10);
        n.ifPossible(() => n.kill(1));
        for (const member of n.members) n.kill(member);
      }),
    ).toEqual([]);
  });
});

describe('a missing yield* in a script that never ends', () => {
  const atLine = (name: string) =>
    new RegExp(`script_progress\\.test\\.ts:\\d+:\\d+: ${name}.* does nothing`);

  it.each<[string, (n: Nemesis) => unknown]>([
    ['bounce', (n) => n.bounce(1, 10)],
    ['defaultNemesis', (n) => defaultNemesis()(n)],
  ])('is a usage error in a nemesis: %s', (name, forget) => {
    expect(() =>
      undecided(function* (n) {
        for (;;) {
          yield* n.sleep(400);
          forget(n);
        }
      }),
    ).toThrow(atLine(name));
  });

  it('is a usage error in a workload, unless that keeps its calls for later', () => {
    const withWorkload = (isForgotten: boolean) =>
      undecided((n) => n.bounce(2, 10), {
        clients: 1,
        *workload(client: Client) {
          if (isForgotten) client.sleep(1);
          for (;;) {
            const request = client.request(1, 'get');
            yield* client.sleep(400);
            yield* request;
          }
        },
      });
    expect(withWorkload(false)).toEqual([]);
    expect(() => withWorkload(true)).toThrow(atLine('sleep'));
  });
});

it('a fault script reads the input', () => {
  const victims = [1, 2].map((victim) => {
    const nemesis = (n: Nemesis) => n.bounce(Reflect.get(n, 'input') as number, 10);
    return run(scenarioWith(nemesis, { input: constant(victim) })).faultSchedule[0];
  });
  expect(victims).toMatchObject([
    { kind: 'crash', member: 1 },
    { kind: 'crash', member: 2 },
  ]);
});
