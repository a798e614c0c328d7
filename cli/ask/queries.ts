/** Sends a query to a service, in a replay that has stopped for good. */
import { runInNewContext } from 'node:vm';
import { formatVirtualTime } from '../../sim/base/format_values.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { lanesNamed } from '../../sim/trace/queries/listings.ts';
import type { Answer, QueryQuestion } from '../../sim/trace/queries/question.ts';
import type { Replay } from './replay.ts';

/** No virtual time passes while a server computes, so only wall time can end an endless query. */
const queryMsMax = 30_000;

/** Throws UsageError if the service takes no queries, or if this one fails. */
export function answerQuery(replay: Replay, { service: target, text, at }: QueryQuestion): Answer {
  const { world, services, machines } = replay.run;
  const [name, process] = target.split('/');
  const numbers = lanesNamed(world.lanes, name).map(({ id }) => id);
  const databases = services.filter(({ instance }) => instance.query !== undefined);
  const service = databases.find((each) => numbers.every((number) => each.machines.includes(number)));
  if (service === undefined) {
    const names = databases.map((each) => each.name).join(' or ');
    const advice = names === '' ? 'The run has no postgres(), redis() or etcd()' : `Ask ${names}`;
    throw new UsageError(`${target} takes no queries. ${advice}.`);
  }
  replay.runTo(at);
  const { position } = replay;
  const down = machines
    .filter(({ number, isUp, incarnation }) => numbers.includes(number) && !isUp && incarnation > 0)
    .map(({ number }) => world.nameOf(number));
  world.freeze(service.machines);
  const machine = name === service.name ? undefined : name;
  const query = (): unknown => service.instance.query?.(text, { machine, process });
  try {
    const result: unknown = runInNewContext('query()', { query }, { timeout: queryMsMax });
    return { kind: 'query', ...position, result: result ?? null, down };
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    const isEndless = code === 'ERR_SCRIPT_EXECUTION_TIMEOUT';
    const problem = isEndless ? `it did not end within ${queryMsMax / 1000} s.` : message;
    throw new UsageError(`the query to ${target} at ${formatVirtualTime(position.atNs)} failed: ${problem}`);
  }
}
