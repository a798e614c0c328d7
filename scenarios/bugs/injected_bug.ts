import type { BugId } from '../../core/bugs.ts';
import type { EtcdScenario } from '../../sim/services/etcd/service.ts';

/**
 * A real or plausible bug that can be injected, with its documentation and usually a script that reproduces
 * it. The flag that enables it is in core/bugs.ts.
 *
 * `detcd etcd bugs` and the viewer's gallery are built from these records, and from the recorded results of a
 * random search for each bug (hunted.ts).
 */
export interface InjectedBug {
  /** The kebab-case id that `--bug` accepts. */
  readonly id: BugId;
  /**
   * Its code in the list of known bugs, such as B1 or W2. Null for a synthetic bug, which has no real-world
   * source.
   */
  readonly code: string | null;
  /** The issue or report that describes the real bug, such as `etcd #15220`. 'none' for a synthetic bug. */
  readonly source: string;
  /** The affected versions, as prose. 'none' for a synthetic bug. */
  readonly versions: string;
  readonly title: string;
  /** A description of the bug's mechanism and its effect, in one paragraph. */
  readonly cause: string;
  /** The guarantee that breaks, with its source. */
  readonly guarantee: string;
  /** The id of the check that catches the bug. */
  readonly check: string;
  /** The checks of the bug's other symptoms, which can end a run before `check` fails. */
  readonly otherChecks?: readonly string[];
  /** The reason why the bug goes unnoticed without that check. */
  readonly missed: string;
  /** The general lesson, in one sentence. */
  readonly lesson: string;
  /** The scenario that reproduces the bug. Null for a synthetic bug, which has no real-world source. */
  readonly script: BugScript | null;
}

/** A minimal reproduction of an injected bug. */
export interface BugScript {
  /** The steps in order, as prose. */
  readonly schedule: readonly string[];
  /** Named `bug-<id>`. With `seed`, it fails if the bug is enabled and passes otherwise. */
  readonly scenario: EtcdScenario;
  readonly seed: string;
  /** The catalogue scenarios in which random search looks for the bug. Empty means all of them. */
  readonly hunt: readonly string[];
}

/** A known bug that cannot be injected into this implementation, and the reason. */
export interface MissingBug {
  readonly code: string;
  readonly source: string;
  readonly title: string;
  readonly why: string;
}
