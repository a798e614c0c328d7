/**
 * Every statement of every lesson, by step and then the closing summary. Each maps to a check against the
 * run, or to `general` if it is a definition or holds for any run. A statement that is missing here fails its
 * lesson's test. Questions need no entry.
 *
 * `{}` stands for a name or number taken from the run, which the check receives as printed. A check returns
 * conditions, each of which must be true or a positive count. witness.ts describes the event queries.
 */
import { findScenario } from '../../../scenarios/catalogue.ts';
import type { Witness } from './witness.ts';
import { isEtcdService } from '../../../sim/services/etcd/service.ts';

type Condition = boolean | number;
type Check = (w: Witness, ...values: string[]) => Condition | readonly Condition[];
export const general = 'general';
export type Sentences = Readonly<Record<string, Check | typeof general>>;

const [cut, heal, put, get] = [/"partition"/, /"heal"/, /^put /, /^get /];
const number = (printed: string): number => Number(printed.replaceAll(',', ''));
const within = (value: number, low: number, high: number): boolean => low <= value && value <= high;
const kinds = (all: readonly unknown[]): number => new Set(all).size;
const passed = (w: Witness): boolean => w.run.info.verdict.passed;
const settings = (w: Witness): Readonly<Record<string, unknown>> => {
  const services = Object.values(findScenario(w.run.info.scenario)?.machines ?? {});
  return { ...services.find(isEtcdService)?.options };
};
const hasBug = (w: Witness, bug: string): boolean => JSON.stringify(w.run.info.options).includes(`"${bug}"`);
const isEtcd = (w: Witness): boolean =>
  w.run.info.messageTypes === undefined && w.all('send MsgApp').length > 0;
const isSameScenario = (w: Witness, bug: string): Condition[] => {
  const first = w.other(0, 'boot');
  const [one, two] = [first.run.info, w.run.info];
  return [one.scenario === two.scenario, one.seed === two.seed, hasBug(first, bug), !hasBug(w, bug)];
};

// --- from zero

const agree: Sentences[] = [
  {
    'The circles n1 to n3 are computers, or *machines*.': (w) =>
      w.run.machines.map(({ name }) => name).join() === 'n1,n2,n3',
    'They keep one number, x.': (w) => w.during('invoke') === 0 && w.before('invoke', / x /) === 1,
    'The box c1 is a *client*: it uses them.': (w) => w.run.clients[0]?.name === 'c1',
    'It asks one machine to store, or *put*, x = 1.': (w) => [
      w.is(w.at, 'c1 invoke', /^put x = 1 /),
      w.during('requestSend') === 1,
    ],
    'The dots are *messages*: they carry x to all three.': (w) =>
      w.inRole('follower').map((name) => w.during(`${name} deliver MsgApp`)),
    'Each now has its own *copy*.': (w) => w.holding(1, w.shown).length === 3,
  },
  {
    'The *network* (the lines) breaks: {} is cut off from the others.': (w, away) => [
      w.cutOff() === away,
      !w.during(`${away} deliver`),
    ],
    'Now c1 puts x = 2.': (w) => w.is(w.at, 'c1 invoke', /^put x = 2 /),
    'Two copies say 2, and c1 hears “done”.': (w) => [
      w.holding(2, w.shown).length === 2,
      w.during('c1 return ok'),
    ],
    'But {} still says 1.': (w, away) => w.holding(1, w.shown).join() === away,
  },
  {
    'c2 asks {}: *get* x, quickly.': (w, away) => [
      w.cutOff() === away,
      w.is(w.at, 'c2 invoke', /^range x/),
      w.during(`${away} requestDeliver from=c2`),
    ],
    'That means: “tell me x, without asking the others”.': (w) => [
      w.is(w.at, 'invoke', /serializable/),
      !w.during('send MsgReadIndex'),
    ],
    'c1 has stored 2, but c2 hears 1.': (w) => [
      w.before('c1 return ok', /^put x = 2 /),
      w.is(w.shown, 'c2 return ok', /-> x = 1$/),
    ],
    'If x counts free seats on a plane, that is a problem.': general,
  },
  {
    'Copies can differ.': general,
    'So machines must *agree*: a client hears the newest number, or nothing.': general,
  },
];

const oneDies: Sentences[] = [
  {
    '{} *dies*: it stops, as when the power fails.': (w, dead) => w.inRole('down').join() === dead,
    'c1 puts x = 2.': (w) => w.is(w.at, 'c1 invoke', /^put x = 2 /),
    'Two of three are enough: c1 hears “done”.': (w) => [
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
    '{} is sent what it has missed.': (w, back) => [
      w.during(`${back} deliver MsgApp`),
      w.holding(2, w.shown).includes(back),
    ],
  },
  { 'With three machines, one may die.': general },
];

const leader: Sentences[] = [
  {
    'One machine decides the order of changes: the *leader*.': general,
    'The others are *followers*.': general,
    'To find a leader, each starts a *timer* of random length (the arc).': (w) => !w.before('role leader'),
    'The timer of {} ends first: it becomes a *candidate*.': (w, first) => [
      w.is(w.at, `${first} role candidate`),
      w.before('role candidate') === 1,
    ],
    'It asks for *votes*: this is an *election*.': (w) => w.during(`${w.laneName(w.at)} send MsgVote`) === 2,
    'With two of three, its own included, {} leads.': (w, first) => [
      w.during('deliver MsgVoteResp') === 1,
      w.leader(w.shown) === first,
    ],
  },
  {
    'The leader keeps saying “I am here”.': (w) => w.before(`${w.laneName(w.at)} send MsgHeartbeat`) > 20,
    'Each such *heartbeat* (grey dots) restarts the timers.': general,
    'Now {}, the leader, dies.': (w, dead) => [w.is(w.at, `${dead} crash`), w.leader(w.at - 2) === dead],
    'No heartbeat comes, so a timer ends.': (w) => [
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

const term: Sentences[] = [
  {
    'Each election has a number: its *term*.': general,
    '{} leads in term 2.': (w, old) => [w.leader() === old, w.term(old) === 2],
    'Now it is cut off and *paused*, like a closed laptop.': (w) => [
      w.cutOff() === w.leader(),
      w.role(w.leader()) === 'paused',
    ],
    'A candidate counts one up: {} leads in term 3.': (w, next) => [
      w.term(next) === 2,
      w.is(w.shown, `${next} role leader term=3`),
    ],
    '{} knows nothing of it.': (w, old) => [!w.during(`${old} deliver`), w.term(old, w.shown) === 2],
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
  { 'Whoever sees a higher term gives way.': general },
];

const majority: Sentences[] = [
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
    'c1 asks {}, the leader: put x = 2.': (w, asked) => [
      w.is(w.at, `c1 invoke via=${asked}`, /^put x = 2 /),
      w.leader() === asked,
      w.cutOff().includes(asked),
    ],
    'Two of five are no majority, so x = 2 does not count, and c1 gives up.': (w) => [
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
    'c2 has asked the new leader: put x = 3, and has heard “done”.': (w) =>
      w.before(`c2 return ok via=${w.leader()}`, /^put x = 3 /),
    'Now the network is whole again.': (w) => w.is(w.at, 'fault', heal),
    'What a majority has stored stays.': (w) => [
      w.holding(3).length === 3,
      w.holding(3, w.shown).length === 5,
    ],
    'Five machines cannot make two groups of three, so only one side can ever go on.': general,
    'That is why there are never two truths.': general,
  },
  {
    'A leader, a term and a majority: these three ideas are the heart of *Raft*, the set of rules that these machines follow.':
      general,
    'The next lessons look closer.': general,
  },
];

// --- elections

const election: Sentences[] = [
  {
    'Three members have started.': (w) => w.before('boot') === 3,
    'Each waits for a leader to speak, 1 to 2 seconds, drawn at random.': general,
    'Nobody speaks.': (w) => !w.before('deliver'),
    'The first whose time is up is {}.': (w, first) => [
      w.laneName(w.at) === first,
      w.before('role preCandidate') === 1,
    ],
    '{} asks first: these are pre-votes.': (w, first) => [
      w.all(`${first} send MsgPreVote`, undefined, -1, w.shown).length === 2,
      !w.during('send MsgVote'),
    ],
    'Its term stays as it was; somebody who merely lost the connection does no harm that way.': (w) =>
      w.term(w.laneName(w.at), w.shown - 1) ===
      w.term(w.laneName(w.at), w.last(`${w.laneName(w.at)} role follower`)),
    'The others would vote for it, for they hear no leader either.': (w) =>
      w.during('send MsgPreVoteResp reject=0') === 2,
  },
  {
    'Now {} raises the term to {}, votes for itself, writes both to its disk, and only then asks for votes.':
      (w, it, raised) => [
        w.before(`${it} vote term=${raised} votedFor=${it}`),
        w.next(`${it} syncDone`, /wal/) < w.next(`${it} send MsgVote`, undefined, -1),
      ],
    'There are three members.': (w) => w.members.length === 3,
    'The first vote of another makes two of three: {} leads, and does not wait for the third.': (w, it) => [
      w.leader(w.shown) === it,
      w.during(`${it} deliver MsgVoteResp`) === 1,
    ],
    'Two majorities always have a member in common, and nobody votes twice in a term: so a term has one leader at most.':
      general,
  },
  {
    '{} is gone, in the middle of its work.': (w, old) => [
      w.is(w.at, `${old} crash`),
      w.leader(w.at - 2) === old,
    ],
    'Its heartbeats (small and grey) stop.': (w) => [
      w.before('send MsgHeartbeat'),
      !w.during('send MsgHeartbeat'),
    ],
    '{} later {} has heard nothing for its whole timeout, and asks.': (w, time, next) => [
      w.time() === time,
      w.is(w.shown, `${next} role preCandidate`),
      w.ms(w.last(`${next} deliver from=${w.laneName(w.at)}`, undefined, w.shown)) >= 900,
    ],
    'Until then nobody can write: this is the price of a crash.': (w) => [
      w.during('invoke', put),
      !w.during('append'),
    ],
  },
  {
    'There is a new leader in a higher term.': (w) => [
      w.role(w.leader()) === 'leader',
      w.term(w.leader()) > 2,
    ],
    '{} starts again with what its disk has: the log, and that it was in term 2.': (w, old) => [
      w.is(w.at, `${old} boot`),
      w.arg(w.next(`${old} recovered`), 'entries'),
      w.is(w.next(`${old} role`), 'role term=2'),
    ],
    'Everybody starts as a follower.': (w) => w.is(w.next(`${w.laneName(w.at)} role`), 'role follower'),
    'The first message of a higher term, {}, tells {} that there is a newer leader, and it follows.': (
      w,
      higher,
      old,
    ) => [
      w.during(`${old} deliver`) === 1,
      w.is(w.shown, `${old} role follower term=${higher} leader=${w.leader()}`),
    ],
  },
  {
    'One leader a term, chosen by a majority; timers drawn at random; whoever hears of a higher term gives way.':
      general,
  },
];

const splitVote: Sentences[] = [
  {
    'Four members on a slow network: every message takes 0.1 s, as long as the time between two heartbeats.':
      (w) => [
        w.members.length === 4,
        w
          .all('deliver', undefined, -1, w.shown)
          .every((each) => within(w.ms(w.run.trace.causes[each], each), 100, 101)),
      ],
    'The leader crashes.': (w) => w.is(w.at, `${w.leader(w.at - 2)} crash`),
    'Before one of the others has told the rest that it stands, another one’s timer may be out, too.':
      general,
    'A majority is one of all members, also of those that are down: three of four.': general,
    'And here all three that are left stand at almost the same time, in the same term.': (w) => [
      w.during(`role candidate term=${w.arg(w.shown, 'term')}`) === 3,
      w.ms(w.next('role candidate')) < 100,
    ],
  },
  {
    'Each has voted for itself, and a vote is given once a term: it is on the disk.': (w) =>
      w.members
        .filter((name) => w.role(name) !== 'down')
        .map(
          (name) =>
            w.last(`${name} vote term=${w.term(name)} votedFor=${name}`) < w.last(`${name} syncDone`, /wal/),
        ),
    'All requests are refused.': (w) => [
      w.all(`send MsgVoteResp term=${w.term(w.laneName(w.at))} reject=1`).length === 3 * 2,
    ],
    '{} sees that it can’t win any more and gives up; the term ends without a leader.': (w, it) => [
      w.is(w.shown, `${it} role follower term=${w.term(it)}`),
      !w.after(`role leader term=${w.term(it)}`),
    ],
    'That costs time, and no more: nobody was told anything wrong.': passed,
  },
  {
    'Some time later {} tries again.': (w, it) => [
      w.is(w.at, `${it} role preCandidate`),
      w.before(`${it} role candidate`),
    ],
    'Nothing about the network has changed.': (w) => w.before('fault') === w.before('fault', /"crash"/),
    'The others still had time left.': (w) => !w.during('role preCandidate'),
    'It asked, was elected and leads {} later.': (w, time) => [
      w.leader(w.shown) === w.laneName(w.at),
      w.time() === time,
    ],
    'Ties are broken at random: the wider the timeouts are spread, compared with the network’s delay, the rarer they are.':
      general,
  },
  {
    'Safety never depends on time; progress does.': general,
    'Random timeouts make sure that somebody is alone, sooner or later.': general,
  },
];

const bothCuts = (w: Witness): Witness[] => [0, 1].map((run) => w.other(run, 'fault', cut));
const wasAway = (w: Witness): string => w.cutOff(w.last('fault', cut));

const prevote: Sentences[] = [
  {
    'Two clusters, one scenario: the first without PreVote, the second with it.': (w) =>
      bothCuts(w)
        .map((each) => each.all('send MsgPreVote').length > 0)
        .join() === 'false,true',
    'In both, {} is cut off from the other two for 5 s.': (w, away) =>
      bothCuts(w).map(
        (each) => each.cutOff() === away && each.ms(each.at, each.next('fault', heal)) === 5000,
      ),
    'The leader is on the other side, and has its majority.': (w) => [
      ...bothCuts(w).map((each) => each.leader() !== each.cutOff()),
      w.during(`${w.leader()} commit`),
    ],
    'Again and again.': (w) => w.during(`${w.cutOff()} role candidate`) > 2,
    'It was in term {}; now it is in term {}.': (w, was, is) => [
      w.term(w.cutOff()) === number(was),
      w.term(w.cutOff(), w.shown) === number(is),
    ],
    'The others know nothing of it.': (w) => w.during('role') === w.during(`${w.cutOff()} role`),
  },
  {
    'With PreVote, {} asks first whether the others would vote for it.': (w, away) => [
      w.cutOff() === away,
      w.during(`${away} send MsgPreVote`),
    ],
    'Nobody answers: the questions are lost.': (w) => [
      w.during('drop MsgPreVote'),
      !w.during('deliver MsgPreVote'),
      !w.during('send MsgPreVoteResp'),
    ],
    'The same.': (w) => w.term(w.cutOff(), w.shown) === w.term(w.cutOff(), w.last('fault', cut)),
    'Without a majority that says yes it raises nothing, however long it is alone.': general,
  },
  {
    'The partition heals.': (w) => w.is(w.at, 'fault', heal),
    'Without PreVote, {} hears a heartbeat of term {}, lower than its own.': (w, away, low) => [
      w.during(`send MsgHeartbeat to=${away} term=${low}`),
      w.during(`${away} deliver MsgHeartbeat`),
      number(low) < w.term(away),
    ],
    '{} hears of a higher term and steps down at once: such is the rule.': (w, old) => [
      w.is(w.shown, `${old} role follower`),
      w.term(old, w.shown) > w.term(old),
      w.ms(w.next(`${old} deliver from=${wasAway(w)}`)) === 0,
    ],
    'A healthy leader is gone because of somebody who could not even be heard, and everybody waits for an election.':
      (w) => [
        w.leader() === w.laneName(w.shown),
        !w.before('crash'),
        w.inRole('leader', w.shown).length === 0,
        w.after('role leader'),
      ],
  },
  {
    'With PreVote, {} is in the same term as its leader.': (w, away) => [
      wasAway(w) === away,
      w.term(away) === w.term(w.leader()),
    ],
    'It follows with the first message, and its leader stays.': (w) => [
      w.ms(w.at, w.next(`${wasAway(w)} role follower`)) === 0,
      !w.during(`${w.leader()} role`),
    ],
    'Compare the next {}: with PreVote the writes go on; without it a leader is gone, and its writers wait.':
      (w, time) => {
        const slowestMs = (each: Witness): number => {
          const puts = each.all('return', put, each.at).filter((last) => each.ms(each.at, last) < w.ms());
          return Math.max(
            ...puts
              .filter((last) => each.via(last) !== wasAway(each))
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
    'Everybody who hears a higher term obeys it.': general,
    'PreVote makes sure that only those raise the term who could win (Raft thesis, 9.6).': general,
  },
];

// --- the log

const replication: Sentences[] = [
  {
    'A client asks some member to put a value; whoever is asked passes it on to the leader, which appends an entry to its log.':
      (w) => [
        w.is(w.at, 'invoke', put),
        w.during(`${w.via(w.at)} send MsgProp to=${w.leader()}`),
        w.ms(w.shown, w.next(`${w.leader()} append`)) === 0,
      ],
    'The entry must come to the others’ logs, and to disks.': general,
    '{} sends at once; its own disk is one of three, and no more special than the others (Raft thesis, 10.2.1).':
      (w, it) => [w.is(w.shown, `${it} send MsgApp entries=1`), w.ms(w.next(`${it} deliver MsgProp`)) === 0],
    'Its own fsync is still under way.': (w) => [
      w.ms(w.shown, w.next(`${w.leader()} syncStart`, /wal/)) === 0,
      w.ms(w.shown, w.next(`${w.leader()} syncDone`, /wal/)) > 0,
    ],
  },
  {
    'One of the two followers has the entry on its disk and says so.': (w) => {
      const answer = w.run.trace.causes[w.at] as number;
      const it = w.laneName(answer);
      return [
        w.arg(answer, 'index') === w.top(w.leader()).index,
        w.last(`${it} append`) < w.last(`${it} syncDone`, /wal/, answer),
      ];
    },
    'The other one’s answer has not come yet.': (w) =>
      w.all('deliver MsgAppResp', undefined, w.last(`${w.leader()} append`), w.at).length === 1,
    '{} counts a majority, itself included, and takes the entry for committed: every later leader will have it.':
      (w, it) => [w.is(w.shown, `${it} commit index=${w.top(it).index}`), w.ms() === 0],
    'Then it applies it.': (w) => w.during(`${w.leader()} apply index=${w.top(w.leader()).index}`),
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
    '{} finds the commit index in an append and applies the entry.': (w, it) => [
      w.ms(w.next(`${it} deliver MsgApp`)) === 0,
      w.during(`${it} apply index=${w.top(w.leader()).index}`),
    ],
    'A follower always knows a little less than its leader: that is why it can’t answer reads by itself.':
      general,
  },
  {
    'A follower is cut off from the other two.': (w) => w.role(w.cutOff()) === 'follower',
    'It is done: two of three are a majority.': (w) => [
      w.is(w.shown, 'return ok', put),
      w.having(w.top(w.leader(), w.shown), w.shown).length === 2,
    ],
    'The leader goes on sending to the third, and its messages are lost.': (w) =>
      w.during(`${w.cutOff()} drop MsgApp from=${w.leader()}`),
    '{} notices nothing.': (w, client) => [
      w.is(w.shown, `${client} return ok`),
      w.during(`${client} requestSend`) === 1,
    ],
  },
  {
    'The partition heals.': (w) => w.is(w.at, 'fault', heal),
    'The follower lacks the entries of the last 0.7 s.': (w) => [
      w.ms(w.last('fault', cut), w.at) === 700,
      w.top(wasAway(w)).index === w.top(w.leader(), w.last('fault', cut)).index,
      w.top(wasAway(w)).index < w.top(w.leader()).index,
    ],
    '{} refuses what does not follow its last entry, and says where its log ends.': (w, it) =>
      w.during(`${it} send MsgAppResp reject=1 hint=${w.top(it).index}`),
    'The leader sends from there: {} after the partition healed it has what it missed.': (w, time) => [
      w.during(`send MsgApp to=${wasAway(w)} index=${w.top(wasAway(w)).index}`),
      w.time() === time,
      w.having(w.top(w.leader()), w.shown).length === 3,
    ],
  },
  {
    'Acknowledged means: on the disks of a majority.': general,
    'Whoever is missing is brought up to date from the leader’s log.': general,
  },
];

const acknowledged = (w: Witness, name: string): number =>
  w.arg(w.last(`${name} send MsgAppResp reject=0`), 'index');

const fsync: Sentences[] = [
  {
    'The program has an injected bug (respond-before-fsync): members answer as soon as they have written, without waiting for the disk.':
      (w) => hasBug(w, 'respond-before-fsync'),
    'The disk of {} now takes at least 0.1 s for every fsync.': (w, slow) =>
      w
        .all(`${slow} syncDone`, undefined, w.next(`${slow} syncStart`), w.next('crash'))
        .map((each) => w.ms(w.run.trace.causes[each], each) >= 100),
    'At once.': (w) => [
      w.is(w.shown, 'send MsgAppResp reject=0'),
      w.ms(w.last(`${w.laneName(w.shown)} deliver MsgApp`, undefined, w.shown)) === 0,
    ],
    'What it acknowledged is in its page cache only, where it looks just like on a disk: it can be read back.':
      (w) => [w.during(`${w.laneName(w.shown)} write`, /wal/), !w.during(`${w.laneName(w.shown)} syncDone`)],
    '(The inspector shows what a crash now would lose.)': general,
  },
  {
    '{} loses power.': (w, it) => w.is(w.at, `${it} crash drop`),
    'It had acknowledged the entries up to {}.': (w, index) =>
      acknowledged(w, w.laneName(w.at)) === number(index),
    'Its log has {} entries.': (w, entries) =>
      w.is(w.shown, `${w.laneName(w.at)} recovered entries=${entries}`),
    'It had said {}: everything between is forgotten, by a member that the leader relied on.': (w, index) => [
      acknowledged(w, w.laneName(w.at)) === number(index),
      w.top(w.laneName(w.at), w.shown).index < number(index),
      w.before(`${w.leader()} deliver MsgAppResp from=${w.laneName(w.at)}`),
    ],
  },
  {
    'The leader remembers what that member had acknowledged, and goes on from there.': (w) =>
      w.arg(w.last(`send MsgHeartbeat to=${w.laneName(w.at)}`, undefined, w.shown), 'commit') ===
      acknowledged(w, w.laneName(w.at)),
    'It stops itself, rightly: this can’t be if every member keeps what it acknowledged.': (w) => [
      w.is(w.shown, `${w.laneName(w.at)} failed`),
      w.ms(w.next(`${w.laneName(w.at)} deliver MsgHeartbeat`)) === 0,
    ],
    'Had it been the majority’s memory that was lost, a write that a client was told of would be gone, and nobody would stop.':
      general,
  },
  {
    'The same scenario, without the bug: answers leave only with the end of the fsync.': (w) => [
      ...isSameScenario(w, 'respond-before-fsync'),
      w.ms(w.last(`${w.laneName(w.at)} syncDone`, /wal/), w.last(`${w.laneName(w.at)} send MsgAppResp`)) ===
        0,
    ],
    '{} was slow, but it had acknowledged the entries up to {}.': (w, it, index) => [
      w.before('fault', new RegExp(`"disk","member":${it.slice(1)},`)),
      acknowledged(w, it) === number(index),
    ],
    'It has {} entries, no less than it had acknowledged, and gets the others from the leader.': (
      w,
      entries,
    ) => [
      w.is(w.shown, `recovered entries=${entries}`),
      number(entries) >= acknowledged(w, w.laneName(w.at)),
      w.after(`${w.laneName(w.at)} append firstIndex=${number(entries) + 1}`),
    ],
    'The power took what nobody had been told of.': (w) => [
      w.top(w.laneName(w.at)).index > w.arg(w.shown, 'entries'),
      passed(w),
    ],
    '(Down for {}.)': (w, time) => w.time() === time,
  },
  {
    'Written is not durable.': general,
    'An acknowledgement is a guarantee about the disk, and must come after it.': general,
  },
];

/** The first entry that the leader of term 2 appends when its appends are held up. */
const oldEntry = (w: Witness): { index: number; term: number } => {
  const held = w.next('fault', /"only"/, -1);
  const index = Math.min(
    ...w.members.map((name) => w.top(name, w.next('role leader', undefined, held) - 30).index),
  );
  return { index: index + 1, term: 2 };
};
const firstTwo = (w: Witness): string => w.cutOff(w.next('fault', /"partition"(?!.*only)/, -1));

const figure8: Sentences[] = [
  {
    'Five members, slow links.': (w) => [
      w.members.length === 5,
      w.ms(w.run.trace.causes[w.last('deliver')], w.last('deliver')) >= 40,
    ],
    'From now on the appends of {}, leader of term 2, reach one follower only; what it appends stands on two of five.':
      (w, it) => [w.leader() === it, w.term(it) === 2, w.having(oldEntry(w), w.shown).length === 2],
    'No, and no client is told anything.': (w) => [
      w.state(w.leader(), w.shown).commit < oldEntry(w).index,
      !w.during('invoke ok', put),
    ],
    'Now the two are cut off from the other three, who will soon miss their leader.': (w) => [
      w.cutOff(w.shown) === w.having(oldEntry(w), w.shown).join(' '),
      !w.cutOff(w.shown).includes(w.laneName(w.next('role candidate'))),
    ],
  },
  {
    '{} leads term {}, elected by three who never had those last entries of term 2.': (w, it, own) => [
      w.is(w.at, `${it} role leader term=${own}`),
      w.having(oldEntry(w)).join(' ') === w.cutOff(),
      w.before(`send MsgVoteResp term=${own} to=${it} reject=0`) === 2,
    ],
    'It appends an entry of its own, at the very index where the others have one of term 2.': (w) =>
      w.having({ index: oldEntry(w).index, term: w.arg(w.at, 'term') }, w.shown).includes(w.laneName(w.at)),
    'It was.': (w) => w.members.map((name) => w.state(name).commit < oldEntry(w).index),
    'But before its entry reaches anybody, {} is cut off, and the others are joined again.': (w, it) => [
      w.cutOff(w.shown) === it,
      w.having({ index: oldEntry(w).index, term: w.term(it) }, w.shown).join() === it,
    ],
  },
  {
    '{} leads term {}.': (w, it, own) => w.is(w.at, `${it} role leader term=${own}`),
    'It has the entries of term 2 and sends them on.': (w) => [
      w.having(oldEntry(w)).includes(w.laneName(w.at)),
      w.during(`${w.laneName(w.at)} send MsgApp index=${oldEntry(w).index - 1}`),
    ],
    'Soon the first of them stands on four of five.': (w) => w.having(oldEntry(w), w.shown).length === 4,
    'A majority has an entry of term 2.': (w) => w.having(oldEntry(w), w.shown).length >= 3,
    'This program has an injected bug (commit-earlier-term): it counts any entry.': (w) =>
      hasBug(w, 'commit-earlier-term'),
    '{} commits up to {}, an entry of term 2, and applies it.': (w, it, index) => [
      w.is(w.shown, `${it} commit index=${index}`),
      oldEntry(w).index === number(index),
      w.during(`${it} apply index=${index}`),
    ],
  },
  {
    'The first two are cut off once more, and {} is back.': (w, it) => [
      w.cutOff() === firstTwo(w),
      w.laneName(w.at) === it,
      w.before(`${it} role leader`) === 2,
    ],
    'Its last entry is of term 5, those of its two voters are of term 2: it is elected, rightly, and leads term {}.':
      (w, own) => {
        const votes = w.all(`vote term=${own} votedFor=${w.laneName(w.at)}`);
        return [
          votes.map((each) => w.top(w.laneName(each), each).term).join() === '5,2,2',
          w.is(w.at, `role leader term=${own}`),
        ];
      },
    'It is lost.': (w) =>
      w.after(`${w.leader()} apply index=${oldEntry(w).index}`) > 0 &&
      !w.having(oldEntry(w)).includes(w.leader()),
    'The checker: {}.': (w, sentence) =>
      w.run.info.verdict.violations.some(
        (each) => each.message === sentence && sentence.includes(`entry ${oldEntry(w).index} of term 2`),
      ),
  },
  {
    'The same scenario with the right rule.': (w) => isSameScenario(w, 'commit-earlier-term'),
    '{} leads term {} and sends on the entries of term 2.': (w, it, own) => [
      w.is(w.at, `${it} role leader term=${own}`),
      w.having(oldEntry(w), w.shown).length > w.having(oldEntry(w)).length,
    ],
    'An entry of term {} on three members makes it final: whoever lacks it can’t be elected any more.': (
      w,
      own,
    ) => w.having({ index: w.arg(w.shown, 'index'), term: number(own) }, w.shown).length >= 3,
    'With it everything before is committed, at {}.': (w, index) => [
      w.is(w.shown, `${w.laneName(w.at)} commit index=${index}`),
      w.state(w.laneName(w.at)).commit < oldEntry(w).index,
    ],
    'That is why a new leader appends an empty entry first.': general,
  },
  {
    'A majority of copies is not a commit.': general,
    'Only an entry of the leader’s own term, on a majority, is.': general,
  },
];

// --- members

const savedAt = (w: Witness, event: number): number =>
  w.arg(w.last(`${w.leader()} snapshotSaved`, undefined, event), 'index');
const kept = (w: Witness): number => Number(settings(w)['catchUpEntries']);

const snapshot: Sentences[] = [
  {
    '{} is cut off.': (w, away) => w.cutOff() === away,
    '{} has a snapshot of its whole state now, as it was after entry {}.': (w, it, index) =>
      w.is(w.at, `${it} snapshotSaved index=${index}`),
    'A log that only grows fills every disk.': general,
    'Here a snapshot is taken when more than 20 entries have come since the last, and its last 5 stay in the log (etcd: 100,000 and 5,000).':
      (w) => [savedAt(w, w.shown) - savedAt(w, w.at) === 21, kept(w) === 5],
    'The next one is at {}: the entries up to {} are gone then.': (w, index, gone) => [
      savedAt(w, w.shown) === number(index),
      number(gone) === number(index) - kept(w),
    ],
  },
  {
    '{} is back.': (w, away) => [w.is(w.at, 'fault', heal), wasAway(w) === away],
    'Its log ends at {}.': (w, index) => w.top(wasAway(w)).index === number(index),
    'The leader has committed {} entries, and its log begins at {}.': (w, commit, first) => [
      w.state(w.leader()).commit === number(commit),
      savedAt(w, w.at) - kept(w) + 1 === number(first),
    ],
    'The follower refuses the next append and says where its log ends.': (w) =>
      w.during(`${wasAway(w)} send MsgAppResp reject=1 hint=${w.top(wasAway(w)).index}`),
    '{} sends a fresh snapshot: the state after entry {}, instead of the entries up to there.': (
      w,
      it,
      index,
    ) => [w.is(w.shown, `${it} send MsgSnap`), w.state(it, w.shown).applied === number(index)],
    'The writes of the clients go on meanwhile.': (w) =>
      w.all('return ok', put, w.shown, w.next('snapshotInstalled')).length,
  },
  {
    'The snapshot has arrived at {}, which has a database and a log of its own.': (w, it) => [
      w.is(w.at, `${it} deliver MsgSnap`),
      w.before(`${it} write`, /snap\/db$/),
      w.top(it).index,
    ],
    '{} was at entry {} and is at {} now, in one step, with every key as it was then.': (w, it, was, is) => [
      w.top(it).index === number(was),
      !w.during(`${it} apply`),
      w.is(
        w.shown,
        `${it} snapshotInstalled index=${is} revision=${w.arg(w.last(`${w.leader()} apply index=${is}`), 'revision')}`,
      ),
    ],
    'First the file was made durable, then the log told of it: a crash between the two is repaired at the next start.':
      (w) => w.next(`${w.laneName(w.at)} syncDone`, /snap/) < w.next(`${w.laneName(w.at)} write`, /wal/),
  },
  {
    'Meanwhile the leader has gone on writing.': (w) =>
      w.top(w.leader()).index > w.arg(w.last('snapshotInstalled'), 'index'),
    'As appends: those entries are still there.': (w) => [
      w.ms(w.last(`${w.laneName(w.at)} deliver MsgApp`), w.at) === 0,
      w.all('send MsgSnap').length === 1,
    ],
    '{} applies entry {} and is a follower like any other.': (w, it, index) => [
      w.is(w.shown, `${it} apply index=${index}`),
      w.role(it, w.shown) === 'follower',
    ],
  },
  { 'A snapshot is a log that was cut short: the state instead of the way to it.': general },
];

const isRequested = (w: Witness, request: string, name: string): boolean =>
  w.is(w.at, 'fault', new RegExp(`"${request}","member":${name.slice(1)}\\b`));

const membership: Sentences[] = [
  {
    'Three members; {} is to join.': (w, it) => [w.before('boot') === 3, isRequested(w, 'addLearner', it)],
    'It is added as a learner: it gets the log, but has no vote.': (w) => [
      w.during('log', /voters=\(1 2 3\) learners=\(4\)/),
      w.during('n4 append'),
    ],
    'Its log is empty.': (w) => w.top('n4').index === 0,
    'Two: learners don’t count.': general,
    'A voter with an empty log would be counted from its first moment, and with one more member down nothing could be committed.':
      general,
    '{} starts, gets everything, and costs nobody anything.': (w, it) => [
      w.during(`${it} boot`),
      w.after(`${it} apply index=${w.top(w.leader()).index}`),
      w.during('invoke') === w.during('invoke ok'),
    ],
  },
  {
    'Now {} is to be promoted.': (w, it) => isRequested(w, 'promoteMember', it),
    'When it has caught up.': (w) => w.top('n4').index >= w.state(w.leader()).commit,
    'The change itself is an entry of the log like any other: whoever applies it counts four voters from then on, so a majority is three.':
      (w) => [w.during('n4 append'), w.ms(w.next('n4 log', /voters=\(1 2 3 4\)/)) === 0],
    'One member at a time: then every majority of before shares a member with every majority of after.':
      general,
  },
  {
    'Somebody asks to remove {}, and that is the leader itself, of term {}.': (w, it, own) => [
      isRequested(w, 'removeMember', it),
      w.leader() === it,
      w.term(it) === number(own),
    ],
    'It replicates the entry that removes it, and when that is committed it is no member any more.': (w) => [
      w.during(`${w.leader()} send MsgApp entries=1`),
      w.during(`${w.leader()} log`, /voters=\(2 3 4\)/),
      w.leader() === 'n1',
    ],
    '{} after the request {} leads the three that are left, a machine that was not even there at the beginning.':
      (w, time, it) => [
        w.time() === time,
        w.leader(w.shown) === it,
        w.last(`${it} boot incarnation=1`) > w.last('fault', /addLearner/),
      ],
  },
  {
    'A membership change is an entry of the log.': general,
    'One at a time, and learners first.': general,
  },
];

// --- clients

const readIndex: Sentences[] = [
  {
    'The program has an injected bug (local-reads): a member answers a read from its own state.': (w) => [
      hasBug(w, 'local-reads'),
      !w.before('send MsgReadIndex'),
    ],
    'Three clients write x, three read it.': (w) =>
      [/^put x /, /^get x /].map(
        (words) => kinds(w.all('invoke', words, -1, w.at).map((each) => w.laneName(each))) === 3,
      ),
    'Now a follower is cut off from the other members, but not from its clients.': (w) => [
      w.role(w.cutOff()) === 'follower',
      w.during(`${w.cutOff()} requestDeliver`),
    ],
    'A client asks it for x.': (w) => w.during(`invoke via=${w.cutOff()}`, /^get x /),
    'get x = {}, {} after the partition, as quick as always.': (w, value, time) => [
      w.text(w.shown) === `get x -> = ${value}`,
      w.via(w.shown) === w.cutOff(),
      w.time() === time,
      w.ms(w.run.trace.causes[w.shown]) < 5,
    ],
    'Nothing about the answer shows that it is old.': (w) => [
      w.is(w.shown, 'return ok'),
      w.arg(w.shown, 'revision') < w.arg(w.last('return ok', put, w.shown), 'revision'),
    ],
  },
  {
    'The checker says: {}.': (w, sentence) => [
      w.run.operations.byId(w.arg(w.last('return', get), 'operation'))?.illegal?.message === sentence,
      /^get.* after put/.test(sentence),
    ],
    'Yes.': general,
    'While two operations overlap either may come first.': general,
    'But this write’s client had its answer before the read began: whoever is told “done” must find it done, wherever they ask.':
      (w) => w.last('return ok', put) < (w.run.trace.causes[w.last('return', get)] as number),
  },
  {
    'The same scenario without the bug.': (w) => isSameScenario(w, 'local-reads'),
    '{} has been asked for x, and asks the leader: up to which index must I have applied to answer this?': (
      w,
      it,
    ) => [w.is(w.at, `${it} send MsgReadIndex to=${w.leader()}`), w.before(`invoke via=${it}`, /^get x /)],
    'A round of heartbeats: if a majority still follows it, nobody else can have committed anything that it does not know.':
      (w) => [
        w.during('send MsgHeartbeat') === 2,
        w.next('deliver MsgHeartbeatResp') < w.next('send MsgReadIndexResp'),
      ],
    'That takes {}, and adds nothing to the log.': (w, time) => [w.time() === time, !w.during('append')],
    'Then the member waits until it has applied that far, and answers.': (w) =>
      w.state(w.laneName(w.at), w.next(`${w.laneName(w.at)} responseSend`)).applied >=
      w.arg(w.next('send MsgReadIndexResp'), 'index'),
  },
  {
    'The follower is cut off as before, and a client asks it for x.': (w) => [
      w.cutOff() === w.other(0, 'fault', cut).cutOff(),
      w.is(w.at, `invoke via=${w.cutOff()}`, /^get x /),
    ],
    'Nothing ({}): who can’t know does not say.': (w, result) => [
      w.text(w.shown).endsWith(result),
      !w.is(w.shown, 'return ok'),
    ],
    'The client may ask another member.': general,
    'This is what “consistent” costs in a partition, and etcd pays this price.': general,
    'Whoever wants the quick old answer can ask for it (serializable).': general,
  },
  { 'A linearizable read must involve a quorum, not just one member.': general },
];

const renew = /^renew lease/;

const lease: Sentences[] = [
  {
    'c1 is granted a lease of 2 s, and puts the key “lock” under it.': (w) => [
      w.is(w.at, 'c1 return ok', /^grant a lease of 2 s/),
      w.during('c1 return ok', /^put lock .* with lease/),
    ],
    'The key lives as long as the lease.': general,
    'Every 0.67 s: if one renewal is lost, the next still comes in time.': (w) =>
      within(w.ms(w.next('return', renew), w.last('invoke', renew, w.shown)), 665, 675),
    'A connection proves nothing; only the leader’s clock and a renewal that reached it do.': general,
  },
  {
    'c1 is cut off from every member.': (w) => w.cutOff() === 'c1',
    'c2 watches the key and waits for its turn.': (w) => [
      w.before('c2 watched', /"key":"lock"/),
      !w.before('c2 invoke'),
    ],
    'The leader counts.': (w) => [w.laneName(w.next('append')) === w.leader(), !w.during('send MsgProp')],
    '{} after the last renewal c2 hears that the key is gone: the lease’s end went through the log, so every member deleted the key at the same revision.':
      (w, time) => [
        w.time(w.last('return ok', renew, w.end)) === time,
        w.is(w.shown, 'c2 watched', /delete lock/),
        w.after(`apply index=${w.top(w.leader(), w.shown).index} revision=${w.arg(w.shown, 'revision')}`) ===
          3,
      ],
  },
  {
    'c2 puts the key.': (w) => w.is(w.at, 'c2 invoke ok', /^put lock/),
    'c1 is still running, somewhere, and hears nothing.': (w) => [
      w.cutOff() === 'c1',
      !w.before('c1 crash'),
      w.last('c1 responseDeliver') < w.last('fault', cut),
    ],
    'Silence is an answer.': general,
    'Its last renewal came back as unknown; a client that goes on working because it trusts its lease then works at the same time as the next holder.':
      (w) => w.is(w.last('c1 return', renew, w.shown), 'return unknown'),
    'What is written under a lock should name the lock’s revision, so that late writes can be refused.':
      general,
  },
  {
    'A lease is a guarantee with a clock on both sides: the holder must stop before the giver takes back.':
      general,
  },
];

const keysPut = (w: Witness): number =>
  kinds(w.all('return ok', put, w.at - 1, w.shown).map((each) => w.text(each).split(' ')[1]));

const quota: Sentences[] = [
  {
    'A client writes 1,000 bytes at a time, to forty keys in turn.': (w) => [
      keysPut(w) === 40,
      w.during('invoke') ===
        w
          .all('invoke', undefined, w.at, w.shown)
          .filter((each) => /= x{1000}"|"x{1000}"/.test(w.run.trace.text(each, 3))).length,
    ],
    'All present values together are 40 KB.': (w) => keysPut(w) * 1000 === 40_000,
    'The members refuse to let their databases grow beyond 160 KB (etcd’s default: 2 GB).': (w) =>
      settings(w)['quotaBytes'] === 160 * 1024,
    'After {} writes: “{}”.': (w, writes, result) => [
      w.before('return ok', put) + w.during('return ok', put) === number(writes),
      w.text(w.shown).endsWith(result),
      result.includes('space exceeded'),
    ],
    'The history is there so that watches can go on and reads can look back.': general,
    'Somebody must say how far back is enough.': general,
  },
  {
    'One member’s refusal has become an alarm, by way of the log: no member takes writes that need room, or they would come to differ.':
      (w) => {
        const refusal = w.last('invoke', /space exceeded/);
        return [
          w.all('append', undefined, refusal, w.at).length === 3,
          w.before(`apply index=${w.top(w.leader()).index}`) === 3,
          w.all('return ok', put, refusal, w.next('return', /^alarm/)).length === 0,
        ];
      },
    'Reading needs no room, and deleting and compacting are the way out.': (w) => [
      w.is(w.shown, 'return ok', /^range/),
      w.next('return ok', /^compact/) < w.next('invoke', /^alarm/),
    ],
    'The alarm stops what grows.': general,
  },
  {
    'A person deletes the keys.': (w) => [
      w.is(w.at, 'invoke ok', /^delete big/),
      w.run.trace.text(w.next('return'), 3) === '{"deleted":40}',
    ],
    'Deleting adds a revision that says so.': (w) =>
      w.arg(w.next('return'), 'revision') === w.state(w.leader()).revision + 1,
    'Compacting throws the old revisions away, which leaves free pages in the file; defragmenting rewrites the file without them, on one member after the other, while that one does nothing else.':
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
    'The alarm is part of the replicated state and stays until somebody takes it back.': general,
    '{} later it has been taken back, and the next put is stored.': (w, time) => [
      w.time() === time,
      w.during('return ok', /^alarm/),
      w.is(w.shown, 'return ok', put),
      w.during('invoke', put) === 1,
    ],
  },
  {
    'Delete, compact, defragment, disarm.': general,
    'The quota protects the members from each other’s growth, not from yours.': general,
  },
];

// --- watches

const [events, resumed] = [/"events"/, /"resumed"/];
const lastReceived = (w: Witness): number => w.arg(w.last('c2 watched', events), 'revision');
const receivedCount = (w: Witness, after: number, last: number): number =>
  w.all('c2 watched', events, after, last).reduce((sum, each) => sum + w.arg(each, 'count'), 0);

/**
 * A trace does not record which member serves a stream, so the checks infer it from the crash that breaks the
 * stream.
 */
const watch: Sentences[] = [
  {
    'c1 writes, c2 watches.': (w) => [
      w.before('c1 return ok', put),
      w.is(w.at, 'c2 watched'),
      !w.before('c2 invoke'),
    ],
    'What c2 has just heard is revision {}: every write raises it by one, the same on all members.': (
      w,
      revision,
    ) => [
      lastReceived(w) === number(revision),
      receivedCount(w, -1, w.at) === number(revision) - 1,
      kinds(w.all(`apply revision=${revision}`).map((each) => w.arg(each, 'index'))) === 1,
    ],
    'One number.': general,
    'Now it is {}; a watch that begins at {} has nothing twice and misses nothing.': (w, now, next) => [
      w.is(w.shown, `c2 watched revision=${now}`),
      number(next) === number(now) + 1,
    ],
  },
  {
    'c2 has its stream with {}.': (w, it) => [
      w.laneName(w.at) === it,
      !w.before('c2 watched', resumed),
      w.during('c2 watched', resumed),
    ],
    'Now the process of {} is killed.': (w, it) => w.is(w.at, `${it} crash`),
    'Its machine goes on running.': (w) => w.is(w.last('fault'), 'fault', /"keep","closes":true/),
    'The machine closes the connections of a process that is gone.': general,
    'Only {} after the crash c2 has a new stream with another member, from the revision after the last one.':
      (w, time) => [
        w.time() === time,
        w.is(w.shown, `c2 watched revision=${lastReceived(w) + 1}`, resumed),
        w.role(w.laneName(w.at), w.next('c2 watched', events)) === 'down',
      ],
  },
  {
    'Now c2 listens to {}.': (w, it) => [
      w.laneName(w.at) === it,
      w.ms(w.last('c2 watched', events), w.at) < 200,
      w.during('c2 watched', resumed),
    ],
    'That whole machine dies, and says nothing to anybody.': (w) =>
      w.is(w.last('fault'), 'fault', /"crash".*"drop"\}/),
    'The other two elect a new leader, and c1 writes on.': (w) => [
      w.during('role leader') === 1,
      w.leader(w.shown) !== w.laneName(w.at),
      w.during('c1 return ok', put),
    ],
    'Nothing comes any more, until its library gives the connection up after 2 s.': (w) => [
      !w.during('c2 watched', events),
      within(w.ms(), 1950, 2050),
    ],
    '{} after the crash it has a new stream with another member.': (w, time) => [
      w.time() === time,
      w.is(w.shown, 'c2 watched', resumed),
    ],
  },
  {
    'Meanwhile c1 has written more.': (w) => w.arg(w.last('c1 return ok', put), 'revision') > lastReceived(w),
    'A member knows nothing of the watches that another one had.': general,
    '{} changes at once, up to revision {}.': (w, count, revision) => [
      w.is(w.shown, `c2 watched count=${count} revision=${revision}`),
      lastReceived(w) + number(count) === number(revision),
    ],
    'Every member has every revision until it is compacted, so it does not matter where one asks.': general,
    'Had somebody compacted them away, c2 would be told so, instead of missing them silently.': general,
  },
  {
    'A position in a history that all members share is worth more than a connection to one of them.': general,
  },
];

const noted = (w: Witness, event: number, field: string): number =>
  Number(new RegExp(`"${field}":(\\d+)`).exec(w.text(event))?.[1]);
const [slowReceives, slowRequests] = [/^c6 v2-watch-event/, /^c6 v2-watch-request/];

const v2Watch: Sentences[] = [
  {
    'c6 runs beside a member and follows the key /d/x by etcd’s v2 API: it asks for the next change, hears of it, asks for the one after.':
      (w) => [
        w.is(w.last('note', slowRequests), 'note', /"key":"\/d\/x".*"stream":false/),
        noted(w, w.last('note', slowRequests), 'waitIndex') ===
          noted(w, w.last('note', slowReceives, w.at - 1), 'index') + 1,
      ],
    'It has just heard of change {}, and that keeps it busy for eleven seconds.': (w, index) => [
      w.is(w.at, 'note', slowReceives),
      noted(w, w.at, 'index') === number(index),
      w.ms(w.at, w.next('note', slowRequests)) === 11_000,
    ],
    'The others go on writing.': (w) => w.during('commit'),
    'A ring of 1,000 changes.': general,
    '{} later c4, which listens all the time, hears of change {}.': (w, time, index) => [
      w.time() === time,
      w.is(w.shown, 'note', /^c4 v2-watch-event/),
      noted(w, w.shown, 'index') === number(index),
    ],
    'It has taken the place of the one that c6 needs next, however much disk there is.': (w) =>
      noted(w, w.shown, 'index') === noted(w, w.next('note', slowRequests), 'waitIndex') + 1000,
  },
  {
    'c6 has done its work and asks for the change after the last one that it heard of.': (w) => [
      w.is(w.shown, 'note', slowRequests),
      noted(w, w.shown, 'waitIndex') === noted(w, w.last('note', slowReceives), 'index') + 1,
    ],
    'Error 401: “the event in requested index is outdated and cleared”.': (w) =>
      noted(w, w.shown, 'refused') === 401,
    'It asked for {}, and the member is at {}.': (w, asked, is) => [
      noted(w, w.shown, 'waitIndex') === number(asked),
      noted(w, w.shown, 'etcdIndex') === number(is),
    ],
    'It is told, at least.': (w) => w.after('note', /^c6 v2-watch-cleared/),
  },
  {
    'It does what etcd’s documentation tells it to: it reads what the key is now, and watches on from the index at which it was refused.':
      (w) => [
        w.during('note', /^c6 .*"get"/i),
        noted(w, w.shown, 'waitIndex') === noted(w, w.at, 'etcdIndex') + 1,
      ],
    'Its next watch begins at {}.': (w, index) =>
      noted(w, w.next('note', slowRequests), 'waitIndex') === number(index),
    'While it was away /d/x changed {} times that c4 has heard of.': (w, times) =>
      w
        .all('note', /^c4 v2-watch-event.*?"node":\{"key":"\/d\/x"/)
        .filter((each) =>
          within(noted(w, each, 'index'), noted(w, w.at, 'waitIndex'), noted(w, w.at, 'etcdIndex')),
        ).length === number(times),
    'c6 will not hear of one.': (w) =>
      w
        .all('note', slowReceives, w.at)
        .every((each) => noted(w, each, 'index') > noted(w, w.at, 'etcdIndex')),
  },
  {
    'Another run, another API.': (w) => w.all('note', /v2-watch/).length === 0,
    'c1 makes 1,200 changes by v3, c2 watches them and was cut off early.': (w) => [
      w.before('c1 return ok', /^txn/) * 20 === 1200,
      wasAway(w) === 'c2',
      within(receivedCount(w, -1, w.at), 1, 199),
    ],
    'Now it can reach the members again, and has missed more than 1,000 changes, too.': (w) => [
      w.is(w.at, 'fault', heal),
      1200 - receivedCount(w, -1, w.at) > 1000,
    ],
    '{} events, from the revision after the last one that it heard of.': (w, count) => [
      receivedCount(w, w.at, w.shown) === number(count),
      /@(\d+)/.exec(w.text(w.shown))?.[1] === String(lastReceived(w) + 1),
    ],
    'A watch of v3 is a read of the history, not a place in a queue; v3 keeps every revision until somebody compacts it.':
      general,
  },
  {
    'A bounded buffer of events is lost by the slow.': general,
    'A history with numbers can be read by anybody until it is thrown away on purpose.': general,
  },
];

// --- other systems

const redis: Sentences[] = [
  {
    'The first cluster is etcd, the second is Redis with Sentinel.': (w) => [
      isEtcd(w),
      w.other(1, 'boot').after('invoke', /sentinel/),
    ],
    'In both, the machine that leads has just been cut off from the other two, together with the client c1.':
      (w) => [w, w.other(1, 'note', /^c1 writes/)].map((each) => each.cutOff() === `${each.leader()} c1`),
    'Now c1 writes x.': (w) => w.during('c1 invoke', /^put x /),
    'etcd says yes only when a majority has the write on its disks.': general,
    'No majority can be reached from here, so c1 waits in vain.': (w) => [
      !w.during(`deliver from=${w.leader()}`),
      w.during('c1 return unknown', /no response/),
    ],
  },
  {
    'Redis calls its leader the primary.': general,
    'It answers first, and copies to its replicas afterwards.': general,
    'c1 has its answer after {}.': (w, time) => [w.during('c1 return ok', /"set", "x"/), w.time() === time],
    'No other machine has heard of x.': (w) => !w.during(`deliver from=${w.leader()}`),
  },
  {
    'Meanwhile the other two have chosen a new primary.': (w) => [
      w.inRole('leader').length === 2,
      !wasAway(w).includes(w.leader()),
    ],
    'Now the partition heals, and a little later c2 reads x.': (w) => [
      w.is(w.at, 'fault', heal),
      w.during('c2 invoke', /"get", "x"/),
    ],
    'The old primary becomes a replica and takes a whole copy from the new one.': (w) => [
      w.during(`${wasAway(w).slice(0, 2)} role follower`),
      w.during(`${wasAway(w).slice(0, 2)} log`, new RegExp(`full resync from ${w.leader()}`)),
    ],
    'x is gone, though c1 was told that it is stored.': (w) => [
      w.before('note', /^c1 stored true/),
      w.is(w.shown, 'note', /^c2 found false/),
    ],
  },
  {
    'Neither system has x.': (w) =>
      [0, 1].map((run) => w.other(run, 'boot').after('note', /^c2 found false/)),
    'etcd never said that it had; Redis did.': (w) =>
      [0, 1].map((run) => w.other(run, 'boot').after('note', /^c1 stored true/)).join() === '0,1',
    '“npx detcd compare failover” counts this for all systems.': general,
  },
];

const isHeldUp = (w: Witness, server: string): boolean =>
  w.is(
    w.last('fault', /"hold"|"heal"/),
    'fault',
    new RegExp(`"hold","from":.${w.leader().slice(1)}.,"to":.${server.slice(1)}.`),
  );

const zookeeper: Sentences[] = [
  {
    'A majority has x, and c1 has been told so.': (w) => [
      w.before('c1 return ok', /create.*\/x/),
      kinds(w.all('syncDone', undefined, w.last('c1 invoke'), w.at).map((each) => w.laneName(each))) === 2,
    ],
    'But what the leader sends to the server of c2 is held up on its way.': (w) =>
      isHeldUp(w, w.via(w.next('c2 invoke'))),
    'Now c2 reads x.': (w) => w.during('c2 invoke', /"get".*\/x/),
    'A ZooKeeper server answers reads from what it has, and asks nobody.': (w) =>
      w.ms(w.next('requestDeliver from=c2'), w.next('responseSend to=c2')) === 0,
    'That is allowed: each client sees changes in their order, but not always the newest.': passed,
  },
  {
    'c2 tries again.': (w) => w.during('c2 invoke', /"get".*\/x/),
    'This time it first asks its server to catch up with the leader: ZooKeeper calls that sync.': (w) =>
      w.is(w.at, 'c2 invoke', /"sync"/),
    'The answer takes {}: until the leader’s messages come through.': (w, time) => [
      w.time() === time,
      w.next(`${w.via(w.at)} deliver from=${w.leader()}`) < w.next('c2 return'),
      w.ms(w.next('fault', heal)) < 10,
    ],
    'Then x is there.': (w) => w.is(w.shown, 'note', /^c2 found true/),
  },
  {
    'The second cluster is etcd.': isEtcd,
    'Here, too, c1 has been told that x is stored, and the leader’s messages to the server of c2 are held up.':
      (w) => [w.before('c1 return ok', /^put x /), isHeldUp(w, w.via(w.at))],
    'c2 reads x in the usual way.': (w) => w.is(w.at, 'c2 invoke', /^get x /),
    'Before every read the follower asks the leader how far it has to catch up.': (w) =>
      w.during(`${w.via(w.at)} send MsgReadIndex to=${w.leader()}`),
    'So the answer takes {}, like ZooKeeper’s with a sync.': (w, time) => {
      const other = w.other(0, 'invoke', /"sync"/);
      return [w.time() === time, Math.abs(w.ms() - other.ms(other.at, other.next('c2 return'))) < 20];
    },
  },
  {
    'A read is quick or new.': general,
    'ZooKeeper gives the quick one unless it is asked otherwise, etcd the new one.': general,
  },
];

const statusOf = (w: Witness): RegExp =>
  new RegExp(`"status", "startTs": ${w.text(w.at).split(' ')[2]}\\}.*"result": \\{\\}`);

const multiraft: Sentences[] = [
  {
    'As in TiKV and CockroachDB, the keys here are cut into ranges, and each range is a raft group.': general,
    'The first range has grown, and c1, which places ranges, tells it to split.': (w) => [
      w.is(w.at, 'c1 invoke ok', /split/),
      w.before('invoke', /split/) === 1,
    ],
    '{} has won it.': (w, it) => [
      w.is(w.shown, `${it} log`, /^leads the ranges from .*"\w"/),
      w.during('log', /MsgVote of "\w"/),
    ],
    'From now on the two halves have logs of their own, and can move to different machines.': general,
    'So more machines can take more writes.': general,
  },
  {
    'A transfer locks two accounts, and commits by one entry at the first of them.': general,
    '{} has met such a lock, and has asked ten times whether that entry is there.': (w, it) => [
      w.before(`${it} return`, /"lock"/),
      w.before(`${it} return ok`, statusOf(w)) === 10,
    ],
    'It is not.': (w) => w.is(w.last(`${w.text(w.at).slice(0, 2)} return`), 'return ok', statusOf(w)),
    'Whichever comes first in that range’s log stays, the commit or the rollback.': general,
    'If the other client wakes up and commits, it is told that it is too late.': general,
  },
  {
    'The second cluster is etcd: one group for all keys.': isEtcd,
    'c1 has sent a transfer between two accounts, and is lost before it has an answer.': (w) => [
      w.before('c1 invoke unknown', /^txn put a .*put b /),
      w.cutOff() === 'c1',
    ],
    'Soon c2 reads both accounts.': (w) => w.during('c2 invoke ok', /^txn range a, range b/),
    'The whole transfer is one entry of one log.': (w) =>
      w.top(w.leader(), w.shown).index === w.top(w.leader()).index + 1,
    'The cluster commits it without its client, so there is no lock to leave behind.': (w) => [
      w.during(`${w.leader()} commit`),
      !w.during('c1 responseDeliver'),
      w.is(w.shown, 'note', /\[90,110\]/),
    ],
  },
  {
    'Many groups write more than one.': general,
    'The price is a transaction of several rounds, where etcd needs one entry: “npx detcd compare capacity”.':
      general,
  },
];

const gossip: Sentences[] = [
  {
    'Every second each machine pings one other.': (w) =>
      w.members.map((name) =>
        within(
          w.all(`${name} send ping`, undefined, -1, w.at).filter((each) => w.ms(each, w.at) < 5000).length,
          5,
          10,
        ),
      ),
    '{} has just crashed, and will not answer the next ping.': (w, it) => [
      w.is(w.at, `${it} crash`),
      w.during(`send ping to=${it}`),
      !w.during(`${it} send`),
    ],
    'One lost ping proves little.': general,
    'Only when others get no answer either does {} suspect it, {} after the crash, and tell the rest.': (
      w,
      it,
      time,
    ) => [
      w.is(w.shown, `${it} log`, /is suspect/),
      w.time() === time,
      kinds(
        w.all(`send ping to=${w.laneName(w.at)}`, undefined, w.at, w.shown).map((each) => w.laneName(each)),
      ) > 1,
      w.after('log', new RegExp(`is suspect, according to ${it}`)) > 1,
    ],
  },
  {
    'A machine that is only slow would hear of the suspicion and answer: “I am alive.”': general,
    'This one can’t.': (w) => [
      w.role(w.laneName(w.last('crash')), w.shown) === 'down',
      !w.during('log', /is alive/),
    ],
    '{} does, {} later.': (w, it, time) => [
      w.is(w.shown, `${it} log`, new RegExp(`is dead, according to ${it}`)),
      w.time() === time,
    ],
    'Nobody votes, so this works without a majority.': (w) => w.all('vote').length === 0,
    'For the same reason two halves of a partitioned network each take the other for dead.': general,
  },
  {
    'The second cluster is etcd.': isEtcd,
    'Its {} crashes at the same moment.': (w, it) => {
      const other = w.other(0, 'crash');
      return [w.is(w.at, `${it} crash`), other.run.trace.timesNs[other.at] === w.run.trace.timesNs[w.at]];
    },
    '{} later the leader still sends it heartbeats.': (w, time) => [
      w.time() === time,
      w.is(w.shown, `${w.leader(w.shown)} send MsgHeartbeat to=${w.laneName(w.at)}`),
    ],
    'It stays a member, and counts for the size of a majority, until somebody removes it.': (w) =>
      !w.during('log', /switched to configuration/),
  },
  {
    'With gossip everybody soon knows, and nobody is sure.': general,
    'A lease in etcd gives one truth and needs a majority: “npx detcd compare” shows both.': general,
  },
];

/** By lesson id. */
export const sentences: Readonly<Record<string, readonly Sentences[]>> = {
  agree,
  'one-dies': oneDies,
  leader,
  term,
  majority,
  election,
  replication,
  'split-vote': splitVote,
  prevote,
  fsync,
  snapshot,
  membership,
  'read-index': readIndex,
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
