import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { checkParsedHistory, parseRecorded } from '../../../sim/files/history_file.ts';

/** Small histories whose verdict is easy to get wrong. */
it.each([
  ['cas_that_failed_did_not_happen.edn', 'passed'],
  ['set_lost_an_element.edn', 'failed'],
  ['two_hold_one_lock.edn', 'failed'],
  ['lease_granted_again_after_its_revoke.jsonl', 'passed'],
  ['lease_ran_out_twice.jsonl', 'passed'],
  ['watcher_received_no_change.jsonl', 'passed'],
  ['a_page_hides_that_there_is_more.jsonl', 'failed'],
  ['response_for_another_key.jsonl', 'failed'],
  ['lease_granted_twice_as_a_lost_put_shows.jsonl', 'failed'],
  ['key_went_though_its_lease_was_renewed.jsonl', 'failed'],
  ['key_outlived_its_lease.jsonl', 'failed'],
  ['too_many_guesses_about_a_lease.jsonl', 'failed'],
  ['lost_puts_name_expired_leases.jsonl', 'passed'],
  ['watcher_received_half_a_txn.jsonl', 'failed'],
  ['a_txn_that_only_compares_may_be_old.jsonl', 'passed'],
  ['compare_on_an_empty_range_without_revisions.jsonl', 'inconclusive'],
  ['key_with_version_zero.jsonl', 'failed'],
  ['key_with_an_unknown_lease.jsonl', 'failed'],
])('%s: %s', (file, wanted) => {
  const text = readFileSync(new URL(`given/${file}`, import.meta.url), 'utf8');
  const { verdict, violations } = checkParsedHistory(parseRecorded(text), { stepsMax: 100_000 });
  expect([verdict, violations.length]).toEqual([wanted, wanted === 'failed' ? 1 : 0]);
});

it('a violation is reported in the notation of its history', () => {
  const text = readFileSync(new URL('given/two_hold_one_lock.edn', import.meta.url), 'utf8');
  const { violations } = checkParsedHistory(parseRecorded(text), { stepsMax: 1000 });
  expect(violations[0]?.message).toBe(
    ':acquire by process 1, from line 3 to line 4, has no place in any order of the operations',
  );
});

it.each([
  [{ kvs: [{ key: 'a', value: 'x' }] }, 'passed'],
  [{ kvs: [] }, 'failed'],
  [{ kvs: [{ key: 'b', value: 'x' }] }, 'failed'],
  [{ kvs: [{ key: 'a', value: 'x' }], count: 2 }, 'failed'],
  [{ kvs: [{ key: 'a', value: 'x', lease: '7' }] }, 'inconclusive'],
  [{ kind: 'put' }, 'failed'],
  [{ kind: 'error', error: 'compacted' }, 'failed'],
])('without revisions, a get that returns %j is %s', (result, wanted) => {
  const lines = [
    { request: { kind: 'put', key: 'a', value: 'x' }, response: { kind: 'put' } },
    { request: { kind: 'range', key: 'a' }, response: { kind: 'range', ...result } },
  ].map((call, id) =>
    JSON.stringify({
      type: 'operation',
      id,
      process: 1,
      call: [id, 0],
      return: [id, 1],
      status: 'ok',
      ...call,
    }),
  );
  expect(checkParsedHistory(parseRecorded(lines.join('\n')), { stepsMax: 100 }).verdict).toBe(wanted);
});
