/** Faults of etcd's members: failpoints, administrative requests, mixed versions and the fault atlas. */
import * as z from 'zod';
import { isBugId } from '../../../../core/bugs.ts';
import { wholeNumber } from '../../../base/input.ts';
import { msg, type StructuredMessage } from '../../../base/message.ts';
import { flagOf, type FlagWords, namesIn, type VerbHost } from '../../../faults/fault.ts';
import { aMember, type MachineRef } from '../../../faults/fields.ts';
import { runningOf } from '../../../faults/process.ts';
import { type ClusterRequest, etcdFault } from './context.ts';

const failpoint = etcdFault('failpoint', { member: aMember, site: z.string(), skip: wholeNumber(0) })({
  does: 'the process ends, with power lost, at its next pass of a place but so many',
  permits: (world, action) => world.hasFailpoint(action.site),
  apply: (world, action) => world.machine(action.member).failpoints.arm(action.site, action.skip),
  describe: (action, nameOf) => {
    const { site, skip } = action;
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
    return flagOf(
      skip === 0
        ? msg('fault/failpoint-flag', 'power of {machines} fails at {site}', {
            machines: namesIn(actions, nameOf),
            site,
          })
        : msg(
            'fault/failpoint-later-flag',
            'power of {machines} fails at {site} after passing it {skip} times',
            { machines: namesIn(actions, nameOf), site, skip },
          ),
      msg('fault/failpoint-short', 'failpoint {machines}', { machines: namesIn(actions, nameOf) }),
    );
  },
  shrink: (action) => (action.skip === 0 ? [] : [{ ...action, skip: 0 }]),
  line: (action, literal) => `failpoint(${action.member}, ${literal(action.site)}, ${action.skip})`,
  verbs: {
    /** Lets the member end, with power lost, when it has passed this place `skip` times more (names: `failpointSites`). */
    failpoint(this: VerbHost, member: MachineRef, site: string, skip = 0): boolean {
      return this.inject({ kind: 'failpoint', member, site, skip });
    },
  },
});

const disarm = etcdFault('disarm', { member: aMember })({
  does: 'what is armed of a member and has not ended it does not any more',
  permits: (world, action) => world.machine(action.member).failpoints.isArmed,
  apply: (world, action) => world.machine(action.member).failpoints.disarm(),
  describe: (action, nameOf) =>
    msg('fault/disarm', 'let {machine} pass every failpoint again', { machine: nameOf(action.member) }),
  flag: (actions, nameOf) =>
    flagOf(
      msg('fault/disarm-flag', 'failpoints of {machines} are armed no more', {
        machines: namesIn(actions, nameOf),
      }),
      msg('fault/disarm-short', 'disarm {machines}', { machines: namesIn(actions, nameOf) }),
    ),
  repairs: () => true,
  line: (action) => `disarmFailpoints([${action.member}])`,
});

const requests: Readonly<Record<ClusterRequest, (name: string) => FlagWords>> = {
  addMember: (name) =>
    flagOf(
      msg('fault/add-member', 'add {name} as a member', { name }),
      msg('fault/add-member-short', 'add {name}', { name }),
    ),
  addLearner: (name) => flagOf(msg('fault/add-learner', 'add {name} as a learner', { name })),
  removeMember: (name) => flagOf(msg('fault/remove-member', 'remove {name}', { name })),
  promoteMember: (name) => flagOf(msg('fault/promote-member', 'promote {name}', { name })),
  moveLeader: (name) =>
    flagOf(
      msg('fault/move-leader', 'hand the lead to {name}', { name }),
      msg('fault/move-leader-short', 'make leader {name}', { name }),
    ),
};

const admin = etcdFault('admin', {
  via: aMember,
  request: z.enum(Object.keys(requests) as ClusterRequest[]),
  member: aMember,
})({
  does: 'a member is asked to change the cluster',
  permits: (world, action) => world.machine(action.via).serves,
  apply: (world, action, cause) => world.changeCluster(action.via, action.request, action.member, cause),
  describe: (action, nameOf) =>
    msg('fault/admin', 'ask {via} to {request}', {
      via: nameOf(action.via),
      request: requests[action.request](nameOf(action.member)).long,
    }),
  flag: ([action], nameOf) => {
    const request = requests[action.request](nameOf(action.member)).short;
    return flagOf(
      msg('fault/admin-flag', '{via} is asked to {request}', { request, via: nameOf(action.via) }),
      request,
    );
  },
  line: (action, literal) => `ask(${literal(action.request)}, ${action.member}, ${action.via})`,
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

const floodMax = 1000;

const flood = etcdFault('flood', { member: aMember, count: wholeNumber(1, floodMax) })({
  does: 'a member is asked so many things at once that go through the log and change nothing: a leader that is cut off gets a long tail that nobody else has',
  permits: (world, action) => world.machine(action.member).serves,
  apply: (world, action, cause) => world.flood(action.member, action.count, cause),
  describe: (action, nameOf) =>
    msg('fault/flood', 'flood {machine} with {count} proposals', {
      machine: nameOf(action.member),
      count: action.count,
    }),
  flag: ([action], nameOf) =>
    flagOf(
      msg('fault/flood', 'flood {machine} with {count} proposals', {
        machine: nameOf(action.member),
        count: action.count,
      }),
      msg('fault/flood-short', 'flood {machine}', { machine: nameOf(action.member) }),
    ),
  shrink: (action) => (action.count > 1 ? [{ ...action, count: Math.floor(action.count / 2) }] : []),
  line: ({ member, count }) => `flood(${member}, ${count})`,
  verbs: {
    /** The member is asked for so many entries that change nothing. False if it can't be asked now. */
    flood(this: VerbHost, member: MachineRef, count: number): boolean {
      return this.inject({ kind: 'flood', member, count });
    },
  },
});

const bug = z.custom<string>(
  (value) => typeof value === 'string' && isBugId(value),
  'the id of an injected bug',
);

const presenceOf = (on: boolean): StructuredMessage =>
  on ? msg('fault/with-bug', 'with') : msg('fault/without-bug', 'without');

const switchBug = etcdFault('switchBug', { member: aMember, bug, on: z.boolean() })({
  does: "from its next start on a member's program has a planted bug, or has it no more: another version",
  permits: (world, action) => world.machine(action.member).hasBug(action.bug) !== action.on,
  apply: (world, action) => world.machine(action.member).switchBug(action.bug, action.on),
  describe: (action, nameOf) =>
    msg('fault/switch-bug', '{machine} runs {presence} the planted bug {bug} from its next start on', {
      machine: nameOf(action.member),
      presence: presenceOf(action.on),
      bug: action.bug,
    }),
  flag: ([action], nameOf) =>
    flagOf(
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

const atlas = etcdFault('atlas', { mode: z.enum(['recoverable', 'unrestricted']) })({
  does: '`recoverable` (as every run begins) or `unrestricted`: which disk faults are let through from now on',
  apply: (world, action) => world.setAtlas(action.mode),
  describe: ({ mode }) =>
    mode === 'unrestricted'
      ? msg('fault/unrestricted', 'let any disk fault through from now on')
      : msg('fault/recoverable', 'let only disk faults through that can be recovered from'),
  flag: ([{ mode }]) =>
    mode === 'unrestricted'
      ? flagOf(
          msg('fault/unrestricted-flag', 'any disk fault from now on'),
          msg('fault/unrestricted-short', 'unrestricted'),
        )
      : flagOf(
          msg('fault/recoverable-flag', 'only disk faults to recover from'),
          msg('fault/recoverable-short', 'recoverable'),
        ),
  line: (action) => (action.mode === 'unrestricted' ? 'unrestricted()' : null),
  verbs: {
    /** From now on any disk fault goes, also beyond what can be recovered from; safety is judged as far as Raft still promises it. */
    unrestricted(this: VerbHost): void {
      this.inject({ kind: 'atlas', mode: 'unrestricted' });
    },
  },
});

export const memberFaults = [atlas, failpoint, disarm, admin, flood, switchBug] as const;
