/**
 * The kinds of mark on the timeline. A layer reports those that it drew, and page/legend.ts explains them.
 */
export type LegendKey =
  // Machines
  | 'running'
  | 'leader'
  | 'candidate'
  | 'follower'
  | 'partitioned'
  | 'paused'
  | 'down'
  | 'stopped'
  | 'log'
  | 'serviceEvent'
  | 'snapshotMark'
  | 'diskFault'
  // Operations
  | 'outage'
  | 'succeeded'
  | 'unsuccessful'
  | 'call'
  | 'write'
  | 'get'
  | 'failed'
  | 'unknown'
  | 'illegal'
  | 'linearizationPoint'
  | 'watched'
  // Messages. The first six are the message groups.
  | 'append'
  | 'vote'
  | 'snapshot'
  | 'read'
  | 'client'
  | 'heartbeat'
  | 'message'
  | 'response'
  | 'lost'
  | 'dropped'
  | 'preVote'
  | 'copy'
  | 'peer'
  | 'fsync';
