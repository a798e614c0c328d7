/**
 * Checks software transactional memory (etcd's concurrency.STM). No key changes between a transaction's read
 * of it and the commit.
 *
 *     transaction 1   reads x at revision 4, commits at revision 9
 *     transaction 2   writes x, commits at revision 7                  <- violation: a missed conflict
 *
 * Revisions decide this without a search. Transfers must also preserve the total balance.
 */
import { compareNumbers } from '../../../../../core/base/bytes.ts';
import { addTo } from '../../../../../core/base/maps.ts';
import type { RecipeViolation } from '../../../../checkers/objects/recipe.ts';
import { msg } from '../../../../base/message.ts';

/** A transaction whose commit was acknowledged. */
export interface CommittedTransaction {
  /** The revision of its writes, or the revision it read at if it wrote nothing. */
  readonly revision: number;
  readonly reads: readonly { readonly key: string; readonly modRevision: number }[];
  /** The keys that it wrote. */
  readonly writes: readonly string[];
}

type TransactionRule = 'own revision' | 'nothing of later' | 'serializable';

interface Change {
  readonly revision: number;
  /** The index of the transaction that made or observed the change. */
  readonly at: number;
}

/**
 * Checks serializability by revisions: no key changed between its read and the commit, no read is from the
 * future, and each revision belongs to one transaction. The caller must leave transactions with an unknown
 * outcome out of `transactions`. Their writes still count as changes when other transactions read them.
 */
export function checkTransactions(
  transactions: readonly CommittedTransaction[],
): RecipeViolation<TransactionRule>[] {
  const changes = new Map<string, Change[]>();
  const owners = new Map<number, number>();
  const shared = transactions.flatMap(
    ({ revision, writes, reads }, at): RecipeViolation<TransactionRule>[] => {
      for (const key of writes) addTo(changes, key, { revision, at });
      for (const { key, modRevision } of reads) addTo(changes, key, { revision: modRevision, at });
      const other = owners.get(revision);
      if (writes.length > 0) owners.set(revision, at);
      if (writes.length === 0 || other === undefined) return [];
      const summary = msg(
        'recipe/duplicate-commit-revision',
        'two transactions wrote and committed at revision {revision}',
        { revision },
      );
      return [{ rule: 'own revision', ...summary, involved: [other, at] }];
    },
  );
  for (const list of changes.values()) list.sort((a, b) => a.revision - b.revision || a.at - b.at);
  return [...shared, ...staleReads(transactions, changes, owners)];
}

function staleReads(
  transactions: readonly CommittedTransaction[],
  changes: ReadonlyMap<string, readonly Change[]>,
  owners: ReadonlyMap<number, number>,
): RecipeViolation<TransactionRule>[] {
  return transactions.flatMap(({ revision, reads, writes }, at) =>
    reads.flatMap(({ key, modRevision }): RecipeViolation<TransactionRule>[] => {
      // The revision at which the reads must still be current. For a transaction that writes, this is the
      // revision just before its commit.
      const until = writes.length > 0 ? revision - 1 : revision;
      if (modRevision > until) {
        const summary = msg(
          'recipe/future-read',
          'a transaction read {key} at mod revision {modRevision}, which is not before its own commit at revision {revision}',
          { key, modRevision, revision },
        );
        return [{ rule: 'nothing of later', ...summary, involved: [at] }];
      }
      const between = changes.get(key)?.find((each) => each.revision > modRevision && each.revision <= until);
      if (between !== undefined) {
        const summary = msg(
          'recipe/missed-conflict',
          'a transaction read {key} at mod revision {modRevision} and committed at {revision}, but another transaction changed {key} at {otherRevision}',
          { key, modRevision, revision, otherRevision: between.revision },
        );
        return [{ rule: 'serializable', ...summary, involved: [at, between.at] }];
      }
      const owner = owners.get(modRevision);
      if (owner === undefined || transactions[owner]?.writes.includes(key) === true) return [];
      const summary = msg(
        'recipe/foreign-revision',
        'a transaction read {key} at mod revision {modRevision}, but the transaction that committed at that revision did not write {key}',
        { key, modRevision },
      );
      return [{ rule: 'own revision', ...summary, involved: [at, owner] }];
    }),
  );
}

/** All account balances, read at one revision. */
export interface Balance {
  readonly revision: number;
  readonly amounts: readonly number[];
}

/**
 * Checks that the account balances add up to `sum` at every revision that was read, and that no balance is
 * negative.
 */
export function checkBalances(
  balances: readonly Balance[],
  sum: number,
): RecipeViolation<'the sum' | 'no overdraft'>[] {
  return balances.flatMap(({ revision, amounts }, at) => {
    const found: RecipeViolation<'the sum' | 'no overdraft'>[] = [];
    const total = amounts.reduce((a, b) => a + b, 0);
    if (total !== sum) {
      const summary = msg(
        'recipe/wrong-total',
        'at revision {revision} the accounts hold {total} instead of {expected}',
        { revision, total, expected: sum },
      );
      found.push({ rule: 'the sum', ...summary, involved: [at] });
    }
    const lowest = [...amounts].sort(compareNumbers)[0] ?? 0;
    if (lowest < 0) {
      const summary = msg('recipe/overdraft', 'at revision {revision} an account holds {lowest}', {
        revision,
        lowest,
      });
      found.push({ rule: 'no overdraft', ...summary, involved: [at] });
    }
    return found;
  });
}
