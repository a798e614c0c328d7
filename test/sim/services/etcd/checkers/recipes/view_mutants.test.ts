/** Mutation tests for the checkers of election observers, followers, service discovery and transactions. */
import {
  checkRegistrations,
  type Registration,
  type Sighting,
} from '../../../../../../sim/services/etcd/checkers/recipes/discovery.ts';
import {
  checkObservers,
  type ObservedLeader,
  type Proclamation,
} from '../../../../../../sim/services/etcd/checkers/recipes/exclusion.ts';
import { checkFollowers, type View } from '../../../../../../sim/services/etcd/checkers/recipes/followers.ts';
import {
  type Balance,
  checkBalances,
  checkTransactions,
  type CommittedTransaction,
} from '../../../../../../sim/services/etcd/checkers/recipes/transactions.ts';
import { runs } from '../../../../../support/runs.ts';
import {
  changed,
  describeSensitivity,
  rulesOf,
  swapped,
  upTo,
  without,
} from '../../../../checkers/mutants.ts';

const numRuns = runs(40, 2000);

interface Election {
  readonly proclamations: readonly Proclamation[];
  readonly seen: readonly ObservedLeader[];
}

describeSensitivity('what observers of an election see', {
  numRuns,
  // Each leader proclaims two values.
  truth: (size): Election => ({
    proclamations: upTo(size, (n) => ({ election: 'e', value: `v${n}` })),
    seen: upTo(size, (n) => ({
      election: 'e',
      value: `v${n}`,
      observer: 'o',
      token: 10 + (n >> 1),
      modRevision: 20 + n,
    })),
  }),
  check: ({ proclamations, seen }) => rulesOf(checkObservers(proclamations, seen)),
  mutants: {
    'leaders in order': [
      ({ proclamations, seen }, pick) => ({
        proclamations,
        seen: swapped(seen, 1 + 2 * (pick % ((seen.length - 1) >> 1))),
      }),
      ({ proclamations, seen }, pick) => ({
        proclamations,
        seen: changed(seen, pick % (seen.length - 1), (each) => ({ ...each, token: 1000 })),
      }),
    ],
    'never back': [
      ({ proclamations, seen }, pick) => ({
        proclamations,
        seen: swapped(seen, 2 * (pick % (seen.length >> 1))),
      }),
    ],
    'no inventions': [
      ({ proclamations, seen }, pick) => ({
        proclamations,
        seen: changed(seen, pick % seen.length, (each) => ({ ...each, value: 'other' })),
      }),
      ({ proclamations, seen }, pick) => ({
        seen,
        proclamations: without(proclamations, pick % proclamations.length),
      }),
    ],
  },
});

interface Followers {
  readonly views: readonly View[];
  readonly last: { readonly content: string; readonly followers: readonly string[] };
}

describeSensitivity('followers of a prefix', {
  numRuns,
  truth: (size): Followers => ({
    views: upTo(2 * size, (n) => ({
      follower: n % 2 === 0 ? 'f' : 'g',
      revision: 10 + (n >> 1),
      content: `c${n >> 1}`,
    })),
    last: { content: `c${size - 1}`, followers: ['f', 'g'] },
  }),
  check: ({ views, last }) => rulesOf(checkFollowers(views, last)),
  mutants: {
    'never back': [
      ({ views, last }, pick) => {
        const at = pick % (views.length - 2);
        return { last, views: views.toSpliced(at + 3, 0, views[at] as View) };
      },
    ],
    'one content': [
      ({ views, last }, pick) => ({
        last,
        views: changed(views, pick % views.length, (each) => ({ ...each, content: 'other' })),
      }),
    ],
    arrives: [
      ({ views, last }, pick) => ({ last, views: without(views, views.length - 1 - (pick % 2)) }),
      ({ last }) => ({ last, views: [] }),
    ],
  },
});

interface Registry {
  readonly registrations: readonly Registration[];
  readonly sightings: readonly Sighting[];
}

/** Shifts the time at which the watcher saw an instance removed. */
function gone({ registrations, sightings }: Registry, pick: number, byNs: number): Registry {
  const at = 1 + 2 * (pick % registrations.length);
  return { registrations, sightings: changed(sightings, at, (each) => ({ ...each, ns: each.ns + byNs })) };
}

describeSensitivity('registrations', {
  numRuns,
  truth: (size): Registry => ({
    registrations: upTo(size, (n) => ({
      instance: `i${n}`,
      lease: '7',
      ttlNs: 100,
      renewedNs: 1000 * n + 50,
      crashedNs: 1000 * n + 60,
      leftNs: null,
    })),
    sightings: upTo(size, (n) => [
      { watcher: 'w', instance: `i${n}`, listed: true, ns: 1000 * n + 30 },
      { watcher: 'w', instance: `i${n}`, listed: false, ns: 1000 * n + 155 },
    ]).flat(),
  }),
  check: ({ registrations, sightings }) =>
    rulesOf(checkRegistrations(registrations, sightings, { calmNs: 0, slackNs: 10 })),
  mutants: {
    'not before its time': [
      (registry, pick) => gone(registry, pick, -6 - (pick % 90)),
      ({ registrations, sightings }, pick) => ({
        sightings,
        registrations: changed(registrations, pick % registrations.length, (each) => ({
          ...each,
          renewedNs: each.renewedNs + 9,
        })),
      }),
    ],
    'gone in time': [
      (registry, pick) => gone(registry, pick, 20 + pick),
      ({ registrations, sightings }, pick) => ({
        registrations,
        sightings: without(sightings, 1 + 2 * (pick % registrations.length)),
      }),
    ],
  },
});

/** Each transaction reads one key and writes one, at the revision after the last. */
function serial(size: number, seed: number): CommittedTransaction[] {
  const current = [1, 1, 1];
  return upTo(size, (n) => {
    const [from, to] = [(seed + n) % 3, (seed * 7 + 2 * n) % 3];
    const reads = [{ key: `k${from}`, modRevision: current[from] as number }];
    current[to] = n + 2;
    return { revision: n + 2, reads, writes: [`k${to}`] };
  });
}

function reading(
  transactions: readonly CommittedTransaction[],
  at: number,
  revision: (modRevision: number) => number,
): CommittedTransaction[] {
  return changed(transactions, at, (each) => ({
    ...each,
    reads: each.reads.map(({ key, modRevision }) => ({ key, modRevision: revision(modRevision) })),
  }));
}

describeSensitivity('transactions', {
  numRuns,
  truth: serial,
  check: (transactions) => rulesOf(checkTransactions(transactions)),
  mutants: {
    serializable: [
      (transactions, pick) => {
        const late = transactions.flatMap(({ reads }, at) => ((reads[0]?.modRevision ?? 1) > 1 ? [at] : []));
        const at = late[pick % Math.max(1, late.length)];
        return at === undefined ? null : reading(transactions, at, (modRevision) => modRevision - 1);
      },
      // A transaction commits after a key that it read was changed.
      (transactions, pick) => {
        const { reads } = transactions[pick % transactions.length] as CommittedTransaction;
        const next = transactions.length + 2;
        const over = { revision: next, reads: [], writes: reads.map(({ key }) => key) };
        return [...transactions, over, { revision: next + 1, reads, writes: ['other'] }];
      },
    ],
    'own revision': [
      (transactions, pick) => {
        const at = pick % (transactions.length - 1);
        return changed(transactions, at + 1, (each) => ({ ...each, revision: at + 2 }));
      },
    ],
    'nothing of later': [
      (transactions, pick) => {
        const at = pick % transactions.length;
        return reading(transactions, at, () => at + 2 + (pick % 3));
      },
    ],
  },
});

const sum = 20;

describeSensitivity('balances', {
  numRuns,
  truth: (size): Balance[] => upTo(size, (n) => ({ revision: n, amounts: [n, sum - n] })),
  check: (balances) => rulesOf(checkBalances(balances, sum)),
  mutants: {
    'the sum': [
      (balances, pick) =>
        changed(balances, pick % balances.length, ({ revision, amounts }) => ({
          revision,
          amounts: [...amounts, 1 + (pick % 5)],
        })),
    ],
    'no overdraft': [
      (balances, pick) =>
        changed(balances, pick % balances.length, ({ revision }) => ({
          revision,
          amounts: [-1 - (pick % 5), sum + 1 + (pick % 5)],
        })),
    ],
  },
});
