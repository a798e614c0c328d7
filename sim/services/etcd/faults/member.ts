/**
 * Faults of etcd's members: failpoints, administrative requests, forced timeouts, floods of proposals and
 * mixed versions.
 */
import * as z from 'zod';
import { isBugId } from '../../../../core/bugs.ts';
import { nsPerMs } from '../../../../core/limits.ts';
import { typeBy, wholeNumber } from '../../../base/input.ts';
import { type MessageField, msg, type StructuredMessage } from '../../../base/message.ts';
import {
  faultLabel,
  type FaultLabel,
  formatShortDuration,
  namesIn,
  type VerbHost,
} from '../../../faults/fault.ts';
import { aMember, checkArguments, type MachineRef, millisecondsBetween } from '../../../faults/fields.ts';
import { aCrashMode, runningOf } from '../../../faults/process.ts';
import type { CrashMode } from '../../../world/disk/faults.ts';
import {
  type ArmedFailpoint,
  type ClusterRequest,
  effectOf,
  etcdFault,
  testsEtcdItself,
  timesOf,
  whyNoFailpoint,
  whyNotServing,
} from './context.ts';

/**
 * The action of a failpoint. Only upstream etcd has the last two.
 *
 * - A `CrashMode`: the member loses power, and the mode decides which unsynced writes survive.
 * - `error`: the function fails, as its gofail comment says.
 * - `sleepMs`: the goroutine sleeps this long (at most 60,000), at `times` passes in a row (default 1).
 */
export type FailpointAction = CrashMode | 'error' | { readonly sleepMs: number; readonly times?: number };

const sleepMsMax = 60_000;

const failpoint = etcdFault('failpoint', {
  member: aMember,
  site: z.string(),
  skip: wholeNumber(0),
  mode: aCrashMode.optional(),
  sleepNs: wholeNumber(1, sleepMsMax * nsPerMs).optional(),
  error: z.literal(true).optional(),
  times: wholeNumber(1).optional(),
})({
  does: 'arms a failpoint: the member loses power when it reaches `site`, after `skip` earlier passes. `mode` is as for `crash` (default: `random`). On upstream etcd, the goroutine can instead sleep for `sleepNs` at `times` passes, or else return an `error`',
  disturbs: 'member',
  whyNotDrawn: testsEtcdItself,
  whyImpossible: whyNoFailpoint,
  apply: (world, action) => world.machine(action.member).failpoints.arm(action),
  describe: (action, nameOf) => {
    const { site, skip } = action;
    if (effectOf(action) !== 'crash') return describeWithoutCrash(action, nameOf(action.member));
    return skip === 0
      ? msg('fault/failpoint', 'crash {machine} at {site}, the next time', {
          machine: nameOf(action.member),
          site,
        })
      : msg('fault/failpoint-later', 'crash {machine} at {site}, after passing it {skip} times', {
          machine: nameOf(action.member),
          site,
          skip,
        });
  },
  flag: (actions, nameOf) => {
    const [{ site, skip }] = actions;
    return faultLabel(
      effectOf(actions[0]) !== 'crash'
        ? describeWithoutCrash(actions[0], namesIn(actions, nameOf))
        : skip === 0
          ? msg('fault/failpoint-flag', '{machines} will lose power at {site}', {
              machines: namesIn(actions, nameOf),
              site,
            })
          : msg(
              'fault/failpoint-later-flag',
              '{machines} will lose power at {site} after passing it {skip} times',
              { machines: namesIn(actions, nameOf), site, skip },
            ),
      msg('fault/failpoint-short', 'failpoint {machines}', { machines: namesIn(actions, nameOf) }),
    );
  },
  shrink: (action) => [
    ...(action.skip === 0 ? [] : [{ ...action, skip: 0 }]),
    ...((action.times ?? 1) === 1 ? [] : [{ ...action, times: Math.ceil((action.times ?? 1) / 4) }]),
  ],
  line({ member, site, skip, mode, sleepNs, error, times }, literal) {
    const action =
      sleepNs === undefined ? ((error && 'error') ?? mode) : { sleepMs: sleepNs / nsPerMs, times };
    return `failpoint(${member}, ${literal(site)}, ${skip}${action === undefined ? '' : `, ${literal(action)}`})`;
  },
  parameters: { failpoint: ['member', 'site', 'skip', 'action'] },
  nemesisMethods: {
    failpoint(this: VerbHost, member: MachineRef, site: string, skip = 0, action?: FailpointAction): boolean {
      return this.inject({ kind: 'failpoint', member, site, skip, ...fieldsOf(action) });
    },
  },
});

function fieldsOf(action: FailpointAction | undefined): Omit<ArmedFailpoint, 'site' | 'skip'> {
  if (action === undefined) return {};
  if (typeof action === 'string') return action === 'error' ? { error: true } : { mode: action };
  const { sleepMs, times = 1 } = action;
  checkArguments('failpoint', { sleepMs }, { sleepMs: millisecondsBetween(0, sleepMsMax) });
  return { sleepNs: Math.max(1, Math.round(sleepMs * nsPerMs)), times };
}

function describeWithoutCrash(armed: ArmedFailpoint, machine: MessageField): StructuredMessage {
  const [{ site, skip, sleepNs }, times] = [armed, timesOf(armed)];
  const [first, last] = [skip + 1, skip + times];
  const when =
    times === 1
      ? msg('fault/failpoint-pass', 'on pass {first}', { first })
      : msg('fault/failpoint-passes', 'on passes {first} to {last}', { first, last });
  return sleepNs === undefined
    ? msg('fault/failpoint-error', 'make {machine} return an error at {site}, {when}', {
        machine,
        site,
        when,
      })
    : msg('fault/failpoint-sleep', 'make {machine} sleep for {time} at {site}, {when}', {
        machine,
        time: formatShortDuration(sleepNs),
        site,
        when,
      });
}

const disarm = etcdFault('disarm', { member: aMember })({
  does: "disarms a member's failpoints that have not fired",
  disturbs: 'member',
  whyNotDrawn: testsEtcdItself,
  ends: ['failpoint'],
  hasEffect: (world, action) => world.machine(action.member).failpoints.isArmed,
  apply: (world, action) => world.machine(action.member).failpoints.disarm(),
  describe: (action, nameOf) =>
    msg('fault/disarm', 'disarm the failpoints of {machine}', { machine: nameOf(action.member) }),
  flag: (actions, nameOf) =>
    faultLabel(
      msg('fault/disarm-flag', 'failpoints of {machines} are disarmed', {
        machines: namesIn(actions, nameOf),
      }),
      msg('fault/disarm-short', 'disarm {machines}', { machines: namesIn(actions, nameOf) }),
    ),
  repairs: () => true,
  line: (action) => `disarmFailpoints([${action.member}])`,
});

const requests: Readonly<Record<ClusterRequest, (name: string) => FaultLabel>> = {
  addMember: (name) =>
    faultLabel(
      msg('fault/add-member', 'add {name} as a member', { name }),
      msg('fault/add-member-short', 'add {name}', { name }),
    ),
  addLearner: (name) => faultLabel(msg('fault/add-learner', 'add {name} as a learner', { name })),
  removeMember: (name) => faultLabel(msg('fault/remove-member', 'remove {name}', { name })),
  promoteMember: (name) => faultLabel(msg('fault/promote-member', 'promote {name}', { name })),
  moveLeader: (name) =>
    faultLabel(
      msg('fault/move-leader', 'transfer leadership to {name}', { name }),
      msg('fault/move-leader-short', 'make {name} leader', { name }),
    ),
};

const needsEndpoints = 'A membership change needs new endpoints in your configuration.';

const admin = etcdFault('admin', {
  via: aMember,
  request: z.enum(Object.keys(requests) as ClusterRequest[]),
  member: aMember,
})({
  does: 'sends the member `via` a request to change the membership or transfer leadership',
  disturbs: 'nothing',
  kindLabel: msg('family/admin', "operator's request"),
  whyNotDrawn: {
    addMember: needsEndpoints,
    addLearner: needsEndpoints,
    promoteMember: needsEndpoints,
    removeMember: needsEndpoints,
  },
  whyImpossible: (world, { via }) => whyNotServing(world, via),
  apply: (world, action, cause) => world.changeCluster(action.via, action.request, action.member, cause),
  describe: (action, nameOf) =>
    msg('fault/admin', 'request to {via}: {request}', {
      via: nameOf(action.via),
      request: requests[action.request](nameOf(action.member)).long,
    }),
  flag: ([action], nameOf) => {
    const request = requests[action.request](nameOf(action.member)).short;
    return faultLabel(
      msg('fault/admin-flag', '{via} receives a request: {request}', { request, via: nameOf(action.via) }),
      request,
    );
  },
  line: (action, literal) => `sendAdmin(${literal(action.request)}, ${action.member}, ${action.via})`,
  draw: (_, { machine }) => ({ kind: 'admin', via: machine, request: 'moveLeader', member: machine }),
  menu(target) {
    const member = runningOf(target);
    if (member === 0) return [];
    return [
      [
        'lead',
        msg('fault/menu-lead', 'make it the leader'),
        { kind: 'admin', via: member, request: 'moveLeader', member },
      ],
    ];
  },
});

const describeTimeout = (machine: string): StructuredMessage =>
  msg('fault/election-timeout', 'force the election timeout of {machine}', { machine });

const electionTimeout = etcdFault('electionTimeout', { member: aMember })({
  does: "makes a member's election timer expire now, so that it campaigns. Members that hear from their leader ignore it",
  disturbs: 'cluster',
  kindLabel: msg('family/election-timeout', 'forced timeout'),
  whyNotDrawn: testsEtcdItself,
  whyImpossible: (world, { member }) =>
    world.hasElectionTimer(member)
      ? undefined
      : msg('fault/no-election-timer', 'only a running voter that is not the leader has an election timer'),
  apply: (world, { member }, cause) => world.timeOut(member, cause),
  describe: ({ member }, nameOf) => describeTimeout(nameOf(member)),
  flag: (actions, nameOf) =>
    faultLabel(
      describeTimeout(namesIn(actions, nameOf)),
      msg('fault/election-timeout-short', 'timeout {machines}', { machines: namesIn(actions, nameOf) }),
    ),
  menu(target) {
    const member = runningOf(target);
    if (member === 0) return [];
    return [
      [
        'time-out',
        msg('fault/menu-time-out', 'time out: start an election'),
        { kind: 'electionTimeout', member },
      ],
    ];
  },
});

const floodMax = 1000;

const flood = etcdFault('flood', { member: aMember, count: wholeNumber(1, floodMax) })({
  does: 'sends a member `count` no-op requests that go through the log. On an isolated leader, this creates a long unreplicated tail',
  // A flood reaches all members through the log.
  disturbs: 'cluster',
  kindLabel: msg('family/flood', 'burst of requests'),
  whyNotDrawn: testsEtcdItself,
  whyImpossible: (world, { member }) => whyNotServing(world, member),
  apply: (world, action, cause) => world.flood(action.member, action.count, cause),
  describe: (action, nameOf) =>
    msg('fault/flood', 'flood {machine} with {count} proposals', {
      machine: nameOf(action.member),
      count: action.count,
    }),
  flag: ([action], nameOf) =>
    faultLabel(
      msg('fault/flood', 'flood {machine} with {count} proposals', {
        machine: nameOf(action.member),
        count: action.count,
      }),
      msg('fault/flood-short', 'flood {machine}', { machine: nameOf(action.member) }),
    ),
  shrink: (action) => (action.count > 1 ? [{ ...action, count: Math.floor(action.count / 2) }] : []),
  line: ({ member, count }) => `flood(${member}, ${count})`,
  parameters: { flood: ['member', 'count'] },
  nemesisMethods: {
    flood(this: VerbHost, member: MachineRef, count: number): boolean {
      return this.inject({ kind: 'flood', member, count });
    },
  },
});

const bug = typeBy<string>(
  (value) => typeof value === 'string' && isBugId(value),
  'the id of an injected bug',
);

const presenceOf = (on: boolean): StructuredMessage =>
  on ? msg('fault/with-bug', 'with') : msg('fault/without-bug', 'without');

const switchBug = etcdFault('switchBug', { member: aMember, bug, on: z.boolean() })({
  does: 'enables or disables an injected bug in a member from its next start on, which models another version',
  disturbs: 'member',
  whyNotDrawn: testsEtcdItself,
  hasEffect: (world, action) => world.machine(action.member).hasBug(action.bug) !== action.on,
  apply: (world, action) => world.machine(action.member).switchBug(action.bug, action.on),
  describe: (action, nameOf) =>
    msg('fault/switch-bug', '{machine} runs {presence} the injected bug {bug} from its next start on', {
      machine: nameOf(action.member),
      presence: presenceOf(action.on),
      bug: action.bug,
    }),
  flag: ([action], nameOf) =>
    faultLabel(
      msg('fault/switch-bug-flag', '{machine} runs {presence} {bug} from its next start on', {
        machine: nameOf(action.member),
        presence: presenceOf(action.on),
        bug: action.bug,
      }),
      msg('fault/switch-bug-short', '{machine} {presence} {bug}', {
        machine: nameOf(action.member),
        presence: presenceOf(action.on),
        bug: action.bug,
      }),
    ),
});

/** The nemesis methods of the faults of members. */
export interface MemberFaultMethods {
  /**
   * Arms a failpoint, which fires when the member reaches `site`, after `skip` earlier passes (default 0).
   * `failpointSites` lists the sites. `action` defaults to `random`. Throws UsageError if this etcd lacks
   * the site or the action.
   */
  failpoint(member: MachineRef, site: string, skip?: number, action?: FailpointAction): boolean;
  /**
   * Sends the member `count` no-op requests, each of which adds an entry to the Raft log. Throws UsageError
   * if the member does not accept requests now.
   */
  flood(member: MachineRef, count: number): boolean;
}

export const memberFaults = [failpoint, disarm, admin, electionTimeout, flood, switchBug] as const;
