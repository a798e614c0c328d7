/**
 * The worker thread's side of an experiment on conditions. It has one probe for each run that asks for it.
 */
import { BoundedMap } from '../../../base/bounded_map.ts';
import { cachedOnDisk, ownCodeHash } from '../../../host/disk_cache.ts';
import { cacheEntriesMax } from '../../../host/inputs.ts';
import { ConditionProbe, type ProbeResult } from '../../../run/world/conditions.ts';
import { type ConditionHook, instrumentConditions } from '../instrument_conditions.ts';
import { outsideProcesses } from '../isolation.ts';
import { currentOrNone, type NodeProcess, sendHeartbeat } from '../process.ts';
import type { Source } from './compile.ts';

/** A larger file is a bundle or a table, and takes longer to parse than the experiment takes. */
const textLengthMax = 400_000;

const probes = new Map<number, ConditionProbe>();
const rewritten = new BoundedMap<string, { readonly from: string; readonly to: string }>(cacheEntriesMax);
/** The probe of the process whose turn it is, and the true virtual time of that turn. */
let turn: { readonly probe: ConditionProbe; readonly atNs: number } | undefined;

/** A process that has ended still runs its `catch` and `finally` blocks, which a real one would not. */
const conditionHook: ConditionHook = (site, value) =>
  turn === undefined || currentOrNone()?.isOver !== false
    ? value
    : turn.probe.evaluate(site, !!value, turn.atNs);

/** Notes that a process is about to take a turn, at a true virtual time. */
export function enterProbe({ spec: { session, probe: settings } }: NodeProcess, atNs: number): void {
  turn = settings && { probe: probes.getOrInsertComputed(session, () => new ConditionProbe(settings)), atNs };
}

/** Returns what a session's probe has observed in this thread, and forgets it. */
export function takeProbeResult(session: number): ProbeResult {
  const { taken = [], dated = [] } = probes.get(session) ?? {};
  probes.delete(session);
  return { taken, dated };
}

/** Returns a module of a probed process with its conditions rewritten. */
export function withProbedConditions(source: Source): Source {
  const { realPath, text } = source;
  if (realPath === null || text.length > textLengthMax) return source;
  let known = rewritten.get(realPath);
  if (known?.from !== text) {
    sendHeartbeat(true);
    const to = outsideProcesses(() =>
      cachedOnDisk(['conditions', ownCodeHash(), realPath, text], () => instrumentConditions(realPath, text)),
    );
    sendHeartbeat();
    rewritten.set(realPath, (known = { from: text, to }));
  }
  return known.to === text ? source : { ...source, text: known.to, conditionHook };
}
