import type { ByteString } from '../../core/base/bytes.ts';
import type { Task } from '../../core/client/api.ts';
import { bytes, text } from '../../core/client/keys.ts';
import {
  type StmCommit,
  type Isolation,
  transact,
  type StmTransaction,
} from '../../core/client/recipes/stm.ts';
import { checkBalances, checkTransactions } from '../../sim/services/etcd/checkers/recipes/transactions.ts';
import type { Workload, WorkloadClient } from '../../sim/services/etcd/workload/scenario.ts';
import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { WorkloadRecord } from '../../sim/run/scenario/scenario.ts';
import type { Script } from '../../sim/world/script.ts';
import { subjects } from '../listing/subjects.ts';
import { checkOf, recipeNemesis, faultsDescription } from '../workloads/recipes.ts';
import { msg } from '../../sim/base/message.ts';
import type { PropertyReport } from '../../sim/trace/violation.ts';
import { atEnd } from '../workloads/goals.ts';
import { typedLogs } from '../workloads/client_logs.ts';

const accounts = ['a', 'b', 'c', 'd', 'e'].map((name) => bytes(`accounts/${name}`));
const startAmount = 100;
const timeoutMs = 4000;

const serializable: readonly Isolation[] = ['serializable-snapshot', 'serializable', 'repeatable-reads'];

const { log, logged } = typedLogs<{
  'bank-committed': {
    readonly revision: number;
    readonly reads: readonly { readonly key: string; readonly modRevision: number }[];
    readonly writes: readonly string[];
    readonly conflicts: number;
  };
  'bank-balance': { readonly revision: number; readonly amounts: readonly number[] };
}>();

/**
 * Each client transfers money between accounts and occasionally reads all of them. Tests can pass a weaker
 * level in `isolations`, to verify that the check detects the resulting anomalies.
 */
export function bankWorkload(isolations: readonly Isolation[] = serializable): Workload {
  return (client) => bankClient(client, isolations);
}

function* bankClient(client: WorkloadClient, isolations: readonly Isolation[]): Script {
  const { etcd, random } = client;
  yield* openAccounts(client);
  while (!client.over) {
    yield* client.sleep(random.below(150));
    const isolation = random.pick(isolations);
    if (random.chance(1, 5)) {
      const audit = yield* transact(etcd, isolation, readAll, timeoutMs);
      if (audit.status !== 'ok') continue;
      const { value: amounts, revision } = audit.value;
      if (amounts.length === accounts.length) log(client, 'bank-balance', { revision, amounts });
    } else {
      const [from, to] = random.shuffle(accounts) as [ByteString, ByteString];
      const amount = random.between(1, 60);
      const moved = yield* transact(etcd, isolation, (txn) => transfer(txn, from, to, amount), timeoutMs);
      if (moved.status === 'ok') noteCommit(client, moved.value);
    }
  }
}

function noteCommit(
  client: WorkloadClient,
  { revision, reads, writes, conflicts }: StmCommit<unknown>,
): void {
  const plain = reads.map(({ key, modRevision }) => ({ key: text(key), modRevision }));
  log(client, 'bank-committed', { revision, reads: plain, writes: writes.map(text), conflicts });
}

/** The first client to commit funds all accounts in one transaction. */
function* openAccounts(client: WorkloadClient): Script {
  for (;;) {
    const opened = yield* transact(client.etcd, 'serializable-snapshot', putMoney, timeoutMs);
    if (opened.status === 'ok' || client.over) return;
    yield* client.sleep(100);
  }
}

function* putMoney(txn: StmTransaction): Task<null> {
  if ((yield* txn.get(accounts[0] as ByteString)) !== null) return null;
  for (const account of accounts) txn.put(account, bytes(String(startAmount)));
  return null;
}

/** Returns the balances of all accounts, or an empty list if the accounts do not exist yet. */
function* readAll(txn: StmTransaction): Task<number[]> {
  const amounts: number[] = [];
  for (const account of accounts) {
    const amount = yield* txn.get(account);
    if (amount !== null) amounts.push(Number(text(amount)));
  }
  return amounts;
}

function* transfer(txn: StmTransaction, from: ByteString, to: ByteString, amount: number): Task<null> {
  const available = Number(text((yield* txn.get(from)) ?? bytes('0')));
  const there = yield* txn.get(to);
  if (available < amount || there === null) return null;
  txn.put(from, bytes(String(available - amount)));
  txn.put(to, bytes(String(Number(text(there)) + amount)));
  return null;
}

function countConflicts(observed: WorkloadRecord): number {
  return logged(observed, 'bank-committed').reduce((sum, { data }) => sum + data.conflicts, 0);
}

function checkStmRecipe(observed: WorkloadRecord): PropertyReport[] {
  const transactions = logged(observed, 'bank-committed');
  const balances = logged(observed, 'bank-balance');
  return [
    checkOf(
      {
        id: 'stm/serializability',
        guarantee: 'the keys that a transaction read do not change before it commits (etcd: concurrency.STM)',
      },
      msg('stm/checked', '{transactions} transactions, {conflicts} conflicts', {
        transactions: transactions.length,
        conflicts: countConflicts(observed),
      }),
      checkTransactions(transactions.map(({ data }) => data)),
      (position) => transactions[position]?.ns ?? 0,
    ),
    checkOf(
      {
        id: 'stm/balance-conservation',
        guarantee: 'transfers preserve the total balance, and no account is overdrawn',
      },
      msg('check/balances', '{count} balances', { count: balances.length }),
      checkBalances(
        balances.map(({ data }) => data),
        accounts.length * startAmount,
      ),
      (position) => balances[position]?.ns ?? 0,
    ),
  ];
}

export const recipeStm: EtcdScenario = {
  name: 'recipe-stm',
  subject: subjects.recipes,
  description: `Clients transfer money between five accounts with software transactional memory (STM), ${faultsDescription}. The total must not change.`,
  machines: { etcd: etcd({ members: 3 }) },
  clients: 5,
  durationMs: 20_000,
  workload: bankWorkload(),
  nemesis: recipeNemesis,
  sometimes: {
    'transactions conflicted and were retried': atEnd((observed) => countConflicts(observed) > 0),
    'a transaction had an unknown outcome': atEnd(
      ({ services }) => services.etcd.facts.unknownOperations > 0,
    ),
  },
  check: checkStmRecipe,
};
