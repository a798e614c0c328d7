/** An explanation states one control run, or none. */
import { expect, it } from 'vitest';
import { completeScenario } from '../../../sim/load/complete_scenario.ts';
import { none } from '../../../sim/run/properties/findings.ts';
import type { RunRequest } from '../../../sim/run/run.ts';
import type { Scenario } from '../../../sim/run/scenario/scenario.ts';
import type { Service } from '../../../sim/run/scenario/service.ts';
import { decodeRunFile, encodeRunFile } from '../../../sim/trace/codec.ts';
import { describeControl } from '../../../sim/trace/summary/control_text.ts';
import { explain } from './support.ts';

const bounceAt = (atNs: number) =>
  [
    { atNs, kind: 'kill', member: 1 },
    { atNs: atNs + 50e6, kind: 'restart', member: 1 },
  ] as const;

/** The program logs `bad` at the starts that `isBad` selects. */
function requestOf(isBad: (restarts: number) => boolean, bounces = [100e6]): RunRequest {
  const app: Service = {
    kind: 'app',
    members: 1,
    create({ spawn }) {
      let restarts = 0;
      spawn({ name: 'app', start: (host) => (host.log(isBad(restarts++) ? 'bad' : 'good'), {}) });
      return {};
    },
  };
  const check: Scenario['check'] = ({ logs }) => none(logs('bad'));
  const scenario = completeScenario({ machines: { app }, durationMs: 1000, recoveryMs: 0, check }, 'app.ts');
  return { scenario, seed: '1', faultSchedule: bounces.flatMap(bounceAt) };
}

const sentenceOf = (request: RunRequest, options = {}) =>
  describeControl(explain(request, options).explanation)?.messageId;

it('names the only fault, without which the run passes', () => {
  expect(sentenceOf(requestOf((restarts) => restarts > 0))).toBe('control/only-fault');
});

it('names one of several faults by its time', () => {
  const { explanation } = explain(requestOf((restarts) => restarts === 2, [100e6, 300e6]));
  expect(describeControl(explanation)).toMatchObject({
    messageId: 'control/one-fault',
    fields: { time: '0.300 s' },
  });
});

it('says that it passes without faults, if either of two causes the failure', () => {
  const file = explain(requestOf((restarts) => restarts > 0, [100e6, 300e6]));
  expect(describeControl(file.explanation)?.messageId).toBe('control/passes');
  expect(decodeRunFile(encodeRunFile(file)).info.explanation?.withoutFaults).toBe('passes');
});

it('says that it also fails without any fault', () => {
  expect(sentenceOf(requestOf(() => true))).toBe('control/fails');
});

it('says nothing without a fault, or without a replay', () => {
  expect(sentenceOf(requestOf(() => true, []))).toBeUndefined();
  expect(
    sentenceOf(
      requestOf((restarts) => restarts > 0),
      { replays: 0 },
    ),
  ).toBeUndefined();
});

it('shows the end of a fault only if it is after its start and before the violation', () => {
  const faultSchedule = [
    { atNs: 100e6, kind: 'disk', member: 1, lyingSync: false, syncMinNs: 1e6, syncMeanNs: 2e6 },
    { atNs: 200e6, kind: 'kill', member: 1 },
    { atNs: 200e6 + 1, kind: 'restart', member: 1 },
  ] as const;
  const request = { ...requestOf((restarts) => restarts > 0), faultSchedule };
  const faults = explain(request, { replays: 0 }).explanation.steps.filter((step) => step.kind === 'fault');
  expect(faults.map(({ endNs }) => endNs)).toEqual([undefined, undefined]);
  expect(faults[1]?.label.messageId).toBe('explain/restarts-at-once');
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

const shownFaults = (request: RunRequest, options = {}) =>
  explain(request, options).explanation.steps.flatMap((step) => (step.kind === 'fault' ? step.atNs : []));

it('shows every fault of a minimal run', () => {
  const bounces = [100e6, 200e6, 300e6, 400e6, 500e6, 600e6];
  const request = requestOf((restarts) => restarts === 6, bounces);
  expect(shownFaults(request, { replays: 0 }).length).toBeLessThan(6);
  expect(shownFaults(request, { replays: 0, shrunk: { faultsBefore: 9, isMinimal: true } })).toEqual(bounces);
});

it('leaves out a fault without which the run still fails, once another is known to be decisive', () => {
  const drift = { atNs: 120e6, kind: 'clockDrift', member: 1, ppm: 1 } as const;
  const [kill, restart] = bounceAt(100e6);
  const request = { ...requestOf((restarts) => restarts > 0), faultSchedule: [kill, drift, restart] };
  expect(shownFaults(request, { replays: 0 })).toEqual([100e6, 120e6]);
  expect(shownFaults(request)).toEqual([100e6]);
});
