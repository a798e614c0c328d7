/** The options and flags that override a scenario's settings. */
import * as z from 'zod';
import { clientsMax, durationMsMax, durationMsMin, membersMax } from '../../core/limits.ts';
import { wholeNumber } from '../base/input.ts';
import { type KnownFailure, knownFailuresSchema } from '../trace/known_failure.ts';

/** Settings that override the scenario's. */
export interface RunOverrides {
  /**
   * The number of members of the primary service (default: the scenario's). It cannot resize `node`, `go`,
   * `postgres` or `redis`.
   */
  readonly members?: number;
  /** The number of workload clients (default: the scenario's). */
  readonly clients?: number;
  /** The virtual milliseconds until all faults are healed, at least 1,000 (default: the scenario's). */
  readonly durationMs?: number;
  /**
   * The bugs to inject (default: none). `detcd etcd bugs` lists etcd's. On upstream etcd, they are the known
   * issues that the run must not avoid, such as `etcd-18667`.
   */
  readonly bugs?: readonly string[];
  /** Runs upstream etcd instead of the scenario's: a release such as `v3.6.18`, or the path of a checkout. */
  readonly etcd?: string;
  /** Known failures in addition to the scenario's (default: none). See `Scenario.knownFailures`. */
  readonly knownFailures?: readonly KnownFailure[];
}

/** The schema of `RunOverrides`. */
export const overridesSchema: z.ZodObject = z
  .strictObject({
    members: wholeNumber(1, membersMax),
    clients: wholeNumber(1, clientsMax),
    durationMs: wholeNumber(durationMsMin, durationMsMax),
    bugs: z.array(z.string()),
    etcd: z.string().min(1),
    knownFailures: knownFailuresSchema,
  })
  .partial();
