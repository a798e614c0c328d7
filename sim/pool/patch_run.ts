/** Describes a run on a patched etcd: the changed lines that it ran, and how another build responds. */
import { nsPerSecond } from '../../core/limits.ts';
import { cachedOnDisk, ownCodeHash } from '../host/disk_cache.ts';
import { redactorOf } from '../report/redaction.ts';
import { type RunRequest, runScenario } from '../run/run.ts';
import { isBuiltIn } from '../run/scenario/origin.ts';
import type { PatchResult, ResponseComparison } from '../search/patch_results.ts';
import { checkoutOf } from '../services/etcd/checkout.ts';
import { isChangedLine } from '../services/etcd/faults/context.ts';
import { type Observations, observationsOf } from '../services/etcd/upstream/observations.ts';
import { compareResponses, receivedIn } from '../services/etcd/upstream/responses.ts';
import { buildEtcd } from '../services/etcd/upstream/versions.ts';
import type { RunFile } from '../trace/codec.ts';

/** A member still deals with a fault for this long after its end, as in a restart or an election. */
const aftermathNs = nsPerSecond;
const textLengthMax = 300;

/** Returns nothing unless the run is on a checkout, or is to be compared with the build `against`. */
export function examinePatch(request: RunRequest, file: RunFile, against?: string): PatchResult | undefined {
  const observations = observationsOf(file.trace);
  if (observations === undefined || (checkoutOf(request) ?? against) === undefined) return undefined;
  // A failpoint counts as a fault from when it is armed, and not from when it fires.
  const faults = (file.info.summary.faults ?? []).filter(({ family }) => family !== 'failpoint');
  const lines = [...observations.passes].map(([line, times]) => {
    const during = faults.filter(({ atNs, endNs }) =>
      times.some((ns) => ns >= atNs && ns <= endNs + aftermathNs),
    );
    return [line, [...new Set(during.map(({ family }) => family))]] as const;
  });
  return {
    lines: Object.fromEntries(lines),
    // The other build may lack a site that a stored failure's faults name.
    ...(against !== undefined &&
      request.faultSchedule === undefined && { comparison: compareWith(against, request, file) }),
  };
}

/** Returns the plain data of a run that a comparison needs. The other build lacks the changed lines. */
function recordOf({ trace, info }: RunFile) {
  const observations = observationsOf(trace) as Observations;
  const faults = info.faultSchedule
    .filter((fault) => fault.kind !== 'failpoint' || !isChangedLine(fault.site))
    .filter(({ kind }) => kind !== 'disarm')
    .map((fault) => ({ atNs: fault.atNs, json: JSON.stringify(fault) }));
  return { received: receivedIn(observations), faults, lineFaultNs: observations.lineFaultNs };
}

function compareWith(against: string, request: RunRequest, file: RunFile): ResponseComparison {
  const { scenario, seed, members, clients, durationMs, bugs, knownFailures } = request;
  const simulate = () => recordOf(runScenario({ ...request, etcd: against }));
  const settings = [scenario.name, seed, members, clients, durationMs, bugs, knownFailures];
  // A user's scenario may read anything.
  const expected = isBuiltIn(scenario)
    ? cachedOnDisk(['responses', ownCodeHash(), against, buildEtcd(against).hash, settings], simulate)
    : simulate();
  const found = recordOf(file);
  const firstOwnFaultNs = (own: typeof found, other: typeof found): number =>
    Math.min(
      own.lineFaultNs,
      own.faults.find(({ json }, at) => json !== other.faults[at]?.json)?.atNs ?? Infinity,
    );
  const untilNs = Math.min(firstOwnFaultNs(expected, found), firstOwnFaultNs(found, expected));
  const comparison = compareResponses(expected.received, found.received, untilNs);
  const redact = redactorOf(scenario, file);
  const shown = (text: string): string => {
    const redacted = redact(text);
    return redacted.length > textLengthMax ? `${redacted.slice(0, textLengthMax)}...` : redacted;
  };
  const differences = comparison.differences.map((each) => ({
    ...each,
    request: shown(each.request),
    expected: shown(each.expected),
    found: shown(each.found),
  }));
  return { ...comparison, differences };
}
