/**
 * The flags of etcd 3.4 to 3.7. Names are without the prefix `experimental-`, which releases add and drop.
 */
import type { FlagKind } from '../../../../core/server/flag_values.ts';

/** A flag that takes a setting's value. */
interface SettingFlag {
  readonly name: string;
  readonly kind: FlagKind;
  /** Since 3.6, this feature gate replaces it. */
  readonly gate?: string;
  /** The meaning of the value 0 (default: the flag's default). */
  readonly zero?: number;
}

/** By setting of detcd's own etcd: the flag that has the same value. */
export const settingFlags: Readonly<Record<string, SettingFlag>> = {
  snapshotCount: { name: 'snapshot-count', kind: 'count' },
  catchUpEntries: { name: 'snapshot-catchup-entries', kind: 'count' },
  walFilesKept: { name: 'max-wals', kind: 'count', zero: Infinity },
  snapshotFilesKept: { name: 'max-snapshots', kind: 'count', zero: Infinity },
  batchIntervalMs: { name: 'backend-batch-interval', kind: 'duration' },
  batchOperationsMax: { name: 'backend-batch-limit', kind: 'count' },
  compactionBatchLimit: { name: 'compaction-batch-limit', kind: 'count' },
  compactionPauseMs: { name: 'compaction-sleep-interval', kind: 'duration' },
  corruptCheckMs: { name: 'corrupt-check-time', kind: 'duration' },
  watchProgressIntervalMs: { name: 'watch-progress-notify-interval', kind: 'duration' },
  authTokenTtlSeconds: { name: 'auth-token-ttl', kind: 'count' },
  preVote: { name: 'pre-vote', kind: 'boolean' },
  strictReconfiguration: { name: 'strict-reconfig-check', kind: 'boolean' },
  learnersMax: { name: 'max-learners', kind: 'count', zero: 0 },
  quotaBytes: { name: 'quota-backend-bytes', kind: 'count' },
  leaseCheckpoints: { name: 'enable-lease-checkpoint', kind: 'boolean', gate: 'LeaseCheckpoint' },
  persistLeaseCheckpoints: {
    name: 'enable-lease-checkpoint-persist',
    kind: 'boolean',
    gate: 'LeaseCheckpointPersist',
  },
};

/** The names that `--feature-gates` takes. */
export const featureGates = `AllAlpha AllBeta CompactHashCheck FastLeaseKeepAlive InitialCorruptCheck
  LeaseCheckpoint LeaseCheckpointPersist PriorityRequest SetMemberLocalAddr StopGRPCServiceOnDefrag
  TxnModeWriteWithSharedBuffer`.split(/\s+/);

/** The values of the flags that have only a few. */
export const flagChoices: Readonly<Record<string, readonly string[]>> = {
  metrics: ['basic', 'extensive'],
  'backend-bbolt-freelist-type': ['array', 'map'],
  'v2-deprecation': ['not-yet', 'write-only', 'write-only-skip-check', 'write-only-drop-data', 'gone'],
};

/** A flag's type, and the implementations that get it. The simulation owns the flags that `neither` gets. */
export interface FlagRule {
  readonly kind: FlagKind;
  readonly appliedBy: 'both' | 'upstream' | 'neither';
}

function rows(appliedBy: FlagRule['appliedBy'], namesByKind: Partial<Record<FlagKind, string>>) {
  return Object.entries(namesByKind).flatMap(([kind, names]) =>
    names.split(/\s+/).map((name): [string, FlagRule] => [name, { kind: kind as FlagKind, appliedBy }]),
  );
}

/** All flags, by name. */
export const flagRules: ReadonlyMap<string, FlagRule> = new Map([
  ...Object.values(settingFlags).flatMap(({ name, kind }) => rows('both', { [kind]: name })),
  ...rows('both', {
    count: 'heartbeat-interval election-timeout',
    text: 'auto-compaction-mode auto-compaction-retention feature-gates',
  }),
  ...rows('upstream', {
    text: 'metrics backend-bbolt-freelist-type v2-deprecation enable-v2v3',
    boolean: `initial-election-tick-advance enable-v2 enable-pprof enable-grpc-gateway initial-corrupt-check
      txn-mode-write-with-shared-buffer unsafe-no-fsync compact-hash-check-enabled
      stop-grpc-service-on-defrag`,
    count: `max-txn-ops max-request-bytes max-concurrent-streams
      bootstrap-defrag-threshold-megabytes`,
    duration: `grpc-keepalive-min-time grpc-keepalive-interval grpc-keepalive-timeout raft-read-timeout
      raft-write-timeout downgrade-check-time compact-hash-check-time warning-apply-duration
      warning-unary-request-duration`,
  }),
  ...rows('neither', {
    text: `name data-dir wal-dir listen-client-urls listen-client-http-urls listen-peer-urls
      listen-metrics-urls advertise-client-urls initial-advertise-peer-urls cors host-whitelist
      initial-cluster initial-cluster-state initial-cluster-token proxy discovery discovery-fallback
      discovery-proxy discovery-srv discovery-srv-name discovery-token discovery-endpoints discovery-cert
      discovery-key discovery-cacert discovery-user discovery-password cert-file key-file client-cert-file
      client-key-file client-crl-file client-cert-allowed-hostname trusted-ca-file peer-cert-file
      peer-key-file peer-client-cert-file peer-client-key-file peer-trusted-ca-file peer-crl-file
      peer-cert-allowed-cn peer-cert-allowed-hostname cipher-suites tls-min-version tls-max-version auth-token
      logger log-level log-format log-outputs log-package-levels log-rotation-config-json
      distributed-tracing-address distributed-tracing-service-name distributed-tracing-instance-id
      client-transport-security peer-transport-security socket-options discovery-config`,
    boolean: `force-new-cluster socket-reuse-port socket-reuse-address memory-mlock client-cert-auth auto-tls
      peer-client-cert-auth peer-auto-tls peer-skip-client-san-verification discovery-insecure-transport
      discovery-insecure-skip-tls-verify debug enable-log-rotation enable-distributed-tracing`,
    count: `bcrypt-cost self-signed-cert-validity distributed-tracing-sampling-rate proxy-failure-wait
      proxy-refresh-interval proxy-dial-timeout proxy-write-timeout proxy-read-timeout`,
    duration: `discovery-dial-timeout discovery-request-timeout discovery-keepalive-time
      discovery-keepalive-timeout`,
  }),
]);

/** Returns a flag's name as `flagRules` has it. */
export const plainName = (name: string): string => name.replace(/^experimental-/, '');
