import { expect, it } from 'vitest';
import * as api from '../../../scenarios/api.ts';
import { catalogue } from '../../../scenarios/catalogue.ts';
import { run } from '../../../sim/api/library.ts';

const { mixedRegisters, etcdTrafficRange, etcdMixes, kubernetesMixes } = api;

it.each([
  ['registers', { ...mixedRegisters, kyes: 3 }, 'kyes'],
  ['registers', { ...mixedRegisters, keys: 'x' }, 'keys'],
  ['undisturbed', { ...mixedRegisters, keyChoice: { kind: 'zipf' } }, 'keyChoice.kind'],
  ['etcdTraffic', { mix: { ...etcdMixes.EtcdPut, putt: 1 } }, 'mix.putt'],
  ['kubernetesTraffic', { mix: kubernetesMixes.Kubernetes, pagesize: 1 }, 'pagesize'],
  ['multiKeyTxns', { groups: 0 }, 'groups'],
  ['v2Traffic', { members: 3, pauseMeanMs: 5 }, 'ttlPer100'],
  ['v2Watcher', { recursve: true }, 'recursve'],
  ['watchReaders', { ...etcdTrafficRange, stays: 1 }, 'stays'],
  ['compactor', { interval: 5 }, 'interval'],
  ['roles', [{ client: 1, workload: api.compactor() }], 'roles[0].client'],
] as const)('%s names an invalid option', (name, options, field) => {
  const create = Reflect.get(api, name) as (options: unknown) => unknown;
  expect(() => create(options)).toThrow(`\`${field}\``);
});

it("the built-in workloads pass the checks of a user's calls", { tags: 'long' }, () => {
  const { workload } = catalogue.find(({ name }) => name === 'compaction-storm') as api.EtcdScenario;
  const others = [
    api.multiKeyTxns(),
    api.kubernetesTraffic({ mix: kubernetesMixes.Kubernetes }),
    api.registers({ ...mixedRegisters, anyCallsPer100: 100 }),
  ];
  for (const each of [workload as api.Workload, ...others])
    expect(run({ workload: each, clients: 6, durationMs: 3000, nemesis: { faults: [] } }).violations).toEqual(
      [],
    );
});
