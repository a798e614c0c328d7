/**
 * Follows the requests of a fault script that a service may refuse. A line of the script is an open item
 * until a run in which each of its requests has succeeded, at once or in a retry on any line.
 */
import { msg } from '../../base/message.ts';
import type { Nemesis } from '../../faults/nemesis.ts';
import type { ScriptCall } from '../../world/script.ts';
import { lineOf } from '../world/location.ts';
import type { World } from '../world/world.ts';
import { callSiteOf, placeOf } from './script_calls.ts';

/** Starts the key of a line with a refused request. */
export const stepKeyPrefix = 'step ';

/** The requests of one run's script. */
export class RefusedSteps {
  private readonly attempts: { step: string; site: Error; result: string; startNs: number }[] = [];
  private readonly succeeded = new Set<string>();

  /** Takes the result of any call. A refusal does not count if `isOptional`. */
  record(nemesis: Nemesis, call: ScriptCall & { startNs: number }, result: unknown, isOptional: boolean) {
    const { name, args: [first, second] = [], site, startNs } = call;
    if ((name !== 'addMember' && name !== 'admin') || typeof result !== 'string') return;
    const [request, member] = name === 'admin' ? [first, second] : [second ?? name, first];
    const step = `${request as string}(${nemesis.lane(member as number).name})`;
    if (result === 'ok') this.succeeded.add(step);
    if (!isOptional) this.attempts.push({ step, site, result, startNs });
  }

  /** Adds the open items of a finished run. */
  close({ openItems }: World): void {
    for (const [key, own] of Map.groupBy(this.attempts, ({ site }) => stepKeyPrefix + placeOf(site).lines)) {
      const refused = own.findLast(({ step }) => !this.succeeded.has(step));
      if (refused === undefined) {
        openItems.endKey(key);
        continue;
      }
      const { step, result, startNs } = refused;
      const site = callSiteOf(refused.site);
      const reason = msg(
        'script/refused',
        '{step} never succeeded: at {startNs}, its result was "{result}". Retry it, or wrap the call in `nemesis.ifPossible` if it may be refused',
        { step, startNs, result },
      );
      const describe = () => ({ ...reason, ...(site && { location: lineOf(site) }) });
      openItems.add({ mustEnd: 'in some run', key, startNs, describe });
    }
  }
}
