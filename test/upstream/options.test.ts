/** Tests the parts of `etcd({ version })` and `--etcd` that do not run Go. */
import { expect, it } from 'vitest';
import { catalogue } from '../../scenarios/catalogue.ts';
import { reproduceCommand } from '../../sim/report/command_lines.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { runScenario } from '../../sim/run/run.ts';
import { checkRunsOnUpstream, etcd, whyNotOnUpstream } from '../../sim/services/etcd/service.ts';
import { sitesAtFile } from '../../sim/services/etcd/upstream/failpoints.ts';
import { hasSetting, settingFlags } from '../../sim/services/etcd/upstream/flags.ts';
import { findVersion } from '../../sim/services/etcd/upstream/versions.ts';
import { project } from '../runtimes/node/project.ts';
import { loader } from '../../cli/shared/run_selection.ts';

it('finds a release, a minor version and a checkout', () => {
  const checkout = project({
    'server/main.go': '',
    'api/version/version.go':
      'var (\n\tMinClusterVersion = "3.0.0"\n\tVersion           = "3.8.0-alpha.0"\n)',
  });
  expect(['v3.5.0', '3.6', checkout].map(findVersion)).toEqual([
    { program: 'go.etcd.io/etcd/server/v3@v3.5.0', minor: 5, patch: 0 },
    { program: 'go.etcd.io/etcd/server/v3@v3.6.18', minor: 6, patch: 18 },
    { program: `${checkout}/server`, minor: 8, patch: 0 },
  ]);
  for (const given of ['v3.4.23', '3.9', './nowhere']) expect(() => findVersion(given)).toThrow(UsageError);
  expect(() => etcd({ upgrades: ['3.7'] })).toThrow(UsageError);
});

it('gives each release the flags that it has', () => {
  const settings = { compactionBatchLimit: 3, catchUpEntries: 10, leaseCheckpoints: true };
  const knobs = { batchIntervalMs: 10, compactionBatchLimit: 50, pageBytes: 1024 };
  expect(settingFlags(findVersion('v3.5.0'), settings, knobs)).toEqual([
    '--backend-batch-interval=10ms',
    '--experimental-compaction-batch-limit=3',
    '--experimental-enable-lease-checkpoint=true',
  ]);
  expect(settingFlags(findVersion('3.7'), settings, knobs)).toEqual([
    '--backend-batch-interval=10ms',
    '--compaction-batch-limit=3',
    '--snapshot-catchup-entries=10',
    '--feature-gates=LeaseCheckpoint=true',
  ]);
  expect(hasSetting(findVersion('3.7'), 'pageBytes')).toBe(false);
});

it('passes the failpoints of a compaction only while one is in progress', () => {
  expect(sitesAtFile('synced', 'member/snap/db', false)).toEqual(['afterCommit']);
  expect(sitesAtFile('synced', 'member/snap/db', true)).toEqual(['afterCommit', 'compactAfterCommitBatch']);
});

it('refuses the scenarios and the injected bugs that need the built-in etcd', () => {
  expect(catalogue.filter((each) => whyNotOnUpstream(each) !== null).map(({ name }) => name)).toEqual([
    'slow-apply',
    'rolling-upgrade',
    'one-entry-at-a-time',
    'replaced-machines',
    'one-kind-of-message',
    'returning-machines',
    'v2-keys',
    'v2-watches',
    'forged-messages',
  ]);
  expect(() => checkRunsOnUpstream(loader.load('redis-failover'))).toThrow(/not applicable/);
  for (const [name, bugs] of [
    ['v2-keys', []],
    ['upstream-upgrade', []],
    ['calm-days', ['partial-txn']],
  ] as const)
    expect(() => runScenario({ scenario: loader.load(name), seed: '1', bugs, etcd: '3.6' })).toThrow(
      /not applicable/,
    );
});

it('keeps the version in the reproduce command', () => {
  const options = { members: 1, clients: 2, durationMs: 3000, bugs: [], etcd: '../my etcd' };
  expect(reproduceCommand({ scenario: 'all-alone', seed: '4', options })).toMatch(/ --etcd '\.\.\/my etcd'$/);
});
