// The suites of `npm run bench -- go-tests`, and the causes of their differences.

export interface Suite {
  name: string;
  /** `PATH@VERSION`. */
  module: string;
  /** The package's directory in the module. */
  path: string;
  /** The flags of `go test`, each as one word. */
  flags?: string[];
}

const server = 'go.etcd.io/etcd/server/v3@v3.6.18';

export const suites: Suite[] = [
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

/** By test. */
export const causes: Record<string, string> = {
  TestDB_HugeValue: 'it stores 256 MiB, which is more than a simulated mapping can show',
};
