/**
 * The protocol with which the viewer has `detcd view` replay a run. The viewer posts a request as JSON to the
 * address of the run's trace, with the run's `digest` as a further field, and the token as a bearer token.
 * An error is sent as plain text.
 */
import type { ScheduledFault } from '../../faults/schedule.ts';
import type { Answer, Question } from './question.ts';
import type { VerdictName } from '../run_info.ts';
import type { SourceFile, Violation } from '../violation.ts';
import type { Fork } from '../fork.ts';

/** The content of the `detcd-run` meta element, which `detcd view RUN` adds to the viewer. */
export interface ReplayOffer {
  /** The run's path, as commands name it. */
  readonly path: string;
  /** The address of its trace. */
  readonly address: string;
  /** Set if the server replays nothing: it listens with `--host`, or it does not know the scenario's file. */
  readonly refusal?: 'host' | 'scenario';
}

/** The start of the address of a rerun's trace. Its digest follows. */
export const rerunPrefix = 'rerun/';

/** A request to run the scenario again with other faults. */
export interface RerunRequest {
  readonly kind: 'rerun';
  readonly faultSchedule: readonly ScheduledFault[];
  /** Further faults, as `detcd replay --at` injects them. */
  readonly fork?: Fork;
}

/** The outcome of a rerun. */
export interface RerunResult {
  /** The address of its trace. */
  readonly address: string;
  readonly verdict: VerdictName;
  readonly violation: Violation | undefined;
  /** The requested faults that did not apply, such as the kill of a process that is already down. */
  readonly skipped: readonly ScheduledFault[];
  /** The parts of the tested code that differ from those of the original run. */
  readonly changed: readonly string[];
}

/** The user's files that a replay has loaded. */
export interface RunSources {
  readonly files: readonly (SourceFile & { readonly text: string })[];
  /** As in `RerunResult`. */
  readonly changed: readonly string[];
}

/**
 * A request about one run. `explain` adds the explanation and the detail to a rerun's trace. `cause` runs the
 * deferred experiments, and adds their results to the run's trace.
 */
export type ReplayRequest =
  | { readonly kind: 'ask'; readonly question: Question }
  | { readonly kind: 'sources' }
  | RerunRequest
  | { readonly kind: 'explain' }
  | { readonly kind: 'cause' };

/** The address at which `detcd view DIRECTORY` serves its `Results`, and takes an `OpenRequest`. */
export const resultsAddress = 'view/results.json';

/** A request to serve a run of the results, by its positions in them. The response is the URL of its page. */
export interface OpenRequest {
  readonly kind: 'open';
  readonly subject: number;
  readonly run: number;
}

/** The response to each kind of request. */
export interface ReplayResponses {
  readonly ask: Answer;
  readonly sources: RunSources;
  readonly rerun: RerunResult;
  readonly explain: null;
  readonly cause: null;
}
