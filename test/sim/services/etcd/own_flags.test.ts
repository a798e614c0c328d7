/** `etcd({ flags, configFile })` on detcd's own etcd. */
import { expect, it } from 'vitest';
import { flagSpecs, unsupportedEtcdFlags } from '../../../../core/serve/config/flags.ts';
import { etcd } from '../../../../sim/api/library.ts';
import { timingOf } from '../../../../sim/services/etcd/invariants/timing.ts';
import { flagRules, plainName } from '../../../../sim/services/etcd/state/flag_table.ts';
import { readFlags } from '../../../../sim/services/etcd/state/flags.ts';
import { configure } from '../../../../sim/services/etcd/upstream/flags.ts';
import { project } from '../../runtimes/node/project.ts';
import { experiment, flagsLeftOut, pausedLeader } from './own_cluster.ts';

const timers = { heartbeatIntervalMs: 250, electionTicks: 20 };

it.each([
  [['--heartbeat-interval=250', '-election-timeout', '5000']],
  ['/usr/bin/etcd --heartbeat-interval 250 \\\n  --election-timeout="5000"'],
  ['- etcd\n- --heartbeat-interval=250\n- --election-timeout=5000'],
  ["# The cluster's timers\nETCD_HEARTBEAT_INTERVAL='250'\nETCD_ELECTION_TIMEOUT=5000"],
])('reads %j', (flags) => expect(readFlags(flags, {}).settings).toEqual(timers));

it('gives zeros, durations, prefixes and gates the meaning that etcd gives them', () => {
  const flags = `--max-wals=0 --quota-backend-bytes=0 --experimental-corrupt-check-time=1m --pre-vote=false
    --feature-gates=LeaseCheckpoint=true,InitialCorruptCheck=true --auto-compaction-retention=1`;
  expect(readFlags(flags, {}).settings).toEqual({
    walFilesKept: Infinity,
    corruptCheckMs: 60_000,
    preVote: false,
    leaseCheckpoints: true,
    autoCompaction: { mode: 'periodic', ms: 3_600_000 },
  });
  const build = { minor: 6, hooks: [{ kind: 'flag', name: 'max-wals' }] };
  expect(configure(build, { walFilesKept: Infinity, electionTicks: 50 }, {}).args).toEqual([
    '--max-wals=0',
    '--heartbeat-interval=100',
    '--election-timeout=5000',
  ]);
  expect(etcd({ flags: '--initial-cluster=a=u,a=v,b=w,c=x,d=y,e=z' }).members).toBe(5);
});

it.each([
  ['--election-timout=5000', 'Did you mean --election-timeout?'],
  ['--election-timeout=5s', 'expected a whole number'],
  ['--heartbeat-interval=500', '--election-timeout[1000ms]'],
  ['--metrics=extensiv', 'Did you mean extensive?'],
  ['--feature-gates=InitialCoruptCheck=true', 'Did you mean InitialCorruptCheck?'],
  ['--config-file=a.yaml', '`configFile`'],
  ['--snapshot-count=5', '`snapshotCount`'],
])('rejects %s', (flags, text) => expect(() => etcd({ flags, snapshotCount: 9 })).toThrow(text));

it('passes a new flag to a build that has it, and rejects it otherwise', () => {
  const flags = '--warp-drive --warp-factor 9';
  const build = { minor: 8, hooks: ['warp-drive', 'warp-factor'].map((name) => ({ kind: 'flag', name })) };
  expect(configure(build, {}, {}, readFlags(flags, {}).given).args).toEqual([
    '--warp-drive=true',
    '--warp-factor=9',
  ]);
  expect(() => experiment({ flags })).toThrow('no flag --warp-drive, --warp-factor');
});

it('knows the flags that `detcd etcd serve` knows', () => {
  const names = [...flagSpecs.map(({ name }) => name), ...unsupportedEtcdFlags];
  expect(names.filter((name) => !flagRules.has(plainName(name)))).toEqual(['skip-entry', 'config-file']);
});

it('reads a configuration file or a manifest, which flags override', { tags: 'slow' }, () => {
  const folder = project({
    'etcd.yaml':
      'wal-dir:\nheartbeat-interval: 250\nelection-timeout: 2000\nbackend-batch-interval: 5000000\nclient-transport-security:\n  cert-file: a.pem\nlog-outputs: [stderr]',
    'pod.yaml': 'kind: Pod\nspec:\n  containers:\n  - command: [etcd, --heartbeat-interval=250]',
    'etcd.env': 'export ETCD_HEARTBEAT_INTERVAL=250\nETCD_MAX_WALS=""\nETCDCTL_API=3',
    'empty.yaml': '',
  });
  const settingsOf = (file: string): object => {
    const { options } = etcd({ configFile: `${folder}/${file}`, flags: '--election-timeout=5000' });
    return readFlags(options.flags ?? [], {}).settings;
  };
  expect(settingsOf('etcd.yaml')).toEqual({ ...timers, batchIntervalMs: 5 });
  expect(settingsOf('pod.yaml')).toEqual(timers);
  expect(settingsOf('etcd.env')).toEqual(timers);
  expect(() => settingsOf('empty.yaml')).toThrow('has no settings');
  expect(() => settingsOf('missing.yaml')).toThrow('missing.yaml');
});

it('applies the timers, and names the flags that it leaves out', { tags: 'slow' }, () => {
  const flags =
    '--name=a --client-cert-auth --max-txn-ops=9 --election-timeout=5000 --heartbeat-interval=500';
  const patient = experiment({ flags }, pausedLeader);
  expect([patient.summary.elections, experiment({}, pausedLeader).summary.elections]).toEqual([1, 2]);
  expect(flagsLeftOut(patient)).toEqual(['--name, --client-cert-auth', '--max-txn-ops']);
  expect(patient.verdict.violations).toEqual([]);
});

it('checks a cluster against its own timers', { tags: 'slow' }, () => {
  const { verdict, summary } = experiment(
    { flags: '--heartbeat-interval=5000 --election-timeout=25000' },
    {
      durationMs: 90_000,
      *workload(client) {
        yield* client.sleep(80_000);
        yield* client.etcd.call({ kind: 'lease_grant', lease_grant: { ID: 7n, TTL: 1 } });
      },
    },
  );
  expect([verdict.violations, summary.operations.fail]).toEqual([[], 0]);
  expect(timingOf({ heartbeatIntervalMs: 10 }).roundMs).toBe(timingOf().roundMs);
});
