/**
 * What the user can do at a step of a member's recording. Each action forks the run: it keeps the faults up to
 * that step, adds its own, and is then recorded again from the same start. The run itself never changes.
 */
import type { FaultAction } from '../../sim/faults/schedule.ts';
import type { ClientCall } from '../../sim/services/etcd/faults/client.ts';
import type { MemberRecording, RecordRequest } from '../model/member_recording.ts';
/** What a power loss does to unsynced writes. */
export type PowerLossMode = Extract<
  FaultAction,
  {
    kind: 'crash';
  }
>['mode'];
/** A recording, and the request that produced it. */
export interface RecordedMember {
  readonly request: RecordRequest;
  readonly recording: MemberRecording;
}
/** Returns the fork in which the member loses power right after the step `index`, and restarts soon after. */
export declare function withPowerLoss(
  recorded: RecordedMember,
  index: number,
  mode: PowerLossMode,
): RecordRequest;
/** Returns the fork in which the first client sends the member a request right after the step `index`. */
export declare function withRequest(
  recorded: RecordedMember,
  index: number,
  request: ClientCall,
): RecordRequest;
//# sourceMappingURL=forks.d.ts.map
