/** `preempt` is described with the runtime's word for its tasks. */
import { expect, it } from 'vitest';
import { FaultRegistry, faultsOf } from '../../../sim/faults/registry.ts';
import { processes } from '../../../sim/run/scenario/deployment.ts';
import type { Service } from '../../../sim/run/scenario/service.ts';
import { goTasksName } from '../../../sim/runtimes/go_tasks.ts';
import { builtInFaults } from '../../../sim/services/etcd/faults/index.ts';

const stall = { kind: 'preempt', member: 1, seed: 0, oneIn: 1, stallNs: 1000, forNs: 1000 };
const tasksIn = (registry: FaultRegistry) => registry.describe(stall, { lanes: [] }).fields['tasks'];
const other: Service = { kind: 'other', members: 1, create: () => ({}) };

it('takes the word from a service, also inside processes()', () => {
  const app = { ...other, tasksName: goTasksName };
  expect(tasksIn(faultsOf({ machines: { other, app } }))).toEqual(goTasksName);
  expect(tasksIn(faultsOf({ machines: { box: processes({ other, app }) } }))).toEqual(goTasksName);
});

it("uses Go's word for a trace without its scenario", () => {
  expect(tasksIn(builtInFaults)).toEqual(goTasksName);
});

it('has a neutral word if no service has one', () => {
  expect(tasksIn(new FaultRegistry([other]))).toMatchObject({ messageId: 'fault/tasks' });
});
