import { type SwarmResult } from '../../../../sim/search/swarm.ts';
import { verbatim } from '../../../../sim/base/message.ts';
import { createViolation, failureSignature } from '../../../../sim/trace/violation.ts';

/** The result of a passing run. */
export function result(scenario: string, seed: number, changed: Partial<SwarmResult> = {}): SwarmResult {
  return {
    scenario,
    seed: String(seed),
    canary: false,
    members: 3,
    clients: 2,
    durationMs: 1000,
    bugs: [],
    passed: true,
    digest: `${scenario}-${seed}`,
    virtualNs: 1_000_000_000,
    traceEvents: 1000,
    operations: 10,
    wallMs: 20,
    endedMs: 20 * seed,
    reached: [],
    missed: [],
    faults: {},
    failures: [],
    ...changed,
  };
}

export function failing(scenario: string, seed: number, check: string, message: string): SwarmResult {
  const violation = createViolation({ id: check }, verbatim(message), 1, { details: [verbatim('because')] });
  const failure = { ...violation, signature: failureSignature(scenario, violation) };
  return result(scenario, seed, { passed: false, failures: [failure] });
}
