// The suites of `npm run bench -- go-tests`, and the causes of their differences.

/**
 * @typedef {object} Suite
 * @property {string} name
 * @property {string} module `PATH@VERSION`.
 * @property {string} path The package's directory in the module.
 * @property {string[]} [flags] The flags of `go test`, each as one word.
 */

const server = 'go.etcd.io/etcd/server/v3@v3.6.18';

/** @type {Suite[]} */
export const suites = [
  { name: 'etcd-io/raft', module: 'go.etcd.io/raft/v3@v3.7.0', path: '.' },
  { name: 'hashicorp/raft', module: 'github.com/hashicorp/raft@v1.8.0', path: '.' },
  { name: 'memberlist', module: 'github.com/hashicorp/memberlist@v0.7.0', path: '.' },
  { name: 'etcd storage/wal', module: server, path: 'storage/wal' },
  { name: 'etcd storage/mvcc', module: server, path: 'storage/mvcc' },
  { name: 'etcd etcdserver', module: server, path: 'etcdserver' },
  {
    name: 'etcd tests/integration',
    module: 'go.etcd.io/etcd/tests/v3@v3.6.18',
    path: 'integration',
    flags: ['-skip=Stress', '-timeout=30m'],
  },
  { name: 'bbolt', module: 'go.etcd.io/bbolt@v1.5.1', path: '.', flags: ['-short'] },
];

/**
 * By test.
 * @type {Record<string, string>}
 */
export const causes = {
  TestDB_HugeValue: 'it stores 256 MiB, which is more than a simulated mapping can show',
};
