import { nodeId } from '../../core/base/ids.ts';
import { nsPerMs } from '../../core/limits.ts';
import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { subjects } from '../listing/subjects.ts';
import { withResponseTiming, checkPromptResponses } from '../workloads/response_times.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';

const grown = 'a machine became a voter';
const alone = 'a two-member cluster shrank to one member';

export const calmChanges: EtcdScenario = {
  name: 'calm-changes',
  subject: subjects.membership,
  description: 'Members join and leave a small cluster with one lightly loaded client and no faults.',
  machines: {
    etcd: etcd({
      members: 1,
      spares: 5,
      // This scenario checks that requests succeed promptly, which requires etcd's default knobs.
      knobs: {},
      triggeredFaults: false,
    }),
  },
  clients: 1,
  durationMs: 40_000,
  // High latency, so that a membership change takes about as long as a client request.
  links: { delayMinNs: 20 * nsPerMs, delayMeanNs: 5 * nsPerMs },
  *workload(client) {
    // A request to a member that is being removed can time out.
    yield* client.etcd.setEndpoints(Array.from({ length: client.members }, (_, at) => nodeId(at + 1)));
    yield* withResponseTiming(registers({ ...mixedRegisters, pauseMeanMs: 100 }))(client);
  },
  *nemesis(nemesis) {
    // Never remove the initial members, which the clients use.
    const initialMembers = nemesis.members;
    yield* nemesis.untilLeader();
    for (;;) {
      // etcd accepts a membership change only after all voters have been connected for 5 s.
      yield* nemesis.sleepBetween(5500, 7000);
      const [spare] = nemesis.spares;
      const addedMembers = nemesis.followers().filter((member) => !initialMembers.includes(member));
      const [follower] = nemesis.some(1, addedMembers);
      const isSmall = nemesis.members.length < initialMembers.length + 2;
      const grows = follower === undefined || (isSmall && nemesis.random.chance(1, 3));
      if (grows && spare !== undefined) {
        if ((yield* nemesis.addMember(spare)) === 'ok') nemesis.reached(grown);
      } else if (follower !== undefined && nemesis.leader() !== 0) {
        const removed = yield* nemesis.admin('removeMember', follower, nemesis.leader());
        if (removed === 'ok' && nemesis.members.length === 1) nemesis.reached(alone);
      }
    }
  },
  sometimes: { [grown]: 'reported', [alone]: 'reported' },
  check: checkPromptResponses,
};
