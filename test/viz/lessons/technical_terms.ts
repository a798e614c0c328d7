/**
 * Technical terms. The beginner lessons define those in `explained` and must avoid the `others`. The terms in
 * `everyday` also have an ordinary meaning.
 */
export const technicalTerms = {
  en: {
    explained:
      'machine client put message copy network get agree die leader follower timer candidate vote election heartbeat term paused majority Raft'.split(
        ' ',
      ),
    everyday: ['machine', 'agree'],
    others:
      /\b(?:member|node|server|cluster|log\b|entr[yi]|commit|quorum|append|fsync|replica|partition|timeout|crash|revision|seed|pre-)/i,
  },
  zh: {
    explained:
      '机器 客户端 put 消息 副本 网络 get 一致 宕机 领导人 跟随者 计时器 候选人 选票 选举 心跳 任期 暂停 多数派 Raft'.split(
        ' ',
      ),
    // The last of these words (pause) is also the label of the pause button.
    everyday: ['机器', '一致', '暂停'],
    others: /成员|节点|服务器|集群|日志|条目|提交|法定人数|追加|分区|超时|崩溃|修订|种子|预投票/,
  },
};

/** Matches a word with any suffix. */
export const patternOf = (word: string): RegExp => new RegExp(/^\w/.test(word) ? `\\b${word}` : word, 'i');
