/**
 * Serves /metrics in the Prometheus text format, with etcd's metric names. Frequent events are counted in
 * plain numbers. All other values are read at scrape time.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { collectDefaultMetrics, Counter, Gauge, Histogram, Registry } from 'prom-client';
import { noNode } from '../../base/ids.ts';
import { dbPath, walDirectory } from '../../server/boot.ts';
import { apiVersion } from '../../version.ts';
import { type ServedMember, RequestMetrics } from '../host/member_host.ts';
import { codeNames } from '../../base/grpc_codes.ts';
import { type CallMetrics, methodName, type ServedMethod, serviceName } from './grpc_server.ts';
import type { HttpHandler } from './reply.ts';

/** Exponential buckets in seconds, starting at 1 ms. */
const syncBuckets = Array.from({ length: 14 }, (_, i) => 0.001 * 2 ** i);

/** A member's metrics registry and its /metrics handler. */
export class MemberMetrics implements HttpHandler {
  readonly registry = new Registry();
  readonly calls: GrpcMetrics;
  readonly requests: RequestMetrics;
  private readonly walSyncs: Histogram;
  private readonly backendSyncs: Histogram;
  private readonly snapSyncs: Histogram;
  private readonly snapDbSyncs: Histogram;

  /** `isExtensive` adds gRPC latency histograms (--metrics=extensive). */
  constructor(isExtensive: boolean) {
    const { registry } = this;
    this.calls = new GrpcMetrics(registry, isExtensive);
    this.requests = new RequestMetrics(registry);
    const registers = [registry];
    const syncs = (name: string, help: string): Histogram =>
      new Histogram({ name: `etcd_${name}_duration_seconds`, help, buckets: syncBuckets, registers });
    this.walSyncs = syncs('disk_wal_fsync', 'Latency of WAL syncs.');
    this.backendSyncs = syncs('disk_backend_commit', 'Latency of database syncs; each commit has two.');
    this.snapSyncs = syncs('snap_fsync', 'Latency of snapshot file syncs.');
    this.snapDbSyncs = syncs('snap_db_fsync', 'Latency of syncing a database received from the leader.');
  }

  onSync(path: string, seconds: number): void {
    if (path.startsWith(`${walDirectory}/`)) this.walSyncs.observe(seconds);
    else if (path === dbPath) this.backendSyncs.observe(seconds);
    else if (path.includes('.snap.db')) this.snapDbSyncs.observe(seconds);
    else if (path.includes('.snap')) this.snapSyncs.observe(seconds);
  }

  /** Registers a gauge that is read at scrape time. */
  gauge(name: string, help: string, value: () => number): void {
    const metric: Gauge = new Gauge({
      name,
      help,
      registers: [this.registry],
      collect: (): void => metric.set(value()),
    });
  }

  /** Registers a counter that is read at scrape time. */
  counter(name: string, help: string, value: () => number): void {
    const metric: Counter = new Counter({
      name,
      help,
      registers: [this.registry],
      collect(): void {
        metric.reset();
        metric.inc(value());
      },
    });
  }

  /** Registers a string value, exposed as the label of a gauge that is always 1. */
  label(name: string, help: string, label: string, value: () => string): void {
    const metric = new Gauge({
      name,
      help,
      labelNames: [label],
      registers: [this.registry],
      collect() {
        metric.reset();
        metric.set({ [label]: value() }, 1);
      },
    });
  }

  handle(request: IncomingMessage, response: ServerResponse, path: string): boolean {
    if (path !== '/metrics' || request.method !== 'GET') return false;
    void this.registry.metrics().then((text) => {
      response.setHeader('Content-Type', this.registry.contentType);
      response.end(text);
    });
    return true;
  }
}

/** Registers the metrics that are read from the member at scrape time. */
export function addHostMetrics(
  metrics: MemberMetrics,
  host: ServedMember,
  monitor: { readonly changes: number },
): void {
  metrics.counter(
    'etcd_server_leader_changes_seen_total',
    'Number of leader changes seen.',
    () => monitor.changes,
  );
  addServer(metrics, host);
  addStore(metrics, host);
}

function addServer(metrics: MemberMetrics, host: ServedMember): void {
  const { member, config } = host;
  const add = (name: string, help: string, value: () => number): void =>
    metrics.gauge(`etcd_server_${name}`, help, value);
  add('has_leader', 'Whether a leader is known.', () => Number(member.leader !== noNode));
  add('is_leader', 'Whether this member is the leader.', () => Number(member.role === 'leader'));
  add('is_learner', 'Whether this member is a learner.', () =>
    Number(host.state?.membership.get(config.id)?.isLearner ?? false),
  );
  add('proposals_committed_total', 'Index of the last committed entry.', () => member.commitIndex);
  add('proposals_applied_total', 'Index of the last applied entry.', () => member.appliedIndex);
  add('proposals_pending', 'Number of pending requests.', () => host.requestsWaiting);
  add('quota_backend_bytes', 'Database size above which writes are refused.', () => config.quotaBytes);
  metrics.label('etcd_server_version', 'The version served.', 'server_version', () => apiVersion);
  metrics.label('etcd_server_id', 'The id of this member.', 'server_id', () =>
    config.ids.foreign(config.id).toString(16),
  );
  metrics.label('etcd_cluster_version', 'The cluster version.', 'cluster_version', () =>
    (host.state?.membership.version ?? 'not_decided').replace(/\.\d+$/, ''),
  );
}

function addStore(metrics: MemberMetrics, host: ServedMember): void {
  const add = (
    name: string,
    help: string,
    value: (state: NonNullable<ServedMember['state']>) => number,
  ): void => metrics.gauge(`etcd_${name}`, help, () => (host.state === null ? 0 : value(host.state)));
  add('mvcc_db_total_size_in_bytes', 'Size of the database.', ({ backend }) => backend.sizeBytes);
  add(
    'mvcc_db_total_size_in_use_in_bytes',
    'Size of the database, excluding free pages.',
    ({ backend }) => backend.sizeInUseBytes,
  );
  add('debugging_mvcc_current_revision', 'The current revision.', ({ store }) => store.currentRevision);
  add('debugging_mvcc_compact_revision', 'The compacted revision.', ({ store }) => store.compactRevision);
  add('debugging_mvcc_watch_stream_total', 'Open watch streams.', () => host.streamsOpen);
  add(
    'debugging_mvcc_slow_watcher_total',
    'Number of unsynced watchers.',
    ({ watches }) => watches.unsyncedCount,
  );
  add(
    'mvcc_db_open_read_transactions',
    'Number of open read transactions.',
    ({ backend }) => backend.openReaders,
  );
  add('debugging_mvcc_keys_total', 'Number of keys.', ({ store }) => store.keyCount);
  add('debugging_mvcc_db_total_size_in_bytes', 'Size of the database.', ({ backend }) => backend.sizeBytes);
  add(
    'debugging_mvcc_watcher_total',
    'Watchers.',
    ({ watches }) => watches.syncedCount + watches.unsyncedCount + watches.victimCount,
  );
  add('debugging_store_watchers', 'Watchers of the v2 store.', ({ v2 }) => v2.watcherCount);
  add('debugging_auth_revision', 'The auth store revision.', ({ auth }) => auth.status().authRevision);
}

/** Registers process metrics, including etcd's names for the file descriptor counts. */
export function addProcessMetrics({ registry }: MemberMetrics): void {
  collectDefaultMetrics({ register: registry });
  const copy = (name: string, help: string, of: string): void => {
    const source = registry.getSingleMetric(of);
    if (source === undefined) return;
    const metric: Gauge = new Gauge({
      name,
      help,
      registers: [registry],
      async collect(): Promise<void> {
        const { values } = await (source as Gauge).get();
        metric.set(values[0]?.value ?? 0);
      },
    });
  };
  copy('os_fd_used', 'Number of open file descriptors.', 'process_open_fds');
  copy('os_fd_limit', 'Maximum number of file descriptors.', 'process_max_fds');
}

/** Prometheus's default buckets. */
const secondsBuckets = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10];

/** One method's counters. They are plain numbers because every call updates them and scrapes are rare. */
class MethodMetrics implements CallMetrics {
  readonly labels: Readonly<Record<'grpc_method' | 'grpc_service' | 'grpc_type', string>>;
  readonly counts = { started: 0, received: 0, sent: 0, receivedBytes: 0, sentBytes: 0 };
  /** Completed calls, indexed by status code. */
  readonly handled: number[] = codeNames.map(() => 0);
  private readonly seconds: Histogram | null;

  constructor(
    { definition: { path, requestStream, responseStream } }: ServedMethod,
    seconds: Histogram | null,
  ) {
    const type = requestStream ? 'bidi_stream' : responseStream ? 'server_stream' : 'unary';
    this.labels = { grpc_method: methodName(path), grpc_service: serviceName(path), grpc_type: type };
    this.seconds = seconds;
  }

  begin(): (code: number) => void {
    const startedMs = this.seconds === null ? 0 : performance.now();
    this.counts.started++;
    return (code) => {
      this.handled[code] = (this.handled[code] ?? 0) + 1;
      this.seconds?.observe(this.labels, (performance.now() - startedMs) / 1000);
    };
  }

  received(bytes: number): void {
    this.counts.received++;
    this.counts.receivedBytes += bytes;
  }

  sent(bytes: number): void {
    this.counts.sent++;
    this.counts.sentBytes += bytes;
  }
}

/** gRPC call metrics with go-grpc-prometheus's names. The latency histogram is optional. */
export class GrpcMetrics {
  private readonly methods: MethodMetrics[] = [];
  private readonly seconds: Histogram | null;

  constructor(registry: Registry, measuresTime: boolean) {
    const registers = [registry];
    const labelNames = ['grpc_method', 'grpc_service', 'grpc_type'];
    const add = (name: string, help: string, count: keyof MethodMetrics['counts'], byMethod = true): void => {
      const counter: Counter = new Counter({
        name,
        help,
        labelNames: byMethod ? labelNames : [],
        registers,
        collect: (): void => {
          counter.reset();
          for (const { labels, counts } of this.methods) counter.inc(byMethod ? labels : {}, counts[count]);
        },
      });
    };
    add('grpc_server_started_total', 'Number of calls started.', 'started');
    add('grpc_server_msg_received_total', 'Number of messages received from clients.', 'received');
    add('grpc_server_msg_sent_total', 'Number of messages sent to clients.', 'sent');
    const network = 'etcd_network_client_grpc';
    add(`${network}_received_bytes_total`, 'Bytes of messages from gRPC clients.', 'receivedBytes', false);
    add(`${network}_sent_bytes_total`, 'Bytes of messages to gRPC clients.', 'sentBytes', false);
    const handled: Counter = new Counter({
      name: 'grpc_server_handled_total',
      help: 'Number of calls completed, successfully or not.',
      labelNames: ['grpc_code', ...labelNames],
      registers,
      collect: (): void => {
        handled.reset();
        for (const { labels, handled: counts } of this.methods)
          for (const [code, count] of counts.entries())
            handled.inc({ grpc_code: codeNames[code] as string, ...labels }, count);
      },
    });
    this.seconds = !measuresTime
      ? null
      : new Histogram({
          name: 'grpc_server_handling_seconds',
          help: 'Latency of calls.',
          labelNames,
          buckets: secondsBuckets,
          registers,
        });
  }

  readonly of = (method: ServedMethod): CallMetrics => {
    const metrics = new MethodMetrics(method, this.seconds);
    this.methods.push(metrics);
    return metrics;
  };
}
