/**
 * Parses URLs that start a live run, which is simulated in the browser while the user watches. The form on
 * the page of scenarios builds these URLs.
 */
import { runValues } from '../model/address_values.ts';
import { linkParams, liveOptions } from '../model/run_source.ts';
import { t } from '../model/text.ts';
import type { RunSpec } from '../model/worker_protocol.ts';

/** A scenario with no workload and no faults. */
const emptyCluster = 'empty-cluster';

/** A scenario whose clients keep writing, with no faults. */
export const busyCluster = 'busy-cluster';

/** A live run ends after this much virtual time, unless the user finishes it earlier. */
export const liveDurationMs = 600_000;

/**
 * The virtual time to skip at the start of a live run, while the cluster boots and elects a leader. It
 * applies unless the URL gives a start time.
 */
const headStartNs = 1_500_000_000;

export interface LiveStart {
  readonly spec: RunSpec;
  /** The virtual time to advance to before showing the run. */
  readonly toNs: number;
  /** Whether to keep advancing after `toNs` until a leader has been elected. */
  readonly toLeader: boolean;
}

/** Returns the live run that a URL requests, or null. Throws an Error if one of its values is invalid. */
export function liveStart(address: URL): LiveStart | null {
  const params = linkParams(address);
  const values = runValues(params);
  if (!values.isOn('live')) return null;
  const scenario = params.get('scenario') ?? '';
  const seed = params.get('seed') ?? '1';
  const options = { durationMs: liveDurationMs, ...liveOptions(params) };
  const atNs = values.timeNs('at', options.durationMs * 1e6 - 1);
  const toNs = Math.floor(atNs ?? headStartNs);
  const toLeader = atNs === undefined;
  if (scenario !== '') {
    values.refuse('traffic', t`a scenario has its own workload`);
    return { spec: { scenario, seed, options }, toNs, toLeader };
  }
  const busy = values.isOn('traffic');
  const empty = { scenario: busy ? busyCluster : emptyCluster, seed, options, faultSchedule: [] };
  return { spec: empty, toNs, toLeader };
}
