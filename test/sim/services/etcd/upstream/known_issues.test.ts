/** The table of upstream etcd's known issues, and its use in a run. */

import { describe, expect, it } from 'vitest';
import { loader } from '../../../../../cli/shared/run_selection.ts';
import { errors } from '../../../../../core/api/errors.ts';
import type { RequestOp } from '../../../../../core/api/kv.ts';
import { type ClientRequest, revisionHeader } from '../../../../../core/api/rpcs.ts';
import { type WatchResponse, watchResponse } from '../../../../../core/api/watch.ts';
import { zeroMessage } from '../../../../../core/api/wire.ts';
import { fromText } from '../../../../../core/base/bytes.ts';
import { msg, type StructuredMessage } from '../../../../../sim/base/message.ts';
import { openRun } from '../../../../../sim/run/run.ts';
import { KnownFailures } from '../../../../../sim/run/verdict/known_failures.ts';
import { CallHistory, type RecordedCall } from '../../../../../sim/services/etcd/clients/call_history.ts';
import { timingOf } from '../../../../../sim/services/etcd/invariants/timing.ts';
import { findCluster } from '../../../../../sim/services/etcd/service.ts';
import { StreamProgress } from '../../../../../sim/services/etcd/upstream/client_transport.ts';
import { ProcessEvidence } from '../../../../../sim/services/etcd/upstream/evidence.ts';
import { IssueFilter } from '../../../../../sim/services/etcd/upstream/issue_filter.ts';
import { affects, knownIssues } from '../../../../../sim/services/etcd/upstream/known_issues.ts';
import { testedReleases } from '../../../../../sim/services/etcd/upstream/releases.ts';
import { knownFailuresSchema } from '../../../../../sim/trace/known_failure.ts';
import { createViolation, type Violation } from '../../../../../sim/trace/violation.ts';
import { rows } from '../../../../../bench/bugs/scoreboard/rows.ts';

const releaseOf = (version: string) => {
  const [, minor = 0, patch = 0] = version.split('.').map(Number);
  return { minor, patch };
};

/** Returns the filter of a run, and a function that tells the issue in a hint, and whether it excuses. */
function filterOf(version: string, ...enabled: string[]) {
  const warnings: StructuredMessage[] = [];
  const filter = new IssueFilter({ warn: (each) => void warnings.push(each) }, [releaseOf(version)], enabled);
  const history = new CallHistory(0, () => 1);
  const classify = (violation: Violation) => {
    const run = { history, evidence: filter.evidence, timing: timingOf() };
    filter.addTriggersOf(history);
    const named = filter.identify(violation, run);
    const isTolerated = new KnownFailures([], filter.knownFailures).matching(named).length > 0;
    return [named.details[0]?.fields['issue'], isTolerated];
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
const divergence = createViolation({ id: 'etcd/hash-kv' }, msg('sample', 'the hashes differ'), 0);

describe('a known issue', () => {
  it('has its trigger avoided, with a warning, on the releases that have it', () => {
    const { filter, warnings } = filterOf('3.6.12');
    const requests = [txnOf(put, pastRead), txnOf(pastRead), txnOf(put, { kind: 'range', range: { key } })];
    expect(requests.map((each) => filter.avoidsRequest(each, false))).toEqual([true, false, false]);
    expect(requests.map((each) => filter.avoidsRequest(each, true))).toEqual([true, false, true]);
    expect(warnings[0]).toMatchObject({ messageId: 'upstream/avoided', fields: { issue: 'etcd-18667' } });
    expect(filter.avoidsRequest(txnOf(put, { kind: 'range', range: { key, revision: -2 } }), false)).toBe(
      true,
    );
    expect(filterOf('3.7.0').filter.avoidsRequest(txnOf(put, pastRead), false)).toBe(false);
  });

  it('lets a user read the key that a txn compares, which every member checks', () => {
    const isAvoided = (compared: typeof key) => {
      const compare = [{ key: compared, target: 'VERSION', result: 'EQUAL', version: 0 }] as const;
      const txn = { compare, success: [put], failure: [{ kind: 'range', range: { key } }] } as const;
      return filterOf('3.6.18').filter.avoidsRequest({ kind: 'txn', txn }, true);
    };
    expect([key, `${key}2` as typeof key].map(isAvoided)).toEqual([false, true]);
  });

  it.each([
    ['3.5.37', true],
    ['3.6.18', false],
  ])('avoids a second type of alarm on %s: %s', (version, isAvoided) => {
    const { filter } = filterOf(version);
    const avoided = (['CORRUPT', 'CORRUPT', 'NOSPACE'] as const).map((alarm) =>
      filter.avoidsRequest({ kind: 'alarm', alarm: { action: 'ACTIVATE', alarm } }, false),
    );
    expect(avoided).toEqual([false, false, isAvoided]);
  });

  it.each([
    ['3.7.5', true],
    ['3.6.18', false],
  ])('avoids an update whose peer URL another member may have on %s: %s', (version, isAvoided) => {
    const { filter } = filterOf(version);
    filter.evidence.processes.push(new ProcessEvidence(1, 0), new ProcessEvidence(2, 0));
    filter.evidence.machineOf = Number;
    const peerURLs = (machine: number) => [fromText(`http://n${machine}:2380`)];
    const add = (machine: number): boolean =>
      filter.avoidsRequest({ kind: 'member_add', member_add: { peerURLs: peerURLs(machine) } }, false);
    const update = (ID: bigint, machine: number): boolean =>
      filter.avoidsRequest(
        { kind: 'member_update', member_update: { ID, peerURLs: peerURLs(machine) } },
        false,
      );
    expect([update(1n, 1), add(1), add(8), add(8), update(1n, 9), update(1n, 9)]).not.toContain(true);
    expect([update(2n, 1), update(1n, 8), update(2n, 9), add(9)]).toEqual(Array(4).fill(isAvoided));
  });

  it.each([
    ['3.5.37', true],
    ['3.6.18', false],
  ])('avoids an unknown sort target on %s: %s', (version, isAvoided) => {
    const { filter } = filterOf(version);
    const unknown: RequestOp = { kind: 'range', range: { key, sort_target: 9 } };
    const known: RequestOp = { kind: 'range', range: { key, sort_target: 'MOD' } };
    expect([unknown, txnOf(unknown), known].map((each) => filter.avoidsRequest(each, false))).toEqual([
      isAvoided,
      isAvoided,
      false,
    ]);
  });

  it('lets a client retry a grant, and excuses its duplicate only beside another range with that key', () => {
    const { filter, history } = filterOf('3.6.18');
    const first = { key, range_end: fromText('b'), permType: 'READ' } as const;
    const second = { ...first, range_end: fromText('c') };
    const alone = { ...second, key: fromText('b') };
    const granted = [first, second, second, alone, alone];
    const changed = { ...second, permType: 'WRITE' } as const;
    const avoided = [...granted, changed].filter((perm) =>
      filter.avoidsRequest(
        { kind: 'role_grant_permission', role_grant_permission: { name: key, perm } },
        false,
      ),
    );
    expect(avoided).toEqual([changed]);
    const response = { kind: 'role_get', role_get: { perm: granted } };
    const request = { kind: 'role_get', role_get: { role: key } };
    history.authCalls.push({ request, outcome: { status: 'ok', response } } as never);
    filter.maskHistory(history);
    expect(response.role_get.perm).toEqual([first, second, alone, alone]);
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

  it('is named but not tolerated if a program has sent its trigger', () => {
    const { history, classify } = filterOf('3.6.12');
    history.calls.push(failedTxn(errors.noLeader));
    expect(classify(divergence)).toEqual([undefined, false]);
    history.calls.push(failedTxn(errors.compacted));
    expect(classify(divergence)).toEqual(['etcd-18667', false]);
  });

  it('causes a warning if it is enabled for a release without it', () => {
    expect(filterOf('3.7.5', 'etcd-18667').warnings).toMatchObject([{ messageId: 'upstream/not-affected' }]);
  });

  it('leaves room for a new panic, however often it has panicked', () => {
    const cluster = findCluster(openRun({ scenario: loader.load('calm-days'), seed: '1' }));
    if (cluster !== null) cluster.isKnownPanic = ({ members }) => members.includes(1);
    const broken = [1, 1, 1, 1, 2].map((member) => {
      cluster?.clusterState.invariants.onPanic(member, 'sample');
      cluster?.traceViolations();
      return cluster?.isBroken;
    });
    expect(broken).toEqual([false, false, false, false, true]);
  });

  it('does not turn an undecided check into a pass', () => {
    const verdict = new KnownFailures([], filterOf('3.7.5').filter.knownFailures).applyTo({
      passed: false,
      checks: [{ id: 'history/linearizability', guarantee: '', status: 'unknown' }],
      violations: [{ ...divergence, cause: { issue: 'etcd-18055' } }],
    });
    expect(verdict).toMatchObject({ passed: false, violations: [], checks: [{ status: 'unknown' }] });
  });

  it('affects a tested release', () => {
    const tested = [...testedReleases.values()].map(releaseOf);
    expect(knownIssues.filter((issue) => !tested.some((each) => affects(issue, each)))).toEqual([]);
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

describe('the known issues', () => {
  it('have a scoreboard whose releases agree with the known issues', () => {
    for (const { name, affected, fixed } of rows.filter(({ revert }) => revert === undefined)) {
      const issue = knownIssues.find(({ id }) => id === `etcd-${Number.parseInt(name, 10)}`);
      if (issue === undefined) continue;
      const has = (version: string | null): boolean => version !== null && affects(issue, releaseOf(version));
      expect([name, has(affected), has(fixed)]).toEqual([name, true, false]);
    }
  });
});
