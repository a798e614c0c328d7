/** The faults of a Postgres service with replicas. */
import * as z from 'zod';
import { checkInput, wholeNumber } from '../../base/input.ts';
import { msg } from '../../base/message.ts';
import { type CustomFault, defineFault } from '../../faults/define.ts';
import type { AnyAction, DrawOptions, NameOf } from '../../faults/fault.ts';
import { field, type MachineRef } from '../../faults/fields.ts';
import type { Nemesis } from '../../faults/nemesis.ts';
import { withParameters } from '../../faults/parameters.ts';
import type { Cluster } from './cluster.ts';

/** The methods that `postgres` adds to the nemesis. */
export interface PostgresNemesisMethods {
  /**
   * Fails over to a replica. The primary is killed, and commits that the replica has not received are lost.
   * Throws UsageError unless the machine is a replica that accepts connections.
   */
  promote(replica: MachineRef): void;
  /** Makes a replica apply each commit `lagMs` whole milliseconds late. 0 ends the fault. */
  replicaLag(replica: MachineRef, lagMs: number): void;
}

/** The lags that the default nemesis and the shrinker choose from. */
const lagsMs = [20, 200, 1000, 5000];
/** The limit of `recovery_min_apply_delay`. */
export const lagMsMax = 2 ** 31 - 1;

const replicaLag = defineFault({
  kind: 'replicaLag',
  fields: { machine: field.machine, lagMs: wholeNumber(0, lagMsMax) },
  apply: (cluster: Cluster, { machine, lagMs }, cause) => cluster.setLag(machine, lagMs, cause),
  describe: ({ machine, lagMs }, nameOf) =>
    lagMs === 0
      ? msg('postgres/lag-ends', '{machine} catches up', { machine: nameOf(machine) })
      : msg('postgres/lag', '{machine} applies commits {lagMs} ms late', { machine: nameOf(machine), lagMs }),
  shrink: (values) => lagsMs.filter((each) => each < values.lagMs).map((lagMs) => ({ ...values, lagMs })),
  heal: (cluster) => cluster.lagging.map((machine) => ({ machine, lagMs: 0 })),
  isRepair: ({ lagMs }) => lagMs === 0,
  draw({ streaming }, { random }) {
    return streaming.length === 0 ? null : { machine: random.pick(streaming), lagMs: random.pick(lagsMs) };
  },
});

/** Returns the fault types. The default nemesis promotes a replica only with `failover`. */
export function replicationFaults(failover: boolean): CustomFault[] {
  const promote = defineFault({
    kind: 'promote',
    fields: { machine: field.machine },
    apply: (cluster: Cluster, { machine }, cause) => cluster.promote(machine, cause),
    describe: ({ machine }, nameOf) =>
      msg('postgres/promote', 'fail over to {machine}', { machine: nameOf(machine) }),
    ...(failover && {
      // After a failover, the replicas start from the setup's data again. No failover manager would promote
      // one.
      draw: ({ streaming, failovers }: Cluster, { random }: DrawOptions) =>
        streaming.length === 0 || failovers > 0 ? null : { machine: random.pick(streaming) },
    }),
  });
  const whyImpossible = (cluster: Cluster, { machine }: AnyAction & { machine: number }, nameOf: NameOf) =>
    cluster.canPromote(machine)
      ? undefined
      : msg('postgres/not-a-replica', '{machine} is not a replica that accepts connections', {
          machine: nameOf(machine),
        });
  const whyNotDrawn = failover
    ? null
    : "A failover loses acknowledged writes. Postgres's `failover: true` draws it.";
  return [replicaLag, { ...promote, whyImpossible, whyNotDrawn }];
}

/** Returns the nemesis' methods for these faults. */
export function replicationNemesisMethods(nemesis: Nemesis): PostgresNemesisMethods {
  const methods: PostgresNemesisMethods = {
    promote(machine) {
      const action = { kind: 'promote', machine };
      nemesis.inject(action);
    },
    replicaLag(machine, lagMs) {
      checkInput(z.object({ lagMs: wholeNumber(0, lagMsMax) }), { lagMs }, 'replicaLag');
      const action = { kind: 'replicaLag', machine, lagMs };
      nemesis.inject(action);
    },
  };
  return withParameters(methods, { promote: ['replica'], replicaLag: ['replica', 'lagMs'] });
}
