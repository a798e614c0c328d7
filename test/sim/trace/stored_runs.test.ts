import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { gunzipSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { findScenario } from '../../../scenarios/catalogue.ts';
import { FaultRegistry } from '../../../sim/faults/registry.ts';
import { readRunFile } from '../../../sim/files/run_files.ts';
import { runScenario } from '../../../sim/run/run.ts';
import { builtInFaults } from '../../../sim/services/etcd/faults/index.ts';
import { decodeColumns, decodeRunFile, encodeRunFile, type RunFile } from '../../../sim/trace/codec.ts';
import { JsonLinesReader, jsonLines } from '../../../sim/trace/json_lines.ts';
import { migrateVersion3 } from '../../../sim/trace/migrate_version3.ts';
import type { RunInfo } from '../../../sim/trace/run_info.ts';
import { withFigures } from '../../../sim/trace/summary/run_figures.ts';
import { columnsOf } from '../../../viz/model/build_columns.ts';
import { modelOfColumns } from '../../../viz/model/run_model.ts';

const pathOf = (name: string): string =>
  fileURLToPath(new URL(`../../support/formats/${name}`, import.meta.url));
const bytesOf = (name: string): Buffer => gunzipSync(readFileSync(pathOf(name)));
const read = (name: string): RunFile => readRunFile(pathOf(name));

/** Returns the run info as a binary file has it. */
function storedInfo(bytes: Uint8Array): RunInfo {
  const file = Buffer.from(bytes);
  return JSON.parse(file.toString('utf8', 16, 16 + file.readUInt32LE(12))) as RunInfo;
}

describe('a trace of c9e1ce23 in which all members crash', () => {
  const name = 'c9e1ce23/power-failure.detcd';

  it('has the crash, and the outages and latencies that its own build printed', () => {
    const { faults, outages, service, metrics } = read(name).info.summary;
    expect(faults).toMatchObject([
      { family: 'slowDisk', atNs: 0, targets: [1, 2, 3] },
      { family: 'crash', atNs: 4_570_000_000, endNs: 4_948_000_000, targets: [1, 2, 3] },
    ]);
    expect(outages?.map(({ startNs, endNs, end }) => [endNs - startNs, end])).toEqual([
      [1_190_292_339, 'served'],
      [438_024_100, 'stopped'],
    ]);
    // That build also counted the 7 operations of the recovery phase.
    expect(service).toMatchObject({ attempts: 134, served: 93 });
    expect(Object.keys(metrics ?? {})).not.toContain('openOutageMs');
    expect(metrics).toMatchObject({ longestOutageMs: 1190.292339, p50Ms: 8.496482, leaderChanges: 0 });
    expect(metrics?.['availability']).toBeCloseTo(0.6677, 4);
  });

  it('has the same summary in the viewer, and after an export in either form', { tags: 'slow' }, () => {
    const file = read(name);
    const { info, columns } = decodeColumns(bytesOf(name));
    const model = modelOfColumns(columnsOf(info, columns));
    expect(model.info.summary).toEqual({ ...file.info.summary, metrics: undefined });
    expect(withFigures(model, builtInFaults).info).toEqual(file.info);
    expect(withFigures(decodeRunFile(encodeRunFile(file)), builtInFaults).info).toEqual(file.info);
    const lines = [...jsonLines(file)].join('').split('\n');
    expect(JSON.parse(lines[0] ?? '')).toMatchObject({ version: 5, info: { summary: file.info.summary } });
    const reader = new JsonLinesReader();
    for (const line of lines) reader.take(line);
    expect(withFigures(reader.finish(), builtInFaults).info).toEqual(file.info);
  });
});

it('measures the workload of a Node program that c9e1ce23 ran without its setup', () => {
  const { measurement, summary, faultSchedule } = read('c9e1ce23/web.detcd').info;
  expect(measurement).toMatchObject({ fromNs: 25_000_767, hasDefaultMetrics: true });
  // That build counted 131 of 153, with the setup's one request.
  expect(summary.service).toMatchObject({
    attempts: 152,
    served: 130,
    longestOutage: { durationNs: 2_439_922_422 },
  });
  const injected = faultSchedule.filter(({ kind }) => kind === 'pause' || kind === 'kill');
  expect(injected).toHaveLength(12);
  expect(summary.faults).toMatchObject(injected.map(({ kind, atNs }) => ({ family: kind, atNs })));
});

it('does not take the final reads of a shrunk run of c9e1ce23 for its workload', () => {
  const { service, metrics } = read('c9e1ce23/shrunk.detcd').info.summary;
  expect([service, metrics]).toEqual([undefined, { leaderChanges: 0 }]);
});

describe.each(['passed', 'program', 'shrunk'])('the trace "%s"', (run) => {
  it('of ab28c6a9 gets the figures that it has stored', () => {
    const name = `ab28c6a9/${run}.detcd`;
    const { summary, verdict, explanation } = storedInfo(bytesOf(name));
    const { info } = read(name);
    expect([info.verdict, info.explanation]).toEqual([verdict, explanation]);
    // That build attributed outages to faults, and ended a crash at the next start instead of its repair.
    const comparable = ({ faults, service, ...totals }: RunInfo['summary']) => ({
      totals,
      faults: faults?.map(({ atNs, event, family, label, targets }) => [atNs, event, family, label, targets]),
      service: { ...service, longestOutage: { ...service?.longestOutage, faults: [] } },
    });
    expect(comparable(info.summary)).toEqual(comparable(summary));
  });

  it.each(['c9e1ce23', 'ab28c6a9'])('of %s is the same in both forms', (commit) => {
    expect(read(`${commit}/${run}.jsonl.gz`).info).toEqual(read(`${commit}/${run}.detcd`).info);
  });
});

describe('the fields that only c9e1ce23 wrote', () => {
  const name = 'c9e1ce23/program.detcd';
  const old = storedInfo(bytesOf(name));
  const migrate = (fields: object): RunInfo => migrateVersion3({ ...old, ...fields })(read(name).trace);
  const message = (text: string) => ({ messageId: 'test/message', fields: {}, message: text });

  it.each([
    [{ tried: 3, passed: 3 }, 'passes'],
    [{ tried: 3, passed: 2 }, undefined],
    [{ tried: 0, passed: 0 }, undefined],
    [{ tried: 3, passed: 3, withoutFault: 0 }, undefined],
    [{ tried: 1, passed: 0, failing: { isAfterFault: false } }, 'fails'],
    [{ tried: 1, passed: 0, failing: { isAfterFault: true } }, undefined],
  ])('turn the control runs %j into %s', (control, expected) => {
    expect(migrate({ explanation: { ...old.explanation, control } }).explanation?.withoutFaults).toBe(
      expected,
    );
  });

  it("keep a diagnosis and a fault's window as hints of the explained violation", () => {
    const [failure] = old.verdict.violations;
    const { verdict } = migrate({
      verdict: { ...old.verdict, violations: [{ ...failure, id: 'other' }, failure] },
      explanation: {
        ...old.explanation,
        diagnosis: { kind: 'race', findings: [{ label: message('a race') }] },
        window: { label: message('a window') },
      },
    });
    expect(verdict.violations.map(({ id }) => id)).toEqual(['scenario/check', 'other']);
    expect(verdict.violations[0]?.details.slice(-2)).toMatchObject([
      { role: 'hint', message: 'a race' },
      { role: 'hint', message: 'a window' },
    ]);
  });

  it('keep the effects of disk damage, the tries and the test results', () => {
    const { verdict, activity, faultSchedule } = migrate({
      faultSchedule: [{ atNs: 0, kind: 'atlas', mode: 'unrestricted' }, ...old.faultSchedule],
      verdict: { ...old.verdict, damage: { members: [], expected: old.verdict.violations } },
      activity: {
        ...old.activity,
        impacts: [['kill', 'app', 4, 10, 2, null]],
        tests: [{ file: 'a.js', services: [], tests: [{ name: 'a', passed: 5, failed: 1, unknown: 2 }] }],
      },
    });
    expect(faultSchedule).toEqual(old.faultSchedule);
    expect(verdict.damage?.effects).toEqual(old.verdict.violations);
    expect(activity?.tries).toEqual([['kill', 'app', 4]]);
    expect(activity?.tests?.[0]?.tests).toEqual([{ name: 'a', passed: 5, failed: 3 }]);
  });

  it("keep a scenario's own metrics, even under the default names", () => {
    const passed = 'c9e1ce23/passed.detcd';
    const stored = { ...storedInfo(bytesOf(passed)), fingerprint: { 'scenario.mjs': '0123456789ab' } };
    const metrics = { ...stored.summary.metrics, p50Ms: 1 };
    const info = migrateVersion3({ ...stored, summary: { ...stored.summary, metrics } })(read(passed).trace);
    expect(info.summary.metrics).toEqual(metrics);
    expect(info.measurement?.hasDefaultMetrics).toBeUndefined();
  });

  it('are validated', () => {
    expect(() => migrate({ explanation: { ...old.explanation, control: 7 } })).toThrow(
      '"explanation.control"',
    );
  });
});

describe('a new trace', { tags: 'slow' }, () => {
  const simulate = (name: string): RunFile =>
    runScenario({ scenario: findScenario(name) ?? expect.unreachable(), seed: '7', durationMs: 6000 });

  it('stores no figure', () => {
    const file = simulate('power-failure');
    const { faults, outages, service, metrics, leaderChanges } = storedInfo(encodeRunFile(file)).summary;
    expect(file.info.summary.outages).not.toEqual([]);
    expect([faults, outages, service, metrics, leaderChanges].filter((each) => each !== undefined)).toEqual(
      [],
    );
  });

  it.each(['power-failure', 'membership-churn', 'redis-any-faults'])(
    'of %s is read with the figures of its run, even without its services',
    (name) => {
      const file = simulate(name);
      expect(file.info.summary.faults).not.toEqual([]);
      for (const registry of [builtInFaults, new FaultRegistry()])
        expect(withFigures(decodeRunFile(encodeRunFile(file)), registry).info.summary).toEqual(
          file.info.summary,
        );
    },
  );
});
