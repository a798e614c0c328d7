/**
 * The rows of the compatibility table for Go. Each case is a main package in programs/, which passes "hello" through
 * its modules and logs it as `result`. All belong to one module, so they share Go's build cache. A case may have:
 *
 *     path       the program is instead a server on port 3000, whose response to this path has "hello"
 *     count      the number of its machines, which must all log the result. Their names are the arguments
 *     machines   other services, which start first
 */
import { etcd, postgres, redis, type Machines } from 'detcd';

export interface GoCase {
  program: string;
  modules: string[];
  /** The feature that the program uses. */
  does: string;
  path?: string;
  count?: number;
  machines?: () => Machines;
}

/** The environment of all cases. */
export const env = { DATABASE_URL: 'postgres://shop:secret@db/shop?sslmode=disable' };

const withPostgres = {
  machines: () => ({ db: postgres({ user: 'shop', password: 'secret', database: 'shop' }) }),
};
const withRedis = { machines: () => ({ redis: redis() }) };

const row = (program: string, modules: string, does: string, rest: Partial<GoCase> = {}): GoCase => ({
  program,
  modules: modules.split(' '),
  does,
  ...rest,
});
const framework = (program: string, module: string): GoCase =>
  row(program, module, 'a route with a parameter', { path: '/greet/hello' });
const store = (program: string, module: string): GoCase =>
  row(program, module, 'a synced write, read after reopening');

export const groups: Record<string, GoCase[]> = {
  'Web frameworks': [
    framework('gin', 'github.com/gin-gonic/gin'),
    framework('echo', 'github.com/labstack/echo/v4'),
    framework('chi', 'github.com/go-chi/chi/v5'),
    framework('fiber', 'github.com/gofiber/fiber/v2'),
  ],
  Protocols: [
    row('grpc', 'google.golang.org/grpc', 'a call and a stream, with the default resolver'),
    row('websocket', 'github.com/gorilla/websocket', 'an echoed message'),
    row('dns', 'github.com/miekg/dns', 'a query to its own server, over UDP'),
    row('quic', 'github.com/quic-go/quic-go', 'an echoed stream of many datagrams'),
  ],
  'Database clients': [
    row('pgx', 'github.com/jackc/pgx/v5', 'a transaction and a query, with a pool', withPostgres),
    row('pq', 'github.com/lib/pq github.com/jmoiron/sqlx', 'a transaction and a query', withPostgres),
    row('gorm', 'gorm.io/gorm', 'a migration, an insert and a query', withPostgres),
    row('redis', 'github.com/redis/go-redis/v9', 'a transaction and a read', withRedis),
    row('etcd', 'go.etcd.io/etcd/client/v3', 'a lease, a write and a watch', {
      machines: () => ({ etcd: etcd() }),
    }),
  ],
  'Job queues': [
    row('asynq', 'github.com/hibiken/asynq', 'adds and processes a job', withRedis),
    row('river', 'github.com/riverqueue/river', 'migrates, and adds and processes a job', withPostgres),
    row('cron', 'github.com/robfig/cron/v3', 'runs a job on a schedule with a time zone'),
  ],
  'Embedded stores': [
    store('bbolt', 'go.etcd.io/bbolt'),
    store('badger', 'github.com/dgraph-io/badger/v4'),
    store('pebble', 'github.com/cockroachdb/pebble'),
    store('leveldb', 'github.com/syndtr/goleveldb'),
  ],
  'Consensus and membership': [
    row('raft', 'github.com/hashicorp/raft', 'three machines apply an entry', { count: 3 }),
    row('etcdraft', 'go.etcd.io/raft/v3', 'three nodes in one process commit an entry'),
    row('memberlist', 'github.com/hashicorp/memberlist', 'three machines join and ping each other', {
      count: 3,
    }),
  ],
  Observability: [
    row('prometheus', 'github.com/prometheus/client_golang', 'serves the default registry', {
      path: '/metrics',
    }),
    row('zap', 'go.uber.org/zap', 'logs to a file'),
  ],
};
