/** Tests what each part of the viewer says about writes that lying disks lose. */
import { beforeAll, describe, expect, it } from 'vitest';
import type { Lane } from '../../sim/base/lane.ts';
import { readDisk } from '../../sim/trace/facts/files.ts';
import { machineState } from '../../viz/drawing/ring_frame.ts';
import { describeCarriers, describeDurability, describePathStep } from '../../viz/model/describe_log.ts';
import { arrivalOf, newestEntries } from '../../viz/model/member_log.ts';
import { viewAt } from '../../viz/model/views.ts';
import { describeDisk, stateRows } from '../../viz/panels/machine_sections.ts';
import { newsAt } from '../../viz/panels/stage_news.ts';
import { describeSpan, describeTraceEvent, eventsOf, modelOf, type RunModel } from './page_model.ts';
import { lossOf, lostWriteRun, storageRun } from './storage_runs.ts';
import { headOf, TraceBuilder } from './trace_builder.ts';

const n1Of = ({ members }: RunModel): Lane => members[0] as Lane;
const rowsAt = (model: RunModel, event: number) => Object.fromEntries(stateRows(model, n1Of(model), event));
const pathsOf = ({ operations, facts }: RunModel) =>
  [...operations.columns.ids].map((id) => facts.pathOf(id));

describe('after two lying disks have committed writes', { tags: 'slow' }, () => {
  let model: RunModel;
  let loss: ReturnType<typeof lossOf>;
  let lost: string;
  beforeAll(() => {
    model = lostWriteRun();
    loss = lossOf(model, 1);
    lost = `entries ${loss.firstIndex} to ${loss.lastIndex}`;
    expect(loss.committedCount).toBeGreaterThan(2);
  });

  it('the inspector says that a power loss could take them', () => {
    const state = model.facts.stateAt(1, loss.event - 1);
    expect(describeDurability(state)).toContain(`A power loss now could lose ${lost}. An fsync has reported`);
    const entries = newestEntries(state, loss.lastIndex) ?? [];
    expect(entries.slice(loss.firstIndex - 2, loss.firstIndex).map(({ durability }) => durability)).toEqual([
      'durable',
      'falselySynced',
    ]);
    const first = entries[loss.firstIndex - 1];
    expect(describeTraceEvent(model, first ? arrivalOf(model, 1, first, loss.event - 1) : -1)).toMatch(
      new RegExp(`^n1 appends entr(y|ies) ${loss.firstIndex} `),
    );
    expect(describeDisk(readDisk(model.trace, 1, loss.event - 1))[0]).toMatch(/^A power loss now could lose/);
    const sync = eventsOf(model.trace, 'syncDone').findLast((event) => event < loss.event) ?? -1;
    expect(describeTraceEvent(model, sync)).toMatch(/reports success on n\d, but it is not durable$/);
  });

  it('the inspector shows the shorter log after the crash, and the recovered commit index after the start', () => {
    const kept = String(loss.firstIndex - 1);
    expect(rowsAt(model, loss.event)).toEqual({
      state: 'down',
      'last index': kept,
      'synced up to': kept,
      'durable up to': kept,
    });
    const start =
      eventsOf(model.trace, 'recovered').find((at) => at > loss.event && model.trace.lanes[at] === 1) ?? -1;
    const rows = rowsAt(model, start);
    expect(describeTraceEvent(model, start)).toContain(`commit ${rows['commit index']}`);
    expect(Number(rows['applied index'])).toBeLessThan(loss.firstIndex);
  });

  it('the stage has them as lost, and on no member, when the next leader is elected', () => {
    const atNs = (model.facts.elections.find(({ event }) => event > loss.event)?.atNs ?? NaN) - 1;
    const { views: _views, ...withoutViews } = model;
    for (const lane of model.members)
      for (const shown of [model, withoutViews])
        expect(viewAt(shown, lane, atNs).log?.entries.at(-1)?.index).toBeLessThanOrEqual(loss.firstIndex);
    const { state, isDiskLying, view } = machineState(model, n1Of(model), atNs, null);
    expect([state, isDiskLying, view.data]).toEqual(['down', true, undefined]);
    expect(view.log?.lost?.at(-1)?.index).toBe(loss.lastIndex);
    expect(viewAt(model, n1Of(model), loss.atNs - 1).log?.durableIndex).toBe(loss.firstIndex - 1);
    expect(newsAt(model, atNs, null)).toMatch(/^The committed write .+ is lost: no member has entries/);
  });

  it('the path of such a write has only its own entry, which n3 never gets', () => {
    const path = pathsOf(model).find(({ entries }) => entries?.[0]?.index === loss.firstIndex + 1);
    const [index, term] = [loss.firstIndex + 1, loss.runs[0]?.term];
    expect(path && describeCarriers(path)).toEqual([`Log entry ${index} of term ${term}.`]);
    const steps = path?.steps.filter(({ entry }) => entry).map((step) => describePathStep(model, step)) ?? [];
    expect(steps.filter((text) => text.startsWith('n3'))).toEqual([]);
    expect(steps.filter((text) => text.startsWith('n1'))).toEqual([
      `n1 appends entry ${index} of term ${term}`,
      `n1 has synced entry ${index}, but it is not durable`,
      `n1 knows that entry ${index} is committed`,
      expect.stringContaining(`n1 has applied index ${index}, revision`),
      `n1 loses entry ${index}`,
    ]);
  });

  it("the lane's tooltip names the loss and the lie", () => {
    expect(describeSpan(model, 1, loss.atNs + 1, 'n1')).toMatch(
      new RegExp(`^n1 is down .*; loses ${lost}; fsync lies; log \\d+ behind`),
    );
  });
});

it(
  'after a power loss of all, only the two members with lying disks have lost a write',
  { tags: 'slow' },
  () => {
    const model = storageRun(3000, function* (nemesis) {
      for (const member of ['n1', 'n2']) nemesis.diskFaults(member, { lyingSync: true });
      yield* nemesis.sleep(500);
      for (const member of ['n1', 'n2', 'n3']) nemesis.crash(member, 'drop');
    });
    const { firstIndex, atNs } = lossOf(model, 1);
    // An fsync of n2 may have covered the first entry before its disk began to lie.
    const has = (entries: readonly { index: number }[] = []): boolean =>
      entries.some(({ index }) => index === firstIndex + 1);
    const shown = model.members.map((lane) => machineState(model, lane, atNs, null));
    expect(
      shown.map(({ isDiskLying, view }) => [isDiskLying, has(view.log?.entries), has(view.log?.lost)]),
    ).toEqual([
      [true, false, true],
      [true, false, true],
      [false, true, false],
    ]);
    expect(newsAt(model, atNs, null)).toMatch(/^The committed entry \d+ was lost on n1, n2 at /);
    const refused = pathsOf(model).flatMap(({ steps }) =>
      steps.filter((step) => step.atNs > atNs && step.atNs < atNs + 5e8),
    );
    expect(refused.length).toBeGreaterThan(0);
    for (const step of refused)
      expect(describePathStep(model, step)).toMatch(/^n\d is down when the request arrives$/);
  },
);

it('a trace that records no durability shows it as unknown', () => {
  const builder = new TraceBuilder();
  builder.at(0, 1, 'boot', { incarnation: 1 });
  builder.at(0, 1, 'recovered');
  const append = builder.at(1, 1, 'append', { firstIndex: 1, count: 2, term: 1 });
  const crash = builder.at(2, 1, 'crash');
  const model = modelOf({ info: headOf(), trace: builder.trace });
  const state = model.facts.stateAt(1, append);
  expect(rowsAt(model, append)).toMatchObject({ 'last index': '2', 'durable up to': 'unknown' });
  expect(newestEntries(state, 1)).toEqual([{ index: 2, term: 1, durability: 'unknown' }]);
  expect(describeDurability(state)).toBe('The trace does not record which entries are durable.');
  expect(rowsAt(model, crash)).toMatchObject({ 'last index': 'unknown' });
  expect(viewAt(model, n1Of(model), 2e6).log).toMatchObject({ isUnknown: true, entries: [] });
});
