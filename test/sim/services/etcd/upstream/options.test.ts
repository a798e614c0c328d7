/** Tests the parts of `etcd({ version })` and `--etcd` that do not run Go. */
import { expect, it } from 'vitest';
import { catalogue } from '../../../../../scenarios/catalogue.ts';
import { reproduceCommand } from '../../../../../sim/report/command_lines.ts';
import { UsageError } from '../../../../../sim/base/usage_error.ts';
import { runScenario } from '../../../../../sim/run/run.ts';
import { checkRunsOnUpstream, etcd, whyNotOnUpstream } from '../../../../../sim/services/etcd/service.ts';
import { configure, hasSetting } from '../../../../../sim/services/etcd/upstream/flags.ts';
import { parseIds } from '../../../../../sim/services/etcd/upstream/member_log.ts';
import { findVersion } from '../../../../../sim/services/etcd/upstream/versions.ts';
import { project } from '../../../runtimes/node/project.ts';
import { loader } from '../../../../../cli/shared/run_selection.ts';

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

it("turns on a build's own checks, and that of its start only if its peers can respond", () => {
  const names = ['compact-hash-check-enabled', 'compact-hash-check-time', 'initial-corrupt-check'];
  const hooks = names.map((name) => ({ kind: 'flag', name: `experimental-${name}` }));
  const time = '--experimental-compact-hash-check-time=500ms';
  expect(configure({ minor: 6, hooks }, {}, { selfChecks: 1 })).toEqual({
    args: [time, '--feature-gates=CompactHashCheck=true'],
    env: { ETCD_VERIFY: 'assert' },
  });
  expect(configure({ minor: 5, hooks }, {}, { selfChecks: 1 }, [], true).args).toEqual([
    '--experimental-compact-hash-check-enabled=true',
    time,
    '--experimental-initial-corrupt-check=true',
  ]);
  expect(configure({ minor: 6, hooks }, {}, {}, [], true)).toEqual({ args: [], env: {} });
});

it('gives each build the settings that its source has', () => {
  const settings = { compactionBatchLimit: 3, catchUpEntries: 10, leaseCheckpoints: true };
  const knobs = { batchIntervalMs: 10, compactionBatchLimit: 50, pageBytes: 1024, purgeIntervalMs: 100 };
  const buildOf = (minor: number, ...flags: string[]) => ({
    minor,
    hooks: [
      ...['backend-batch-interval', ...flags].map((name) => ({ kind: 'flag', name })),
      ...['catchUpEntries', 'purgeIntervalMs'].map((name) => ({ kind: 'limit', name })),
    ],
  });
  const old = buildOf(5, 'experimental-compaction-batch-limit', 'experimental-enable-lease-checkpoint');
  expect(configure(old, settings, knobs)).toEqual({
    args: [
      '--backend-batch-interval=10ms',
      '--experimental-compaction-batch-limit=3',
      '--experimental-enable-lease-checkpoint=true',
    ],
    env: { DETCD_purgeIntervalMs: '100000000', DETCD_catchUpEntries: '10' },
  });
  const recent = buildOf(
    6,
    'experimental-compaction-batch-limit',
    'compaction-batch-limit',
    'snapshot-catchup-entries',
  );
  expect(configure(recent, settings, knobs).args).toEqual([
    '--backend-batch-interval=10ms',
    '--compaction-batch-limit=3',
    '--snapshot-catchup-entries=10',
    '--feature-gates=LeaseCheckpoint=true',
  ]);
  expect(hasSetting(recent, 'pageBytes')).toBe(false);
});

it('reads the ids of a Raft configuration in both formats', () => {
  const ids = [0x9b116f88cab4dc9n, 0x5440112233632778n];
  expect([parseIds(ids.join(' ')), parseIds(ids.map((id) => id.toString(16)).join(' '))]).toEqual([ids, ids]);
});

it('refuses the scenarios and the injected bugs that need the built-in etcd', () => {
  expect(catalogue.filter((each) => whyNotOnUpstream(each) !== null).map(({ name }) => name)).toEqual([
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

it('refuses a known issue of upstream on the built-in etcd', () => {
  expect(() => runScenario({ scenario: loader.load('calm-days'), seed: '1', bugs: ['etcd-18667'] })).toThrow(
    /add --etcd/,
  );
});

it('keeps the version in the reproduce command', () => {
  const options = { members: 1, clients: 2, durationMs: 3000, bugs: [], etcd: '../my etcd' };
  expect(reproduceCommand({ scenario: 'all-alone', seed: '4', options }, {})).toMatch(
    / --etcd '\.\.\/my etcd'$/,
  );
});
