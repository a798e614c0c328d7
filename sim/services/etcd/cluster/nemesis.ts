/** The methods that etcd adds to the nemesis, and the hooks that connect a cluster to the fault injector. */
import * as z from 'zod';
import { type BugId, isBugId } from '../../../../core/bugs.ts';
import { failpointSites } from '../../../../core/server/config.ts';
import { type Script, until } from '../../../world/script.ts';
import { type DeclaredMethods, nemesisMethodsOf } from '../../../faults/fault.ts';
import { checkArguments, type MachineList, type MachineRef } from '../../../faults/fields.ts';
import type { Nemesis } from '../../../faults/nemesis.ts';
import { type ParameterNames, withParameters, withParametersOf } from '../../../faults/parameters.ts';
import type { FaultAction } from '../../../faults/schedule.ts';
import { UsageError } from '../../../base/input.ts';
import { msg, type StructuredMessage } from '../../../base/message.ts';
import type { ClusterRequest, FailpointEffect } from '../faults/context.ts';
import { type EtcdFaultMethods, etcdFaults } from '../faults/index.ts';
import type { FaultHooks } from '../../../run/machines/fault_injector.ts';
import type { BaseCluster } from './base_cluster.ts';
import { Operator } from './operator.ts';
import { createRunbookSteps, type RunbookSteps } from './runbook.ts';
import { machineAt } from '../state/machine.ts';
import { memberBoundaryKinds } from '../state/cluster_state.ts';

/**
 * The extra nemesis methods of a scenario with etcd. Passing a machine of another service throws UsageError.
 */
export interface EtcdNemesisMethods extends EtcdFaultMethods, RunbookSteps {
  /** Returns a member's commit index. Returns 0 if the member is down, or if `member` is 0 (no member). */
  commitIndex(member: MachineRef): number;
  /** Returns the injected bugs that the member will have from its next start on. */
  bugsOf(member: MachineRef): readonly BugId[];
  /** Gives the member exactly these bugs from its next start on, which models a cluster of mixed versions. */
  version(member: MachineRef, bugs: readonly BugId[]): void;
  /**
   * Returns the failpoints of this etcd that can have an effect (default `crash`). On upstream etcd, they are
   * the gofail comments of its release. Those of detcd's own etcd can only crash it.
   */
  failpointSites(effect?: FailpointEffect): readonly string[];
  /**
   * Arms a random quarter of each member's failpoints (default: all members). Each armed failpoint has a 1 in
   * 4 chance of firing each time that it is reached, as in FoundationDB's buggify. Returns how many were
   * armed.
   */
  armFailpoints(members?: MachineList): number;
  /** Disarms the failpoints that have not fired (default: of all members). */
  disarmFailpoints(members?: MachineList): void;
  /**
   * Sends an administrative request to `via` (default: a random member that accepts requests) and waits.
   * Returns `ok`, the error's text, or `no response`. A request that never succeeds makes a test
   * inconclusive, unless it is inside `ifPossible`. Throws UsageError if `via` does not accept requests.
   */
  admin(request: ClusterRequest, member: MachineRef, via?: MachineRef): Script<string>;
  /** Like `admin`, but does not wait, and need not succeed. */
  sendAdmin(request: ClusterRequest, member: MachineRef, via: MachineRef): boolean;
  /**
   * Adds a spare machine to the cluster as a member and, if the change took effect, starts it. Returns the
   * same as `admin`, and must succeed like it.
   */
  addMember(member: MachineRef, how?: 'addMember' | 'addLearner'): Script<string>;
}

type OwnMethods = Omit<EtcdNemesisMethods, keyof EtcdFaultMethods | keyof RunbookSteps>;

const parameters: ParameterNames<OwnMethods> = {
  commitIndex: ['member'],
  bugsOf: ['member'],
  version: ['member', 'bugs'],
  failpointSites: ['effect'],
  armFailpoints: ['members'],
  disarmFailpoints: ['members'],
  admin: ['request', 'member', 'via'],
  sendAdmin: ['request', 'member', 'via'],
  addMember: ['member', 'how'],
};

const faultMethods = nemesisMethodsOf(etcdFaults) satisfies DeclaredMethods<
  EtcdFaultMethods,
  typeof etcdFaults
>;
const bugList = z.array(z.string().refine(isBugId, 'the id of an injected bug'));

/** Connects a cluster to the fault injector. */
export function faultHooksOf(cluster: BaseCluster): FaultHooks<EtcdNemesisMethods> {
  return {
    faultContext: Object.assign(cluster.faultContext, { operator: new Operator(cluster) }),
    whyImpossible: (action) => whyImpossible(cluster, action as FaultAction),
    avoids: (action, isDrawn) =>
      isDrawn && action.kind === 'restart' && cluster.copies.isUnsafeToStart(Reflect.get(action, 'member')),
    diskPolicy: cluster.copies,
    groupView: cluster,
    hasTypedMessages: true,
    boundaryKinds: memberBoundaryKinds,
    nemesisMethods: (nemesis) => createNemesisMethods(cluster, nemesis),
  };
}

/** The members that a restore has left behind must stay down, because they could form a second cluster. */
function whyImpossible({ clusterState }: BaseCluster, action: FaultAction): StructuredMessage | undefined {
  if (action.kind !== 'restart' || !clusterState.roster.retired.includes(action.member)) return undefined;
  return msg('fault/retired', 'n{member} belongs to the old cluster. Add a spare with growCluster()', {
    member: action.member,
  });
}

function createNemesisMethods(cluster: BaseCluster, nemesis: Nemesis): EtcdNemesisMethods {
  const { random } = nemesis;
  const processOf = (member: MachineRef) =>
    machineAt(cluster.clusterState, cluster.processes, nemesis.machine(member));
  const pickServing = (): number => {
    const serving = cluster.members.filter((member) => cluster.serves(member));
    return random.pick(serving.length > 0 ? serving : cluster.members);
  };
  const methods: EtcdNemesisMethods = {
    ...faultMethods,
    ...createRunbookSteps(cluster, nemesis, (request, member, via) => methods.admin(request, member, via)),
    // Validate `site` here. The fault type's own schema cannot list the failpoint sites, because the viewer
    // loads it without the server that defines them.
    failpoint: withParametersOf<EtcdFaultMethods['failpoint']>(
      // oxlint-disable-next-line typescript/unbound-method -- only the names of its parameters are read
      faultMethods.failpoint,
      (member, site, skip, action) => {
        const sites = (['crash', 'sleep', 'error'] as const).flatMap((each) => methods.failpointSites(each));
        sites.push(...(cluster.faultContext.changedLines?.() ?? []));
        checkArguments('failpoint', { site }, { site: z.enum([...new Set([...failpointSites, ...sites])]) });
        return faultMethods.failpoint.call(nemesis, member, site, skip, action);
      },
    ),
    failpointSites: (effect = 'crash') => cluster.faultContext.failpointSites(effect),
    commitIndex: (member) => (member === 0 ? 0 : cluster.commitIndex(processOf(member).number)),
    bugsOf: (member) => processOf(member).plannedBugs,
    version(member, bugs) {
      checkArguments('version', { bugs }, { bugs: bugList });
      const before = methods.bugsOf(member);
      for (const bug of before)
        if (!bugs.includes(bug)) nemesis.inject({ kind: 'switchBug', member, bug, on: false });
      for (const bug of bugs)
        if (!before.includes(bug)) nemesis.inject({ kind: 'switchBug', member, bug, on: true });
    },
    armFailpoints(members = cluster.members) {
      let armed = 0;
      for (const member of nemesis.machines(members)) {
        for (const site of methods.failpointSites()) {
          if (!random.chance(1, 4)) continue;
          let skip = 0;
          while (!random.chance(1, 4)) skip++;
          nemesis.inject({ kind: 'failpoint', member, site, skip });
          armed++;
        }
      }
      return armed;
    },
    disarmFailpoints(members = cluster.members) {
      for (const member of nemesis.machines(members)) nemesis.inject({ kind: 'disarm', member });
    },
    *admin(request, member, via = pickServing()) {
      const { admin } = cluster.clusterState;
      const call = admin.next;
      if (!methods.sendAdmin(request, member, via)) return 'no response';
      yield* until(() => admin.resultOf(call) !== null, cluster.clusterState.timing.adminMs);
      return admin.resultOf(call) ?? 'no response';
    },
    sendAdmin: (request, member, via) => nemesis.inject({ kind: 'admin', via, request, member }),
    *addMember(member, how = 'addMember') {
      checkArguments('addMember', { how }, { how: z.enum(['addMember', 'addLearner']) });
      const { number } = processOf(member);
      if (cluster.clusterState.roster.retired.includes(number))
        throw new UsageError(
          `addMember: n${number} belongs to the old cluster and cannot join the new one: use etcd({ spares: 2 }) and growCluster().`,
        );
      const result = yield* methods.admin(how, member);
      if (result === 'ok' || cluster.members.includes(nemesis.machine(member))) nemesis.restart(member);
      return result;
    },
  };
  withParameters<OwnMethods>(methods, parameters);
  return methods;
}
