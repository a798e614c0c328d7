/**
 * Explains violations of etcd's own properties with the trace events behind them. It recognizes these
 * patterns:
 *
 *     lost write      a member acknowledges an entry, crashes and restarts without it
 *     stale read      a member responds while it lags, because of a partition or a newer leader
 *     early commit    an entry is committed before it is durable on a quorum
 *     missing entry   a member that lacks a committed entry is elected
 *     two leaders     the votes and elections of a term that has two leaders
 *     wrong watch     a watch misses or misreports a change, for example after it resumes
 *     no leader       the last leader is gone and no candidate wins
 *     lease handover  a new leader takes over the tracking of lease expiry
 *     bad recovery    a member misbehaves after a crash, a disk fault or a snapshot
 *
 * Faults and client operations are left out, because sim/explain adds those for every service.
 */
import { messageTypeNames } from '../../../../core/raft/message_names.ts';
import { type MessageField, msg, type StructuredMessage } from '../../../base/message.ts';
import type { ServiceStep } from '../../../run/scenario/service.ts';
import type { World } from '../../../run/world/world.ts';
import { argument, Kind, type KindName, roleNames } from '../../../trace/kinds.ts';
import { eventsOfKind, type Trace } from '../../../trace/trace.ts';
import type { Violation } from '../../../trace/violation.ts';

/** The most members to list for one pattern. */
const listedMax = 3;
const leaderRole = roleNames.indexOf('leader');
const appendResponse = messageTypeNames.indexOf('MsgAppResp');
const [sendType, sendIndex, sendReject] = ['type', 'index', 'reject'].map((name) =>
  argument('send', name),
) as [number, number, number];

/** Returns the steps behind a violation, or null if the violated property is not one of etcd's. */
export function explainViolation(
  world: World,
  members: readonly number[],
  hasOwnClients: boolean,
  violation: Violation,
): ServiceStep[] | null {
  const { id } = violation;
  const isOwn =
    /^(?:etcd|raft|storage|lease|watch|auth)\//.test(id) ||
    (hasOwnClients && !/^(?:process|scenario|always|eventually)\//.test(id));
  if (!isOwn) return null;
  const events = new MemberEvents(world, members, violation);
  const patterns = [
    () => [...lostWrite(events), ...leaseHandover(events), ...staleRead(events)],
    ...[earlyCommit, missingEntry, twoLeaders, wrongWatch, leaderless, badRecovery].map(
      (each) => () => each(events),
    ),
  ];
  const steps = patterns.reduce(
    (found: ServiceStep[], pattern) => (found.length > 0 ? found : pattern()),
    [],
  );
  return steps.filter(({ event }, at) => steps.findIndex((each) => each.event === event) === at);
}

/** Queries on the trace, up to a violation. */
class MemberEvents {
  readonly trace: Trace;
  readonly members: readonly number[];
  readonly violation: Violation;
  /** The last event that belongs to the violation. */
  readonly last: number;
  /** The `invoke` events of the violation's operations, and the `return` of the first one or -1. */
  readonly invokes: readonly number[];
  readonly returned: number;
  private readonly world: World;
  private readonly byKind = new Map<KindName, number[]>();

  constructor(world: World, members: readonly number[], violation: Violation) {
    const { trace } = world;
    this.world = world;
    this.trace = trace;
    this.members = members;
    this.violation = violation;
    const ofOperation = (kind: KindName, id: number | undefined): number =>
      this.all(kind).find((event) => trace.arg(event, 0) === id) ?? -1;
    this.invokes = violation.operations.map((id) => ofOperation('invoke', id)).filter((event) => event >= 0);
    this.returned = ofOperation('return', violation.operations[0]);
    const reached = trace.timesNs.subarray(0, trace.length).findLastIndex((atNs) => atNs <= violation.atNs);
    this.last = Math.max(reached, this.returned);
  }

  all(kind: KindName): number[] {
    if (!this.byKind.has(kind)) this.byKind.set(kind, eventsOfKind(this.trace, kind));
    return this.byKind.get(kind) as number[];
  }

  /** The last event of a kind on a lane, up to `upTo`, or -1. */
  lastOn(kind: KindName, lane: number, upTo = this.last): number {
    return this.all(kind).findLast((event) => event <= upTo && this.laneOf(event) === lane) ?? -1;
  }

  /** An argument of that event, or 0 without one. */
  valueOn(kind: KindName, lane: number, upTo: number, position: number): number {
    const event = this.lastOn(kind, lane, upTo);
    return event < 0 ? 0 : this.trace.arg(event, position);
  }

  get elections(): number[] {
    return this.all('role').filter((event) => event <= this.last && this.trace.arg(event, 0) === leaderRole);
  }

  laneOf(event: number): number {
    return this.trace.lanes[event] as number;
  }

  nameOf(lane: number): string {
    return this.world.nameOf(lane);
  }

  /** The member that the violation's fields name, or -1. */
  get blamed(): number {
    const { member, leader, first } = this.violation.fields;
    return this.members.find((lane) => this.nameOf(lane) === (member ?? leader ?? first)) ?? -1;
  }

  /** The last time up to `upTo` that a member appended the entry at `index`, or -1. */
  appendOf(lane: number, index: number, upTo: number): number {
    const { trace } = this;
    const covers = (event: number): boolean =>
      trace.arg(event, 0) <= index && index < trace.arg(event, 0) + trace.arg(event, 1);
    return (
      this.all('append').findLast((event) => event <= upTo && this.laneOf(event) === lane && covers(event)) ??
      -1
    );
  }

  /** Whether the member completed a WAL sync before `end` that it started no earlier than the append. */
  isSynced(append: number, end: number): boolean {
    const { trace } = this;
    return this.all('syncDone').some(
      (done) =>
        done > append &&
        done < end &&
        this.laneOf(done) === this.laneOf(append) &&
        trace.text(done, 0).includes('wal') &&
        // The events of one input are not recorded in causal order, so compare times.
        (trace.timesNs[trace.causes[done] as number] as number) >= (trace.timesNs[append] as number),
    );
  }

  /** The first event in [append, end) with which that member acknowledged the log up to `index`, or -1. */
  acknowledgement(append: number, end: number, index: number): number {
    const { trace } = this;
    for (let event = append; event < end; event++) {
      if (trace.kinds[event] !== Kind.send || this.laneOf(event) !== this.laneOf(append)) continue;
      const isYes = trace.arg(event, sendType) === appendResponse && trace.arg(event, sendReject) === 0;
      if (isYes && trace.arg(event, sendIndex) >= index) return event;
    }
    return -1;
  }

  /** The first event at which any member committed the index that the violation names, or -1. */
  get commit(): number {
    return this.all('commit').find((event) => this.trace.arg(event, 0) >= this.index) ?? -1;
  }

  get index(): number {
    return Number(this.violation.fields['index']);
  }

  elected(event: number): ServiceStep[] {
    return step(event, () =>
      msg('etcd-step/elected', 'is elected leader of term {term}', { term: this.trace.arg(event, 1) }),
    );
  }
}

/** Returns a list of one step, or an empty list if `event` is -1. */
function step(event: number, label: () => StructuredMessage): ServiceStep[] {
  return event < 0 ? [] : [{ event, label: label() }];
}

/** A message and all messages nested in its fields. */
function partsOf(field: MessageField): StructuredMessage[] {
  if (typeof field !== 'object' || field === null) return [];
  if ('messageId' in field) return [field, ...Object.values(field.fields).flatMap(partsOf)];
  return Object.values(field).flatMap(partsOf);
}

const acknowledgesEarly = (index: number) =>
  msg('etcd-step/acknowledges-early', 'acknowledges entry {index} before its disk has it', { index });
const commits = (index: number) => msg('etcd-step/commits', 'counts entry {index} as committed', { index });

/** Finds the latest restarts after which a member lacked an entry that it had acknowledged. */
function lostWrite(events: MemberEvents): ServiceStep[] {
  const { trace, last, invokes } = events;
  const first =
    invokes.length > 0 ? Math.min(...invokes) : (events.all('crash').findLast((event) => event <= last) ?? 0);
  const restarts = events.all('recovered').flatMap((start) => {
    const lane = events.laneOf(start);
    const crash = events.lastOn('crash', lane, start);
    if (start < first || start > last || crash < 0) return [];
    const index =
      trace.arg(start, argument('recovered', 'entries')) +
      trace.arg(start, argument('recovered', 'snapshot')) +
      1;
    const append = events.appendOf(lane, index, crash);
    const ack = append < 0 ? -1 : events.acknowledgement(append, crash, index);
    if (ack < 0) return [];
    const label = events.isSynced(append, ack)
      ? msg('etcd-step/acknowledges', 'acknowledges entry {index}', { index })
      : acknowledgesEarly(index);
    return [
      [
        { event: ack, label },
        {
          event: start,
          label: msg('etcd-step/starts-without', 'starts again, without entry {index}', { index }),
        },
      ],
    ];
  });
  const steps = restarts.slice(-listedMax).flat();
  const restarted = steps.at(-1)?.event ?? Infinity;
  return [...steps, ...events.elected(events.elections.find((event) => event > restarted) ?? -1)];
}

/** Explains why the member that responded to the violation's first operation was lagging, if it was. */
function staleRead(events: MemberEvents): ServiceStep[] {
  const { trace, members, returned, violation } = events;
  const [invoke = -1] = events.invokes;
  const response = events
    .all('responseSend')
    .findLast((event) => event < returned && trace.arg(event, 1) === violation.operations[0]);
  if (response === undefined) return [];
  const lane = events.laneOf(response);
  const applied = Math.max(
    ...(['apply', 'snapshotInstalled'] as const).map((kind) => events.valueOn(kind, lane, response, 0)),
  );
  // The response need not reflect entries that were committed after the operation began.
  const commit = Math.max(...members.map((member) => events.valueOn('commit', member, invoke, 0)));
  const isSinceBoot = events.lastOn('apply', lane, response) > events.lastOn('boot', lane, response);
  if (applied >= commit || !isSinceBoot) return [];
  const term = events.valueOn('role', lane, response, 1);
  const label =
    events.valueOn('role', lane, response, 0) === leaderRole
      ? msg(
          'etcd-step/stale-leader',
          'still leads term {term}, and responds from entry {applied} while {commit} is committed',
          { term, applied, commit },
        )
      : msg('etcd-step/stale-member', 'responds from entry {applied} while {commit} is committed', {
          applied,
          commit,
        });
  const newer = events.elections.findLast((event) => event < invoke && trace.arg(event, 1) > term);
  return [...events.elected(newer ?? -1), { event: response, label }];
}

function earlyCommit(events: MemberEvents): ServiceStep[] {
  const { trace, index, commit } = events;
  if (commit < 0 || events.violation.messageId !== 'raft/commit-without-quorum') return [];
  // A leader's append may be recorded after its commit of the same instant.
  let end = commit;
  while (end + 1 < trace.length && trace.timesNs[end + 1] === trace.timesNs[commit]) end++;
  const early = events.members.flatMap((lane) => {
    const append = events.appendOf(lane, index, end);
    if (append < 0 || events.isSynced(append, commit)) return [];
    const ack = events.acknowledgement(append, commit, index);
    return ack < 0
      ? step(append, () =>
          msg('etcd-step/unsynced', 'appends entry {index}, which is not yet on its disk', { index }),
        )
      : step(ack, () => acknowledgesEarly(index));
  });
  return [...early.slice(0, listedMax), ...step(commit, () => commits(index))];
}

function votesFor(events: MemberEvents, elected: number): ServiceStep[] {
  const { trace } = events;
  const [lane, term] = [events.laneOf(elected), trace.arg(elected, 1)];
  return events
    .all('vote')
    .filter(
      (event) =>
        event < elected &&
        events.laneOf(event) !== lane &&
        trace.arg(event, 0) === term &&
        trace.arg(event, 1) === lane,
    )
    .slice(0, listedMax)
    .map((event) => ({
      event,
      label: msg('etcd-step/votes', 'votes for {candidate} in term {term}', {
        candidate: events.nameOf(lane),
        term,
      }),
    }));
}

function missingEntry(events: MemberEvents): ServiceStep[] {
  const { index, commit, blamed } = events;
  const elected = events.elections.findLast((event) => events.laneOf(event) === blamed);
  if (commit < 0 || elected === undefined || events.violation.messageId !== 'raft/leader-lacks-entry')
    return [];
  const term = events.trace.arg(elected, 1);
  const appended = events.appendOf(events.laneOf(commit), index, commit);
  const [entryTerm, commitTerm] = [
    events.trace.arg(appended, 2),
    events.valueOn('role', events.laneOf(commit), commit, 1),
  ];
  const isEarlier = appended >= 0 && entryTerm < commitTerm;
  return [
    ...step(commit, () =>
      isEarlier
        ? msg(
            'etcd-step/commits-earlier',
            'in term {commitTerm}, counts entry {index} of an earlier term as committed',
            { commitTerm, index },
          )
        : commits(index),
    ),
    ...votesFor(events, elected),
    {
      event: elected,
      label: msg('etcd-step/elected-without', 'is elected leader of term {term}, without entry {index}', {
        term,
        index,
      }),
    },
  ];
}

function twoLeaders(events: MemberEvents): ServiceStep[] {
  const { messageId, fields } = events.violation;
  if (messageId !== 'raft/two-leaders') return [];
  return events.elections
    .filter((event) => events.trace.arg(event, 1) === fields['term'])
    .flatMap((event) => [...votesFor(events, event), ...events.elected(event)]);
}

function installs({ trace }: MemberEvents, event: number): ServiceStep[] {
  return step(event, () =>
    msg('etcd-step/installs', "replaces its state with the leader's snapshot at entry {index}", {
      index: trace.arg(event, 0),
    }),
  );
}

/** Shows where the state of the blamed member last came from: its disk after a restart, or a snapshot. */
function badRecovery(events: MemberEvents): ServiceStep[] {
  const { trace, blamed: lane } = events;
  const end = Math.max(events.lastOn('crash', lane), events.lastOn('stopped', lane));
  const lifeBefore = events.lastOn('boot', lane, end);
  const since = (kind: KindName, after = lifeBefore): number =>
    events.lastOn(kind, lane) > after ? events.lastOn(kind, lane) : -1;
  const [fault, start, failed] = [since('diskFault'), end < 0 ? -1 : since('boot', end), since('failed')];
  const vote = end < 0 ? -1 : events.lastOn('vote', lane, end);
  const sectors = trace.kinds[end] === Kind.crash ? trace.arg(end, argument('crash', 'droppedSectors')) : 0;
  const steps = [
    ...step(fault, () =>
      msg('explain/disk-fault', '{fault} in {file}', {
        fault: trace.text(fault, 0),
        file: `/${trace.text(fault, 1)}`,
      }),
    ),
    ...installs(events, since('snapshotInstalled')),
    ...step(/vote|term/.test(events.violation.messageId) ? vote : -1, () =>
      msg('etcd-step/votes', 'votes for {candidate} in term {term}', {
        candidate: events.nameOf(trace.arg(vote, 1)),
        term: trace.arg(vote, 0),
      }),
    ),
    ...step(sectors > 0 ? end : -1, () =>
      msg('etcd-step/loses-sectors', 'loses {sectors} unsynced sectors', { sectors }),
    ),
    ...step(start, () => msg('etcd-step/starts', 'starts again, from what its disk has')),
  ];
  return steps.length === 0
    ? []
    : [
        ...steps,
        ...step(failed, () => msg('explain/fails', 'ends: {reason}', { reason: trace.text(failed, 0) })),
      ];
}

function wrongWatch(events: MemberEvents): ServiceStep[] {
  const { trace, violation, last } = events;
  const parts = partsOf(violation);
  const {
    id,
    watch = id,
    client,
  } = parts.find(({ messageId }) => messageId === 'watch/id-and-client')?.fields ?? violation.fields;
  if (typeof watch !== 'number') return [];
  const news = events
    .all('watched')
    .filter(
      (event) =>
        event <= last && trace.arg(event, 0) === watch && events.nameOf(events.laneOf(event)) === client,
    );
  if (news.length === 0) return [];
  // The last change that the violation mentions is the one that the watch missed or misreported.
  const revision = Number(
    parts.findLast(({ messageId }) => messageId === 'watch/change')?.fields['revision'],
  );
  const made = events.all('apply').find((event) => trace.arg(event, 1) >= revision) ?? -1;
  const kindOf = (event: number): unknown =>
    (JSON.parse(trace.text(event, argument('watched', 'text'))) as { kind?: string }).kind;
  const lastSince = (kind: KindName, where: (event: number) => boolean): number =>
    events.all(kind).findLast((event) => made >= 0 && event > made && event <= last && where(event)) ?? -1;
  const compaction = lastSince('invoke', (event) => trace.text(event, 3).includes('"compact"'));
  const received = news.findLast((event) => trace.arg(event, 2) > 0) ?? -1;
  return [
    ...step(made, () => msg('etcd-step/applies', 'is the first to apply revision {revision}', { revision })),
    ...step(news[0] ?? -1, () => msg('etcd-step/watch-opens', 'opens watch {watch}', { watch })),
    ...step(compaction, () => msg('etcd-step/compacts', 'requests a compaction')),
    ...installs(
      events,
      lastSince('snapshotInstalled', () => true),
    ),
    ...step(news.findLast((event) => kindOf(event) === 'resumed') ?? -1, () =>
      msg('etcd-step/watch-resumes', 'resumes watch {watch} on a new connection', { watch }),
    ),
    ...step(received, () =>
      msg('etcd-step/watch-receives', 'watch {watch} receives {count} events, at revision {revision}', {
        watch,
        count: trace.arg(received, 2),
        revision: trace.arg(received, 1),
      }),
    ),
  ];
}

function leaderless(events: MemberEvents): ServiceStep[] {
  const { trace, last } = events;
  const elected = events.elections.at(-1);
  const hasNoLeader = partsOf(events.violation).some(({ messageId }) => messageId.endsWith('/no-leader'));
  if (!hasNoLeader || elected === undefined) return [];
  const later = (kind: KindName): number[] =>
    events.all(kind).filter((event) => event > elected && event <= last);
  const ends = (['role', 'crash', 'stopped', 'failed'] as const)
    .flatMap(later)
    .filter((event) => events.laneOf(event) === events.laneOf(elected));
  const campaign = later('role').find((event) => /candidate/i.test(roleNames[trace.arg(event, 0)] ?? ''));
  return [
    ...step(ends.length === 0 ? -1 : Math.min(...ends), () =>
      msg('etcd-step/stops-leading', 'stops leading, and is the last leader'),
    ),
    ...step(campaign ?? -1, () =>
      msg('etcd-step/campaigns', 'campaigns. From here on no candidate wins an election'),
    ),
  ];
}

function leaseHandover(events: MemberEvents): ServiceStep[] {
  const [before, elected] = events.elections.slice(-2);
  if (!/\blease\b/.test(events.violation.id) || before === undefined || elected === undefined) return [];
  const label = msg(
    'etcd-step/takes-leases',
    'leads after {previous}. From now on its clock measures the leases',
    {
      previous: events.nameOf(events.laneOf(before)),
    },
  );
  return [{ event: elected, label }];
}
