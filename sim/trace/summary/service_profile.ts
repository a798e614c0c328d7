/**
 * The knowledge of a service with which a summary states its runs. A trace stores only ids, and is often read
 * without its scenario. So a profile is apart from its `Service`, and imports none of the service's code.
 */
import type { StructuredMessage } from '../../base/message.ts';
import type { RunInfo } from '../run_info.ts';
import type { ViolationSubject } from '../subject.ts';
import type { Violation } from '../violation.ts';

/** Headlines by property id. */
export type Headlines = Readonly<Record<string, StructuredMessage>>;

/** The parts of a violation that select its headline. A violation of a history file has no virtual time. */
export type HeadlineSource = Pick<Violation, 'id' | 'subject' | 'fields'> & { readonly atNs?: number };

/** The headlines and facts of one service. */
export interface ServiceProfile {
  readonly headlines: Headlines;
  /** The headlines of the subjects that allow a more specific one than their property. */
  readonly subjectHeadlines?: Partial<Record<ViolationSubject['kind'], StructuredMessage>>;
  /** Returns a headline that depends on a violation's fields, or on `all` violations of its run. */
  specificHeadline?(violation: HeadlineSource, all: readonly Violation[]): StructuredMessage | undefined;
  /** Claims that the service's history is linearizable, if the run's only checked history is its own. */
  describeLinearizable?(summary: RunInfo['summary']): StructuredMessage | undefined;
  /** Whether one of a run's `bugs` is a known issue of a release, which is selected and not injected. */
  isKnownIssue?(bug: string): boolean;
  /** Whether a run that checked these properties ran code that the built-in scenarios share. */
  runsSharedCode?(checked: readonly string[]): boolean;
}
