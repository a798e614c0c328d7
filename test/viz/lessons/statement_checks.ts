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
import { isolation, mvcc, wal } from './storage_checks.ts';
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
      w.is(w.at, 'c2 invoke', /^get x, serializable/),
      w.during(`${away} requestDeliver from=c2`),
    ],
    'That means: “return your copy of x, without checking with the others”.': (w) => [
      w.is(w.at, 'invoke', /serializable/),
      !w.during('send MsgReadIndex'),
    ],
    'c1 has stored 2, but c2 receives 1.': (w) => [
      w.before('c1 return ok', /^put x = 2 /),
      w.is(w.shown, 'c2 return ok', /-> = 1$/),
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
    'A change counts only when more than half of all machines have it.': general,
    'That is a *majority*: two of three, or three of five.': general,
  },
  {
    'The network breaks: {} are cut off.': (w, two) => w.cutOff() === two.replace(' and ', ' '),
    'c1 asks {}, the leader: put x = 2.': (w, requested) => [
      w.is(w.at, `c1 invoke via=${requested}`, /^put x = 2 /),
      w.leader() === requested,
      w.cutOff().includes(requested),
    ],
    'Two of five are too few, so x = 2 stays dashed.': (w) => [
      w.having(w.top(w.leader(), w.shown), w.shown).length === 2,
      !w.during(`${w.leader()} commit`),
      w.during('c1 return unknown'),
    ],
    '{} hears no majority, and stops leading.': (w, old) => [
      w.leader() === old,
      w.during(`${old} role follower term=${w.term(old)}`),
      w.role(old, w.shown) !== 'leader',
    ],
    'The other three have chosen {}.': (w, next) => [w.leader(w.shown) === next, !w.cutOff().includes(next)],
  },
  {
    'The new leader has stored x = 3 for c2.': (w) =>
      w.before(`c2 return ok via=${w.leader()}`, /^put x = 3 /),
    'Now the network is repaired.': (w) => w.is(w.at, 'fault', heal),
    'A change that is done is never lost.': (w) => [
      w.holding(3).length === 3,
      w.holding(3, w.shown).length === 5,
    ],
    'Only one side can have a majority.': general,
    'That prevents a *split brain*: two sides that accept conflicting changes.': general,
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
    'A leader’s own entry counts once a majority has it: then it is *committed*.': general,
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
    'No leader is heard.': (w) => !w.before('deliver'),
    'The timeout of {} ends first.': (w, first) => [
      w.laneName(w.at) === first,
      w.before('role candidate') === 1,
    ],
    '{} saves term {} and its own vote to disk.': (w, it, raised) => [
      w.all(`${it} vote term=${raised} votedFor=${it}`, undefined, -1, w.shown).length,
      w.next(`${w.laneName(w.at)} syncDone`, /wal/) < w.next('send MsgVote', undefined, -1),
    ],
    'Then it sends RequestVote.': (w) => w.is(w.shown, 'send MsgVote'),
    'In the paper, the first election is for term 1.': general,
  },
  {
    'RequestVote reaches {}, which has not voted in this term.': (w, it) => [
      w.is(w.at, `${it} deliver MsgVote`),
      !w.before(`${it} vote term=2`),
    ],
    'With two of three, {} leads.': (w, it) => [
      w.leader(w.shown) === it,
      w.during(`${it} deliver MsgVoteResp`) === 1,
    ],
    'Each member votes once per term, so a term has at most one leader.': general,
    'Its first entry is an empty *no-op*.': (w) => {
      const { entries = [] } = w.view(w.leader(w.shown), w.shown).log ?? {};
      return entries.find((entry) => entry.term === 2)?.command === 'no-op';
    },
  },
  {
    '{} has crashed.': (w, old) => [w.is(w.at, `${old} crash`), w.leader(w.at - 2) === old],
    'Its heartbeats stop.': (w) => [w.before('send MsgHeartbeat'), !w.during('send MsgHeartbeat')],
    '{} later, {} times out and becomes a candidate.': (w, time, next) => [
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
    'There is a new leader.': (w) => [w.role(w.leader()) === 'leader', w.term(w.leader()) > 2],
    '{} restarts with the log and the term on its disk.': (w, old) => [
      w.is(w.at, `${old} boot`),
      w.arg(w.next(`${old} recovered`), 'entries'),
      w.is(w.next(`${old} role`), 'role term=2'),
    ],
    'Every member starts as a follower.': (w) => w.is(w.next(`${w.laneName(w.at)} role`), 'role follower'),
    'A message of term {} tells {} whom to follow.': (w, higher, old) => [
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
    'Four members run on a slow network.': (w) => [
      w.members.length === 4,
      w
        .all('deliver', undefined, -1, w.shown)
        .every((each) => within(w.ms(w.run.trace.causes[each], each), 100, 101)),
    ],
    'The leader crashes.': (w) => w.is(w.at, `${w.leader(w.at - 2)} crash`),
    'Members that are down still count, so it needs three.': general,
    'Here all three become candidates at almost the same time.': (w) => [
      w.during(`role candidate term=${w.arg(w.shown, 'term')}`) === 3,
      w.ms(w.next('role candidate')) < 100,
    ],
  },
  {
    'Each candidate has already voted for itself.': (w) =>
      w.members
        .filter((name) => w.role(name) !== 'down')
        .map(
          (name) =>
            w.last(`${name} vote term=${w.term(name)} votedFor=${name}`) < w.last(`${name} syncDone`, /wal/),
        ),
    'All vote requests are rejected.': (w) => [
      w.all(`send MsgVoteResp term=${w.term(w.laneName(w.at))} reject=1`).length === 3 * 2,
    ],
    'In etcd, {} then becomes a follower.': (w, it) => [
      w.is(w.shown, `${it} role follower term=${w.term(it)}`),
      !w.after(`role leader term=${w.term(it)}`),
    ],
    'In the paper, it stays a candidate until its next timeout.': general,
  },
  {
    '{} tries again.': (w, it) => [
      w.is(w.at, `${it} role candidate`),
      w.all(`${it} role candidate`, undefined, w.last('crash'), w.at).length === 2,
    ],
    'The other timers are still running, so it wins {} later.': (w, time) => [
      !w.during('role candidate'),
      w.leader(w.shown) === w.laneName(w.at),
      w.time() === time,
    ],
    'The more timeouts vary relative to latency, the rarer split votes are.': general,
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
    'In both clusters, {} is partitioned.': (w, away) => [
      ...bothPartitions(w).map(
        (each) => each.cutOff() === away && each.ms(each.at, each.next('fault', heal)) === 5000,
      ),
      bothPartitions(w)
        .map((each) => each.all('send MsgPreVote').length > 0)
        .join() === 'false,true',
    ],
    'Each timeout starts an election.': (w) => w.during(`${w.cutOff()} role candidate`) > 2,
    'Its term climbs from {} to {}.': (w, was, is) => [
      w.term(w.cutOff()) === number(was),
      w.term(w.cutOff(), w.shown) === number(is),
    ],
  },
  {
    'With PreVote, {} first asks whether the others would vote for it.': (w, away) => [
      w.cutOff() === away,
      w.during(`${away} send MsgPreVote`),
    ],
    'Its requests are dropped.': (w) => [
      w.during('drop MsgPreVote'),
      !w.during('deliver MsgPreVote'),
      !w.during('send MsgPreVoteResp'),
    ],
    'Its term is unchanged.': (w) =>
      w.term(w.cutOff(), w.shown) === w.term(w.cutOff(), w.last('fault', partition)),
    'It starts an election only if a majority would vote for it.': general,
  },
  {
    'The partition heals.': (w) => w.is(w.at, 'fault', heal),
    'Without PreVote, {} receives a heartbeat of the lower term {}.': (w, away, low) => [
      w.during(`send MsgHeartbeat to=${away} term=${low}`),
      w.during(`${away} deliver MsgHeartbeat`),
      number(low) < w.term(away),
    ],
    'Its response carries the higher term, so {} steps down.': (w, old) => [
      w.is(w.shown, `${old} role follower`),
      w.term(old, w.shown) > w.term(old),
      w.ms(w.next(`${old} deliver from=${lastPartitioned(w)}`)) === 0,
    ],
    'The cluster loses a healthy leader, and waits for an election.': (w) => [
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
    'It follows the leader, which stays in place.': (w) => [
      w.ms(w.at, w.next(`${lastPartitioned(w)} role follower`)) === 0,
      !w.during(`${w.leader()} role`),
    ],
    'For the next {}, writes continue here, but stall without PreVote.': (w, time) => {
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
    'PreVote prevents that.': general,
    'It is from the Raft thesis (9.6), not the paper, and etcd uses it by default since version 3.5.':
      general,
  },
];

// --- the log

const replication: StatementChecks[] = [
  {
    'A follower forwards a put to the leader.': (w) => [
      w.is(w.at, 'invoke', put),
      w.during(`${w.via(w.at)} send MsgProp to=${w.leader()}`),
      w.ms(w.shown, w.next(`${w.leader()} append`)) === 0,
    ],
    '{} sends while it syncs.': (w, it) => [
      w.is(w.shown, `${it} send MsgApp entries=1`),
      w.ms(w.next(`${it} deliver MsgProp`)) === 0,
      w.ms(w.shown, w.next(`${w.leader()} syncStart`, /wal/)) === 0,
      w.ms(w.shown, w.next(`${w.leader()} syncDone`, /wal/)) > 0,
    ],
    'The paper does not forward: it redirects the client.': general,
  },
  {
    'The leader has synced the entry, and one follower has acknowledged it.': (w) => [
      w.last(`${w.leader()} syncDone`, /\.wal$/) > w.last(`${w.leader()} append`),
      w.all('deliver MsgAppResp', undefined, w.last(`${w.leader()} append`), w.at).length === 1,
    ],
    '{} records each follower’s last acknowledged entry as *matchIndex*.': (w, it) => [
      w.is(w.at, `${it} deliver MsgAppResp`),
      w.arg(arriving(w), 'index') === w.top(it).index,
    ],
    'With itself it counts a majority, so it commits and applies the entry.': (w) =>
      ['commit', 'apply'].map((kind) => w.during(`${w.leader()} ${kind} index=${w.top(w.leader()).index}`)),
  },
  {
    'The followers have not applied the entry.': (w) => {
      const entry = w.top(w.leader());
      return [
        w.having(entry).length === 3,
        w.before(`commit index=${entry.index}`) === 1,
        w.before(`apply index=${entry.index}`) === 1,
      ];
    },
    '{} reads *leaderCommit* from the next append.': (w, it) => [
      w.ms(w.next(`${it} deliver MsgApp`)) === 0,
      w.during(`${it} apply index=${w.top(w.leader()).index}`),
    ],
    'Until then its copy is *stale*: out of date.': general,
  },
  {
    'A follower is partitioned.': (w) => w.role(w.cutOff()) === 'follower',
    'The client uses another member.': (w) => [
      kinds(w.all('c1 invoke', put, -1, w.shown).map((each) => w.via(each))) === 1,
      w.via(w.shown) !== w.cutOff(),
    ],
    'It succeeds, because two of three are a majority.': (w) => [
      w.is(w.shown, 'return ok', put),
      w.having(w.top(w.leader(), w.shown), w.shown).length === 2,
    ],
    'Appends to the third member are dropped.': (w) =>
      w.during(`${w.cutOff()} drop MsgApp from=${w.leader()}`),
  },
  {
    'The partition heals.': (w) => w.is(w.at, 'fault', heal),
    'The follower lacks entries.': (w) => [
      w.ms(w.last('fault', partition), w.at) === 700,
      w.top(lastPartitioned(w)).index === w.top(w.leader(), w.last('fault', partition)).index,
      w.top(lastPartitioned(w)).index < w.top(w.leader()).index,
    ],
    '{} rejects an append that would leave a gap.': (w, it) =>
      w.during(`${it} send MsgAppResp reject=1 hint=${w.top(it).index}`),
    'The leader lowers nextIndex, and has filled the gap after {}.': (w, time) => [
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
    'With an injected bug (respond-before-fsync), members do not wait for fsync.': (w) =>
      hasBug(w, 'respond-before-fsync'),
    'On {}, one takes at least 0.1 s.': (w, slow) =>
      w
        .all(`${slow} syncDone`, undefined, w.next(`${slow} syncStart`), w.next('crash'))
        .map((each) => w.ms(w.run.trace.causes[each], each) >= 100),
    'It acknowledges immediately.': (w) => [
      w.is(w.shown, 'send MsgAppResp reject=0'),
      w.ms(w.last(`${w.laneName(w.shown)} deliver MsgApp`, undefined, w.shown)) === 0,
    ],
    'The entry is only in its page cache.': (w) => [
      w.during(`${w.laneName(w.shown)} write`, /wal/),
      !w.during(`${w.laneName(w.shown)} syncDone`),
    ],
  },
  {
    '{} loses power.': (w, it) => w.is(w.at, `${it} crash drop`),
    'It has acknowledged the entries up to {}.': (w, index) =>
      acknowledged(w, w.laneName(w.at)) === number(index),
    'Its log has {} entries.': (w, entries) =>
      w.is(w.shown, `${w.laneName(w.at)} recovered entries=${entries}`),
    'The leader still counts on all {}.': (w, index) => [
      acknowledged(w, w.laneName(w.at)) === number(index),
      w.top(w.laneName(w.at), w.shown).index < number(index),
      w.before(`${w.leader()} deliver MsgAppResp from=${w.laneName(w.at)}`),
    ],
  },
  {
    'The leader’s next heartbeat carries the last acknowledged index as leaderCommit.': (w) =>
      w.arg(w.last(`send MsgHeartbeat to=${w.laneName(w.at)}`, undefined, w.shown), 'commit') ===
      acknowledged(w, w.laneName(w.at)),
    'That index is beyond its log, so etcd panics.': (w) => [
      w.is(w.shown, `${w.laneName(w.at)} failed`),
      w.ms(w.next(`${w.laneName(w.at)} deliver MsgHeartbeat`)) === 0,
    ],
    'Had a majority lost those entries, acknowledged writes could vanish unnoticed.': general,
  },
  {
    'Without the bug, a member responds only after fsync.': (w) => [
      ...isSameScenario(w, 'respond-before-fsync'),
      w.ms(w.last(`${w.laneName(w.at)} syncDone`, /wal/), w.last(`${w.laneName(w.at)} send MsgAppResp`)) ===
        0,
    ],
    '{} acknowledges up to {}, and loses power.': (w, it, index) => [
      w.before('fault', new RegExp(`"disk",.*"member":${it.slice(1)}\\b`)),
      acknowledged(w, it) === number(index),
    ],
    'It has {} entries, and gets the rest from the leader.': (w, entries) => [
      w.is(w.shown, `recovered entries=${entries}`),
      number(entries) >= acknowledged(w, w.laneName(w.at)),
      w.after(`${w.laneName(w.at)} append firstIndex=${number(entries) + 1}`),
    ],
    'The power failure destroyed only unacknowledged entries.': (w) => [
      w.top(w.laneName(w.at), w.at - 1).index > w.arg(w.shown, 'entries'),
      passed(w),
    ],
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
/** The send event of the message that the step's question is about. */
const arriving = (w: RunQuery): number => w.run.trace.causes[w.at] as number;
const oldLeader = (w: RunQuery): string => w.laneName(w.next('role leader', undefined, -1));
/** The first entry that the old leader appends while it is partitioned. */
const strayEntry = (w: RunQuery): { index: number; term: number } => ({
  index: w.arg(w.next(`${oldLeader(w)} append`, undefined, w.next('fault', partition, -1)), 'firstIndex'),
  term: 2,
});

const logConflict: StatementChecks[] = [
  {
    'While partitioned, {} has appended three entries of term 2.': (w, old) => [
      w.cutOff() === old,
      w.top(old).term === 2,
      w.top(old).index === strayEntry(w).index + 2,
    ],
    'Now {} leads the other side.': (w, it) => [w.is(w.at, `${it} role leader`), it !== oldLeader(w)],
    'It commits two entries of its own term.': (w) => w.arg(w.shown, 'index') === strayEntry(w).index + 1,
    'Now the logs *conflict*: one index has different terms.': (w) =>
      w.having(strayEntry(w), w.shown).join() === oldLeader(w),
    'The old leader hears no majority, so etcd’s CheckQuorum makes it step down.': (w) => [
      w.role(w.cutOff()) === 'leader',
      w.during(`${w.cutOff()} log`, /quorum is not active/),
    ],
  },
  {
    'The new leader has crashed.': (w) => w.inRole('down').join() === w.laneName(w.last('role leader')),
    '{} is back, and requests a vote with the longest log.': (w, old) => [
      w.is(arriving(w), `${old} send MsgVote`),
      ...w.members.map((name) => name === old || w.top(name).index < w.top(old).index),
    ],
    'A log is more *up to date* if its lastLogTerm is higher, and length only breaks ties.': (w) =>
      w.arg(arriving(w), 'logTerm') < w.top(w.laneName(w.at)).term,
    'This *election restriction* protects committed entries.': general,
  },
  {
    'The next leader sends {} an append.': (w, it) => [
      w.is(w.at, `${it} deliver MsgApp from=${w.leader()}`),
      it === oldLeader(w),
    ],
    'It must follow entry {} (*prevLogIndex*), of term {} (*prevLogTerm*).': (w, index, own) =>
      w.is(arriving(w), `send index=${index} logTerm=${own}`),
    'Its own entry there has term 2, so this *consistency check* fails.': (w) => [
      w.having({ index: w.arg(arriving(w), 'index'), term: 2 }).join() === oldLeader(w),
      w.is(w.shown, 'send reject=1'),
    ],
    'Logs that share an entry also share all earlier ones.': general,
  },
  {
    'The leader receives the rejection.': (w) => [
      w.laneName(w.at) === w.leader(),
      w.is(arriving(w), 'send reject=1'),
    ],
    'The leader lowers nextIndex to {}, and {} replaces its entries from there.': (w, index, it) => [
      w.during(`send MsgApp to=${it} index=${number(index) - 1}`),
      w.having(strayEntry(w), w.shown).length === 0,
    ],
    'Basic Raft goes back one entry per rejection.': general,
    'etcd uses the follower’s hint to skip several.': (w) => [
      w.during('send MsgApp') === 1,
      w.arg(arriving(w), 'index') > strayEntry(w).index,
    ],
  },
  {
    'A leader never changes its own entries, and overwrites those that conflict with them.': general,
    'That is safe, because only a member with every committed entry can be elected.': general,
  },
];

const firstTwo = (w: RunQuery): string => w.cutOff(w.next('fault', /"partition"(?!.*only)/, -1));

const figure8: StatementChecks[] = [
  {
    'Links with red bars drop appends.': (w) => w.is(w.at, 'fault', /"only":\["MsgApp"\]/),
    'So entry {} from {} will reach only one follower.': (w, index, it) => [
      oldEntry(w).index === number(index),
      w.leader() === it,
      w.having(oldEntry(w), w.shown).length === 2,
    ],
    'Two of five are too few.': (w) => [
      w.state(w.leader(), w.shown).commit < oldEntry(w).index,
      !w.during('invoke ok', put),
    ],
    'Now those two are partitioned.': (w) => [
      w.cutOff(w.shown) === w.having(oldEntry(w), w.shown).join(' '),
      !w.cutOff(w.shown).includes(w.laneName(w.next('role candidate'))),
    ],
    'The blocked links will stop the next leader’s appends too.': (w) =>
      w.after(`drop MsgApp from=${w.laneName(w.next('role leader'))} partition`),
  },
  {
    'The other three elect {} in term {}.': (w, it, own) => [
      w.is(w.at, `${it} role leader term=${own}`),
      w.having(oldEntry(w)).join(' ') === w.cutOff(),
      w.before(`send MsgVoteResp term=${own} to=${it} reject=0`) === 2,
    ],
    'It appends a different entry {}.': (w, index) => [
      oldEntry(w).index === number(index),
      w.having({ index: number(index), term: w.arg(w.at, 'term') }, w.shown).includes(w.laneName(w.at)),
    ],
    'It is safe.': (w) => w.members.map((name) => w.state(name).commit < oldEntry(w).index),
    'But before its entry is replicated, {} is partitioned and the others are reconnected.': (w, it) => [
      w.cutOff(w.shown) === it,
      w.having({ index: oldEntry(w).index, term: w.term(it) }, w.shown).join() === it,
    ],
  },
  {
    '{} leads term {}.': (w, it, own) => w.is(w.at, `${it} role leader term=${own}`),
    'It replicates the old entry {} to a majority.': (w, index) => [
      w.having({ index: number(index), term: 2 }, w.shown).length === 4,
      w.having(oldEntry(w)).includes(w.laneName(w.at)),
      w.during(`${w.laneName(w.at)} send MsgApp index=${oldEntry(w).index - 1}`),
    ],
    'It may not.': general,
    'But with this run’s injected bug (commit-earlier-term), {} commits and applies entry {}.': (
      w,
      it,
      index,
    ) => [
      hasBug(w, 'commit-earlier-term'),
      w.is(w.shown, `${it} commit index=${index}`),
      oldEntry(w).index === number(index),
      w.ms(w.next(`${it} apply index=${index}`)) === 0,
    ],
  },
  {
    '{} returns, and the first two are partitioned.': (w, it) => [
      w.cutOff() === firstTwo(w),
      w.laneName(w.at) === it,
      w.before(`${it} role leader`) === 2,
    ],
    'Its last entry has term {}, so it wins term {}.': (w, last, own) => {
      const votes = w.all(`vote term=${own} votedFor=${w.laneName(w.at)}`);
      return [
        votes.map((each) => w.top(w.laneName(each), each).term).join() === `${last},2,2`,
        w.is(w.at, `role leader term=${own}`),
      ];
    },
    '{} overwrites it with term {} on two members.': (w, it, later) => [
      w.leader() === it,
      w.having(oldEntry(w)).length === 4,
      w.having(oldEntry(w), w.shown).join(' ') === firstTwo(w),
      w.having({ index: oldEntry(w).index, term: number(later) }, w.shown).length === 3,
    ],
    'Now members have applied different entries at index {}.': (w, index) => [
      w.ms(w.next(`${w.leader()} apply index=${index}`)) === 0,
      w.before(`${w.laneName(w.last('role leader', undefined, w.at - 9))} apply index=${index}`),
    ],
    'Raft must never allow that.': general,
  },
  {
    'Without the bug, {} leads term {} and replicates the old entries.': (w, it, own) => [
      ...isSameScenario(w, 'commit-earlier-term'),
      w.is(w.at, `${it} role leader term=${own}`),
      w.having(oldEntry(w), w.shown).length > w.having(oldEntry(w)).length,
    ],
    'Once a majority has an entry of term {}, no member without it can win.': (w, own) =>
      w.having({ index: w.arg(w.shown, 'index'), term: number(own) }, w.shown).length >= 3,
    'That commits everything up to {}.': (w, index) => [
      w.is(w.shown, `${w.laneName(w.at)} commit index=${index}`),
      w.state(w.laneName(w.at)).commit < oldEntry(w).index,
    ],
    'Hence a leader’s no-op.': general,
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
    '{} has saved a snapshot at entry {}.': (w, it, index) =>
      w.is(w.at, `${it} snapshotSaved index=${index}`),
    'After the next snapshot, at {}, the entries up to {} are discarded.': (w, index, gone) => [
      savedAt(w, w.shown) === number(index),
      number(gone) === number(index) - kept(w),
    ],
    'etcd need not copy its keys: its backend is the snapshot.': general,
  },
  {
    '{} is back.': (w, away) => [w.is(w.at, 'fault', heal), lastPartitioned(w) === away],
    'Its log ends at {}.': (w, index) => w.top(lastPartitioned(w)).index === number(index),
    'The leader’s begins at {}.': (w, first) => savedAt(w, w.at) - kept(w) + 1 === number(first),
    '{} sends InstallSnapshot with the state after entry {}.': (w, it, index) => [
      w.is(w.shown, `${it} send MsgSnap`),
      w.state(it, w.shown).applied === number(index),
    ],
    'The paper sends it in chunks, and etcd as one message.': general,
  },
  {
    'The snapshot reaches {}, which has its own database and log.': (w, it) => [
      w.is(w.at, `${it} deliver MsgSnap`),
      w.before(`${it} write`, /snap\/db$/),
      w.top(it).index,
    ],
    '{} jumps from entry {} to entry {}.': (w, it, was, is) => [
      w.top(it).index === number(was),
      !w.during(`${it} apply`),
      w.is(
        w.shown,
        `${it} snapshotInstalled index=${is} revision=${w.arg(w.last(`${w.leader()} apply index=${is}`), 'revision')}`,
      ),
    ],
    'It syncs the snapshot before it records it in the WAL, so a crash in between is harmless.': (w) =>
      w.next(`${w.laneName(w.at)} syncDone`, /snap/) < w.next(`${w.laneName(w.at)} write`, /wal/),
  },
  {
    'Meanwhile the leader has appended more entries.': (w) =>
      w.top(w.leader()).index > w.arg(w.last('snapshotInstalled'), 'index'),
    'It gets them as appends, because the leader still has them.': (w) => [
      w.ms(w.last(`${w.laneName(w.at)} deliver MsgApp`), w.at) === 0,
      w.all('send MsgSnap').length === 1,
    ],
    '{} applies entry {}.': (w, it, index) => [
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
    '{} joins three members as a *learner*: it gets the log, but no vote.': (w, it) => [
      w.before('boot') === 3,
      isRequested(w, 'addLearner', it),
      w.during('log', /voters=\(1 2 3\) learners=\(4\)/),
      w.during('n4 append'),
    ],
    'Learners don’t count.': general,
    'A voter with an empty log would raise the quorum before it could help.': general,
  },
  {
    'An operator requests the *promotion* of {} to a voter.': (w, it) => isRequested(w, 'promoteMember', it),
    'The learner needs 90% of the log.': (w) => w.top('n4').index >= 0.9 * w.top(w.leader()).index,
    'In etcd, a change counts once it is applied.': (w) => [
      w.during('n4 append'),
      w.ms(w.next('n4 log', /voters=\(1 2 3 4\)/)) === 0,
    ],
    'In the paper, it counts once it is appended, and goes through *joint consensus*.': general,
  },
  {
    'An operator removes {}, the leader of term {}.': (w, it, own) => [
      isRequested(w, 'removeMember', it),
      w.leader() === it,
      w.term(it) === number(own),
    ],
    'The leader commits the entry that removes it, and leaves.': (w) => [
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
    'etcd changes one member at a time, so that old and new majorities overlap.': general,
    'Add new members as learners first.': general,
  },
];

// --- clients

const readIndex: StatementChecks[] = [
  {
    'With an injected bug (local-reads), members read their own copies.': (w) => [
      hasBug(w, 'local-reads'),
      !w.before('send MsgReadIndex'),
    ],
    'A follower is partitioned.': (w) => [
      w.role(w.cutOff()) === 'follower',
      w.during(`${w.cutOff()} requestDeliver`),
    ],
    'After {}, {} reads x = {}.': (w, time, client, value) => [
      w.time() === time,
      w.laneName(w.shown) === client,
      w.text(w.shown) === `get x -> = ${value}`,
      w.via(w.shown) === w.cutOff(),
    ],
    'Nothing shows that it is stale.': (w) => [
      w.is(w.shown, 'return ok'),
      w.arg(w.shown, 'revision') < w.arg(w.last('return ok', put, w.shown), 'revision'),
    ],
  },
  {
    'A *checker* rejects this run.': (w) => !passed(w),
    '{} had {} acknowledged.': (w, client, write) =>
      w.before(`${client} return ok`, new RegExp(`^put ${write} `)),
    'Only then did {} begin to read {}.': (w, client, value) => [
      w.is(w.shown, `${client} return ok`, new RegExp(`^get x -> = ${value}$`)),
      w.last('return ok', new RegExp(`^put x = ${value} `)) < w.last('return ok', put),
      w.is(w.at, `${client} invoke`, get),
    ],
    'Concurrent operations may take effect in either order.': general,
    'But this read began after the acknowledgement.': (w) =>
      w.arg(w.shown, 'revision') < w.arg(w.last('return ok', put), 'revision'),
  },
  {
    'Without the bug, {} first asks the leader for its commit index.': (w, it) => [
      ...isSameScenario(w, 'local-reads'),
      w.is(w.at, `${it} send MsgReadIndex to=${w.leader()}`),
      w.before(`invoke via=${it}`, /^get x /),
    ],
    'That is *ReadIndex*.': general,
    'A round of heartbeats confirms that a majority still follows it.': (w) => [
      w.during('send MsgHeartbeat') >= 2,
      w.next('deliver MsgHeartbeatResp') < w.next('send MsgReadIndexResp'),
    ],
    'After {} the follower has the index.': (w, time) => [w.time() === time, !w.during('append')],
    'It responds once it has applied that far.': (w) =>
      w.state(w.laneName(w.at), w.next(`${w.laneName(w.at)} responseSend`)).applied >=
      w.arg(w.next('send MsgReadIndexResp'), 'index'),
  },
  {
    'A client reads x from the partitioned follower again.': (w) => [
      w.cutOff() === w.other(0, 'fault', partition).cutOff(),
      w.is(w.at, `invoke via=${w.cutOff()}`, /^get x /),
    ],
    'The read times out after {}.': (w, time) => [w.time() === time, w.is(w.shown, 'return', /no response/)],
    'Without a majority, a member gives up availability to stay consistent.': general,
    'A serializable read would succeed, but be stale.': general,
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
    'c1 gets a lease of 2 s.': (w) => w.is(w.at, 'c1 return ok', /^grant a lease of 2 s/),
    'It creates the key “lock”, which ends with that lease.': (w) => takesLock(w, w.next('c1 invoke')),
    'It renews every second, well before its TTL ends.': (w) =>
      within(w.ms(w.next('return', renew), w.last('invoke', renew, w.shown)), 900, 1000),
  },
  {
    'c1 is partitioned.': (w) => w.cutOff() === 'c1',
    'c2 watches the key.': (w) => [w.before('c2 watched', /"key":"lock"/), !w.before('c2 invoke')],
    'The leader *revokes* the lease through the log.': (w) => [
      w.laneName(w.next('append')) === w.leader(),
      !w.during('send MsgProp'),
    ],
    '{} after the last renewal, c2 sees the deletion.': (w, time) => [
      w.time(w.last('c1 return ok', renew, w.shown)) === time,
      w.is(w.shown, 'c2 watched', /"delete","key":"lock"/),
      w.after(`apply index=${w.top(w.leader(), w.shown).index} revision=${w.arg(w.shown, 'revision')}`) === 3,
    ],
    'A new leader would restart the TTL.': general,
  },
  {
    'c2 creates the key, in a transaction that requires its absence.': (w) => [
      w.before('c2 return ok', /^grant a lease/),
      w.laneName(w.at) === 'c2',
      ...takesLock(w, w.at),
    ],
    'c1 still runs.': (w) => [
      w.cutOff() === 'c1',
      !w.before('c1 crash'),
      w.last('c1 responseDeliver') < w.last('fault', partition),
    ],
    // c1 still sends renewals, and the lock is no longer its own.
    'Unanswered renewals do not count.': (w) => w.view(w.leader(), w.shown).data?.values['lock'] === 'c2',
    'The key’s revision is a *fencing token*: it grows with each holder, so a store can reject late writes from c1.':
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
    'A client keeps overwriting forty keys, 40 KB in all.': (w) => [
      keysPut(w) === 40,
      w.during('invoke') ===
        w
          .all('invoke', undefined, w.at, w.shown)
          .filter((each) => /= x{1000}"|"x{1000}"/.test(w.run.trace.text(each, 3))).length,
      keysPut(w) * 1000 === 40_000,
    ],
    'The database’s size limit, or *quota*, is 160 KB.': (w) => settings(w)['quotaBytes'] === 160 * 1024,
    'After {} writes, a put gets the error “database space exceeded”.': (w, writes) => [
      w.before('return ok', put) + w.during('return ok', put) === number(writes),
      w.is(w.shown, 'return', /^put .*database space exceeded$/),
    ],
    'Old revisions stay until a compaction.': general,
  },
  {
    'The rejection has raised an *alarm* through the log.': (w) => {
      const refusal = w.last('invoke', /space exceeded/);
      return [
        w.all('append', undefined, refusal, w.at).length === 3,
        w.before(`apply index=${w.top(w.leader()).index}`) === 3,
        w.all('return ok', put, refusal, w.next('return', /^alarm/)).length === 0,
      ];
    },
    'Until an operator *disarms* it, every member rejects puts.': general,
    'Reads need no space.': (w) => w.is(w.shown, 'return ok', /^get/),
    'Deletes and compactions stay allowed, so that the cluster can recover.': (w) => [
      w.next('return ok', /^delete/) < w.next('invoke', /^alarm/),
      w.next('return ok', /^compact/) < w.next('invoke', /^alarm/),
    ],
  },
  {
    'An operator deletes the keys.': (w) => [
      w.is(w.at, 'invoke ok', /^delete big/),
      w.run.trace.text(w.next('return'), 3) === '{"deleted":40}',
    ],
    'A delete only adds a tombstone at a new revision.': (w) =>
      w.arg(w.next('return'), 'revision') === w.state(w.leader()).revision + 1,
    'Compaction frees pages, and defragmentation then rewrites each member’s file.': (w) => [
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
    'The alarm is replicated state, and does not end by itself.': general,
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
    'c2 has received revision {}.': (w, revision) => [
      lastReceived(w) === number(revision),
      receivedCount(w, -1, w.at) === number(revision) - 1,
      kinds(w.all(`apply revision=${revision}`).map((each) => w.arg(each, 'index'))) === 1,
    ],
    'Revisions are the same on all members.': general,
    'It is at {} now, so resuming at {} leaves no gap.': (w, now, next) => [
      w.is(w.shown, `c2 watched revision=${now}`),
      number(next) === number(now) + 1,
    ],
  },
  {
    '{} serves the watch.': (w, it) => [
      w.laneName(w.at) === it,
      !w.before('c2 watched', resumed),
      w.during('c2 watched', resumed),
    ],
    'Its process is killed, but its machine keeps running.': (w) =>
      w.is(w.last('fault'), 'fault', /"closes":true,.*"keep"/),
    'The operating system closes the connections.': general,
    'Only {} after the crash, c2 has resumed on another member.': (w, time) => [
      w.time() === time,
      w.is(w.shown, `c2 watched revision=${lastReceived(w) + 1}`, resumed),
      w.role(w.laneName(w.at), w.next('c2 watched', events)) === 'down',
    ],
  },
  {
    'Now c2 uses {}.': (w, it) => [
      w.laneName(w.at) === it,
      w.ms(w.last('c2 watched', events), w.at) < 200,
      w.during('c2 watched', resumed),
    ],
    'That whole machine dies.': (w) => w.is(w.last('fault'), 'fault', /"crash".*"drop"\}/),
    'A dead machine is as silent as an unchanged key.': (w) => [
      !w.during('c2 watched', events),
      w.role(w.laneName(w.at), w.next('c2 watched', events)) === 'down',
    ],
    'A *keepalive* probe finds out after 11 s.': (w) => [
      within(w.ms(), 10_950, 11_050),
      w.is(w.shown, 'c2 watched', resumed),
    ],
    'etcd’s Go client sends none unless you set DialKeepAliveTime.': general,
  },
  {
    'Meanwhile c1 has written more.': (w) => w.arg(w.last('c1 return ok', put), 'revision') > lastReceived(w),
    'Members do not share their watches.': general,
    'It gets {} changes in one batch, up to revision {}.': (w, count, revision) => [
      w.is(w.shown, `c2 watched count=${count} revision=${revision}`),
      lastReceived(w) + number(count) === number(revision),
    ],
    'Every member keeps that history.': general,
    'Had a compaction discarded it, c2 would get an error.': general,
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
    'c6 watches /d/x through etcd’s old API, *v2*.': (w) => [
      w.is(w.last('note', slowRequests), 'note', /"key":"\/d\/x".*"stream":false/),
      noted(w, w.last('note', slowRequests), 'waitIndex') ===
        noted(w, w.last('note', slowReceives, w.at - 1), 'index') + 1,
    ],
    'After change {}, it is busy for eleven seconds.': (w, index) => [
      w.is(w.at, 'note', slowReceives),
      noted(w, w.at, 'index') === number(index),
      w.ms(w.at, w.next('note', slowRequests)) === 11_000,
    ],
    'It keeps a ring buffer of 1,000 changes.': general,
    '{} later, change {} overwrites the one that c6 needs.': (w, time, index) => [
      w.time() === time,
      w.is(w.shown, 'note', /^c4 v2-watch-event/),
      noted(w, w.shown, 'index') === number(index),
      noted(w, w.shown, 'index') === noted(w, w.next('note', slowRequests), 'waitIndex') + 1000,
    ],
  },
  {
    'c6 requests its next change.': (w) => [
      w.is(w.shown, 'note', slowRequests),
      noted(w, w.shown, 'waitIndex') === noted(w, w.last('note', slowReceives), 'index') + 1,
    ],
    'Error 401: “the event in requested index is outdated and cleared”.': (w) =>
      noted(w, w.shown, 'refused') === 401,
    'It requested index {}, and the member is at {}.': (w, requested, is) => [
      noted(w, w.shown, 'waitIndex') === number(requested),
      noted(w, w.shown, 'etcdIndex') === number(is),
    ],
  },
  {
    'c6 reads the key’s current value, and watches again from the current index.': (w) => [
      w.during('note', /^c6 .*"get"/i),
      noted(w, w.shown, 'waitIndex') === noted(w, w.at, 'etcdIndex') + 1,
    ],
    'It skips the changes that the table marks.': (w) =>
      w
        .all('note', slowReceives, w.at)
        .every((each) => noted(w, each, 'index') > noted(w, w.at, 'etcdIndex')),
    '{} of them were to /d/x.': (w, times) =>
      w
        .all('note', /^c4 v2-watch-event.*?"node":\{"key":"\/d\/x"/)
        .filter((each) =>
          within(noted(w, each, 'index'), noted(w, w.at, 'waitIndex'), noted(w, w.at, 'etcdIndex')),
        ).length === number(times),
  },
  {
    'This run uses the current API, *v3*.': (w) => w.all('note', /v2-watch/).length === 0,
    'c2 was partitioned, and has missed more than 1,000 changes too.': (w) => [
      w.before('c1 return ok', /^txn/) * 20 === 1200,
      lastPartitioned(w) === 'c2',
      within(receivedCount(w, -1, w.at), 1, 199),
      w.is(w.at, 'fault', heal),
      1200 - receivedCount(w, -1, w.at) > 1000,
    ],
    'It gets {} events, without a gap.': (w, count) => [
      receivedCount(w, w.at, w.shown) === number(count),
      /"revision":(\d+)/.exec(w.text(w.shown))?.[1] === String(lastReceived(w) + 1),
    ],
    'A v3 watch reads the store’s history, which lasts until a compaction.': general,
  },
  {
    'A slow consumer loses events from a bounded buffer.': general,
    'Any client can read a numbered history until it is explicitly compacted.': general,
  },
];

// --- other systems

const redis: StatementChecks[] = [
  {
    'In both clusters, c1 and the leader are partitioned.': (w) =>
      [w, w.other(1, 'note', /^c1 writes/)].map((each) => each.cutOff() === `${each.leader()} c1`),
    'c1 writes x.': (w) => w.during('c1 invoke', /^put x /),
    'Without a majority, the write times out.': (w) => [
      !w.during(`deliver from=${w.leader()}`),
      w.during('c1 return unknown', /no response/),
    ],
    '{} also steps down: that is etcd’s *CheckQuorum*, which the paper lacks.': (w, old) => [
      w.leader() === old,
      w.during(`${old} role follower term=${w.term(old)}`),
    ],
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
    'The primary replicates asynchronously, so no other machine has x.': (w) =>
      !w.during(`deliver from=${w.leader()}`),
  },
  {
    'The other side has chosen a new primary.': (w) => [
      w.inRole('leader').length === 2,
      !lastPartitioned(w).includes(w.leader()),
    ],
    'The partition heals, and c2 reads x.': (w) => [
      w.is(w.at, 'fault', heal),
      w.during('c2 invoke', /"get", "x"/),
    ],
    'The old primary replaces its data with the new one’s.': (w) => [
      w.during(`${lastPartitioned(w).slice(0, 2)} role follower`),
      w.during(`${lastPartitioned(w).slice(0, 2)} log`, new RegExp(`full resync from ${w.leader()}`)),
    ],
    'The acknowledged x is lost.': (w) => [
      w.before('note', /^c1 stored \{"result":true/),
      w.is(w.shown, 'note', /^c2 found \{"result":false/),
    ],
    'The setting min-replicas-to-write only limits such losses.': general,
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
    'c1 has written x.': (w) => [
      w.before('c1 return ok', /create.*\/x/),
      kinds(w.all('syncDone', undefined, w.last('c1 invoke'), w.at).map((each) => w.laneName(each))) === 2,
    ],
    'c2 reads it from a server that lags behind.': (w) => [
      isHeldUp(w, w.via(w.next('c2 invoke'))),
      w.during('c2 invoke', /"get".*\/x/),
    ],
    'A ZooKeeper server reads its own copy.': (w) =>
      w.ms(w.next('requestDeliver from=c2'), w.next('responseSend to=c2')) === 0,
    'Each client sees changes in order, but not always the newest.': passed,
  },
  {
    'c2 first asks its server to catch up with the leader.': (w) => w.is(w.at, 'c2 invoke', /"sync"/),
    'ZooKeeper calls that sync.': general,
    'It finds x after {}.': (w, time) => [
      w.time() === time,
      w.next(`${w.via(w.at)} deliver from=${w.leader()}`) < w.next('c2 return'),
      w.ms(w.next('fault', heal)) < 10,
      w.is(w.shown, 'note', /^c2 found \{"result":true/),
    ],
    'But sync is no guarantee: a deposed leader can still answer it.': general,
  },
  {
    'In etcd, the follower lags in the same way.': (w) => [
      isEtcd(w),
      w.before('c1 return ok', /^put x /),
      isHeldUp(w, w.via(w.at)),
    ],
    'c2 reads x with the default options.': (w) => w.is(w.at, 'c2 invoke', /^get x /),
    'ReadIndex takes {}, about as long as sync.': (w, time) => {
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
    'As in TiKV, each *range* of keys is a *Raft group* with its own log.': general,
    'c1 splits a range.': (w) => [w.is(w.at, 'c1 invoke ok', /split/), w.before('invoke', /split/) === 1],
    '{} has won the election.': (w, it) => [
      w.is(w.shown, `${it} log`, /^leads the ranges from .*"\w"/),
      w.during('log', /MsgVote of "\w"/),
    ],
    'The halves can now move to different machines, which increases write throughput.': general,
  },
  {
    'A transfer locks its accounts, and commits with one record.': general,
    '{} finds a lock, but no such record.': (w, it) => [
      w.before(`${it} return`, /"lock"/),
      w.before(`${it} return ok`, statusOf(w)) === 10,
      w.is(w.last(`${w.text(w.at).slice(0, 2)} return`), 'return ok', statusOf(w)),
    ],
    'It writes a *rollback* record, with the request “end”.': (w) =>
      w.is(w.shown, 'return ok', /"end".*"ts": 0\b/),
    'The first record in the log wins, so a late commit is rejected.': general,
  },
  {
    'etcd has one Raft group.': isEtcd,
    'c1 sends a transfer, and is disconnected.': (w) => [
      w.before('c1 invoke unknown', /^txn put a .*put b /),
      w.cutOff() === 'c1',
    ],
    'c2 reads both accounts.': (w) => w.during('c2 invoke ok', /^txn range a, range b/),
    'The whole transfer is a single log entry.': (w) =>
      w.top(w.leader(), w.shown).index === w.top(w.leader()).index + 1,
    'It commits without its client, and leaves no lock.': (w) => [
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
    '{} has crashed, and will miss a ping.': (w, it) => [
      w.is(w.at, `${it} crash`),
      w.during(`send ping to=${it}`),
      !w.during(`${it} send`),
    ],
    'One lost ping proves little.': general,
    'When others fail too, {} gossips a suspicion, {} after the crash.': (w, it, time) => [
      w.is(w.shown, `${it} log`, /is suspect/),
      w.time() === time,
      kinds(
        w.all(`send ping to=${w.laneName(w.at)}`, undefined, w.at, w.shown).map((each) => w.laneName(each)),
      ) > 1,
      w.after('log', new RegExp(`is suspect, according to ${it}`)) > 1,
    ],
  },
  {
    'A slow machine would refute the suspicion.': general,
    'A crashed machine can’t.': (w) => [
      w.role(w.laneName(w.last('crash')), w.shown) === 'down',
      !w.during('log', /is alive/),
    ],
    '{} does, {} later.': (w, it, time) => [
      w.is(w.shown, `${it} log`, new RegExp(`is dead, according to ${it}`)),
      w.time() === time,
    ],
    'There is no vote, so both sides of a partition would declare each other dead.': (w) =>
      w.all('vote').length === 0,
  },
  {
    'In etcd, {} crashes at the same time.': (w, it) => {
      const other = w.other(0, 'crash');
      return [w.is(w.at, `${it} crash`), other.run.trace.timesNs[other.at] === w.run.trace.timesNs[w.at]];
    },
    '{} later the leader still sends it heartbeats.': (w, time) => [
      w.time() === time,
      w.is(w.shown, `${w.leader(w.shown)} send MsgHeartbeat to=${w.laneName(w.at)}`),
    ],
    'It counts toward the quorum until an operator removes it.': (w) =>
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
  'log-conflict': logConflict,
  isolation,
  'figure-8': figure8,
  redis,
  zookeeper,
  multiraft,
  gossip,
};
