import type { RecordRequest } from '../model/member_recording.ts';
import { type RecordedMember } from './forks.ts';
import '../style/inside.css';
/** Returns the request for a recording that starts at `fromNs`. Member 0 stands for the leader. */
export declare function recordingFrom(
  spec: RecordRequest['spec'],
  member: number,
  fromNs: number,
): RecordRequest;
/** Records a member in a worker. Throws an Error with a user-facing message. */
export declare function record(request: RecordRequest): Promise<RecordedMember>;
/** A step of a recording. */
export interface ViewPosition extends RecordedMember {
  readonly index: number;
}
export declare class MemberView {
  readonly element: HTMLElement;
  /** Called whenever another step is shown. */
  onMove: (position: ViewPosition) => void;
  private readonly isInLesson;
  private readonly picture;
  private readonly title;
  private readonly detail;
  private readonly clock;
  private readonly slider;
  private readonly go;
  private readonly cut;
  private readonly undo;
  private readonly mode;
  private readonly key;
  private readonly tools;
  private position;
  /** The positions from which the shown recording was forked, oldest first. */
  private parents;
  /** The last step that a lesson has revealed. Forks have no limit. */
  private limit;
  /** Counts the user's and the lesson's commands, so that each one cancels playback and earlier loads. */
  private turn;
  private isPlaying;
  /** In a lesson, the view has no request buttons, and leaves the explanations to the lesson's text. */
  constructor(isInLesson: boolean);
  /** Shows a step of a recording, and forgets all forks. The user cannot step beyond `limit`. */
  open(position: ViewPosition, limit?: number): void;
  /** Moves the keyboard focus to the picture, where the arrow keys step and Space plays. */
  focus(): void;
  showError(error: unknown): void;
  /** Plays to the last step, `speed` times as fast as usual. Resolves when playback ends or is interrupted. */
  play(speed?: number): Promise<void>;
  private get lastIndex();
  /** Ends playback, and returns the number of the command that begins now. */
  private stop;
  private setPlaying;
  private togglePlayback;
  private restAt;
  private stepBy;
  private onKey;
  private step;
  private show;
  /** Records `request` and shows the step that `find` chooses. Returns false if that fails or is cancelled. */
  private load;
  /** Shows a fork from its first step of the given kind, and then plays the rest of it. */
  private fork;
  private cutPower;
  private send;
  private undoFork;
  /** Shows another member of the same run, at the same time. */
  private choose;
  private drawTools;
}
//# sourceMappingURL=member_view.d.ts.map
