import type { BugId } from '../../core/bugs.ts';
import type { EtcdScenario } from '../../sim/services/etcd/service.ts';

/**
 * A bug that somebody really had, or could have had: what people are to know of it, and the script that shows it. Its switch is in
 * core/bugs.ts; docs/reference/known-bugs.md, `detcd bugs` and the page's gallery are made from this record and from what the last hunt found.
 */
export interface PlantedBug {
  /** Lower-case words joined by '-': what `--bug` takes. */
  readonly id: BugId;
  /** Its place in the list of known bugs (B1, W1, L1, A1, R1, D1, J1 and on); null for one that is only planted. */
  readonly code: string | null;
  /** Where it really happened: an issue of etcd's (etcd #15220), of raft's, or a report; 'none' for one that is only planted. */
  readonly source: string;
  /** The versions that had it, in words; 'none' for one that is only planted. */
  readonly versions: string;
  readonly title: string;
  /** What goes wrong and how, in one paragraph. */
  readonly cause: string;
  /** The guarantee that breaks, with its source. */
  readonly guarantee: string;
  /** The check of a run's verdict that catches it, by name. */
  readonly check: string;
  /** Why nobody notices without that check. */
  readonly missed: string;
  /** What to take home, in one sentence. */
  readonly lesson: string;
  /** Null for one that is only planted. */
  readonly script: BugScript | null;
}

/** The shortest way to show a planted bug. */
export interface BugScript {
  /** What happens, in order: a sentence each. */
  readonly schedule: readonly string[];
  /** Its name is `bug-` and the bug's id. With the bug on and this seed it is red; without the bug it is green. */
  readonly scenario: EtcdScenario;
  readonly seed: string;
  /** Stories of the catalogue in which chance looks for it; empty: all of them. */
  readonly hunt: readonly string[];
}

/** One of the list that this core can't have, and why. */
export interface MissingBug {
  readonly code: string;
  readonly source: string;
  readonly title: string;
  readonly why: string;
}
