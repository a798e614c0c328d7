/**
 * Port 2379 of the simulated members, for programs that use real etcd clients. The gateway is a second
 * process on each member's machine, which pauses and ends with the member.
 *
 *     program --TCP--> endpoints.ts (worker thread) --> member_calls.ts (the world's thread) --> the member
 *                                                        +--> ProgramRecorder --> the cluster's history
 */
import { ProcessHost } from '../../../run/machines/process.ts';
import { publishPort } from '../../../runtimes/forwarded_ports.ts';
import { sessionOf } from '../../../runtimes/node/session.ts';
import { startBuiltIn } from '../../../runtimes/node/system_calls.ts';
import type { Cluster } from '../builtin/cluster.ts';
import type { MemberProcess } from '../builtin/member/process.ts';
import { ProgramRecorder } from '../clients/program_recorder.ts';
import { clientPort, type EtcdInstance, type EtcdService, findCluster } from '../service.ts';
import { createMemberCalls } from './member_calls.ts';
import { describeCall } from './describe.ts';

/**
 * Returns an etcd service whose members also serve gRPC and HTTP on port 2379, provided that the scenario has
 * machines of other services or a workload program. This works only in Node, not in a browser.
 */
export function withGateway(service: EtcdService): EtcdService {
  return {
    ...service,
    create(context) {
      const instance = service.create(context);
      const cluster = findCluster(context);
      const isAlone = context.world.sizes.machines === context.machines.length && context.providesClients;
      if (!isAlone) publishPort(context, clientPort);
      // Upstream etcd serves the port itself.
      if (cluster === null) return { ...instance, describeCall };
      return isAlone ? instance : addGateways(instance, cluster);
    },
  };
}

function addGateways(instance: EtcdInstance, cluster: Cluster): EtcdInstance {
  const world = cluster.clusterState.world;
  const session = sessionOf(world);
  const recorder = new ProgramRecorder(cluster);
  const serving = new Set<number>();
  let isAccepting = true;
  const start = (machine: MemberProcess): void => {
    const host = new ProcessHost(world, machine, () => machine.kill(machine.cause));
    serving.add(machine.number);
    host.onEnd(() => serving.delete(machine.number));
    host.post(() =>
      startBuiltIn(host, 'etcdGateway', (process) =>
        createMemberCalls(process, machine, recorder, () => isAccepting),
      ),
    );
  };
  world.observe(() => {
    for (const machine of cluster.processes)
      if (
        !serving.has(machine.number) &&
        machine.takesConnections &&
        typeof machine.member?.state?.membership.version === 'string'
      )
        start(machine);
  });
  return {
    ...instance,
    describeCall,
    isReady: () => cluster.members.every((number) => serving.has(number)),
    recoveryGoals(step, workloadContinues) {
      // Stop accepting requests. The final checks need all members to reach the same state, which might never
      // happen while programs keep writing.
      if (step === 'final') isAccepting = false;
      return instance.recoveryGoals?.(step, workloadContinues) ?? [];
    },
    checkHistory: () => recorder.withEvidence(instance.checkHistory?.() ?? { checks: [], violations: [] }),
    dispose() {
      instance.dispose?.();
      session.close();
    },
  };
}
