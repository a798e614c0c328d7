/**
 * Migrates a run's result from the early files of version 2. A fleet of version 6 stores such results too.
 */
import * as z from 'zod';
import { nsPerMs } from '../../core/limits.ts';
import { singleFaultSeed } from '../base/seed.ts';
import { type EarlyActivity, earlyActivitySchema, migrateActivity } from '../trace/migrate_activity.ts';

/** The faults that a search of crash points tried at each point. */
const crashPointFaults = ['kill', 'crash', 'tear', 'stop', 'pause', 'partition'] as const;

/** The fields that this migration reads. */
const earlyResult = z.looseObject({
  seed: z.string().optional(),
  crashPoint: z.object({ point: z.int().min(0), fault: z.enum(crashPointFaults).optional() }).optional(),
  activity: earlyActivitySchema.optional(),
  service: z.looseObject({ longestOutageNs: z.number().optional() }).optional(),
  metrics: z
    .object({ longestOutageMs: z.number().optional(), openOutageMs: z.number().optional() })
    .optional(),
});

type EarlyResult = z.infer<typeof earlyResult>;

/**
 * Returns a result, or a sum of results, in today's form. Any other value is unchanged, so that the caller's
 * validation reports it.
 */
export function migrateResult(value: unknown): unknown {
  if (!earlyResult.safeParse(value).success) return value;
  const result = value as EarlyResult;
  const { seed, crashPoint, activity, service } = result;
  // All crash points had one seed. Each needs its own, or their digests would count as a disagreement.
  const number =
    crashPoint?.fault &&
    (crashPoint.point - 1) * crashPointFaults.length + crashPointFaults.indexOf(crashPoint.fault) + 1;
  return {
    ...result,
    ...(seed !== undefined && number !== undefined && { seed: singleFaultSeed(seed, number) }),
    ...(activity && { activity: migrateActivity(activity as EarlyActivity) }),
    ...(service?.longestOutageNs !== undefined && { service: migrateService(result) }),
  };
}

/**
 * Completes the early sessions of a file, which lack their scenarios, the code and sizes of those, and a
 * stamp. No directory has the empty stamp. Before version 4, one `goalRuns` applied to all scenarios.
 */
export function migrateSessions<Session extends { readonly sources: object; readonly goalRuns: unknown }>(
  sessions: readonly Session[],
  results: readonly { readonly scenario: string; readonly canary: boolean }[],
): Session[] {
  const ran = new Set(results.filter(({ canary }) => !canary).map(({ scenario }) => scenario));
  return sessions.map((given) => {
    const scenarios = [...new Set([...Object.keys(given.sources), ...ran])];
    const session = { stamp: '', fingerprints: {}, defaults: {}, scenarios, ...given };
    const { goalRuns } = session;
    if (typeof goalRuns !== 'number') return session;
    const limits = [...session.scenarios, ...ran].map((name) => [name, goalRuns] as const);
    return { ...session, goalRuns: Object.fromEntries(limits) };
  });
}

/**
 * The outage's start and its faults were not stored. No summary of results shows the start, which is set to
 * 0.
 */
function migrateService({ service = {}, metrics = {} }: EarlyResult): object {
  const { longestOutageNs = 0, scenario, seed, ...counts } = service;
  const { longestOutageMs, openOutageMs } = metrics;
  // Only the default metrics have an open outage. Like today's figure, they leave out the cluster's startup.
  const isMeasured = longestOutageMs !== undefined && openOutageMs !== undefined;
  const durationNs = Math.round(isMeasured ? longestOutageMs * nsPerMs : longestOutageNs);
  if (durationNs === 0) return counts;
  const end = isMeasured && openOutageMs === longestOutageMs ? 'stopped' : 'served';
  // A sum of results also names the run that had the outage.
  const run = seed === undefined ? {} : { scenario, seed };
  return { ...counts, longestOutage: { durationNs, end, startNs: 0, faults: [], ...run } };
}
