/**
 * The subject of each step of each lesson: the patterns that its picture must match at the answer, on every
 * screen. The picture's visible labels are joined with `|`, which also comes first and last.
 */

/** Matches a picture that has a label at least `count` times. */
const times = (count: number, label: string): RegExp => new RegExp(`(?:\\|${label}(?=\\|).*){${count}}`);

/** Matches the log's row of some member, by the start of its entries. */
const logRow = (entries: string): RegExp => new RegExp(`\\|log\\b.*\\|n\\d\\|${entries}\\|`);

export const drawnSubjects: Readonly<Record<string, readonly (readonly RegExp[])[]>> = {
  agree: [
    [times(3, 'x = 1')],
    [times(2, 'x = 2'), /x = 1 · old/],
    [/c2\|get x, quickly\|x = 1/],
    [/no reply/],
  ],
  'one-dies': [[/dead/, times(2, 'x = 2')], [times(3, 'x = 2')]],
  leader: [
    [/leader/, /2 votes/],
    [/dead/, /leader/],
  ],
  term: [[/paused/, /term 3/], [times(3, 'term 3')]],
  majority: [
    [times(3, 'x = 1'), times(2, 'dead')],
    [times(2, 'x ?= ?2'), /no reply/, /3 votes/],
    [times(5, 'x = 3')],
  ],
  log: [
    [times(3, 'n\\d\\|x = 1\\|x = 2')],
    [logRow('x = 1\\|x = 2\\|x = 3')],
    [times(2, 'n\\d\\|x = 1\\|x = 2\\|x = 3')],
  ],
  election: [
    [/RequestVote \(MsgVote\)/, /lastLogTerm/, /1 vote\b/],
    [/voteGranted\|true/, /2 votes/],
    [/down/, /1 vote\b/],
    [/\|log\b/, /leader/],
  ],
  'split-vote': [[times(3, '1 vote')], [/follower/, /candidate/], [/3 votes/]],
  prevote: [
    [/term 5/],
    [/pre-vote/, times(3, 'term 2')],
    [/follower\|term [5-9]/],
    [/leader/, times(3, 'term 2')],
  ],
  replication: [
    [/key1 ?= ?v\d/, /\|log\b/],
    [/\(MsgAppResp\)/, /success\|true/, /committed/],
    [/AppendEntries \(MsgApp\)/, /leaderCommit\|\d/, /committed/],
    [/\|log\b/, /done/],
    [/prevLogIndex/, /\|log\b/],
  ],
  'log-conflict': [
    [logRow('(?:2\\|){3,}2'), logRow('(?:2\\|)+3\\|3')],
    [/voteGranted\|false/, logRow('(?:2\\|)+3\\|3')],
    [/success\|false/, logRow('(?:2\\|){3,}2')],
    [/prevLogTerm\|2/, times(3, 'n\\d\\|(?:2\\|)+3\\|3')],
  ],
  'figure-8': [
    [logRow('(?:2\\|){4,}2'), /^(?!.*x = c)/],
    [logRow('(?:2\\|)+[3-9]')],
    [logRow('(?:2\\|)+[3-9]'), /committed/],
    [times(3, 'n\\d\\|(?:2\\|){1,3}[3-9]')],
    [logRow('(?:2\\|)+[4-9]'), /committed/],
  ],
  wal: [
    [/Page cache.*\|11\|put x = owl/],
    [/Disk.*\|11\|put x = owl/, /Batch\|x = owl\|/, /✓ done/],
    [/old tree.*leaf.*\|meta.*\|x = owl/, /consistent index 11/],
    [/torn record, cut off\|sectors.*lost.*\|stored\|crc \w{8}\|computed\|crc \w{8}/],
    [/x = owl.*consistent index 11/, /^(?!.*\|z = yak)/],
    [/Disk.*\|13\|put z = yak/, /Batch\|z = yak\|/],
  ],
  fsync: [
    [/Page cache.*\|put x = c/],
    [/Raft log/, /Disk.*WAL\|./],
    [/MsgHeartbeat.*leaderCommit \d+/, /panic.*out of range/],
    [/Raft log/, /Disk.*WAL\|./],
  ],
  snapshot: [
    [/only in a snapshot/],
    [/InstallSnapshot \(MsgSnap\)/, /whole log/],
    [/up to \d+/],
    [/whole log/],
  ],
  membership: [
    [/learner n4/, /quorum 2 of 3/],
    [/quorum 3 of 4/, /promote n4/],
    [times(3, 'quorum 2 of 3'), /^(?!(?:.*quorum){4})/],
  ],
  'read-index': [
    [/stale/],
    [/get x\|x = c/],
    [times(3, 'x = c[\\d.]+'), /index \d+/, /^(?!.*(?:votes|no x))/],
    [/no response/],
  ],
  mvcc: [
    [/\|x\|cat\|cat\|dog\|/],
    [/\|Key index\|x\|2\|/, /\|x = cat\|@2\|/],
    [/\|y\|ant\|ant\|†/],
    [/After the compaction at 17: 1 left/, /8 of 11 pages free/],
    [/get x @2\|✗ error/],
    [/\|0 of \d pages free/],
  ],
  isolation: [
    [/\|a\|60\|30\|b\|40\|70\|c1\|↑/],
    [/get b @2\|✓ 40/],
    [/put a = 61\|✗ condition false/],
    [/After the compaction at 3: 2 left/, /get b @2\|✗ error/],
  ],
  watch: [
    [/history/, /at revision \d/],
    [/down/, /history/],
    [/down/, /history/],
    [/history/, /at revision \d/],
  ],
  lease: [[/\d\.\d s left/], [/no lease/], [/lock = c2/, /s left/]],
  redis: [[/no response/], [/x = 1/, /OK/], [times(3, 'no x')]],
  zookeeper: [[/no \/x · stale/, /not found/], [times(3, '/x = \\w+')], [times(3, 'x = 1')]],
  multiraft: [[/[a-z]–…/], [/ranges/, /\|end /], [/a ?= ?90/, /b ?= ?110/]],
  gossip: [[/n1 suspect/], [/n1 is dead/], [/down/, /quorum 3 of 5/]],
  'v2-watch': [[/discarded/], [/error 401/], [/skipped/], [/history/, /at revision \d/]],
  quota: [
    [/of 160 KB/, /out of space/],
    [/alarm NOSPACE/],
    [times(3, '\\d\\d of 160 KB')],
    [/done/, /^(?!.*alarm NOSPACE)/],
  ],
};
