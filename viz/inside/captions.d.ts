/** What the view inside a member says about each step, and which of its parts the step concerns. */
import type { MemberStep } from '../model/member_recording.ts';
/** The parts of a member. Each file appears twice: in the page cache and on disk. */
export type PartName = 'api' | 'log' | 'index' | 'batch' | 'cachedWal' | 'cachedDb' | 'wal' | 'db';
export interface Caption {
  /** What happened in this step. */
  readonly title: string;
  /** Why such a step matters. It holds for any run. */
  readonly detail: string;
  /** The parts that the step changes or reads, the most important first. */
  readonly parts: readonly PartName[];
  /** Whether the step is routine, so that playback spends little time on it. */
  readonly isMinor: boolean;
}
/** Formats a size in whole KB, or in bytes if it is smaller than one. */
export declare function formatBytes(bytes: number): string;
/** Describes a step of the member with this number. */
export declare function captionOf(step: MemberStep, member: number): Caption;
//# sourceMappingURL=captions.d.ts.map
