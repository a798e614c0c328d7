/**
 * Technical terms. The beginner lessons define those in `explained` and must avoid the `others`. The terms in
 * `everyday` also have an ordinary meaning.
 */
export const technicalTerms = {
  en: {
    explained:
      'machine client put message copy network get agree die leader follower timer candidate vote election heartbeat term paused majority Raft log entry committed apply consensus'.split(
        ' ',
      ),
    everyday: ['machine', 'agree'],
    others:
      /\b(?:member|node|server|cluster|quorum|append|fsync|replica|partition|timeout|crash|revision|seed|pre-)/i,
  },
  zh: {
    explained:
      '机器 客户端 put 消息 副本 网络 get 一致 宕机 领导人 跟随者 计时器 候选人 超时 投票 选举 心跳 任期 暂停 多数派 脑裂 Raft 日志 条目 提交 应用 共识'.split(
        ' ',
      ),
    // The last of these words (pause) is also the label of the pause button.
    everyday: ['机器', '一致', '暂停'],
    others: /成员|节点|服务器|集群|法定人数|追加|分区|崩溃|修订|种子|预投票/,
  },
};

/**
 * The standard terms of the later lessons, as the start of a word. The course must define each one, between
 * asterisks, where it first uses it.
 */
export const standardTerms = {
  en: [
    ...'member cluster timeout crash etcd key latency safety liveness partition heal PreVote pre-vote'.split(
      ' ',
    ),
    ...'replica append sync fsync acknowledg index stale snapshot voter quorum learner promot'.split(' '),
    ...'linearizab checker ReadIndex serializab watch stream lease TTL renew revok quota alarm disarm'.split(
      ' ',
    ),
    ...'revision tombstone compact defragment'.split(' '),
    'WAL\\b',
    'page cache',
    ...'Sentinel primary transaction rollback ping gossip'.split(' '),
    'steps down',
    'commit index',
    'split vote',
    'fencing token',
    'Raft group',
  ],
  zh: [
    ...'成员 集群 崩溃 etcd 键 安全性 活性 分区 PreVote 预投票 追加 fsync 索引 陈旧 快照 法定人数 学习者'.split(
      ' ',
    ),
    ...'线性一致 检查器 ReadIndex 监听 租约 续约 配额 告警 Sentinel 主节点 事务 回滚 防护令牌'.split(' '),
  ],
};

/** Matches a word with any suffix. */
export const patternOf = (word: string): RegExp => new RegExp(/^\w/.test(word) ? `\\b${word}` : word, 'i');
