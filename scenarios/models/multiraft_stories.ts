/**
 * Stories of many raft groups. The first client is the placement driver: it looks at what the stores lead and gives orders, and is never in the
 * way of a request. The others move money, or append to lists, while ranges split and move under them and some of them die in mid-commit.
 */
import { compareStrings } from '../../core/base/bytes.ts';
import { nsPerMs } from '../../core/limits.ts';
import { messageTypeName } from '../../core/raft/message.ts';
import type { Step, Transaction as Recorded } from '../../sim/checkers/history/operation.ts';
import { virtualTime, plural } from '../../sim/checkers/linearizability/report.ts';
import { isBroken, judgeTransactions } from '../../sim/checkers/transactions/levels.ts';
import { modelScenario, nodes, serialFaults, type ModelScenario } from './model_scenario.ts';
import type { Client } from '../../sim/run/clients.ts';
import type { NodeState } from '../../sim/runtimes/callback/callback.ts';
import type { Observed } from '../../sim/run/scenario.ts';
import type { PropertyReport } from '../../sim/trace/violation.ts';
import type { Script } from '../../sim/world/script.ts';
import type { Nemesis } from '../../sim/faults/nemesis.ts';
import { verbatim, msg, type StructuredMessage } from '../../sim/base/message.ts';
import { runScenario } from '../../sim/run/run.ts';
import type { Comparison } from './detection.ts';
import { type Batch, type Order, type Replica, type Report, Store } from './multiraft.ts';
import { type Isolation, Router, Transaction } from './percolator.ts';

// --- the placement driver

/** Splits ranges of more than `keysMax` keys, and evens out how many replicas the stores have. `isRestless`: it also moves some for no reason. */
function* placeRanges(client: Client, keysMax: number, isRestless: boolean): Script {
  const options = { timeoutMs: 100, judged: false };
  while (!client.over) {
    yield* client.sleep(200);
    const ranges: Report[] = [];
    for (const store of client.members) {
      const answer = yield* client.ask(store, 'report', options);
      if (answer.status === 'ok') ranges.push(...(answer.answer as Report[]));
    }
    const held = ranges.flatMap(({ voters, learners }) => [...voters, ...learners]);
    for (const range of ranges) {
      const isLarge = range.keys > keysMax && range.learners.length === 0;
      const order: Order | null = isLarge
        ? { op: 'split', key: range.middle }
        : moveOf(client, range, held, isRestless);
      const answer = order === null ? null : yield* client.ask(range.leader, order, options);
      if (answer?.status === 'ok' && answer.answer === 'moved') client.note('moved', order);
    }
  }
}

/** From the range's fullest store to the emptiest other one. `held` names a store once for each replica on it, and learns of this move. */
function moveOf(
  { members, random }: Client,
  range: Report,
  held: number[],
  isRestless: boolean,
): Order | null {
  const load = (store: number): number => held.filter((each) => each === store).length;
  const stores = random.shuffle(members).sort((a, b) => load(a) - load(b));
  const [learner] = range.learners;
  const from = stores.findLast((store) => range.voters.includes(store));
  const to = learner ?? stores.find((store) => !range.voters.includes(store));
  if (from === undefined || to === undefined) return null;
  if (learner === undefined && load(from) - load(to) < 2 && !(isRestless && random.chance(1, 20)))
    return null;
  held.splice(held.indexOf(from), 1, ...(learner === undefined ? [to] : []));
  return { op: 'move', key: range.start, from, to };
}

// --- what all stories hold

const ledBy = (machines: readonly NodeState[]): Replica[] =>
  machines.flatMap(({ program }) => (program instanceof Store ? program.led() : []));

function twoLeaders(machines: readonly NodeState[]): StructuredMessage | null {
  const led = ledBy(machines);
  const second = led.find((one) =>
    led.some((other) => other !== one && other.start === one.start && other.node.term === one.node.term),
  );
  return second === undefined
    ? null
    : msg('multiraft/two-leaders', 'two stores lead the range from "{start}" in term {term}', {
        start: second.start,
        term: second.node.term,
      });
}

/** Each range begins where the one before it ends, and all its voters hold the same. */
function oddRange(machines: readonly NodeState[]): StructuredMessage | null {
  let next: string | null = '';
  for (const { start, log, node } of ledBy(machines).sort((a, b) => compareStrings(a.start, b.start))) {
    if (start !== next)
      return msg(
        'multiraft/range-gap',
        'a range begins at "{start}", and the one before it ends at "{end}"',
        { start, end: next },
      );
    next = log.range?.end ?? null;
    for (const voter of log.confState.voters) {
      const theirs = (machines[voter - 1]?.program as Store | null)?.replicas.get(start)?.log.range;
      if (JSON.stringify(theirs) !== JSON.stringify(log.range))
        return msg('multiraft/replicas-differ', 'n{voter} and n{leader} differ in the range from "{start}"', {
          voter,
          leader: node.id,
          start,
        });
    }
  }
  return next === null
    ? null
    : msg('multiraft/no-leader', 'nobody leads the range from "{start}"', { start: next });
}

function allEnd({ woundDown, healedNs, clients }: Observed): PropertyReport {
  return {
    id: 'multiraft/transactions-finish',
    guarantee:
      'When the faults have ended every transaction commits or is rolled back, whatever locks were left behind.',
    detail: msg('check/clients', '{count} clients', { count: clients - 1 }),
    violations: woundDown
      ? []
      : [
          {
            ...msg('multiraft/unfinished-transaction', 'a transaction never came to its end'),
            atNs: healedNs,
          },
        ],
  };
}

/** Coordinators die, or stand still for longer than others wait for their locks. */
function* failingCoordinators(story: Nemesis): Script {
  while (story.clientCount > 1) {
    yield* story.sleepBetween(100, 600);
    const client = story.endpointOfClient(story.random.between(2, story.clientCount));
    if (story.random.chance(1, 2)) yield* story.bounce(client, 100);
    else {
      story.pause(client);
      yield* story.sleepBetween(300, 700);
      story.resume(client);
    }
  }
}

const noted =
  (wanted: string) =>
  ({ notes }: Observed) =>
    notes.some(({ topic }) => topic === wanted);

/** `transact` is done again and again, each time with a new transaction. */
function ofTransactions(
  story: Pick<ModelScenario, 'name' | 'description' | 'nemesis'>,
  transact: (client: Client, router: Router) => Script,
  judge: (observed: Observed) => readonly PropertyReport[],
): ModelScenario {
  return modelScenario({
    ...story,
    clients: 5,
    durationMs: 12_000,
    windDownMs: 30_000,
    machines: nodes((machine) => new Store(machine), {
      count: 5,
      describe: ({ parts }: Batch) =>
        parts.map(([start, { type }]) => `${messageTypeName(type)} of "${start}"`).join(', '),
    }),
    *workload(client) {
      if (client.number === 1) return yield* placeRanges(client, 2, true);
      for (
        const router = new Router(client);
        !client.over;
        yield* client.sleep(client.random.between(10, 300))
      )
        yield* transact(client, router);
    },
    always: { 'one-leader-per-term': ({ services }) => twoLeaders(services.nodes) },
    agreement: oddRange,
    check: (observed) => [...judge(observed), allEnd(observed)],
    sometimes: [
      { goal: 'a replica moved to another store', when: noted('moved') },
      { goal: 'somebody gave up on a lock', when: noted('gave-up-on') },
    ],
  });
}

// --- a bank

const keys = ['a', 'b', 'c', 'd', 'e', 'f'];
const firstBalance = 100;

function* bank(client: Client, router: Router): Script {
  const isAudit = client.random.chance(1, 4);
  const accounts = isAudit ? keys : client.random.shuffle(keys).slice(0, 2);
  const transaction = yield* Transaction.begin(client, router);
  const balances: number[] = [];
  for (const key of accounts)
    balances.push(((yield* transaction.get(key)) as number | undefined) ?? firstBalance);
  if (isAudit)
    return client.note(
      'total',
      balances.reduce((sum, each) => sum + each),
    );
  const amount = client.random.between(1, 20);
  accounts.forEach((key, at) =>
    transaction.set(key, (balances[at] as number) + (at === 0 ? -amount : amount)),
  );
  yield* transaction.commit('snapshot');
}

function judgeBank({ notes }: Observed): readonly PropertyReport[] {
  const total = keys.length * firstBalance;
  const audits = notes.filter(({ topic }) => topic === 'total');
  const violations = audits
    .filter(({ data }) => data !== total)
    .slice(0, 1)
    .map(({ client, data, ns }) => ({
      ...msg('multiraft/wrong-total', '{client} found {found} in all accounts, not {total}', {
        client: `c${client}`,
        found: String(data),
        total,
      }),
      atNs: ns,
    }));
  const guarantee =
    'Whoever reads all accounts in one transaction finds all the money: no transfer is seen in part.';
  return [
    {
      id: 'multiraft/balance-conservation',
      guarantee,
      detail: msg('check/audits', '{count} audits', { count: audits.length }),
      violations,
    },
  ];
}

// --- lists

/** Reads one list and appends to others. Its timestamp is what it appends, so that no value comes twice. */
function lists(isolation: Isolation) {
  return function* (client: Client, router: Router): Script {
    client.note('begin', null);
    const transaction = yield* Transaction.begin(client, router);
    const steps: Step[] = [];
    for (const key of client.random.shuffle(keys).slice(0, 3)) {
      const value = ((yield* transaction.get(key)) ?? []) as readonly number[];
      steps.push({ kind: 'read', key, value });
      if (client.random.chance(3, 5)) continue;
      transaction.set(key, [...value, transaction.startTs]);
      steps.push({ kind: 'append', key, value: transaction.startTs });
    }
    client.note('commit', steps);
    client.note('committed', yield* transaction.commit(isolation));
  };
}

/** Of one whose client died in its commit nobody knows the outcome. */
function transactionsIn({ notes }: Observed): Recorded[] {
  const found = new Map<number, Recorded>();
  const begun = new Map<number, number>();
  notes.forEach(({ client, topic, data, ns }, at) => {
    if (topic === 'begin') begun.set(client, at);
    const id = begun.get(client) ?? 0;
    const open = found.get(id);
    if (topic === 'commit') {
      const call = { id, process: id, client: `c${client}`, callNs: notes[id]?.ns ?? 0, callSequence: id };
      const input = { kind: 'txn', steps: data as Step[] } as const;
      found.set(id, { ...call, input, returnNs: null, returnSequence: null, outcome: { status: 'unknown' } });
    } else if (topic === 'committed' && open !== undefined) {
      const outcome =
        data === true ? ({ status: 'ok', output: open.input.steps } as const) : ({ status: 'fail' } as const);
      found.set(id, { ...open, returnNs: ns, returnSequence: at, outcome });
    }
  });
  return [...found.values()].sort((a, b) => a.id - b.id);
}

/** What breaks only a stronger level than the promised one is told, and passes. */
function judgeLists(level: string) {
  return (observed: Observed): readonly PropertyReport[] => {
    const all = transactionsIn(observed);
    const told = judgeTransactions(all, virtualTime).anomalies.map(
      ({ name, messageId, fields, message, breaks, transactions }) => ({
        description: { messageId, fields, message, details: [verbatim(name)] },
        atNs: Math.max(...transactions.map((at) => all[at]?.callNs ?? 0)),
        name,
        isForbidden: isBroken(level, breaks),
      }),
    );
    const check = {
      id: 'multiraft/serializability',
      guarantee: `Transactions seem to happen one after the other, as far as their level says: ${level} (Adya 1999).`,
      detail: msg('check/transactions', '{count} transactions', { count: all.length }),
      violations: told
        .filter(({ isForbidden }) => isForbidden)
        .map(({ description, atNs }) => ({ ...description, atNs })),
    };
    return [
      check.violations.length > 0 || told[0] === undefined
        ? check
        : {
            ...check,
            notGuaranteed: msg('multiraft/allowed-anomaly', '{name}: {anomaly}', {
              name: told[0].name,
              anomaly: told[0].description,
            }),
          },
    ];
  };
}

export const multiraftStories: readonly ModelScenario[] = [
  ofTransactions(
    {
      name: 'multiraft-bank',
      description:
        'Many raft groups: money moves between ranges that split and move, under faults of all kinds. None is lost.',
      nemesis: serialFaults,
    },
    bank,
    judgeBank,
  ),
  ofTransactions(
    {
      name: 'multiraft-coordinators',
      description:
        'Many raft groups: clients die or stand still in the middle of a commit, and others clear their locks away.',
      nemesis: failingCoordinators,
    },
    bank,
    judgeBank,
  ),
  ofTransactions(
    {
      name: 'multiraft-serializable',
      description:
        'Many raft groups: transactions that lock what they read are strictly serializable, under faults of all kinds.',
      nemesis: serialFaults,
    },
    lists('serializable'),
    judgeLists('strict serializable'),
  ),
  ofTransactions(
    {
      name: 'multiraft-write-skew',
      description:
        'Many raft groups: transactions that lock only what they write can each miss what the other wrote.',
      nemesis: failingCoordinators,
    },
    lists('snapshot'),
    judgeLists('strong snapshot isolation'),
  ),
];

// --- capacity

/** A store is this slow so that a few dozen clients keep it busy: 200 entries a second. */
const entryMs = 5;
const keysPerClient = 2;
/** The ranges have found their places by then. */
const placedMs = 15_000;
const measuredMs = 3000;

/** Writes a second, when clients write their own keys as fast as they can: one at a time, or both in a transaction. */
function writesPerSecond(seed: string, stores: number, keysMax: number, inTransactions: boolean): number {
  let count = 0;
  function* write(client: Client): Script {
    const router = new Router(client);
    const own = keys.slice(0, keysPerClient).map((key) => `${key}${client.number}`);
    for (const key of own) yield* router.ask({ op: 'get', key, startTs: 0 });
    yield* client.sleep(placedMs - 4000);
    for (;;) {
      const transaction = inTransactions ? yield* Transaction.begin(client, router) : null;
      for (const key of own) {
        if (transaction === null) yield* router.ask({ op: 'put', key, value: 1 });
        else transaction.set(key, 1);
      }
      if (transaction === null || (yield* transaction.commit('snapshot'))) client.note('wrote', null);
    }
  }
  const scenario = modelScenario({
    name: 'capacity',
    clients: 41,
    durationMs: placedMs + measuredMs,
    machines: nodes((machine) => new Store(machine, entryMs), { count: stores }),
    workload: (client) => (client.number === 1 ? placeRanges(client, keysMax, false) : write(client)),
    *nemesis() {},
    check({ notes, healedNs }) {
      count = notes.filter(
        ({ topic, ns }) => topic === 'wrote' && ns > placedMs * nsPerMs && ns <= healedNs,
      ).length;
      return [];
    },
  });
  runScenario({ scenario, seed });
  return (count * keysPerClient * 1000) / measuredMs;
}

export const capacity: Comparison = {
  name: 'capacity',
  sentence: `One raft group or many, on stores that write ${1000 / entryMs} entries a second each: how many keys are written in a second?`,
  columns: ['', 'one group', 'many groups', 'many, two keys in a transaction'],
  *rows(seeds, machines) {
    for (const stores of machines === undefined ? [3, 6, 12] : [machines]) {
      const mean = (keysMax: number, inTransactions: boolean): string =>
        (
          seeds.reduce((sum, seed) => sum + writesPerSecond(seed, stores, keysMax, inTransactions), 0) /
          seeds.length
        ).toFixed(0);
      yield [plural(stores, 'store'), mean(Infinity, false), mean(5, false), mean(5, true)];
    }
  },
};
