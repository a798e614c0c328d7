/** The rows of the track record of etcd's robustness suite (tests/robustness/README.md in etcd v3.7.4). */

interface Row {
  /** The number of etcd's issue, with a suffix if it has two rows. */
  name: string;
  title: string;
  /** The last release that has the bug, on the branch that is tested. */
  affected: string;
  /** The first release that has the fix, or null if there is none. */
  fixed: string | null;
  /** A scenario of the catalogue. Its seeds choose the faults. */
  scenario: string;
  /** Whether the scenario was written or tuned with this bug in mind. */
  isTargeted: boolean;
  /** The ids of the properties that the bug violates. */
  properties: string[];
  /** The kind of the violation's subject, if the property is not enough. */
  subject?: string;
  /** For a bug that no release has: the edits that restore it in `affected`. */
  revert?: Revert;
}

export interface Revert {
  file: string;
  edits: [RegExp, string][];
}

const stale = ['history/linearizability', 'history/revisions'];
const diverged = [...stale, 'etcd/hash-kv'];
const missed = ['watch/resumable', 'watch/reliable', 'watch/atomic'];

export const rows: Row[] = [
  {
    name: '13766',
    title: 'A member skips an entry after a crash',
    affected: 'v3.5.2',
    fixed: 'v3.5.3',
    scenario: 'multi-key-txns',
    isTargeted: false,
    properties: diverged,
  },
  {
    name: '14370',
    title: 'A single member loses an acknowledged write',
    affected: 'v3.5.4',
    fixed: 'v3.5.5',
    scenario: 'all-alone',
    isTargeted: true,
    properties: diverged,
  },
  {
    name: '14571',
    title: 'Members diverge with auth enabled',
    affected: 'v3.5.5',
    fixed: 'v3.5.6',
    scenario: 'auth-trespass',
    isTargeted: true,
    properties: diverged,
  },
  {
    name: '14685',
    title: 'A crash during a defragmentation applies entries twice',
    affected: 'v3.5.5',
    fixed: 'v3.5.6',
    scenario: 'defrag-storm',
    isTargeted: true,
    properties: diverged,
  },
  {
    name: '15220',
    title: 'A progress notification overtakes events',
    affected: 'v3.5.7',
    fixed: 'v3.5.8',
    scenario: 'slow-readers',
    isTargeted: true,
    properties: ['watch/bookmarkable'],
  },
  {
    name: '15271',
    title: 'A watch goes back in time after a snapshot',
    affected: 'v3.5.7',
    fixed: 'v3.5.8',
    scenario: 'snapshot-storm',
    isTargeted: true,
    properties: ['watch/ordered', 'watch/unique'],
  },
  {
    name: '17247',
    title: 'A watch receives an event twice',
    affected: 'v3.6.18',
    fixed: 'v3.6.18',
    scenario: 'defrag-storm',
    isTargeted: true,
    properties: ['watch/unique'],
    subject: 'duplicateEvent',
    revert: {
      file: 'server/storage/backend/tx_buffer.go',
      edits: [
        [/if .*!seq(?= \{\s+wb\.dedupe)/, 'if true'],
        [/(?<=dedupe\(\) \{\s+if ).*(?= \{)/, 'false'],
      ],
    },
  },
  {
    name: '17529',
    title: 'A slow watch misses compacted events',
    affected: 'v3.5.12',
    fixed: 'v3.5.13',
    scenario: 'kubernetes',
    isTargeted: true,
    properties: missed,
  },
  {
    name: '17780',
    title: 'A crash during a compaction lowers the revision',
    affected: 'v3.5.13',
    fixed: 'v3.5.14',
    scenario: 'cleaning-up',
    isTargeted: true,
    properties: diverged,
  },
  {
    name: '18089',
    title: 'A watch misses a delete at the compacted revision',
    affected: 'v3.5.15',
    fixed: 'v3.5.16',
    scenario: 'cleaning-up',
    isTargeted: true,
    properties: missed,
  },
  {
    name: '18055',
    title: 'A panic after two snapshots in a short time',
    affected: 'v3.7.5',
    fixed: null,
    scenario: 'snapshot-storm',
    isTargeted: true,
    properties: ['etcd/no-panic'],
  },
  {
    name: '18667',
    title: 'A txn whose read fails is applied by the other members',
    affected: 'v3.6.18',
    fixed: 'v3.7.5',
    scenario: 'defrag-storm',
    isTargeted: true,
    properties: diverged,
  },
  {
    name: '19179',
    title: 'A watch misses a delete after a restart',
    affected: 'v3.5.17',
    fixed: 'v3.5.18',
    scenario: 'cleaning-up',
    isTargeted: true,
    properties: missed,
  },
  {
    name: '20221-progress',
    title: 'A watch on a future revision receives progress',
    affected: 'v3.6.1',
    fixed: 'v3.6.2',
    scenario: 'snapshot-storm',
    isTargeted: true,
    properties: ['watch/start-revision'],
    subject: 'earlyProgress',
  },
  {
    name: '20221-events',
    title: 'A watch on a future revision receives old events',
    affected: 'v3.6.1',
    fixed: 'v3.6.2',
    scenario: 'snapshot-storm',
    isTargeted: true,
    properties: ['watch/start-revision'],
    subject: 'earlyEvent',
  },
  {
    name: '20271',
    title: 'A defragmentation races with a snapshot',
    affected: 'v3.6.4',
    fixed: 'v3.6.5',
    scenario: 'snapshot-storm',
    isTargeted: true,
    // The old database replaces the new one. A later panic would prove nothing: v3.6.5 has it too.
    properties: [...diverged, 'etcd/consistent-index'],
  },
  {
    name: '20418',
    title: 'A paused leader serves a stale read',
    affected: 'v3.6.8',
    fixed: 'v3.6.9',
    scenario: 'late-messages',
    isTargeted: true,
    properties: stale,
  },
];
