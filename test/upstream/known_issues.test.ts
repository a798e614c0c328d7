/** The table of upstream etcd's known issues, its use in a run, and the pages that list it. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { env } from 'node:process';
import { format, resolveConfig } from 'prettier';
import { describe, expect, it } from 'vitest';
import { errors } from '../../core/api/errors.ts';
import type { RequestOp } from '../../core/api/kv.ts';
import { type ClientRequest, revisionHeader } from '../../core/api/rpcs.ts';
import { type WatchResponse, watchResponse } from '../../core/api/watch.ts';
import { zeroMessage } from '../../core/api/wire.ts';
import { fromText } from '../../core/base/bytes.ts';
import { msg, type StructuredMessage } from '../../sim/base/message.ts';
import { KnownFailures } from '../../sim/run/verdict/known_failures.ts';
import { CallHistory, type RecordedCall } from '../../sim/services/etcd/clients/call_history.ts';
import { StreamProgress } from '../../sim/services/etcd/upstream/client_transport.ts';
import { IssueFilter } from '../../sim/services/etcd/upstream/issue_filter.ts';
import {
  affects,
  type KnownIssue,
  knownIssues,
  triggers,
} from '../../sim/services/etcd/upstream/known_issues.ts';
import type { RunFacts } from '../../sim/services/etcd/workload/scenario.ts';
import { knownFailuresSchema } from '../../sim/trace/known_failure.ts';
import { createViolation, type Violation } from '../../sim/trace/violation.ts';
import { rows } from '../../tools/scoreboard/rows.mjs';
import { root } from '../tidy/sources.ts';

const releaseOf = (version: string) => {
  const [, minor = 0, patch = 0] = version.split('.').map(Number);
  return { minor, patch };
};

/** Returns the filter of a run, and a function that tells which issue a violation matches in it. */
function filterOf(version: string, ...enabled: string[]) {
  const warnings: StructuredMessage[] = [];
  const filter = new IssueFilter({ warn: (each) => void warnings.push(each) }, [releaseOf(version)], enabled);
  const history = new CallHistory(0, () => 1);
  const facts = { crashes: 1, snapshotsInstalled: 1 } as RunFacts;
  const classify = (violation: Violation, secondVoterStartsNs: number[] = []) => {
    const [faults, settings] = [new Set<string>(), new Set<string>()];
    const run = { history, facts, hasWalGap: false, faults, settings, secondVoterStartsNs };
    filter.addTriggersOf(history);
    const named = filter.identify(violation, run);
    const isTolerated = new KnownFailures([], filter.knownFailures).matching(named).length > 0;
    return [named.cause?.['issue'], isTolerated];
  };
  return { filter, warnings, history, classify };
}

const key = fromText('a');
const txnOf = (...success: RequestOp[]): ClientRequest => ({
  kind: 'txn',
  txn: { compare: [], success, failure: [] },
});
const put: RequestOp = { kind: 'put', put: { key } };
const pastRead: RequestOp = { kind: 'range', range: { key, revision: 2 } };
const failedTxn = (error: unknown) =>
  ({ id: 1, request: txnOf(put, pastRead), user: null, outcome: { status: 'fail', error } }) as RecordedCall;
const divergence = createViolation('etcd/hash-kv', msg('sample', 'the hashes differ'), 0);
const panicOf = (text: string) => createViolation('etcd/no-panic', msg('etcd/panic', '{text}', { text }), 0);

describe('a known issue', () => {
  it('has its trigger avoided, with a warning, on the releases that have it', () => {
    const { filter, warnings } = filterOf('3.6.12');
    const requests = [txnOf(put, pastRead), txnOf(pastRead), txnOf(put, { kind: 'range', range: { key } })];
    expect(requests.map((each) => filter.avoidsRequest(each, false))).toEqual([true, false, false]);
    expect(requests.map((each) => filter.avoidsRequest(each, true))).toEqual([true, false, true]);
    expect(warnings[0]).toMatchObject({ messageId: 'upstream/avoided', fields: { issue: 'etcd-18667' } });
    expect(filterOf('3.7.0').filter.avoidsRequest(txnOf(put, pastRead), false)).toBe(false);
  });

  it('excuses nothing in a run without its trigger', () => {
    const { filter, classify } = filterOf('3.6.12');
    filter.avoidsRequest(txnOf(put, pastRead), false);
    expect(classify(divergence)).toEqual([undefined, false]);
  });

  it('is named and fails the run once it is enabled, and is not named on a fixed release', () => {
    const results = ['3.6.12', '3.7.0'].map((version) => {
      const { filter, classify } = filterOf(version, 'etcd-18667');
      return [filter.avoidsRequest(txnOf(put, pastRead), false), ...classify(divergence)];
    });
    expect(results).toEqual([
      [false, 'etcd-18667', false],
      [false, undefined, false],
    ]);
  });

  it('is named and tolerated if a program has sent its trigger', () => {
    const { history, classify } = filterOf('3.6.12');
    history.calls.push(failedTxn(errors.noLeader));
    expect(classify(divergence)).toEqual([undefined, false]);
    history.calls.push(failedTxn(errors.compacted));
    expect(classify(divergence)).toEqual(['etcd-18667', true]);
  });

  it('wins over a tolerated one with the same symptom once it is enabled', () => {
    const { filter, history, classify } = filterOf('3.5.15', 'etcd-19179');
    filter.avoids('smallCompactionBatch');
    const request: ClientRequest = { kind: 'compact', compact: { revision: 5 } };
    history.calls.push({ request, user: null, outcome: null } as RecordedCall);
    const missed = createViolation(
      'watch/reliable',
      msg('watch/skipped-change', '{revision}', { revision: 5 }),
      0,
    );
    expect(classify(missed)).toEqual(['etcd-19179', false]);
  });

  it('causes a warning if it is enabled for a release without it', () => {
    expect(filterOf('3.7.5', 'etcd-14370').warnings).toMatchObject([{ messageId: 'upstream/not-affected' }]);
  });

  it('excuses a slow response only while a second voter joins', () => {
    const { classify } = filterOf('3.7.5');
    const slow = createViolation('etcd/prompt-responses', msg('sample', 'slow'), 20e9);
    expect([classify(slow, [9e9])[0], classify(slow, [1e9])[0]]).toEqual(['etcd-18385', undefined]);
  });

  it("does not excuse a violation in a program's own history", () => {
    const { history, classify } = filterOf('3.6.12');
    history.calls.push(failedTxn(errors.compacted));
    const citing = (id: number) => ({ ...divergence, id: 'history/linearizability', operations: [id] });
    expect([classify(citing(1))[1], classify(citing(2))[1]]).toEqual([true, false]);
  });

  it('excuses a stall only after a long wait for the response to a snapshot', () => {
    const issueAfter = (waitNs: number) => {
      const { filter, classify } = filterOf('3.7.5');
      filter.onLog(1, { msg: 'sending database snapshot' }, 0);
      filter.onLog(1, { msg: 'failed to send database snapshot' }, waitNs);
      return classify(createViolation('etcd/progress', msg('sample', 'stalled'), 31e9))[0];
    };
    expect([issueAfter(30e9), issueAfter(5e9)]).toEqual(['etcd-lost-snapshot', undefined]);
  });

  it('excuses a late expiry only soon after a failed revocation', () => {
    const { filter, classify } = filterOf('3.7.5');
    filter.onLog(1, { msg: 'failed to revoke lease' }, 10e9);
    const issueAt = (atNs: number) =>
      classify(createViolation('lease/holder-sees-expiry', msg('sample', 'late'), atNs))[0];
    expect([9e9, 18e9, 25e9].map(issueAt)).toEqual([undefined, 'etcd-slow-revoke', undefined]);
  });

  it('is recognized by its own panic only', () => {
    const { classify } = filterOf('3.7.5');
    const texts = ['failed to open snapshot backend: failed to find database snapshot file', 'another'];
    expect(texts.map((text) => classify(panicOf(text)))).toEqual([
      ['etcd-18055', true],
      [undefined, false],
    ]);
  });

  it('is distinguished from another with the same trigger by what the defragmentation overlapped with', () => {
    const issueAfter = (...lines: string[]) => {
      const { filter, classify } = filterOf('3.5.5', 'etcd-14685');
      for (const line of lines) filter.onLog(1, { msg: line }, 0);
      filter.onEnd(1, 0);
      return classify(divergence)[0];
    };
    expect([
      issueAfter('defragmenting'),
      issueAfter('defragmenting', 'applying snapshot', 'finished defragmenting directory'),
      issueAfter('defragmenting', 'finished defragmenting directory', 'applying snapshot'),
    ]).toEqual(['etcd-14685', 'etcd-20271', undefined]);
  });

  it('affects a later minor version only if it has no fix', () => {
    const inMain = knownIssues.filter((issue) => affects(issue, releaseOf('3.8.0')));
    expect(inMain).toEqual(knownIssues.filter((issue) => affects(issue, releaseOf('3.7.99'))));
  });

  it('is tolerated by an entry for any property, which needs a cause', () => {
    const isValid = (entry: object) =>
      knownFailuresSchema.safeParse([{ reason: 'r', id: '*', ...entry }]).success;
    expect([isValid({ cause: { issue: 'x' } }), isValid({})]).toEqual([true, false]);
  });
});

it('takes a progress response for early only if its request preceded a newer watch', () => {
  const stream = new StreamProgress();
  const receive = (revision: number, fields: Partial<WatchResponse>): boolean =>
    stream.mayBeEarly({ ...zeroMessage(watchResponse), header: revisionHeader(revision), ...fields });
  for (const kind of ['progress', 'create', 'progress'] as const)
    stream.onRequest(kind === 'create' ? { kind, create: { key } } : { kind, progress: {} });
  expect([receive(5, { created: true }), receive(5, { watch_id: -1 }), receive(5, { watch_id: -1 })]).toEqual(
    [false, true, false],
  );
});

function describeReleases({ releases }: KnownIssue): string {
  return Object.entries(releases)
    .map(([minor, [first, fixed]]) => {
      if (fixed === Infinity) return first === 0 ? `3.${minor}` : `3.${minor}.${first} and later`;
      return fixed === first + 1 ? `3.${minor}.${first}` : `3.${minor}.${first} to 3.${minor}.${fixed - 1}`;
    })
    .join(', ');
}

describe('the documents (DETCD_UPDATE=1 regenerates them)', () => {
  const expectFile = (path: string, text: string): void => {
    if (env['DETCD_UPDATE'] === '1') writeFileSync(path, text);
    expect(readFileSync(path, 'utf8')).toBe(text);
  };

  it('list the known issues', { tags: 'slow' }, async () => {
    const filepath = join(root, 'docs/reference/upstream-findings.md');
    const table = knownIssues
      .toSorted((a, b) => (a.id < b.id ? -1 : 1))
      .map((issue) => {
        const avoided = issue.trigger === undefined ? 'nothing' : triggers[issue.trigger];
        return `| \`${issue.id}\` | ${issue.title} | ${describeReleases(issue)} | ${avoided} |\n`;
      });
    const text = readFileSync(filepath, 'utf8').replace(/(?:^\| `etcd-.*\n)+/m, table.join(''));
    expectFile(filepath, await format(text, { ...(await resolveConfig(filepath)), filepath }));
  });

  it('have a scoreboard whose releases agree with the known issues', () => {
    for (const { name, affected, fixed } of rows.filter(({ revert }) => revert === undefined)) {
      const issue = knownIssues.find(({ id }) => id === `etcd-${Number.parseInt(name, 10)}`) as KnownIssue;
      const has = (version: string | null): boolean => version !== null && affects(issue, releaseOf(version));
      expect([name, has(affected), has(fixed)]).toEqual([name, true, false]);
    }
  });
});
