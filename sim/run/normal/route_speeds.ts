/**
 * The routes that a baseline shows to respond at once. This tells a sale that sells out from a long poll,
 * although `operationKind` returns null for both:
 *
 *     POST /tickets    |-|   |-|  |-|   |-|       prompt, so a request that stays open hangs
 *     GET /updates     |--------|  |-|  |-----    held, so it may stay open
 *
 * It also tells a stream that ends, however late, from one that stays open, such as a watch. The end of the
 * workload or a timeout may cut off either, so a stream has stayed open only if it outlasted all that ended.
 *
 * A route that the baseline has not used is not prompt, and its streams may stay open.
 */
import { nsPerSecond } from '../../../core/limits.ts';
import { createKindClassifier } from '../activity/operation_kinds.ts';
import type { RequestLine } from '../machines/received_request.ts';
import type { World } from '../world/world.ts';

/** The longest that a baseline has taken for a route. */
export type RouteSpeed = 'prompt' | 'ends' | 'staysOpen';

/** Returns the speed of a request's route. */
export type RouteSpeeds = (request: RequestLine) => RouteSpeed;

/** A request, the time for which a client waited for it, and whether it then had its complete response. */
export interface TimedRequest extends RequestLine {
  readonly waitNs: number;
  readonly hasResponse: boolean;
}

/** A request that takes this long is held. */
export const heldNs = nsPerSecond;

/** The port of a server in a test's own process changes, so the host is left out. */
const inputOf = ({ method, target }: RequestLine): unknown => ({ method, url: `http://server${target}` });

/** Summarizes the requests of a baseline. */
export function findRouteSpeeds(requests: readonly TimedRequest[], world: World): RouteSpeeds {
  const classify = createKindClassifier(
    requests.map((each) => ({ input: inputOf(each) })),
    world,
  );
  const byRoute = Map.groupBy(requests, (each) => classify(inputOf(each)));
  return lookUpIn(new Map(Array.from(byRoute, ([route, own]) => [route, speedOf(own)])), classify);
}

function speedOf(requests: readonly TimedRequest[]): RouteSpeed {
  if (requests.every(({ hasResponse, waitNs }) => hasResponse && waitNs < heldNs)) return 'prompt';
  const ended = requests.filter(({ hasResponse }) => hasResponse);
  const longestNs = ended.reduce((longest, { waitNs }) => Math.max(longest, waitNs), heldNs);
  return ended.length > 0 && requests.every(({ waitNs }) => waitNs <= longestNs) ? 'ends' : 'staysOpen';
}

/** A baseline keeps the result, which therefore must not refer to a whole world. */
function lookUpIn(
  speeds: ReadonlyMap<string, RouteSpeed>,
  classify: (input: unknown) => string,
): RouteSpeeds {
  return (request) => speeds.get(classify(inputOf(request))) ?? 'staysOpen';
}
