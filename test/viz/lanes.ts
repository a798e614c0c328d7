/** Lanes and labels for tests that have faults but no run. */
import type { FaultAction } from '../../sim/faults/schedule.ts';
import { layoutOf } from '../../sim/run/scenario/layout.ts';
import { builtInFaults } from '../../sim/services/etcd/faults/index.ts';
import { etcd } from '../../sim/services/etcd/service.ts';
import type { Lane } from '../../sim/base/lane.ts';

/** The lanes of an etcd run of this size. */
export function etcdLanes(members = 5, clients = 3): readonly Lane[] {
  return layoutOf({ name: 'lanes', machines: { etcd: etcd({ members }) }, clients }).lanes;
}

/** The English timeline labels of simultaneous faults. */
export function flagText(actions: readonly FaultAction[]): { long: string; short: string } {
  const { long, short } = builtInFaults.flag(actions, { lanes: etcdLanes() });
  return { long: long.message, short: short.message };
}
