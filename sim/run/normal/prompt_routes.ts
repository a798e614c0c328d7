/**
 * The routes that a baseline shows to respond at once. This tells a sale that sells out from a long poll,
 * although `operationKind` returns null for both:
 *
 *     POST /tickets    |-|   |-|  |-|   |-|       prompt, so a request that stays open hangs
 *     GET /updates     |--------|  |-|  |-----    held, so it may stay open
 *
 * A route that the baseline has not used is not prompt.
 */
import { nsPerSecond } from '../../../core/limits.ts';
import { createKindClassifier } from '../activity/operation_kinds.ts';
import type { RequestLine } from '../machines/request_tap.ts';
import type { World } from '../world/world.ts';

/** Returns whether the baseline has responded promptly to every request of this one's route. */
export type PromptRoutes = (request: RequestLine) => boolean;

/** A request, and the time that its complete response took. That is Infinity without one. */
export interface TimedRequest extends RequestLine {
  latencyNs: number;
}

/** A request that takes this long is held. */
export const heldNs = nsPerSecond;

/** The port of a server in a test's own process changes, so the host is left out. */
const inputOf = ({ method, target }: RequestLine): unknown => ({ method, url: `http://server${target}` });

/** Summarizes the requests of a baseline. */
export function findPromptRoutes(requests: readonly TimedRequest[], world: World): PromptRoutes {
  const classify = createKindClassifier(
    requests.map((each) => ({ input: inputOf(each) })),
    world,
  );
  const isPrompt = new Map<string, boolean>();
  for (const each of requests) {
    const route = classify(inputOf(each));
    isPrompt.set(route, isPrompt.get(route) !== false && each.latencyNs < heldNs);
  }
  return lookUpIn(isPrompt, classify);
}

/** A baseline keeps the result, which therefore must not refer to a whole world. */
function lookUpIn(
  isPrompt: ReadonlyMap<string, boolean>,
  classify: (input: unknown) => string,
): PromptRoutes {
  return (request) => isPrompt.get(classify(inputOf(request))) === true;
}
