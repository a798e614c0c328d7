import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { catalogue } from '../../scenarios/catalogue.ts';
import { runScenario } from '../../sim/run/run.ts';
import type { ScheduledFault } from '../../sim/faults/schedule.ts';
import { Session } from '../../viz/drawing/session.ts';
import { type MenuAction, actsOn, shapeOf } from '../../viz/live/acts.ts';
import {
  linkMismatch,
  pack,
  runParams,
  specOfLink,
  unpack,
  whyNotRunnable,
} from '../../viz/model/run_link.ts';
import { specOf } from '../../viz/model/run_source.ts';
import type { RunSpec } from '../../viz/model/worker_protocol.ts';
import { withParams } from '../../viz/model/address.ts';
import { restoreView, runOfLink, viewParams } from '../../viz/page/link.ts';
import { requestOf } from '../../viz/worker/requests.ts';
import { linkParams, modelOf } from './page_model.ts';
import { builtInFaults } from '../../sim/services/etcd/faults/index.ts';
import { etcdLanes } from './lanes.ts';

const lanes = [
  { id: 0, kind: 'world', name: 'world' },
  ...[1, 2, 3, 4, 5].map((id) => ({ id, kind: 'member', name: `n${id}` }) as const),
  ...[6, 7, 8].map((id) => ({ id, kind: 'client', name: `c${id - 5}` }) as const),
] as const;
const shape = shapeOf(lanes);
const number = { from: fc.integer({ min: 1, max: 5 }), to: fc.integer({ min: 6, max: 8 }) };

/** Any menu action on any target. */
const anyAct: fc.Arbitrary<MenuAction> = fc
  .oneof(
    fc.constant({ kind: 'cluster' } as const),
    fc.record({
      kind: fc.constant('member' as const),
      member: number.from,
      life: fc.constantFrom('up' as const, 'down' as const, 'paused' as const),
    }),
    fc.record({ kind: fc.constant('client' as const), endpoint: number.to }),
    fc.record({
      kind: fc.constant('link' as const),
      from: number.from,
      to: number.to,
      type: fc.constantFrom('MsgApp' as const, 'MsgVote' as const),
    }),
  )
  .chain((target) => fc.constantFrom(...actsOn(target, shape)));

const anyFault: fc.Arbitrary<ScheduledFault> = fc
  .tuple(anyAct, fc.integer({ min: 1, max: 6e11 }))
  .chain(([{ actions }, atNs]) => fc.constantFrom(...actions).map((action) => ({ atNs, ...action })));

const anyList = fc
  .array(anyFault, { minLength: 50, maxLength: 50 })
  .map((list) => list.toSorted((a, b) => a.atNs - b.atNs));

const found = { build: '10.20.30', digest: '0123456789abcdef' };

function addressOf(params: URLSearchParams): URL {
  const address = new URL('https://detcd.example.org/page/index.html');
  address.hash = params.toString();
  return address;
}

describe('a link to a run', () => {
  it('round-trips any 50 menu faults in 2,000 characters', { tags: 'long' }, async () => {
    await fc.assert(
      fc.property(anyList, async (faultSchedule) => {
        const spec: RunSpec = {
          scenario: 'watch-behind-snapshots',
          seed: '9007199254740991',
          options: { members: 5, clients: 8, durationMs: 600_000, bugs: ['respond-before-fsync'] },
          faultSchedule,
        };
        const params = await runParams(spec, found);
        for (const name of ['from', 'to', 'sel']) params.set(name, '600000000000');
        const address = addressOf(params);
        expect(address.href.length).toBeLessThanOrEqual(2000);
        expect(await specOfLink(new URL(address.href))).toEqual(spec);
      }),
      { numRuns: 30 },
    );
  });

  it("reproduces the original run's digest", { tags: 'slow' }, async () => {
    const scenario = catalogue.find(({ name }) => name === 'leader-isolated');
    if (scenario === undefined) throw new Error('no such scenario');
    const file = runScenario({
      scenario,
      seed: '7',
      durationMs: 3000,
      load: [{ client: 2, operations: [] }],
    });
    const address = addressOf(await runParams(specOf(file.info), file.info));
    const spec = await specOfLink(address);
    if (spec === null) throw new Error('no run in the link');
    const again = runScenario(requestOf(spec));
    expect(again.info.digest).toBe(file.info.digest);
    expect(linkMismatch(address, again.info)).toBe(null);
  });

  it('identifies the same run from any view, and restores the view', { tags: 'slow' }, async () => {
    const scenario = catalogue.find(({ name }) => name === 'calm-days');
    if (scenario === undefined) throw new Error('no such scenario');
    const model = modelOf(runScenario({ scenario, seed: '1', durationMs: 1000 }));
    const address = addressOf(await runParams(specOf(model.info), model.info));
    const session = new Session(model);
    session.show({ startNs: 100e6, endNs: 300e6 });
    session.select(40);
    session.setSearchResults(Int32Array.of(40), 'node:n1');
    session.showLanes('keys');
    session.showCone(2);
    session.showTable(true);
    session.filterTable({ lane: 2, kind: 3, onlyHits: true });
    const link = withParams(address, { ...viewParams(session), theme: 'dark' });
    expect(runOfLink(link)).toBe(runOfLink(address));
    const other = new Session(model);
    restoreView(linkParams(link), other);
    expect(viewParams(other)).toEqual({ ...viewParams(session), filter: null });
    expect([other.cone?.cone.hopsMax, other.tableShown, other.tableFilter]).toEqual([
      2,
      true,
      session.tableFilter,
    ]);
    expect(other.window).toEqual(session.window);
    expect(other.selected).toBe(40);
    expect(other.lowerLanes).toBe('keys');
    expect(linkParams(link).get('filter')).toBe('node:n1');
    restoreView(linkParams(address), other);
    expect(viewParams(other)).toEqual(viewParams(new Session(model)));
  });

  it('warns if the digest differs', () => {
    const params = new URLSearchParams({ scenario: 'calm-days', digest: 'feedfeed', build: '0.0.1' });
    expect(linkMismatch(addressOf(params), found)).toBe(
      "This is not the run that the link was made from: its digest begins with feedfeed, this one's is 0123456789abcdef. It was made with build 0.0.1; this viewer is build 10.20.30.",
    );
    params.set('build', found.build);
    expect(linkMismatch(addressOf(params), found)).toContain('another build of detcd 10.20.30, unless');
    params.set('digest', '01234567');
    expect(linkMismatch(addressOf(params), found)).toBe(null);
  });

  it('reports a corrupt or invalid fault schedule', async () => {
    await expect(unpack('eNoz')).rejects.toThrow('iv: expected a fault schedule, found truncated');
    await expect(unpack('%%%')).rejects.toThrow('iv: expected a fault schedule');
    const packed = await pack({ faultSchedule: [{ atNs: 5, kind: 'pause', member: 9 }] });
    const { faultSchedule } = await unpack(packed);
    expect(() => requestOf({ scenario: 'calm-days', seed: '1', options: {}, faultSchedule })).toThrow(
      /`member` is 9, which is not a machine/,
    );
  });

  it('is not offered for runs that the viewer cannot replay', { tags: 'slow' }, () => {
    const { info } = runScenario({
      scenario: catalogue[0] as (typeof catalogue)[0],
      seed: '1',
      durationMs: 300,
    });
    const known = catalogue.map(({ name }) => name);
    expect(whyNotRunnable(info, known)).toBe(null);
    expect(whyNotRunnable({ ...info, scenario: 'mine' }, known)).toMatch(/no scenario "mine"/);
    const source = { file: 'mine.ts' };
    expect(whyNotRunnable({ ...info, options: { ...info.options, source } }, known)).toMatch(/mine\.ts/);
    expect(whyNotRunnable(info, [])).toMatch(/only show recorded runs/);
  });
});

describe('menu actions', () => {
  it("are valid faults for the run's members and clients", { tags: 'slow' }, async () => {
    await fc.assert(
      fc.property(anyAct, ({ actions }) => {
        expect(actions.length).toBeGreaterThan(0);
        builtInFaults.parseSchedule(
          actions.map((action) => ({ atNs: 1, ...action })),
          etcdLanes(5, 3),
        );
      }),
      { numRuns: 200 },
    );
  });
});
