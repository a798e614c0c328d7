/**
 * Confirming a recovery costs most of a short run, and rarely finds anything. So most seeds confirm it
 * briefly, and the others look for a late relapse:
 *
 *     brief   |--- faults ---|-2 s-|-2 s-|                          if it passes, that is all
 *     full    |--- faults ---|--- recoveryMs ---|--- recoveryMs ---|
 *
 * A correct program can fail a brief run, as when its queue has not drained by the final check. So only a
 * full run can fail, and everything that starts from a failure has the full recovery.
 */
import { singleFaultOf } from '../../base/seed.ts';
import { UsageError } from '../../base/usage_error.ts';
import { planCount } from '../../faults/strategies/seed_plan.ts';
import type { RunFile } from '../../trace/codec.ts';
import { isBuiltIn } from '../scenario/origin.ts';
import type { AnyService } from '../scenario/service.ts';
import type { RunRequest } from './request.ts';

/** The length of a brief recovery, unless a service needs more. */
export const briefRecoveryMs = 2000;
/** One seed in this many has the full recovery. */
const fullEvery = 3;

/** Returns the `recoveryMs` that a service needs in a brief run. */
export function briefRecoveryMsOf(service: AnyService): number {
  if (service.parts !== undefined) return Math.max(...Object.values(service.parts).map(briefRecoveryMsOf));
  return service.briefRecoveryMs ?? service.recoveryMs ?? briefRecoveryMs;
}

/**
 * Whether a request is first tried with a brief recovery. A script or a schedule is aimed at one bug, which
 * may show late, and `metrics` compare runs that must be equally long.
 */
export function triesBriefRecovery({ scenario, seed, faultSchedule }: RunRequest): boolean {
  const { nemesis, recoveryMs, metrics } = scenario;
  if (faultSchedule !== undefined || typeof nemesis === 'function') return false;
  if (recoveryMs !== undefined || metrics !== undefined || isBuiltIn(scenario)) return false;
  if (singleFaultOf(seed) > 0) return true;
  // The full seeds (1, 4, 6, 9, 14, 17 ...) shift with each cycle of plans, so that every plan has some.
  const number = Number(seed);
  return (number + Math.floor(number / planCount)) % fullEvery !== 1;
}

/**
 * Executes a request, and again with the full recovery if a brief one has not passed. The result includes the
 * request that repeats it.
 */
export function executeConfirmed<Request extends RunRequest, Result extends { readonly file: RunFile }>(
  request: Request,
  execute: (request: Request) => Result,
): Result & { readonly request: Request } {
  if (request.hasBriefRecovery !== true) return { ...execute(request), request };
  const full = { ...request, hasBriefRecovery: false };
  try {
    const result = execute(request);
    const { options, verdict } = result.file.info;
    if (options.hasBriefRecovery !== true) return { ...result, request: full };
    if (verdict.passed) return { ...result, request };
  } catch (error) {
    // A property may throw for lack of the data that a full recovery provides.
    if (!(error instanceof UsageError)) throw error;
  }
  return { ...execute(full), request: full };
}
