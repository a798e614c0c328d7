import { describe, expect, it } from 'vitest';
import { isSetting } from '../../../sim/faults/schedule.ts';
import type { EtcdNemesis } from '../../../scenarios/api.ts';
import { callback, etcd, type NemesisOptions, type Scenario, UsageError } from '../../../sim/api/browser.ts';
import { defineFault, field, type Service } from '../../../sim/api/extend.ts';
import { withDefaults } from '../../../sim/load/scenario_schema.ts';
import { openRun, runScenario } from '../../../sim/run/run.ts';
import { shrink } from '../../../sim/search/shrink/shrink.ts';
import { builtInFaults } from '../../../sim/services/etcd/faults/index.ts';
import { decodeRunFile, encodeRunFile } from '../../../sim/trace/codec.ts';

type Levels = Map<number, number>;

const heat = defineFault({
  kind: 'heat',
  fields: { machine: field.machine, level: field.integer(0, 9) },
  apply: (levels: Levels, { machine, level }) => levels.set(machine, level),
  describe: ({ machine, level }, nameOf) => `heat ${nameOf(machine)} to ${level}`,
  shrink: (values) => (values.level > 1 ? [{ ...values, level: values.level - 1 }] : []),
  heal: (levels) => [...levels].filter(([, level]) => level > 0).map(([machine]) => ({ machine, level: 0 })),
  draw: (_, { machine, random }) => ({ machine, level: random.between(1, 3) }),
});

const ovens: Service<Levels> = {
  kind: 'oven',
  members: 2,
  faults: [heat],
  create({ spawn }) {
    spawn({ name: 'idle', start: () => ({}) });
    const levels: Levels = new Map();
    const check = (): boolean => [...levels.values()].every((level) => level < 5);
    return {
      state: levels,
      faultContext: levels,
      invariants: [{ id: 'oven/cool', guarantee: 'No oven overheats.', check }],
    };
  },
};

const requestFor = (given: Scenario, seed = 1) => ({
  scenario: withDefaults(given, 'test'),
  seed: String(seed),
});

/**
 * Opens a run with several groups of machines. The endpoint numbers are 1 to 3 for etcd, 4 and 5 for `app`, 6
 * and 7 for `oven`, 8 and 9 for `spare`, and 10 for the client.
 */
function openMixed(primary = 'etcd') {
  const machines = { etcd: etcd(), app: callback(() => ({}), { count: 2 }), oven: ovens, spare: ovens };
  const run = openRun({ ...requestFor({ machines, primary, clients: 1 }), faultSchedule: [] });
  return { run, nemesis: run.injector.createNemesis(primary, 'test') as EtcdNemesis };
}

describe('the nemesis of a mixed scenario', () => {
  it('resolves names and records numbers', () => {
    const { run, nemesis } = openMixed();
    expect([nemesis.members, nemesis.peers('n2'), nemesis.machines('app')]).toEqual([
      [1, 2, 3],
      [1, 3],
      [4, 5],
    ]);
    nemesis.isolate('app-2');
    nemesis.partitionOneWay('etcd', ['oven', 'c1', 4]);
    nemesis.deafClient('c1');
    expect(run.faultSchedule).toEqual([
      { atNs: 0, kind: 'partition', from: [5], to: [1, 2, 3, 4, 6, 7, 8, 9] },
      { atNs: 0, kind: 'partition', from: [1, 2, 3, 4, 6, 7, 8, 9], to: [5] },
      { atNs: 0, kind: 'partition', from: [1, 2, 3], to: [6, 7, 10, 4] },
      { atNs: 0, kind: 'deafClient', client: 1, deaf: true },
    ]);
  });

  it.each<[string, (nemesis: EtcdNemesis) => unknown, string?]>([
    ['there is no machine "ap"', (nemesis) => nemesis.kill('ap')],
    ['return 0 when there is no leader', (nemesis) => nemesis.kill(0)],
    ['app is 2 machines', (nemesis) => nemesis.isUp('app')],
    ['app-1, which is not a machine of etcd', (nemesis) => nemesis.flood('app-1', 1)],
    ['app-1 is not a machine of etcd', (nemesis) => nemesis.commitIndex('app-1')],
    ['c1 is not a client of etcd', (nemesis) => nemesis.vanish(1), 'app'],
    ['`only` selects raft messages', (nemesis) => nemesis.hold('app', 'etcd', ['MsgApp'])],
    ['different disk policy', (nemesis) => nemesis.swapDisks('n1', 'app-1')],
    ['n1, which is not a machine of oven', (nemesis) => nemesis.inject(heat, { machine: 'n1', level: 1 })],
    [
      '`level` to be a whole number from 0 to 9',
      // @ts-expect-error: the compiler rejects it, too.
      (nemesis) => nemesis.inject(heat, { machine: 6, level: 'high' }),
    ],
  ])('rejects: %s', (message, misuse, primary) => {
    const { run, nemesis } = openMixed(primary);
    expect(() => misuse(nemesis)).toThrow(UsageError);
    expect(() => misuse(nemesis)).toThrow(message);
    expect(run.faultSchedule).toEqual([]);
  });
});

describe("a service's own fault", () => {
  const request = requestFor({
    machines: { oven: ovens },
    *nemesis(nemesis) {
      nemesis.inject(heat, { machine: 'oven-1', level: 2 });
      yield* nemesis.sleep(100);
      nemesis.inject(heat, { machine: 'oven-2', level: 9 });
    },
  });

  it('reaches the group that it names, and is healed', { tags: 'slow' }, () => {
    const { run, nemesis } = openMixed();
    nemesis.inject(heat, { machine: 'spare-1', level: 2 });
    expect([run.state.services['oven'], run.state.services['spare']]).toEqual([new Map(), new Map([[8, 2]])]);
    run.finish();
    expect(run.state.services['spare']).toEqual(new Map([[8, 0]]));
  });

  it('needs no values if it has no fields', () => {
    const ring = defineFault({ kind: 'ring', fields: {}, apply() {}, describe: () => 'ring' });
    const { info } = runScenario(
      requestFor({
        machines: { oven: { ...ovens, faults: [ring] } },
        *nemesis(nemesis) {
          yield* nemesis.sleep(1);
          nemesis.inject(ring as never);
        },
      }),
    );
    expect(info.faultSchedule).toMatchObject([{ kind: 'ring' }]);
  });

  it('is replayed, and shown without its definition', () => {
    const { info } = decodeRunFile(encodeRunFile(runScenario(request)));
    expect(runScenario({ ...request, faultSchedule: info.faultSchedule }).info.digest).toBe(info.digest);
    builtInFaults.checkRecorded(info);
    expect(info.faultSchedule.map((each) => builtInFaults.flag([each], info).long.message)).toEqual([
      'heat oven-1 to 2',
      'heat oven-2 to 9',
    ]);
  });

  it('is shrunk', () => {
    expect(shrink(request, { attempts: Infinity }).file.info.faultSchedule).toMatchObject([
      { kind: 'heat', machine: 2, level: 5 },
    ]);
  });

  it('must have a unique kind', () => {
    const oven = { ...ovens, faults: [{ ...heat, kind: 'crash' }] };
    expect(() => openRun(requestFor({ machines: { oven } }))).toThrow('that kind is taken');
  });
});

describe('the default nemesis', () => {
  const machines = { app: callback(({ disk }) => (disk.write('file', 'x'), {})), oven: ovens };
  const faultsWith = (nemesis: NemesisOptions) =>
    Array.from(
      { length: 40 },
      (_, seed) => runScenario(requestFor({ machines, nemesis }, seed)).info.faultSchedule,
    )
      .flat()
      .filter((each) => !isSetting(each));
  const kindsWith = (options: NemesisOptions) => new Set<string>(faultsWith(options).map(({ kind }) => kind));

  it("injects generic faults and the services' own", { tags: 'slow' }, () => {
    expect(kindsWith({})).toEqual(
      new Set(
        'crash kill stop restart pause resume partition heal links hold release disk diskFaults diskStall diskRelease clockDrift clockStep heat'.split(
          ' ',
        ),
      ),
    );
  });

  it('injects only the given families', { tags: 'slow' }, () => {
    expect(kindsWith({ faults: ['kill'] })).toEqual(new Set(['kill', 'restart']));
    expect(kindsWith({ faults: [] })).toEqual(new Set());
  });

  it('never targets an exempt machine or group', { tags: 'slow' }, () => {
    const members = faultsWith({ exempt: ['oven', 'app-1'] }).flatMap((each) =>
      'member' in each ? [each.member] : 'machine' in each ? [each.machine] : [],
    );
    expect(new Set(members)).toEqual(new Set([2, 3]));
    expect(() => faultsWith({ exempt: ['ovne'] })).toThrow(
      expect.objectContaining({ path: ['nemesis', 'exempt'] }),
    );
  });

  it('targets only the given machines', { tags: 'slow' }, () => {
    const faults = faultsWith({ machines: ['app-2'] }).filter(({ kind }) => kind !== 'heal');
    expect(faults).not.toEqual([]);
    for (const each of faults)
      expect('member' in each ? [each.member] : 'from' in each ? [each.from, each.to].flat() : []).toContain(
        2,
      );
  });
});
