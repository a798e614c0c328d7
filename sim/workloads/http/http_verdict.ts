/** The ways in which the setup of `httpWorkload` fails. */
import { nsPerSecond } from '../../../core/limits.ts';
import { msg, type StructuredMessage } from '../../base/message.ts';
import type { HttpTarget } from '../../run/machines/http_exchange.ts';
import { exemptionOf, explainNoListener } from '../../run/activity/operation_kinds.ts';
import { setupCompletes } from '../../run/workload/workload_phases.ts';
import type { StartedItem } from '../../run/world/open_items.ts';
import type { World } from '../../run/world/world.ts';
import type { Outcome } from './open_request.ts';
import { nameOf, type Route } from './routes.ts';

const bodyCharsMax = 120;

/** Collects what the clients of one run observe, and reports it. */
export class HttpVerdict {
  private readonly world: World;
  private readonly target: HttpTarget;

  constructor(world: World, target: HttpTarget) {
    this.world = world;
    this.target = target;
  }

  /**
   * Notes the outcome of the login. `locked` are the routes that no credentials have opened. If every run
   * has some, the test is inconclusive. `rejections` are the responses to the attempts to get credentials.
   */
  noteLogin(locked: readonly Route[], rejections: ReadonlyMap<Route, Outcome>): void {
    const { openItems, scheduler } = this.world;
    const item: StartedItem = {
      mustEnd: 'in some run',
      key: 'the login of httpWorkload',
      startNs: scheduler.nowNs,
      describe: () => describeNoLogin(locked, rejections),
    };
    openItems.add(item);
    if (locked.length === 0) openItems.end(item);
  }

  /** Reports that the server returned no usable document. */
  reportBadDocument(problem: string): void {
    this.world.report(
      setupCompletes,
      msg('http/bad-document', '`openApi` names no usable document. {problem}', { problem }),
    );
  }

  /** Reports a setup in which no request got a response. */
  reportNoResponse(last: Outcome | null, withinNs: number): void {
    const { world, target } = this;
    const url = `http://${target.name}:${target.port}`;
    const reason = explainNoListener(world, { method: 'GET', url });
    world.report(
      setupCompletes,
      msg('http/no-response', '{url} did not respond within {seconds} s, before any fault: {reason}', {
        url,
        seconds: withinNs / nsPerSecond,
        reason: reason ?? describeOutcome(last),
      }),
      {
        details:
          reason === undefined
            ? []
            : [
                msg(
                  'http/no-listener-hint',
                  'Correct the port of httpWorkload(), let the server listen on 0.0.0.0, or give it `ready` if it boots slowly.',
                ),
              ],
      },
    );
  }
}

function describeNoLogin(locked: readonly Route[], [first]: ReadonlyMap<Route, Outcome>): StructuredMessage {
  const reason =
    first === undefined
      ? msg('http/no-login-route', 'no operation returned a token, a key or a cookie')
      : msg('http/login-rejected', 'for {route}, {outcome}', {
          route: nameOf(first[0]),
          outcome: describeOutcome(first[1]),
        });
  return msg(
    'http/no-login',
    "httpWorkload: {route} needs credentials, and the login failed: {reason}. Pass `headers` with credentials, or add the account of the login's example in the `setup` of the database. To leave such routes untested, add {line}",
    { route: nameOf(locked[0] as Route), reason, line: exemptionOf(...locked.map(nameOf)) },
  );
}

function describeOutcome(outcome: Outcome | null): StructuredMessage {
  if (outcome === null) return msg('http/outcome-open', 'the last request got no response');
  if ('reason' in outcome)
    return msg('http/outcome-error', 'the last request failed ({reason})', { reason: outcome.reason });
  return msg('http/outcome-status', 'the last response was {response}', {
    response: `${outcome.status} ${outcome.body.replaceAll(/\s+/g, ' ').slice(0, bodyCharsMax)}`.trim(),
  });
}
