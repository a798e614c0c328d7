/** A fault is blamed only as far as runs without it, in other timings, support that. */
import { expect, it } from 'vitest';
import { completeScenario } from '../../sim/load/complete_scenario.ts';
import { type RunRequest, runScenario } from '../../sim/run/run.ts';
import type { Scenario } from '../../sim/run/scenario/scenario.ts';
import type { Service } from '../../sim/run/scenario/service.ts';
import type { Client } from '../../sim/run/workload/clients.ts';
import { withTiming } from '../../sim/run/world/world.ts';
import { decodeRunFile, encodeRunFile } from '../../sim/trace/codec.ts';
import { describeControl } from '../../sim/trace/control_text.ts';
import { explain } from './support.ts';

const bounceAt = (atNs: number) =>
  [
    { atNs, kind: 'kill', member: 1 },
    { atNs: atNs + 50e6, kind: 'restart', member: 1 },
  ] as const;

/** The program logs `bad` at the starts that `isBad` selects. The seed stands in for a race. */
function requestOf(isBad: (restarts: number, seed: string) => boolean, bounces = [100e6]): RunRequest {
  const app: Service = {
    kind: 'app',
    members: 1,
    create({ spawn, parameters: { seed } }) {
      let restarts = 0;
      spawn({ name: 'app', start: (host) => (host.log(isBad(restarts++, seed) ? 'bad' : 'good'), {}) });
      return {};
    },
  };
  const check: Scenario['check'] = ({ logs }) => logs('bad').length === 0;
  const scenario = completeScenario({ machines: { app }, durationMs: 1000, recoveryMs: 0, check }, 'app.ts');
  return { scenario, seed: '1', faultSchedule: bounces.flatMap(bounceAt) };
}

it('blames a fault without which every timing passes', () => {
  const { explanation } = explain(requestOf((restarts) => restarts > 0));
  expect(explanation.control).toEqual({ withoutFault: 0, tried: 16, passed: 16 });
  expect(explanation).toMatchObject({ passing: { withoutFault: 0 }, window: { fault: 0 } });
});

it('stops at the first timing that fails without the fault, and blames nothing', () => {
  const file = explain(requestOf((restarts, seed) => restarts > 0 || seed === '1~3'));
  const { control, passing, window } = file.explanation;
  expect(control).toMatchObject({ tried: 3, passed: 2, failing: { seed: '1~3', isAfterFault: false } });
  expect([passing, window]).toEqual([undefined, undefined]);
  expect(decodeRunFile(encodeRunFile(file)).info.explanation?.control).toEqual(control);
});

it.each([
  { needed: 0, id: 'control/no-fault' },
  { needed: 1, id: 'control/not-this-fault' },
])('says $id if another timing needs $needed of two faults', ({ needed, id }) => {
  const request = requestOf((restarts, seed) => restarts === (seed === '1~2' ? needed : 2), [100e6, 300e6]);
  expect(describeControl(explain(request).explanation)?.fields['needless']).toMatchObject({ messageId: id });
});

it("tries the seed's own timing if no removal passes", () => {
  const { control } = explain(requestOf(() => true)).explanation;
  expect(control).toEqual({ tried: 1, passed: 0, failing: { seed: '1', isAfterFault: false } });
});

it.each([
  { replays: 0, tried: 0, id: undefined },
  { replays: 1, tried: 0, id: 'control/untried' },
  { replays: 3, tried: 2, id: 'control/also-passes' },
])('states only what $replays replays have shown', ({ replays, tried, id }) => {
  const { explanation } = explain(
    requestOf((restarts) => restarts > 0),
    { replays },
  );
  expect(describeControl(explanation)?.messageId).toBe(id);
  expect([explanation.control?.tried, explanation.window]).toEqual([tried, undefined]);
});

it.each([
  { replays: 3, rest: { messageId: 'control/too-few' } },
  { replays: 4, rest: '' },
])('says whether $replays replays are too few to blame the fault', ({ replays, rest }) => {
  const { explanation } = explain(
    requestOf((restarts) => restarts > 0),
    { replays },
  );
  expect(describeControl(explanation)?.fields).toMatchObject({ rest });
});

it('does not blame a fault whose removal also keeps another from firing', () => {
  const trigger = { machine: 1, kind: 'log', text: 'bad' };
  const drift = { atNs: 150e6, kind: 'clockDrift', member: 1, ppm: 1, trigger } as const;
  const faultSchedule = [...bounceAt(100e6), drift];
  const { faults, passing } = explain({
    ...requestOf((restarts) => restarts > 0),
    faultSchedule,
  }).explanation;
  expect([faults.length, passing]).toEqual([2, undefined]);
});

it("keeps the clients' random choices in another timing, and draws the programs' again", () => {
  const draws = { clients: new Set<number>(), programs: new Set<number>() };
  const app: Service = {
    kind: 'app',
    members: 1,
    create({ spawn }) {
      spawn({ name: 'app', start: (host) => (draws.programs.add(host.random.below(2 ** 32)), {}) });
      return {};
    },
  };
  function* workload(client: Client) {
    draws.clients.add(client.random.below(2 ** 32));
    yield* client.sleep(1);
  }
  const scenario = completeScenario({ machines: { app }, clients: 1, durationMs: 500, workload }, 'app.ts');
  for (const seed of ['1', withTiming('1', 1), '2']) runScenario({ scenario, seed, faultSchedule: [] });
  expect([draws.clients.size, draws.programs.size]).toEqual([2, 3]);
});
