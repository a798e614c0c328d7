import { expect, it } from 'vitest';
import { findScenario } from '../../../scenarios/catalogue.ts';
import { callback, etcd, type Scenario } from '../../../sim/api/library.ts';
import { isAnnotation } from '../../../sim/faults/schedule.ts';
import { completeScenario } from '../../../sim/load/complete_scenario.ts';
import { type RunRequest, runScenario } from '../../../sim/run/run.ts';
import type { CompleteScenario } from '../../../sim/run/scenario/scenario.ts';
import { replayFailure } from '../../../sim/search/stored/neighbourhood.ts';
import { anchoredFailure } from '../../../sim/search/stored/anchor_failure.ts';
import type { RunInfo } from '../../../sim/trace/run_info.ts';
import { runs } from '../../support/runs.ts';

const requestOf = (given: Scenario, seed = '1'): RunRequest => ({
  scenario: completeScenario(given, 'a.ts'),
  seed,
});

const stepsOf = (request: RunRequest) => anchoredFailure(request, runScenario(request).info, String).steps;

/** Each machine logs, writes a numbered file, syncs it, and sends to its peers. */
const gossip = (line = 'round'): Scenario => ({
  durationMs: 6000,
  recoveryMs: 0,
  machines: {
    peer: callback(
      ({ number, members, disk, log, send, after, random }) => {
        const round = (count: number): void => {
          log(`${line} ${count}`);
          disk.write(`segment-${count}`, 'x');
          const peers = members.filter((member) => member !== number);
          disk.sync(`segment-${count}`, () => peers.forEach((member) => send(member, { type: 'ping' })));
          after(random.between(50, 150), () => round(count + 1));
        };
        round(1);
        return { onMessage() {} };
      },
      { count: 3 },
    ),
  },
});

const faultsIn = ({ faultSchedule }: RunInfo) => faultSchedule.filter((each) => !isAnnotation(each));

it.each<[string, CompleteScenario]>([
  ['the default nemesis', requestOf(gossip()).scenario],
  [
    "etcd's triggered faults",
    { ...(findScenario('leader-hunt') as CompleteScenario), durationMs: 5000, clients: 1 },
  ],
])(
  'the steps of a run under %s inject the same faults at the same instants',
  { tags: 'slow' },
  (_, scenario) => {
    for (let seed = 1; seed <= runs(2, 30); seed++) {
      const request = { scenario, seed: String(seed) };
      const { info } = runScenario(request);
      const { failing } = replayFailure(request, anchoredFailure(request, info, String), {
        isFailure: () => true,
      });
      expect(faultsIn(info).length).toBeGreaterThan(0);
      expect(failing?.faultSchedule).toEqual(faultsIn(info).filter(({ inRecovery }) => !inRecovery));
    }
  },
);

it('a fault at a time is anchored to the last event of its victim, and its repair is added', () => {
  const steps = stepsOf(
    requestOf({
      ...gossip(),
      *nemesis(nemesis) {
        yield* nemesis.untilBoundary({ machine: 2, kind: 'sync' });
        yield* nemesis.sleep(0.01);
        nemesis.pause(2);
      },
    }),
  );
  expect(steps).toEqual([
    { until: { machine: 'peer-2', kind: 'sync', target: 'segment-' } },
    { sleepMs: 0.01 },
    { inject: { kind: 'pause', member: 'peer-2' } },
    { sleepMs: expect.any(Number) },
    { inject: { kind: 'resume', member: 'peer-2' } },
  ]);
});

it.each([
  ['2031-04-05T10:00:00Z INFO charged invoice', 'charged'],
  ['{"level":30,"time":17,"msg":"payment accepted"}', 'payment'],
  ['[a1b2c3] order_placed', 'order_placed'],
])('the log line %s is anchored by the word %s', (line, text) => {
  const steps = stepsOf(
    requestOf({
      ...gossip(line),
      *nemesis(nemesis) {
        yield* nemesis.untilBoundary({ machine: 1, kind: 'log' });
        nemesis.kill(1);
      },
    }),
  );
  expect(steps[0]).toEqual({ until: { machine: 'peer-1', kind: 'log', text } });
});

it('a fault of the leader hits the leader of each neighbouring run', { tags: 'slow' }, () => {
  const request = requestOf({
    durationMs: 12_000,
    machines: { etcd: etcd({ members: 5 }) },
    *nemesis(nemesis) {
      const leader = yield* nemesis.untilLeader();
      yield* nemesis.sleep(300);
      nemesis.pause(leader);
    },
  });
  const stored = anchoredFailure(request, runScenario(request).info, String);
  const victims = new Set<unknown>();
  let failovers = 0;
  replayFailure(request, stored, {
    isFailure({ faultSchedule: [pause], summary }) {
      victims.add(pause?.kind === 'pause' && pause.member);
      // Only the pause of a leader causes a second election.
      if (summary.elections > 1) failovers++;
      return false;
    },
  });
  expect(failovers).toBe(9);
  expect(victims.size).toBeGreaterThan(1);
});
