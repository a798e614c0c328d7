/**
 * Every statement of every lesson, by step and then the closing summary. Each maps to a check against the
 * run, or to `general` if it is a definition or holds for any run. A statement that is missing here fails its
 * lesson's test. Questions need no entry.
 *
 * `{}` stands for a name or number taken from the run, which the check receives as printed. A check returns
 * conditions, each of which must be true or a positive count. run_query.ts describes the event queries.
 */
import { findScenario } from '../../../scenarios/catalogue.ts';
import type { RunQuery } from './run_query.ts';
import { mvcc, wal } from './storage_checks.ts';
import { isEtcdService } from '../../../sim/services/etcd/service.ts';

type Condition = boolean | number;
type Check = (w: RunQuery, ...values: string[]) => Condition | readonly Condition[];
export const general = 'general';
export type StatementChecks = Readonly<Record<string, Check | typeof general>>;

const [partition, heal, put, get] = [/"partition"/, /"heal"/, /^put /, /^get /];
const number = (printed: string): number => Number(printed.replaceAll(',', ''));
const within = (value: number, low: number, high: number): boolean => low <= value && value <= high;
const kinds = (all: readonly unknown[]): number => new Set(all).size;
const passed = (w: RunQuery): boolean => w.run.info.verdict.passed;
const settings = (w: RunQuery): Readonly<Record<string, unknown>> => {
  const services = Object.values(findScenario(w.run.info.scenario)?.machines ?? {});
  return { ...services.find(isEtcdService)?.options };
};
const hasBug = (w: RunQuery, bug: string): boolean => JSON.stringify(w.run.info.options).includes(`"${bug}"`);
const isEtcd = (w: RunQuery): boolean =>
  w.run.info.messageTypes === undefined && w.all('send MsgApp').length > 0;
const isSameScenario = (w: RunQuery, bug: string): Condition[] => {
  const first = w.other(0, 'boot');
  const [one, two] = [first.run.info, w.run.info];
  return [one.scenario === two.scenario, one.seed === two.seed, hasBug(first, bug), !hasBug(w, bug)];
};

// --- from zero

const agree: StatementChecks[] = [
  {
    'The circles n1, n2 and n3 are computers, or *machines*.': (w) =>
      w.run.machines.map(({ name }) => name).join() === 'n1,n2,n3',
    'They keep one number, x.': (w) => w.during('invoke') === 0 && w.before('invoke', / x /) === 1,
    'The box c1 is a *client*: it uses them.': (w) => w.run.clients[0]?.name === 'c1',
    'It asks one machine to store, or *put*, x = 1.': (w) => [
      w.is(w.at, 'c1 invoke', /^put x = 1 /),
      w.during('requestSend') === 1,
    ],
    'The arrows are *messages*: they carry x to all three.': (w) =>
      w.inRole('follower').map((name) => w.during(`${name} deliver MsgApp`)),
    'Each now has its own *copy*.': (w) => w.holding(1, w.shown).length === 3,
  },
  {
    'The *network* (the lines) breaks: {} is cut off from the others.': (w, away) => [
      w.cutOff() === away,
      !w.during(`${away} deliver`),
    ],
    'Now c1 puts x = 2.': (w) => w.is(w.at, 'c1 invoke', /^put x = 2 /),
    'Two copies are now 2, and c1 receives the reply “done”.': (w) => [
      w.holding(2, w.shown).length === 2,
      w.during('c1 return ok'),
    ],
    'But {} still has 1.': (w, away) => w.holding(1, w.shown).join() === away,
  },
  {
    'c2 asks {}: *get* x, quickly.': (w, away) => [
      w.cutOff() === away,
      w.is(w.at, 'c2 invoke', /^range x/),
      w.during(`${away} requestDeliver from=c2`),
    ],
    'That means: “return your copy of x, without checking with the others”.': (w) => [
      w.is(w.at, 'invoke', /serializable/),
      !w.during('send MsgReadIndex'),
    ],
    'c1 has stored 2, but c2 receives 1.': (w) => [
      w.before('c1 return ok', /^put x = 2 /),
      w.is(w.shown, 'c2 return ok', /-> x = 1$/),
    ],
    'If x counts free seats on a plane, that is a problem.': general,
  },
  {
    'c2 asks again, but not quickly.': (w) => w.is(w.at, 'c2 invoke', /^get x /),
    'This time {} must check with the others first.': (w, away) => [
      w.via(w.at) === away,
      w.during(`${away} send MsgReadIndex`),
    ],
    'The check cannot cross the wall, so c2 receives no number.': (w) => [
      w.during('drop MsgReadIndex'),
      !w.is(w.shown, 'return ok'),
    ],
    'That is better than a wrong one.': general,
  },
  {
    'Copies can differ.': general,
    'So machines must *agree*: a client receives the newest number, or nothing.': general,
  },
];

const oneDies: StatementChecks[] = [
  {
    '{} *dies*: it stops, as when the power fails.': (w, dead) => w.inRole('down').join() === dead,
    'c1 puts x = 2.': (w) => w.is(w.at, 'c1 invoke', /^put x = 2 /),
    'Two of three are enough: c1 receives “done”.': (w) => [
      w.members.length === 3,
      w.holding(2, w.shown).length === 2,
      w.inRole('down', w.shown).length === 1,
      w.during('c1 return ok'),
    ],
  },
  {
    '{} starts again with its old copy, x = 1.': (w, back) => [
      w.last(`${back} boot`) > w.last(`${back} crash`),
      w.before(`${back} crash`),
      w.holding(1).join() === back,
    ],
    '{} receives the change that it missed.': (w, back) => [
      w.during(`${back} deliver MsgApp`),
      w.holding(2, w.shown).includes(back),
    ],
  },
  { 'With three machines, one may die.': general },
];

const leader: StatementChecks[] = [
  {
    'One machine decides the order of changes: the *leader*.': general,
    'The others are *followers*.': general,
    'To find a leader, each starts a *timer* of random length (the arc).': (w) => !w.before('role leader'),
    'The timer of {} ends first: it becomes a *candidate*, with its own *vote*.': (w, first) => [
      w.is(w.at, `${first} role candidate`),
      w.view(first).votes?.granted === 1,
      w.before('role candidate') === 1,
    ],
    'It asks for more votes: this is an *election*.': (w) =>
      w.during(`${w.laneName(w.at)} send MsgVote`) === 2,
    'With two of three, including its own, {} becomes the leader.': (w, first) => [
      w.during('deliver MsgVoteResp') === 1,
      w.leader(w.shown) === first,
    ],
  },
  {
    'The leader keeps sending “I am here”.': (w) => w.before(`${w.laneName(w.at)} send MsgHeartbeat`) > 20,
    'Each such *heartbeat* (small and grey) restarts the timers.': general,
    'Now {}, the leader, dies.': (w, dead) => [w.is(w.at, `${dead} crash`), w.leader(w.at - 2) === dead],
    'No heartbeat arrives, so a timer ends.': (w) => [
      !w.during('send MsgHeartbeat'),
      w.during('role candidate'),
    ],
    '{} wins a new election.': (w, next) => [
      w.during(`${next} send MsgVote`),
      w.is(w.shown, `${next} role leader`),
    ],
  },
  { 'When a leader is silent, the others choose a new one.': general },
];

const term: StatementChecks[] = [
  {
    'Each election has a number: its *term*.': general,
    '{} leads in term 2.': (w, old) => [w.leader() === old, w.term(old) === 2],
    'Now it is cut off and *paused*, like a closed laptop.': (w) => [
      w.cutOff() === w.leader(),
      w.role(w.leader()) === 'paused',
    ],
    'A candidate adds one to the term: {} leads in term 3.': (w, next) => [
      w.term(next) === 2,
      w.is(w.shown, `${next} role leader term=3`),
    ],
    '{} does not know this.': (w, old) => [!w.during(`${old} deliver`), w.term(old, w.shown) === 2],
  },
  {
    '{} is back, and believes that it still leads.': (w, old) => [
      w.before(`${old} resume`),
      w.is(w.at, 'fault', heal),
      w.role(old) === 'leader',
    ],
    'But {} leads, too.': (w, next) => [w.leader() === next, w.inRole('leader').length === 2],
    '{} sees term 3 in a message, and becomes a follower.': (w, old) => [
      w.during(`send to=${old} term=3`),
      w.is(w.shown, `${old} role follower term=3`),
    ],
  },
  { 'A leader that sees a higher term becomes a follower.': general },
];

const majority: StatementChecks[] = [
  {
    'Now there are five machines, and two die.': (w) => [
      w.members.length === 5,
      w.inRole('down').length === 2,
    ],
    'c1 puts x = 1.': (w) => w.is(w.at, 'c1 invoke', /^put x = 1 /),
    'A change counts when more than half of all machines have it.': general,
    'That is a *majority*: two of three, or three of five.': general,
  },
  {
    'All five are back.': (w) => w.holding(1).length === 5 && w.inRole('down').length === 0,
    'Then the network breaks: {} and {} are on one side, three machines on the other.': (w, one, two) =>
      w.cutOff() === `${one} ${two}`,
    'c1 asks {}, the leader: put x = 2.': (w, requested) => [
      w.is(w.at, `c1 invoke via=${requested}`, /^put x = 2 /),
      w.leader() === requested,
      w.cutOff().includes(requested),
    ],
    'Two of five are not a majority, so x = 2 stays dashed: it does not count, and c1 gives up.': (w) => [
      w.having(w.top(w.leader(), w.shown), w.shown).length === 2,
      !w.during(`${w.leader()} commit`),
      w.during('c1 return unknown'),
    ],
    'An election needs a majority, too.': general,
    'The other three are a majority: they have chosen {} as their leader.': (w, next) => [
      w.leader(w.shown) === next,
      !w.cutOff().includes(next),
    ],
  },
  {
    'c2 has sent put x = 3 to the new leader, and has received “done”.': (w) =>
      w.before(`c2 return ok via=${w.leader()}`, /^put x = 3 /),
    'Now the network is repaired.': (w) => w.is(w.at, 'fault', heal),
    'Once a client has received “done”, its change is never lost.': (w) => [
      w.holding(3).length === 3,
      w.holding(3, w.shown).length === 5,
    ],
    'Five machines cannot form two groups of three, so only one side can accept changes.': general,
    'That prevents a *split brain*, in which two sides accept conflicting changes.': general,
  },
  {
    'A leader, a term and a majority: these three ideas are the heart of *Raft*, the set of rules that these machines follow.':
      general,
    'The next lessons go into more detail.': general,
  },
];

const log: StatementChecks[] = [
  {
    'Each machine keeps a list of changes: its *log* (the rows).': general,
    'Each change is an *entry*.': general,
    'Now c1 puts x = 1, while c2 asks another machine to put x = 2.': (w) => {
      const first = w.last('c1 invoke', /^put x = 1 /);
      return [w.is(w.at, 'c2 invoke', /^put x = 2 /), w.ms(first, w.at) < 1, w.via(first) !== w.via(w.at)];
    },
    'Every change goes to the leader, which adds it to its log.': (w) => [
      w.during(`${w.via(w.at)} send MsgProp to=${w.leader()}`),
      w.during(`${w.leader()} append`) === 2,
    ],
    'The followers copy that log.': (w) => w.having(w.top(w.leader(), w.shown), w.shown).length === 3,
  },
  {
    'Both followers die.': (w) => [w.inRole('down').length === 2, w.inRole('leader').length === 1],
    'c1 puts x = 3, and the leader adds an entry to its log.': (w) => [
      w.before('c1 invoke', /^put x = 3 /),
      w.is(w.at, `${w.leader()} append`),
    ],
    'An entry counts only once a majority has it: then it is *committed*.': general,
    'This one stays dashed, x stays 2, and c1 waits.': (w) => [
      !w.during('commit'),
      w.holding(2, w.shown).length === 3,
      !w.during('c1 return'),
    ],
  },
  {
    '{} starts again.': (w, back) => w.last(`${back} boot`) > w.last(`${back} crash`),
    'The other follower is still dead.': (w) => w.inRole('down', w.shown).length === 1,
    'Two of three logs now have it, so it is committed.': (w) => [
      w.having(w.top(w.leader()), w.shown).length === 2,
      w.during(`${w.leader()} commit index=${w.top(w.leader()).index}`),
    ],
    'Both machines *apply* it: they change x to 3, and c1 receives “done”.': (w) => [
      w.holding(3, w.shown).length === 2,
      w.during('c1 return ok', /^put x = 3 /),
    ],
  },
  {
    'The same entries in the same order give the same copies.': general,
    'Agreeing on one log, even when machines fail, is called *consensus*.': general,
    'That is what Raft is for.': general,
  },
];

// --- elections

const election: StatementChecks[] = [
  {
    'Three members have started.': (w) => w.before('boot') === 3,
    'Each waits for a message from a leader, with a random timeout of 1 to 2 seconds.': general,
    'No message arrives.': (w) => !w.before('deliver'),
    'The first member to time out is {}.': (w, first) => [
      w.laneName(w.at) === first,
      w.before('role candidate') === 1,
    ],
    '{} increments its term to {} and votes for itself.': (w, it, raised) =>
      w.all(`${it} vote term=${raised} votedFor=${it}`, undefined, -1, w.shown).length,
    'It saves both on its disk, and only then requests votes.': (w) =>
      w.next(`${w.laneName(w.at)} syncDone`, /wal/) < w.next('send MsgVote', undefined, -1),
    'The first election is for term 2, because a new cluster starts in term 1, without a leader.': (w) => [
      w.arg(w.at, 'term') === 2,
      ...w.members.map((name) => w.before(`${name} role follower term=1`)),
      w.all('role leader term=1').length === 0,
    ],
  },
  {
    'The request reaches {}, which has not voted in this term.': (w, it) => [
      w.is(w.at, `${it} deliver MsgVote`),
      !w.before(`${it} vote term=2`),
    ],
    'The dots above the candidate count its votes.': (w) =>
      [w.at, w.shown].map((each, more) => w.view(w.leader(w.shown), each).votes?.granted === 1 + more),
    'There are three members.': (w) => w.members.length === 3,
    'One more vote makes two of three, so {} becomes leader without waiting for the third.': (w, it) => [
      w.leader(w.shown) === it,
      w.during(`${it} deliver MsgVoteResp`) === 1,
    ],
    'Any two majorities share a member, and each member votes once per term, so a term has at most one leader.':
      general,
    'A new leader first sends an empty entry, a *no-op*, which commits all earlier entries with it.': (w) => {
      const { entries = [] } = w.view(w.leader(w.shown), w.shown).log ?? {};
      return entries.find((entry) => entry.term === 2)?.command === 'no-op';
    },
  },
  {
    '{} has crashed.': (w, old) => [w.is(w.at, `${old} crash`), w.leader(w.at - 2) === old],
    'Its heartbeats (small and grey) stop.': (w) => [
      w.before('send MsgHeartbeat'),
      !w.during('send MsgHeartbeat'),
    ],
    '{} later, {} reaches its election timeout without a heartbeat and becomes a candidate.': (
      w,
      time,
      next,
    ) => [
      w.time() === time,
      w.is(w.shown, `${next} role candidate`),
      w.ms(w.last(`${next} deliver from=${w.laneName(w.at)}`, undefined, w.shown)) >= 900,
    ],
    'Until there is a new leader, no client can write.': (w) => [
      w.during('invoke', put),
      !w.during('append'),
    ],
  },
  {
    'There is a new leader in a higher term.': (w) => [
      w.role(w.leader()) === 'leader',
      w.term(w.leader()) > 2,
    ],
    '{} restarts from the state on its disk: its log, and term 2.': (w, old) => [
      w.is(w.at, `${old} boot`),
      w.arg(w.next(`${old} recovered`), 'entries'),
      w.is(w.next(`${old} role`), 'role term=2'),
    ],
    'Every member starts as a follower.': (w) => w.is(w.next(`${w.laneName(w.at)} role`), 'role follower'),
    'The first message with a higher term, {}, shows {} that there is a newer leader to follow.': (
      w,
      higher,
      old,
    ) => [
      w.during(`${old} deliver`) === 1,
      w.is(w.shown, `${old} role follower term=${higher} leader=${w.leader()}`),
    ],
  },
  {
    'A majority elects at most one leader per term, election timeouts are random, and a member follows the leader of the highest term that it hears from.':
      general,
  },
];

const splitVote: StatementChecks[] = [
  {
    'Four members run on a slow network: every message takes 0.1 s, which is the interval between two heartbeats.':
      (w) => [
        w.members.length === 4,
        w
          .all('deliver', undefined, -1, w.shown)
          .every((each) => within(w.ms(w.run.trace.causes[each], each), 100, 101)),
      ],
    'The leader crashes.': (w) => w.is(w.at, `${w.leader(w.at - 2)} crash`),
    'A second member’s timer may expire before the first candidate’s vote requests arrive.': general,
    'A majority is counted over all members, including those that are down: three of four.': general,
    'Here all three remaining members become candidates at almost the same time, in the same term.': (w) => [
      w.during(`role candidate term=${w.arg(w.shown, 'term')}`) === 3,
      w.ms(w.next('role candidate')) < 100,
    ],
  },
  {
    'Each candidate has voted for itself, and has persisted that vote so that it votes only once in this term.':
      (w) =>
        w.members
          .filter((name) => w.role(name) !== 'down')
          .map(
            (name) =>
              w.last(`${name} vote term=${w.term(name)} votedFor=${name}`) <
              w.last(`${name} syncDone`, /wal/),
          ),
    'All vote requests are rejected.': (w) => [
      w.all(`send MsgVoteResp term=${w.term(w.laneName(w.at))} reject=1`).length === 3 * 2,
    ],
    '{} can no longer win and reverts to follower, so the term ends without a leader.': (w, it) => [
      w.is(w.shown, `${it} role follower term=${w.term(it)}`),
      !w.after(`role leader term=${w.term(it)}`),
    ],
    'That costs time, but no client received a wrong result.': passed,
  },
  {
    'Some time later {} tries again.': (w, it) => [
      w.is(w.at, `${it} role candidate`),
      w.all(`${it} role candidate`, undefined, w.last('crash'), w.at).length === 2,
    ],
    'Nothing about the network has changed.': (w) => w.before('fault') === w.before('fault', /"crash"/),
    'The other members’ timers had not expired yet.': (w) => !w.during('role candidate'),
    'It requested votes, and became leader {} later.': (w, time) => [
      w.leader(w.shown) === w.laneName(w.at),
      w.time() === time,
    ],
    'Randomness breaks ties: the wider the range of timeouts relative to the network latency, the rarer split votes are.':
      general,
  },
  {
    '*Safety* (no wrong result) never depends on timing, but *liveness* (progress) does.': general,
    'With random timeouts, a term soon has only a single candidate, although no bound is guaranteed.':
      general,
  },
];

const bothPartitions = (w: RunQuery): RunQuery[] => [0, 1].map((run) => w.other(run, 'fault', partition));
const lastPartitioned = (w: RunQuery): string => w.cutOff(w.last('fault', partition));

const prevote: StatementChecks[] = [
  {
    'Two clusters run the same scenario: the first without PreVote, the second with it.': (w) =>
      bothPartitions(w)
        .map((each) => each.all('send MsgPreVote').length > 0)
        .join() === 'false,true',
    'In both, {} is partitioned from the other two for 5 s.': (w, away) =>
      bothPartitions(w).map(
        (each) => each.cutOff() === away && each.ms(each.at, each.next('fault', heal)) === 5000,
      ),
    'The leader is on the other side, and still has a majority.': (w) => [
      ...bothPartitions(w).map((each) => each.leader() !== each.cutOff()),
      w.during(`${w.leader()} commit`),
    ],
    'It starts one election after another.': (w) => w.during(`${w.cutOff()} role candidate`) > 2,
    'It was in term {}, and is now in term {}.': (w, was, is) => [
      w.term(w.cutOff()) === number(was),
      w.term(w.cutOff(), w.shown) === number(is),
    ],
    'The other members are unaffected so far.': (w) => w.during('role') === w.during(`${w.cutOff()} role`),
  },
  {
    'With PreVote, {} first asks whether the others would vote for it.': (w, away) => [
      w.cutOff() === away,
      w.during(`${away} send MsgPreVote`),
    ],
    'It gets no response, because its requests are dropped.': (w) => [
      w.during('drop MsgPreVote'),
      !w.during('deliver MsgPreVote'),
      !w.during('send MsgPreVoteResp'),
    ],
    'Its term is unchanged.': (w) =>
      w.term(w.cutOff(), w.shown) === w.term(w.cutOff(), w.last('fault', partition)),
    'It increments its term only if a majority would vote for it, however long it is isolated.': general,
  },
  {
    'The partition heals.': (w) => w.is(w.at, 'fault', heal),
    'Without PreVote, {} receives a heartbeat with term {}, which is lower than its own.': (w, away, low) => [
      w.during(`send MsgHeartbeat to=${away} term=${low}`),
      w.during(`${away} deliver MsgHeartbeat`),
      number(low) < w.term(away),
    ],
    '{} sees a higher term and steps down immediately, as Raft requires.': (w, old) => [
      w.is(w.shown, `${old} role follower`),
      w.term(old, w.shown) > w.term(old),
      w.ms(w.next(`${old} deliver from=${lastPartitioned(w)}`)) === 0,
    ],
    'A member that was unreachable has deposed a healthy leader, and the whole cluster waits for an election.':
      (w) => [
        w.leader() === w.laneName(w.shown),
        !w.before('crash'),
        w.inRole('leader', w.shown).length === 0,
        w.after('role leader'),
      ],
  },
  {
    'With PreVote, {} is in the same term as its leader.': (w, away) => [
      lastPartitioned(w) === away,
      w.term(away) === w.term(w.leader()),
    ],
    'It becomes a follower on the first message, and the leader stays in place.': (w) => [
      w.ms(w.at, w.next(`${lastPartitioned(w)} role follower`)) === 0,
      !w.during(`${w.leader()} role`),
    ],
    'Compare the next {}: with PreVote writes continue, and without it the leader steps down and writes stall.':
      (w, time) => {
        const slowestMs = (each: RunQuery): number => {
          const puts = each.all('return', put, each.at).filter((last) => each.ms(each.at, last) < w.ms());
          return Math.max(
            ...puts
              .filter((last) => each.via(last) !== lastPartitioned(each))
              .map((last) => each.ms(each.run.trace.causes[last], last)),
          );
        };
        const without = w.other(0, 'fault', heal);
        return [
          w.time() === time,
          within(slowestMs(w), 0, 200),
          slowestMs(without) > 500,
          without.after(`${without.leader()} role follower`),
        ];
      },
  },
  {
    'A response with a higher term deposes even a healthy leader.': general,
    'PreVote ensures that a member increments its term only if it could win (Raft thesis, 9.6).': general,
    'Since version 3.5, etcd uses it by default.': general,
  },
];

// --- the log

const replication: StatementChecks[] = [
  {
    'A client sends a put to any member, and that member forwards it to the leader, which appends an entry to its log.':
      (w) => [
        w.is(w.at, 'invoke', put),
        w.during(`${w.via(w.at)} send MsgProp to=${w.leader()}`),
        w.ms(w.shown, w.next(`${w.leader()} append`)) === 0,
      ],
    'The entry must be replicated to the other members and written to disk.': general,
    '{} sends the entry immediately, because its own disk is just one of three (Raft thesis, 10.2.1).': (
      w,
      it,
    ) => [w.is(w.shown, `${it} send MsgApp entries=1`), w.ms(w.next(`${it} deliver MsgProp`)) === 0],
    'Its own fsync is still in progress.': (w) => [
      w.ms(w.shown, w.next(`${w.leader()} syncStart`, /wal/)) === 0,
      w.ms(w.shown, w.next(`${w.leader()} syncDone`, /wal/)) > 0,
    ],
  },
  {
    'One of the two followers has synced the entry to disk and acknowledges it.': (w) => {
      const response = w.run.trace.causes[w.at] as number;
      const it = w.laneName(response);
      return [
        w.arg(response, 'index') === w.top(w.leader()).index,
        w.last(`${it} append`) < w.last(`${it} syncDone`, /wal/, response),
      ];
    },
    'The other follower’s response has not arrived yet.': (w) =>
      w.all('deliver MsgAppResp', undefined, w.last(`${w.leader()} append`), w.at).length === 1,
    '{} counts a majority, including itself, and marks the entry as committed: every later leader will have it.':
      (w, it) => [w.during(`${it} commit index=${w.top(it).index}`), w.ms() === 0],
    'Then it applies the entry.': (w) => w.during(`${w.leader()} apply index=${w.top(w.leader()).index}`),
  },
  {
    'The followers have the entry, but do not know that it is committed, and so they have not applied it.': (
      w,
    ) => {
      const entry = w.top(w.leader());
      return [
        w.having(entry).length === 3,
        w.before(`commit index=${entry.index}`) === 1,
        w.before(`apply index=${entry.index}`) === 1,
      ];
    },
    '{} reads the commit index from an append and applies the entry.': (w, it) => [
      w.ms(w.next(`${it} deliver MsgApp`)) === 0,
      w.during(`${it} apply index=${w.top(w.leader()).index}`),
    ],
    'A follower learns of a commit later than its leader, so its copy can be *stale*: older than the newest write.':
      general,
  },
  {
    'A follower is partitioned from the other two members.': (w) => w.role(w.cutOff()) === 'follower',
    'The client uses only one member, which is one of those two.': (w) => [
      kinds(w.all('c1 invoke', put, -1, w.shown).map((each) => w.via(each))) === 1,
      w.via(w.shown) !== w.cutOff(),
    ],
    'It succeeds, because two of three are a majority.': (w) => [
      w.is(w.shown, 'return ok', put),
      w.having(w.top(w.leader(), w.shown), w.shown).length === 2,
    ],
    'The leader keeps sending to the third member, but those messages are dropped.': (w) =>
      w.during(`${w.cutOff()} drop MsgApp from=${w.leader()}`),
    '{} notices nothing.': (w, client) => [
      w.is(w.shown, `${client} return ok`),
      w.during(`${client} requestSend`) === 1,
    ],
  },
  {
    'The partition heals.': (w) => w.is(w.at, 'fault', heal),
    'The follower lacks the entries of the last 0.7 s.': (w) => [
      w.ms(w.last('fault', partition), w.at) === 700,
      w.top(lastPartitioned(w)).index === w.top(w.leader(), w.last('fault', partition)).index,
      w.top(lastPartitioned(w)).index < w.top(w.leader()).index,
    ],
    '{} rejects an append that does not follow its last entry, and reports where its log ends.': (w, it) =>
      w.during(`${it} send MsgAppResp reject=1 hint=${w.top(it).index}`),
    'The leader resends from there, and {} after the partition healed the follower has caught up.': (
      w,
      time,
    ) => [
      w.during(`send MsgApp to=${lastPartitioned(w)} index=${w.top(lastPartitioned(w)).index}`),
      w.time() === time,
      w.having(w.top(w.leader()), w.shown).length === 3,
    ],
  },
  {
    'An acknowledged write is on the disks of a majority.': general,
    'A lagging member catches up from the leader’s log.': general,
  },
];

const acknowledged = (w: RunQuery, name: string): number =>
  w.arg(w.last(`${name} send MsgAppResp reject=0`), 'index');

const fsync: StatementChecks[] = [
  {
    'The program has an injected bug (respond-before-fsync): members respond as soon as they have written, without waiting for fsync.':
      (w) => hasBug(w, 'respond-before-fsync'),
    'The disk of {} now takes at least 0.1 s for every fsync.': (w, slow) =>
      w
        .all(`${slow} syncDone`, undefined, w.next(`${slow} syncStart`), w.next('crash'))
        .map((each) => w.ms(w.run.trace.causes[each], each) >= 100),
    'It acknowledges immediately.': (w) => [
      w.is(w.shown, 'send MsgAppResp reject=0'),
      w.ms(w.last(`${w.laneName(w.shown)} deliver MsgApp`, undefined, w.shown)) === 0,
    ],
    'The entry is only in its page cache, where it can be read back as if it were on disk.': (w) => [
      w.during(`${w.laneName(w.shown)} write`, /wal/),
      !w.during(`${w.laneName(w.shown)} syncDone`),
    ],
  },
  {
    '{} loses power.': (w, it) => w.is(w.at, `${it} crash drop`),
    'It had acknowledged the entries up to {}.': (w, index) =>
      acknowledged(w, w.laneName(w.at)) === number(index),
    'Its log has {} entries.': (w, entries) =>
      w.is(w.shown, `${w.laneName(w.at)} recovered entries=${entries}`),
    'It had acknowledged {}, so it has lost entries that the leader relies on.': (w, index) => [
      acknowledged(w, w.laneName(w.at)) === number(index),
      w.top(w.laneName(w.at), w.shown).index < number(index),
      w.before(`${w.leader()} deliver MsgAppResp from=${w.laneName(w.at)}`),
    ],
  },
  {
    'The leader remembers the last index that this member acknowledged, and continues from there.': (w) =>
      w.arg(w.last(`send MsgHeartbeat to=${w.laneName(w.at)}`, undefined, w.shown), 'commit') ===
      acknowledged(w, w.laneName(w.at)),
    'It panics, correctly: this is impossible if every member keeps what it acknowledged.': (w) => [
      w.is(w.shown, `${w.laneName(w.at)} failed`),
      w.ms(w.next(`${w.laneName(w.at)} deliver MsgHeartbeat`)) === 0,
    ],
    'If a majority had lost the entries, an acknowledged write could be gone without any member noticing.':
      general,
  },
  {
    'This is the same scenario without the bug: a member responds only after its fsync completes.': (w) => [
      ...isSameScenario(w, 'respond-before-fsync'),
      w.ms(w.last(`${w.laneName(w.at)} syncDone`, /wal/), w.last(`${w.laneName(w.at)} send MsgAppResp`)) ===
        0,
    ],
    '{} was slow, but it had acknowledged the entries up to {}.': (w, it, index) => [
      w.before('fault', new RegExp(`"disk",.*"member":${it.slice(1)}\\b`)),
      acknowledged(w, it) === number(index),
    ],
    'It has {} entries, at least as many as it acknowledged, and gets the rest from the leader.': (
      w,
      entries,
    ) => [
      w.is(w.shown, `recovered entries=${entries}`),
      number(entries) >= acknowledged(w, w.laneName(w.at)),
      w.after(`${w.laneName(w.at)} append firstIndex=${number(entries) + 1}`),
    ],
    'The power failure destroyed only unacknowledged entries.': (w) => [
      w.top(w.laneName(w.at), w.at - 1).index > w.arg(w.shown, 'entries'),
      passed(w),
    ],
    '(It was down for {}.)': (w, time) => w.time() === time,
  },
  {
    'A write is not durable until it is synced.': general,
    'An acknowledgement guarantees durability, so it must come after the fsync.': general,
  },
];

/**
 * Returns the first entry that the leader of term 2 appends while its append messages are being held back.
 */
const oldEntry = (w: RunQuery): { index: number; term: number } => {
  const held = w.next('fault', /"only"/, -1);
  const index = Math.min(
    ...w.members.map((name) => w.top(name, w.next('role leader', undefined, held) - 30).index),
  );
  return { index: index + 1, term: 2 };
};
const firstTwo = (w: RunQuery): string => w.cutOff(w.next('fault', /"partition"(?!.*only)/, -1));

const figure8: StatementChecks[] = [
  {
    'Five members run on slow links.': (w) => [
      w.members.length === 5,
      w.ms(w.run.trace.causes[w.last('deliver')], w.last('deliver')) >= 40,
    ],
    'From now on, appends from {}, the leader of term 2, reach only one follower, so new entries are on two of five members.':
      (w, it) => [w.leader() === it, w.term(it) === 2, w.having(oldEntry(w), w.shown).length === 2],
    'The first of them is entry {}, in the marked column.': (w, index) => [
      oldEntry(w).index === number(index),
      w.having(oldEntry(w)).includes(w.leader()),
    ],
    'No, and no client gets an acknowledgement.': (w) => [
      w.state(w.leader(), w.shown).commit < oldEntry(w).index,
      !w.during('invoke ok', put),
    ],
    'Now those two are partitioned from the other three, which will soon time out.': (w) => [
      w.cutOff(w.shown) === w.having(oldEntry(w), w.shown).join(' '),
      !w.cutOff(w.shown).includes(w.laneName(w.next('role candidate'))),
    ],
  },
  {
    '{} leads term {}, elected by three members that never received those last entries of term 2.': (
      w,
      it,
      own,
    ) => [
      w.is(w.at, `${it} role leader term=${own}`),
      w.having(oldEntry(w)).join(' ') === w.cutOff(),
      w.before(`send MsgVoteResp term=${own} to=${it} reject=0`) === 2,
    ],
    'It appends its own entry at index {}, where the old leader has an entry of term 2.': (w, index) => [
      oldEntry(w).index === number(index),
      w.having({ index: number(index), term: w.arg(w.at, 'term') }, w.shown).includes(w.laneName(w.at)),
    ],
    'It is safe.': (w) => w.members.map((name) => w.state(name).commit < oldEntry(w).index),
    'But before its entry is replicated, {} is partitioned and the other members are reconnected.': (
      w,
      it,
    ) => [
      w.cutOff(w.shown) === it,
      w.having({ index: oldEntry(w).index, term: w.term(it) }, w.shown).join() === it,
    ],
  },
  {
    '{} leads term {}.': (w, it, own) => w.is(w.at, `${it} role leader term=${own}`),
    'It has the entries of term 2 and replicates them.': (w) => [
      w.having(oldEntry(w)).includes(w.laneName(w.at)),
      w.during(`${w.laneName(w.at)} send MsgApp index=${oldEntry(w).index - 1}`),
    ],
    'Soon entry {} is on four of five members.': (w, index) =>
      w.having({ index: number(index), term: 2 }, w.shown).length === 4,
    'A majority has an entry of term 2.': (w) => w.having(oldEntry(w), w.shown).length >= 3,
    'This program has an injected bug (commit-earlier-term): it counts replicas for entries of any term.': (
      w,
    ) => hasBug(w, 'commit-earlier-term'),
    '{} commits up to {}, an entry of term 2, and applies it.': (w, it, index) => [
      w.is(w.shown, `${it} commit index=${index}`),
      oldEntry(w).index === number(index),
      w.ms(w.next(`${it} apply index=${index}`)) === 0,
    ],
  },
  {
    'The first two are partitioned again, and {} is reconnected.': (w, it) => [
      w.cutOff() === firstTwo(w),
      w.laneName(w.at) === it,
      w.before(`${it} role leader`) === 2,
    ],
    'Its last entry has term {} and those of its two voters have term 2, so it wins the election and leads term {}.':
      (w, last, own) => {
        const votes = w.all(`vote term=${own} votedFor=${w.laneName(w.at)}`);
        return [
          votes.map((each) => w.top(w.laneName(each), each).term).join() === `${last},2,2`,
          w.is(w.at, `role leader term=${own}`),
        ];
      },
    '{} overwrites it on both of its voters: in the marked column, their 2 has become a {}.': (
      w,
      it,
      later,
    ) => [
      w.leader() === it,
      w.having(oldEntry(w)).length === 4,
      w.having(oldEntry(w), w.shown).join(' ') === firstTwo(w),
      w.having({ index: oldEntry(w).index, term: number(later) }, w.shown).length === 3,
    ],
    'It commits and applies its own entry {}, although the leader before it has applied a different one.': (
      w,
      index,
    ) => [
      w.ms(w.next(`${w.leader()} apply index=${index}`)) === 0,
      w.before(`${w.laneName(w.last('role leader', undefined, w.at - 9))} apply index=${index}`),
    ],
    'Raft must never allow that.': general,
  },
  {
    'This is the same scenario with the correct rule.': (w) => isSameScenario(w, 'commit-earlier-term'),
    '{} leads term {} and replicates the entries of term 2.': (w, it, own) => [
      w.is(w.at, `${it} role leader term=${own}`),
      w.having(oldEntry(w), w.shown).length > w.having(oldEntry(w)).length,
    ],
    'An entry of term {} on three members is final, because a member that lacks it can no longer be elected.':
      (w, own) => w.having({ index: w.arg(w.shown, 'index'), term: number(own) }, w.shown).length >= 3,
    'Committing it also commits every earlier entry, up to index {}.': (w, index) => [
      w.is(w.shown, `${w.laneName(w.at)} commit index=${index}`),
      w.state(w.laneName(w.at)).commit < oldEntry(w).index,
    ],
    'That is why a new leader appends an empty entry first.': general,
  },
  {
    'An entry is not committed just because a majority has it.': general,
    'The majority must also have an entry from the leader’s own term.': general,
  },
];

// --- members

const savedAt = (w: RunQuery, event: number): number =>
  w.arg(w.last(`${w.leader()} snapshotSaved`, undefined, event), 'index');
const kept = (w: RunQuery): number => Number(settings(w)['catchUpEntries']);

const snapshot: StatementChecks[] = [
  {
    '{} is partitioned.': (w, away) => w.cutOff() === away,
    '{} has just saved a snapshot of its whole state as of entry {}.': (w, it, index) =>
      w.is(w.at, `${it} snapshotSaved index=${index}`),
    'A log that only grows eventually fills memory and disk.': general,
    'Here a member takes a snapshot after more than 20 new entries, and keeps the last 5 in memory (etcd 3.6’s defaults are 10,000 and 5,000).':
      (w) => [savedAt(w, w.shown) - savedAt(w, w.at) === 21, kept(w) === 5],
    'The next snapshot is at {}: the entries up to {} are then discarded.': (w, index, gone) => [
      savedAt(w, w.shown) === number(index),
      number(gone) === number(index) - kept(w),
    ],
    'etcd need not copy its keys for this, because its database file already has them.': general,
  },
  {
    '{} is back.': (w, away) => [w.is(w.at, 'fault', heal), lastPartitioned(w) === away],
    'Its log ends at {}.': (w, index) => w.top(lastPartitioned(w)).index === number(index),
    'The leader has committed {} entries, and its log begins at {}.': (w, commit, first) => [
      w.state(w.leader()).commit === number(commit),
      savedAt(w, w.at) - kept(w) + 1 === number(first),
    ],
    'The follower rejects the next append and reports where its log ends.': (w) =>
      w.during(`${lastPartitioned(w)} send MsgAppResp reject=1 hint=${w.top(lastPartitioned(w)).index}`),
    '{} sends a fresh snapshot: the state after entry {}, instead of the entries up to there.': (
      w,
      it,
      index,
    ) => [w.is(w.shown, `${it} send MsgSnap`), w.state(it, w.shown).applied === number(index)],
    'Clients continue to write meanwhile.': (w) =>
      w.all('return ok', put, w.shown, w.next('snapshotInstalled')).length,
  },
  {
    'The snapshot has arrived at {}, which has its own database and log.': (w, it) => [
      w.is(w.at, `${it} deliver MsgSnap`),
      w.before(`${it} write`, /snap\/db$/),
      w.top(it).index,
    ],
    '{} jumps from entry {} to entry {} in one step, with every key as of that entry.': (w, it, was, is) => [
      w.top(it).index === number(was),
      !w.during(`${it} apply`),
      w.is(
        w.shown,
        `${it} snapshotInstalled index=${is} revision=${w.arg(w.last(`${w.leader()} apply index=${is}`), 'revision')}`,
      ),
    ],
    'It syncs the snapshot file first and then records it in the WAL, so a restart can recover from a crash between the two.':
      (w) => w.next(`${w.laneName(w.at)} syncDone`, /snap/) < w.next(`${w.laneName(w.at)} write`, /wal/),
  },
  {
    'Meanwhile the leader has appended more entries.': (w) =>
      w.top(w.leader()).index > w.arg(w.last('snapshotInstalled'), 'index'),
    'It gets them as appends, because the leader still has them.': (w) => [
      w.ms(w.last(`${w.laneName(w.at)} deliver MsgApp`), w.at) === 0,
      w.all('send MsgSnap').length === 1,
    ],
    '{} applies entry {} and is a follower like any other.': (w, it, index) => [
      w.is(w.shown, `${it} apply index=${index}`),
      w.role(it, w.shown) === 'follower',
    ],
  },
  { 'A snapshot replaces a prefix of the log with the state that those entries produced.': general },
];

const isRequested = (w: RunQuery, request: string, name: string): boolean =>
  w.is(w.at, 'fault', new RegExp(`"member":${name.slice(1)},.*"${request}"`));

const membership: StatementChecks[] = [
  {
    'The cluster has three members, and {} is about to join.': (w, it) => [
      w.before('boot') === 3,
      isRequested(w, 'addLearner', it),
    ],
    'It is added as a *learner*: it receives the log, but has no vote.': (w) => [
      w.during('log', /voters=\(1 2 3\) learners=\(4\)/),
      w.during('n4 append'),
    ],
    'Its log is empty.': (w) => w.top('n4').index === 0,
    'Two: learners don’t count.': general,
    'A voter with an empty log would count toward the quorum immediately, so one more failure would block all commits until it had caught up.':
      general,
    '{} starts and catches up without affecting clients.': (w, it) => [
      w.during(`${it} boot`),
      w.after(`${it} apply index=${w.top(w.leader()).index}`),
      w.during('invoke') === w.during('invoke ok'),
    ],
  },
  {
    'Now an operator requests the promotion of {}.': (w, it) => isRequested(w, 'promoteMember', it),
    'The leader rejects the request until the learner has 90% of its log.': (w) =>
      w.top('n4').index >= 0.9 * w.top(w.leader()).index,
    'The change is an ordinary log entry: a member that applies it counts four voters from then on, so a majority is three.':
      (w) => [w.during('n4 append'), w.ms(w.next('n4 log', /voters=\(1 2 3 4\)/)) === 0],
    'Changing one member at a time ensures that every old majority overlaps every new majority.': general,
  },
  {
    'An operator requests the removal of {}, which is the leader of term {}.': (w, it, own) => [
      isRequested(w, 'removeMember', it),
      w.leader() === it,
      w.term(it) === number(own),
    ],
    'The leader replicates the entry that removes it, and leaves the cluster once that entry is committed.': (
      w,
    ) => [
      w.during(`${w.leader()} send MsgApp entries=1`),
      w.during(
        `${w.leader()} log`,
        new RegExp(
          `voters=\\(${w.members
            .filter((name) => name !== w.leader())
            .map((name) => name.slice(1))
            .join(' ')}\\)`,
        ),
      ),
    ],
    '{} after the request, {} leads the three remaining members.': (w, time, it) => [
      w.time() === time,
      w.leader(w.shown) === it,
      w.view(it, w.shown).voters === 3,
    ],
  },
  {
    'A membership change is a log entry.': general,
    'Change one member at a time, and add new members as learners first.': general,
  },
];

// --- clients

const readIndex: StatementChecks[] = [
  {
    'The program has an injected bug (local-reads): a member serves reads from its local state.': (w) => [
      hasBug(w, 'local-reads'),
      !w.before('send MsgReadIndex'),
    ],
    'Three clients write x, and three read it.': (w) =>
      [/^put x /, /^get x /].map(
        (pattern) => kinds(w.all('invoke', pattern, -1, w.at).map((each) => w.laneName(each))) === 3,
      ),
    'Now a follower is partitioned from the other members, but not from its clients.': (w) => [
      w.role(w.cutOff()) === 'follower',
      w.during(`${w.cutOff()} requestDeliver`),
    ],
    'A client reads x from that follower.': (w) => w.during(`invoke via=${w.cutOff()}`, /^get x /),
    '{} after the partition, {} reads x = {} with the usual latency.': (w, time, client, value) => [
      w.laneName(w.shown) === client,
      w.text(w.shown) === `get x -> = ${value}`,
      w.via(w.shown) === w.cutOff(),
      w.time() === time,
      w.ms(w.run.trace.causes[w.shown]) < 5,
    ],
    'Nothing in the response shows that the value is stale.': (w) => [
      w.is(w.shown, 'return ok'),
      w.arg(w.shown, 'revision') < w.arg(w.last('return ok', put, w.shown), 'revision'),
    ],
  },
  {
    'The checker rejects this run.': (w) => !passed(w),
    '{} had its write of x = {} acknowledged.': (w, client, value) =>
      w.before(`${client} return ok`, new RegExp(`^put x = ${value} `)),
    'Only then did {} begin the read that returned the older value {}.': (w, client, value) => [
      w.is(w.shown, `${client} return ok`, new RegExp(`^get x -> = ${value}$`)),
      w.last('return ok', new RegExp(`^put x = ${value} `)) < w.last('return ok', put),
      w.is(w.at, `${client} invoke`, get),
    ],
    'Yes.': general,
    'Two concurrent operations may take effect in either order.': general,
    'But this write was acknowledged before the read began, so the read must see it, whichever member serves it.':
      (w) => w.arg(w.shown, 'revision') < w.arg(w.last('return ok', put), 'revision'),
  },
  {
    'This is the same scenario without the bug.': (w) => isSameScenario(w, 'local-reads'),
    '{} has received a read of x, and asks the leader which index it must apply before it responds.': (
      w,
      it,
    ) => [w.is(w.at, `${it} send MsgReadIndex to=${w.leader()}`), w.before(`invoke via=${it}`, /^get x /)],
    'The leader sends a round of heartbeats: if a majority still follows it, no other leader can have committed a newer entry.':
      (w) => [
        w.during('send MsgHeartbeat') === 2,
        w.next('deliver MsgHeartbeatResp') < w.next('send MsgReadIndexResp'),
      ],
    'That takes {} and adds nothing to the log.': (w, time) => [w.time() === time, !w.during('append')],
    'Then the member waits until it has applied that index, and responds.': (w) =>
      w.state(w.laneName(w.at), w.next(`${w.laneName(w.at)} responseSend`)).applied >=
      w.arg(w.next('send MsgReadIndexResp'), 'index'),
  },
  {
    'The follower is partitioned as before, and a client reads x from it.': (w) => [
      w.cutOff() === w.other(0, 'fault', partition).cutOff(),
      w.is(w.at, `invoke via=${w.cutOff()}`, /^get x /),
    ],
    'The read times out after {}, because the follower can’t confirm that its state is current.': (
      w,
      time,
    ) => [w.time() === time, w.is(w.shown, 'return', /no response/)],
    'The client can retry on another member.': general,
    'A member that can’t reach a majority gives up availability to stay consistent.': general,
    'A client that accepts stale values can request a serializable read instead.': general,
  },
  { 'In etcd, a linearizable read involves a quorum, not just one member.': general },
];

const renew = /^renew lease/;

/** Whether an operation creates the key "lock" if it is absent, with a lease that its client then renews. */
function takesLock(w: RunQuery, invoke: number): Condition[] {
  const requestOf = (event: number) => w.run.operations.byId(w.arg(event, 'operation'))?.request ?? {};
  const { compares, success } = requestOf(invoke) as Record<string, Record<string, unknown>[] | undefined>;
  const renewal = requestOf(w.next(`${w.laneName(invoke)} invoke ok`, renew, invoke));
  return [
    JSON.stringify(compares) === '[{"target":"create","result":"equal","key":"lock","operand":0}]',
    success?.[0]?.['key'] === 'lock' && success[0]['lease'] === renewal['lease'],
  ];
}

const lease: StatementChecks[] = [
  {
    'c1 is granted a lease of 2 s.': (w) => w.is(w.at, 'c1 return ok', /^grant a lease of 2 s/),
    'It takes a lock with a transaction, which puts the key “lock” with that lease only if the key does not exist.':
      (w) => takesLock(w, w.next('c1 invoke')),
    'The key exists as long as the lease does.': general,
    'It renews every 0.67 s, so if one renewal is lost, the next still arrives in time.': (w) =>
      within(w.ms(w.next('return', renew), w.last('invoke', renew, w.shown)), 665, 675),
    'An open connection does not keep a lease alive: only a renewal that reaches the leader does.': general,
  },
  {
    'c1 is partitioned from every member.': (w) => w.cutOff() === 'c1',
    'c2 watches the key and waits to acquire the lock.': (w) => [
      w.before('c2 watched', /"key":"lock"/),
      !w.before('c2 invoke'),
    ],
    'The leader tracks the expiry.': (w) => [
      w.laneName(w.next('append')) === w.leader(),
      !w.during('send MsgProp'),
    ],
    '{} after the last renewal, c2 is notified of the deletion: the revocation went through the log, so every member deleted the key at the same revision.':
      (w, time) => [
        w.time(w.last('c1 return ok', renew, w.end)) === time,
        w.is(w.shown, 'c2 watched', /"delete","key":"lock"/),
        w.after(`apply index=${w.top(w.leader(), w.shown).index} revision=${w.arg(w.shown, 'revision')}`) ===
          3,
      ],
    'A new leader would have started the timer over, so a lease can outlast its TTL.': general,
  },
  {
    'c2 gets a lease of its own, and sends the same transaction: put the key with that lease, only if it does not exist.':
      (w) => [w.before('c2 return ok', /^grant a lease/), w.laneName(w.at) === 'c2', ...takesLock(w, w.at)],
    'A plain put would let two waiting clients both take the lock.': general,
    'c1 is still running, but receives no responses.': (w) => [
      w.cutOff() === 'c1',
      !w.before('c1 crash'),
      w.last('c1 responseDeliver') < w.last('fault', partition),
    ],
    'c1 must count the 2 s from when it sent its last acknowledged renewal, and then stop.': general,
    'c2 now holds the lock, so any later work of c1 would overlap with it.': (w) =>
      w.view(w.leader(), w.shown).data?.values['lock'] === 'c2',
    'The revision that created the key serves as a fencing token: a store that checks it can reject late writes from c1.':
      (w) => w.arg(w.shown, 'revision') > w.arg(w.last('c1 return ok', /^txn/), 'revision'),
  },
  {
    'A lease frees the lock of a failed client, but can’t stop a client that was only slow.': general,
    'Only a fencing token keeps its late writes out.': general,
  },
];

const keysPut = (w: RunQuery): number =>
  kinds(w.all('return ok', put, w.at - 1, w.shown).map((each) => w.text(each).split(' ')[1]));

const quota: StatementChecks[] = [
  {
    'A client writes 1,000 bytes at a time, to forty keys in turn.': (w) => [
      keysPut(w) === 40,
      w.during('invoke') ===
        w
          .all('invoke', undefined, w.at, w.shown)
          .filter((each) => /= x{1000}"|"x{1000}"/.test(w.run.trace.text(each, 3))).length,
    ],
    'One value for each key takes 40 KB in all.': (w) => keysPut(w) * 1000 === 40_000,
    'Each member limits its database to 160 KB (etcd’s default is 2 GB).': (w) =>
      settings(w)['quotaBytes'] === 160 * 1024,
    'After {} writes, a put gets the error “database space exceeded”.': (w, writes) => [
      w.before('return ok', put) + w.during('return ok', put) === number(writes),
      w.is(w.shown, 'return', /^put .*database space exceeded$/),
    ],
    'etcd keeps old revisions so that watches can resume and clients can read past states.': general,
    'An operator or an auto-compaction policy must decide how many to keep.': general,
  },
  {
    'One member’s rejection has raised an alarm through the log: every member now rejects writes that need space, so the replicas stay identical.':
      (w) => {
        const refusal = w.last('invoke', /space exceeded/);
        return [
          w.all('append', undefined, refusal, w.at).length === 3,
          w.before(`apply index=${w.top(w.leader()).index}`) === 3,
          w.all('return ok', put, refusal, w.next('return', /^alarm/)).length === 0,
        ];
      },
    'Reads need no space, and deletes and compactions are needed to recover.': (w) => [
      w.is(w.shown, 'return ok', /^range/),
      w.next('return ok', /^compact/) < w.next('invoke', /^alarm/),
    ],
    'The alarm blocks only puts, also within transactions, and new leases.': general,
  },
  {
    'An operator deletes the keys.': (w) => [
      w.is(w.at, 'invoke ok', /^delete big/),
      w.run.trace.text(w.next('return'), 3) === '{"deleted":40}',
    ],
    'A delete only adds a tombstone at a new revision.': (w) =>
      w.arg(w.next('return'), 'revision') === w.state(w.leader()).revision + 1,
    'Compaction discards old revisions and leaves free pages in the file, and defragmentation then rewrites the file on each member in turn, blocking that member meanwhile.':
      (w) => [
        w.next('return ok', /^compact/) < w.next('invoke', /^defragment/),
        w
          .all('rename', undefined, w.at, w.shown)
          .map((each) => w.laneName(each))
          .join() === w.members.join(),
      ],
  },
  {
    'The databases are small now.': (w) =>
      w.members.map((name) => {
        const writes = w.all(`${name} write`, /db\.tmp/, w.last('return', /^compact/), w.at);
        return within(
          Math.max(...writes.map((each) => w.arg(each, 'offset') + w.arg(each, 'bytes'))),
          1,
          40_000,
        );
      }),
    'The alarm is part of the replicated state, and stays until an operator disarms it.': general,
    '{} later it has been disarmed, and the next put succeeds.': (w, time) => [
      w.time() === time,
      w.during('return ok', /^alarm/),
      w.is(w.shown, 'return ok', put),
      w.during('invoke', put) === 1,
    ],
  },
  {
    'To recover: compact, defragment each member and disarm.': general,
    'Deleting keys is needed only if their current values are too large.': general,
    'The quota protects the cluster from running out of space, but does not clean up your data.': general,
  },
];

// --- watches

const [events, resumed] = [/"events"/, /"resumed"/];
const lastReceived = (w: RunQuery): number => w.arg(w.last('c2 watched', events), 'revision');
const receivedCount = (w: RunQuery, after: number, last: number): number =>
  w.all('c2 watched', events, after, last).reduce((sum, each) => sum + w.arg(each, 'count'), 0);

/**
 * A trace does not record which member serves a stream, so the checks infer it from the crash that breaks the
 * stream.
 */
const watch: StatementChecks[] = [
  {
    'c1 writes, and c2 watches.': (w) => [
      w.before('c1 return ok', put),
      w.is(w.at, 'c2 watched'),
      !w.before('c2 invoke'),
    ],
    'c2 has just received revision {}: every write increments the revision, identically on all members.': (
      w,
      revision,
    ) => [
      lastReceived(w) === number(revision),
      receivedCount(w, -1, w.at) === number(revision) - 1,
      kinds(w.all(`apply revision=${revision}`).map((each) => w.arg(each, 'index'))) === 1,
    ],
    'A single number is enough.': general,
    'It is now {}, so a watch that starts at {} has no duplicates and no gaps.': (w, now, next) => [
      w.is(w.shown, `c2 watched revision=${now}`),
      number(next) === number(now) + 1,
    ],
  },
  {
    'The watch stream of c2 is served by {}.': (w, it) => [
      w.laneName(w.at) === it,
      !w.before('c2 watched', resumed),
      w.during('c2 watched', resumed),
    ],
    'Now the process of {} is killed.': (w, it) => w.is(w.at, `${it} crash`),
    'Its machine keeps running.': (w) => w.is(w.last('fault'), 'fault', /"closes":true,.*"keep"/),
    'The operating system closes the connections of a process that has exited.': general,
    'Only {} after the crash, c2 has a new stream to another member, starting after its last revision.': (
      w,
      time,
    ) => [
      w.time() === time,
      w.is(w.shown, `c2 watched revision=${lastReceived(w) + 1}`, resumed),
      w.role(w.laneName(w.at), w.next('c2 watched', events)) === 'down',
    ],
  },
  {
    'Now c2 is connected to {}.': (w, it) => [
      w.laneName(w.at) === it,
      w.ms(w.last('c2 watched', events), w.at) < 200,
      w.during('c2 watched', resumed),
    ],
    'That whole machine dies without closing its connections.': (w) =>
      w.is(w.last('fault'), 'fault', /"crash".*"drop"\}/),
    'The other two elect a new leader, and c1 keeps writing.': (w) => [
      w.during('role leader') === 1,
      w.leader(w.shown) !== w.laneName(w.at),
      w.during('c1 return ok', put),
    ],
    'A dead machine is as silent as a key that does not change.': (w) => [
      !w.during('c2 watched', events),
      w.role(w.laneName(w.at), w.next('c2 watched', events)) === 'down',
    ],
    'c2 finds out by *keepalive*, a probe of the connection, and here has a new stream after 11 s.': (w) => [
      within(w.ms(), 10_950, 11_050),
      w.is(w.shown, 'c2 watched', resumed),
    ],
    'etcd’s Go client sends such probes only if you set DialKeepAliveTime, and at most every 10 s.': general,
    'Without that setting, its watch can stay silent for hours.': general,
  },
  {
    'Meanwhile c1 has written more.': (w) => w.arg(w.last('c1 return ok', put), 'revision') > lastReceived(w),
    'Members do not share the state of their watches.': general,
    'It gets {} changes in one batch, up to revision {}.': (w, count, revision) => [
      w.is(w.shown, `c2 watched count=${count} revision=${revision}`),
      lastReceived(w) + number(count) === number(revision),
    ],
    'Every member keeps every revision until it is compacted, so any member can serve the watch.': general,
    'If those revisions had been compacted, c2 would get an error instead of silently missing them.': general,
  },
  {
    'A revision is a position in a history that all members share, so a watch does not depend on one connection.':
      general,
  },
];

const noted = (w: RunQuery, event: number, field: string): number =>
  Number(new RegExp(`"${field}":(\\d+)`).exec(w.text(event))?.[1]);
const [slowReceives, slowRequests] = [/^c6 v2-watch-event/, /^c6 v2-watch-request/];

const v2Watch: StatementChecks[] = [
  {
    'c6 runs next to a member and watches the key /d/x through etcd’s v2 API, with one request for each change.':
      (w) => [
        w.is(w.last('note', slowRequests), 'note', /"key":"\/d\/x".*"stream":false/),
        noted(w, w.last('note', slowRequests), 'waitIndex') ===
          noted(w, w.last('note', slowReceives, w.at - 1), 'index') + 1,
      ],
    'It has just received change {}, and takes eleven seconds to process it.': (w, index) => [
      w.is(w.at, 'note', slowReceives),
      noted(w, w.at, 'index') === number(index),
      w.ms(w.at, w.next('note', slowRequests)) === 11_000,
    ],
    'The other clients keep writing.': (w) => w.during('commit'),
    'It keeps a ring buffer of 1,000 changes.': general,
    '{} later c4, which watches continuously, receives change {}.': (w, time, index) => [
      w.time() === time,
      w.is(w.shown, 'note', /^c4 v2-watch-event/),
      noted(w, w.shown, 'index') === number(index),
    ],
    'That change has overwritten the one that c6 needs next, regardless of free disk space.': (w) =>
      noted(w, w.shown, 'index') === noted(w, w.next('note', slowRequests), 'waitIndex') + 1000,
  },
  {
    'c6 has finished its work and requests the change after the last one that it received.': (w) => [
      w.is(w.shown, 'note', slowRequests),
      noted(w, w.shown, 'waitIndex') === noted(w, w.last('note', slowReceives), 'index') + 1,
    ],
    'Error 401: “the event in requested index is outdated and cleared”.': (w) =>
      noted(w, w.shown, 'refused') === 401,
    'It requested index {}, and the member is at {}.': (w, requested, is) => [
      noted(w, w.shown, 'waitIndex') === number(requested),
      noted(w, w.shown, 'etcdIndex') === number(is),
    ],
    'At least the loss is reported.': (w) => w.after('note', /^c6 v2-watch-cleared/),
  },
  {
    'It follows etcd’s documentation: it reads the key’s current value, and watches again from the member’s current index.':
      (w) => [
        w.during('note', /^c6 .*"get"/i),
        noted(w, w.shown, 'waitIndex') === noted(w, w.at, 'etcdIndex') + 1,
      ],
    'Its next watch begins at {}.': (w, index) =>
      noted(w, w.next('note', slowRequests), 'waitIndex') === number(index),
    'While it was busy, /d/x changed {} times, as observed by c4.': (w, times) =>
      w
        .all('note', /^c4 v2-watch-event.*?"node":\{"key":"\/d\/x"/)
        .filter((each) =>
          within(noted(w, each, 'index'), noted(w, w.at, 'waitIndex'), noted(w, w.at, 'etcdIndex')),
        ).length === number(times),
    'c6 will not receive any of those changes.': (w) =>
      w
        .all('note', slowReceives, w.at)
        .every((each) => noted(w, each, 'index') > noted(w, w.at, 'etcdIndex')),
  },
  {
    'This run uses the v3 API.': (w) => w.all('note', /v2-watch/).length === 0,
    'c1 makes 1,200 changes, 20 in each revision, and c2 watches them but was partitioned early.': (w) => [
      w.before('c1 return ok', /^txn/) * 20 === 1200,
      lastPartitioned(w) === 'c2',
      within(receivedCount(w, -1, w.at), 1, 199),
    ],
    'Now it can reach the members again, and has missed more than 1,000 changes, too.': (w) => [
      w.is(w.at, 'fault', heal),
      1200 - receivedCount(w, -1, w.at) > 1000,
    ],
    'It gets {} events, starting after the last revision that it received.': (w, count) => [
      receivedCount(w, w.at, w.shown) === number(count),
      /"revision":(\d+)/.exec(w.text(w.shown))?.[1] === String(lastReceived(w) + 1),
    ],
    'A v3 watch reads from the store’s history instead of a bounded queue, and v3 keeps every revision until it is compacted.':
      general,
  },
  {
    'A slow consumer loses events from a bounded buffer.': general,
    'Any client can read a numbered history until it is explicitly compacted.': general,
  },
];

// --- other systems

const redis: StatementChecks[] = [
  {
    'The first cluster is etcd, and the second is Redis with Sentinel.': (w) => [
      isEtcd(w),
      w.other(1, 'boot').after('invoke', /sentinel/),
    ],
    'In both, the leader and the client c1 have just been partitioned from the other two machines.': (w) =>
      [w, w.other(1, 'note', /^c1 writes/)].map((each) => each.cutOff() === `${each.leader()} c1`),
    'Now c1 writes x.': (w) => w.during('c1 invoke', /^put x /),
    'etcd acknowledges a write only when a majority has it on disk.': general,
    'Neither this leader nor c1 can reach a majority, so the request from c1 times out.': (w) => [
      !w.during(`deliver from=${w.leader()}`),
      w.during('c1 return unknown', /no response/),
    ],
    'A timeout does not tell c1 whether its write will take effect.': general,
  },
  {
    'Redis calls its leader the *primary*.': general,
    'It receives the same write, and cannot reach its replicas either.': (w) => [
      w.during('c1 invoke', /"set", "x"/),
      w.cutOff() === `${w.leader()} c1`,
    ],
    'c1 gets its acknowledgement after {}.': (w, time) => [
      w.during('c1 return ok', /"set", "x"/),
      w.time() === time,
    ],
    'The primary responds first, and replicates asynchronously, so no other machine has x.': (w) =>
      !w.during(`deliver from=${w.leader()}`),
  },
  {
    'Meanwhile the Sentinels on the other two machines have chosen a new primary.': (w) => [
      w.inRole('leader').length === 2,
      !lastPartitioned(w).includes(w.leader()),
    ],
    'Now the partition heals, and a little later c2 reads x.': (w) => [
      w.is(w.at, 'fault', heal),
      w.during('c2 invoke', /"get", "x"/),
    ],
    'The old primary becomes a replica and does a full resync from the new one.': (w) => [
      w.during(`${lastPartitioned(w).slice(0, 2)} role follower`),
      w.during(`${lastPartitioned(w).slice(0, 2)} log`, new RegExp(`full resync from ${w.leader()}`)),
    ],
    'x is lost, although the write from c1 was acknowledged.': (w) => [
      w.before('note', /^c1 stored \{"result":true/),
      w.is(w.shown, 'note', /^c2 found \{"result":false/),
    ],
    'The setting min-replicas-to-write limits such losses, but does not prevent them.': general,
  },
  {
    'Neither system has x.': (w) =>
      [0, 1].map((run) => w.other(run, 'boot').after('note', /^c2 found \{"result":false/)),
    'etcd never acknowledged the write, but Redis did.': (w) =>
      [0, 1].map((run) => w.other(run, 'boot').after('note', /^c1 stored \{"result":true/)).join() === '0,1',
    '“npx detcd compare failover” counts such losses in several systems.': general,
  },
];

const isHeldUp = (w: RunQuery, server: string): boolean =>
  w.is(
    w.last('fault', /"hold"|"heal"/),
    'fault',
    new RegExp(`"hold","from":.${w.leader().slice(1)}.,"to":.${server.slice(1)}.`),
  );

const zookeeper: StatementChecks[] = [
  {
    'A majority has x, and c1 has its acknowledgement.': (w) => [
      w.before('c1 return ok', /create.*\/x/),
      kinds(w.all('syncDone', undefined, w.last('c1 invoke'), w.at).map((each) => w.laneName(each))) === 2,
    ],
    'But the leader’s messages to the server that c2 uses are delayed.': (w) =>
      isHeldUp(w, w.via(w.next('c2 invoke'))),
    'Now c2 reads x.': (w) => w.during('c2 invoke', /"get".*\/x/),
    'A ZooKeeper server serves reads from its local state, without contacting the leader.': (w) =>
      w.ms(w.next('requestDeliver from=c2'), w.next('responseSend to=c2')) === 0,
    'That is allowed: each client sees changes in order, but not always the newest.': passed,
  },
  {
    'c2 tries again.': (w) => w.during('c2 invoke', /"get".*\/x/),
    'This time it first asks its server to catch up with the leader: ZooKeeper calls that sync.': (w) =>
      w.is(w.at, 'c2 invoke', /"sync"/),
    'The response takes {}, until the leader’s messages arrive.': (w, time) => [
      w.time() === time,
      w.next(`${w.via(w.at)} deliver from=${w.leader()}`) < w.next('c2 return'),
      w.ms(w.next('fault', heal)) < 10,
    ],
    'Then the read finds x.': (w) => w.is(w.shown, 'note', /^c2 found \{"result":true/),
    'But a sync is no guarantee: a leader that has been replaced, and does not know it yet, can still answer it.':
      general,
  },
  {
    'The second cluster is etcd.': isEtcd,
    'Here too, the write of x by c1 is acknowledged, and the leader’s messages to the server that c2 uses are delayed.':
      (w) => [w.before('c1 return ok', /^put x /), isHeldUp(w, w.via(w.at))],
    'c2 reads x with the default options.': (w) => w.is(w.at, 'c2 invoke', /^get x /),
    'Before every read, the follower asks the leader which index it must apply first.': (w) =>
      w.during(`${w.via(w.at)} send MsgReadIndex to=${w.leader()}`),
    'So the response takes {}, about as long as ZooKeeper’s sync.': (w, time) => {
      const other = w.other(0, 'invoke', /"sync"/);
      return [w.time() === time, Math.abs(w.ms() - other.ms(other.at, other.next('c2 return'))) < 20];
    },
    'Unlike ZooKeeper’s, this leader first confirms with a majority that it still leads.': (w) =>
      w.all(
        `${w.leader()} deliver MsgHeartbeatResp`,
        undefined,
        w.next('deliver MsgReadIndex'),
        w.next('send MsgReadIndexResp'),
      ).length,
  },
  {
    'ZooKeeper’s default read is local and fast, but can be stale.': general,
    'A sync makes a stale read unlikely.': general,
    'etcd’s default read needs a round trip to a majority, and is guaranteed to be current.': general,
  },
];

const statusOf = (w: RunQuery): RegExp =>
  new RegExp(`"status", "startTs": ${noted(w, w.at, 'startTs')}\\}.*"result": \\{\\}`);

const multiraft: StatementChecks[] = [
  {
    'As in TiKV and CockroachDB, the keys here are divided into ranges, and each range is a Raft group.':
      general,
    'The first range has grown, so c1, which manages range placement, requests a split.': (w) => [
      w.is(w.at, 'c1 invoke ok', /split/),
      w.before('invoke', /split/) === 1,
    ],
    '{} has won the election.': (w, it) => [
      w.is(w.shown, `${it} log`, /^leads the ranges from .*"\w"/),
      w.during('log', /MsgVote of "\w"/),
    ],
    'From now on the two halves have separate logs, and can move to different machines.': general,
    'So adding machines can increase write throughput.': general,
  },
  {
    'A transfer locks two accounts, and commits by writing a commit record at the first one.': general,
    '{} has hit such a lock, and has checked ten times for the commit record.': (w, it) => [
      w.before(`${it} return`, /"lock"/),
      w.before(`${it} return ok`, statusOf(w)) === 10,
    ],
    'There is none.': (w) => w.is(w.last(`${w.text(w.at).slice(0, 2)} return`), 'return ok', statusOf(w)),
    'Whichever record comes first in that range’s log wins, the commit or the rollback.': general,
    'If the other client resumes and tries to commit, its commit is rejected.': general,
    'TiKV waits until the lock’s TTL has expired before it rolls back.': general,
  },
  {
    'The second cluster is etcd, with one Raft group for all keys.': isEtcd,
    'c1 has sent a transfer between two accounts, and is disconnected before it gets a response.': (w) => [
      w.before('c1 invoke unknown', /^txn put a .*put b /),
      w.cutOff() === 'c1',
    ],
    'Soon c2 reads both accounts.': (w) => w.during('c2 invoke ok', /^txn range a, range b/),
    'The whole transfer is a single log entry.': (w) =>
      w.top(w.leader(), w.shown).index === w.top(w.leader()).index + 1,
    'The cluster commits it without its client, so there is no lock to leave behind.': (w) => [
      w.during(`${w.leader()} commit`),
      !w.during('c1 responseDeliver'),
      w.is(w.shown, 'note', /\[90,110\]/),
    ],
  },
  {
    'Many Raft groups can spread their writes over more machines than one.': general,
    'The cost is that a transaction across ranges needs entries in several logs, where etcd needs one entry: see “npx detcd compare capacity”.':
      general,
  },
];

const gossip: StatementChecks[] = [
  {
    'Every second, each machine pings one other machine.': (w) =>
      w.members.map((name) =>
        within(
          w.all(`${name} send ping`, undefined, -1, w.at).filter((each) => w.ms(each, w.at) < 5000).length,
          5,
          10,
        ),
      ),
    '{} has just crashed, and will not respond to the next ping.': (w, it) => [
      w.is(w.at, `${it} crash`),
      w.during(`send ping to=${it}`),
      !w.during(`${it} send`),
    ],
    'One lost ping proves little.': general,
    'Only when other machines get no response either does {} suspect it, {} after the crash, and gossip that to the rest.':
      (w, it, time) => [
        w.is(w.shown, `${it} log`, /is suspect/),
        w.time() === time,
        kinds(
          w.all(`send ping to=${w.laneName(w.at)}`, undefined, w.at, w.shown).map((each) => w.laneName(each)),
        ) > 1,
        w.after('log', new RegExp(`is suspect, according to ${it}`)) > 1,
      ],
  },
  {
    'A machine that is only slow would receive the suspicion and refute it.': general,
    'A crashed machine can’t.': (w) => [
      w.role(w.laneName(w.last('crash')), w.shown) === 'down',
      !w.during('log', /is alive/),
    ],
    '{} does, {} later.': (w, it, time) => [
      w.is(w.shown, `${it} log`, new RegExp(`is dead, according to ${it}`)),
      w.time() === time,
    ],
    'The other machines’ suspicions have shortened the wait.': (w) => {
      const endsMs = (event: number): number =>
        w.view(w.laneName(w.shown), event).suspicions?.[0]?.timer?.endMs ?? Number.NaN;
      return endsMs(w.last(`${w.laneName(w.shown)} deliver`, undefined, w.shown)) < endsMs(w.at);
    },
    'There is no vote, so this works without a majority.': (w) => w.all('vote').length === 0,
    'For the same reason, the two halves of a partitioned network each declare the other dead.': general,
  },
  {
    'The second cluster is etcd.': isEtcd,
    'Its {} crashes at the same time.': (w, it) => {
      const other = w.other(0, 'crash');
      return [w.is(w.at, `${it} crash`), other.run.trace.timesNs[other.at] === w.run.trace.timesNs[w.at]];
    },
    '{} later the leader still sends it heartbeats.': (w, time) => [
      w.time() === time,
      w.is(w.shown, `${w.leader(w.shown)} send MsgHeartbeat to=${w.laneName(w.at)}`),
    ],
    'It remains a member, and counts toward the quorum size, until an operator removes it.': (w) =>
      !w.during('log', /switched to configuration/),
  },
  {
    'Gossip spreads news of a failure quickly, but machines can disagree.': general,
    'With an etcd lease, the cluster decides once for all clients, but needs a majority: “npx detcd compare detection” shows both.':
      general,
  },
];

/** The checks of each lesson's statements, by lesson id. */
export const statementChecks: Readonly<Record<string, readonly StatementChecks[]>> = {
  agree,
  'one-dies': oneDies,
  leader,
  term,
  majority,
  log,
  election,
  replication,
  'split-vote': splitVote,
  prevote,
  wal,
  fsync,
  snapshot,
  membership,
  'read-index': readIndex,
  mvcc,
  watch,
  lease,
  'v2-watch': v2Watch,
  quota,
  'figure-8': figure8,
  redis,
  zookeeper,
  multiraft,
  gossip,
};
