import type { LaneId } from '../../base/lane.ts';
import type { RoleName } from '../kinds.ts';
import type { LogRun } from './log_shape.ts';
import type { LogPositions } from './progress.ts';

/** A machine at one moment. For a machine that is no etcd member, `log` and the log positions are null. */
export interface MemberState extends LogPositions {
  readonly status: 'notStarted' | 'up' | 'paused' | 'down';
  /** Null while no process exists, and until the process publishes a role. So are `term` and `leader`. */
  readonly role: RoleName | null;
  readonly term: number | null;
  /** The lane of the leader that it knows of, or 0 if it knows of none. */
  readonly leader: LaneId | null;
  /** Its entries from index 1 to `lastIndex`, including those that a snapshot stands for. */
  readonly log: readonly LogRun[] | null;
  /** Whether fsync on its disk now reports success without persisting anything. */
  readonly isDiskLying: boolean;
}
