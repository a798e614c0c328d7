/** The systems that detcd has no service for, the signs that a project uses one, and the alternatives. */

export interface UnsimulatedSystem {
  readonly name: string;
  /** Matches its images, and the names and URL schemes of its variables. */
  readonly words: RegExp;
  /** Matches its clients: npm packages and Go modules. */
  readonly clients: RegExp;
  readonly nearest: string;
}

const usePostgres = 'use postgres(), if the program also supports it';
const useRedis = 'use redis(), if the program also supports it';
const useStub = 'httpStub() can stand in for its HTTP API';

export const unsimulatedSystems: readonly UnsimulatedSystem[] = [
  {
    name: 'MySQL',
    words: /mysql|mariadb|percona/i,
    clients: /^(?:mysql2?|mariadb)$|go-sql-driver\/mysql|driver\/mysql/,
    nearest: usePostgres,
  },
  {
    name: 'SQL Server',
    words: /mssql|sqlserver/i,
    clients: /^(?:mssql|tedious)$|go-mssqldb/,
    nearest: usePostgres,
  },
  {
    name: 'MongoDB',
    words: /mongo/i,
    clients: /^(?:mongodb|mongoose)$|mongo-driver/,
    nearest: usePostgres,
  },
  {
    name: 'Cassandra',
    words: /cassandra|scylla/i,
    clients: /^cassandra-driver$|gocql/,
    nearest: usePostgres,
  },
  {
    name: 'Kafka',
    words: /kafka|redpanda/i,
    clients: /kafka|sarama|franz-go/,
    nearest: 'the streams of redis() are the nearest log. Otherwise turn it off, or list it in `absent`',
  },
  {
    name: 'RabbitMQ',
    words: /rabbit|amqp/i,
    clients: /amqp/,
    nearest: 'a queue on redis() or postgres() is the nearest. Otherwise turn it off, or list it in `absent`',
  },
  {
    name: 'NATS',
    words: /(?:^|[\W_])nats(?:$|[\W_])/i,
    clients: /^nats$|nats-io\//,
    nearest: "go('github.com/nats-io/nats-server/v2@v2.12.1') runs the real server",
  },
  {
    name: 'Memcached',
    words: /memcache/i,
    clients: /memcache|^memjs$/,
    nearest: useRedis,
  },
  {
    name: 'S3',
    words: /minio|localstack|(?:^|[\W_])s3(?:$|[\W_])/i,
    clients: /client-s3$|^minio$|minio-go|service\/s3$/,
    nearest: useStub,
  },
  {
    name: 'Elasticsearch',
    words: /elasticsearch|opensearch/i,
    clients: /elasticsearch|opensearch/,
    nearest: useStub,
  },
  { name: 'ClickHouse', words: /clickhouse/i, clients: /clickhouse/, nearest: useStub },
  {
    name: 'SMTP',
    words: /smtp|mail(?:hog|pit|dev|catcher)/i,
    clients: /^nodemailer$|go-?mail/,
    nearest: 'node() can run a server from the package smtp-server',
  },
  {
    name: "SQLite's native clients",
    words: /(?!)/,
    clients: /^(?:sqlite3|libsql)$|mattn\/go-sqlite3/,
    nearest: 'in Node, better-sqlite3 and node:sqlite are simulated',
  },
];
