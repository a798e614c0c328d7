/**
 * A model of Redis with Sentinel as a service, for Node programs. Its servers run in the worker thread that
 * runs those programs (see server.ts).
 */
import * as z from 'zod';
import { membersMax } from '../../../core/limits.ts';
import { checkInput, wholeNumber } from '../../base/input.ts';
import type { ProcessHost } from '../../run/process.ts';
import type { Service } from '../../run/service.ts';
import { filesOf } from '../../runtimes/callback/files.ts';
import { type CallbackId, dispatch, type NamedCall } from '../../runtimes/node/protocol.ts';
import { sessionOf } from '../../runtimes/node/session.ts';
import { startBuiltIn } from '../../runtimes/node/system_calls.ts';

/** Options of `redis`. */
export interface RedisOptions {
  /**
   * The number of machines, each with a server and a sentinel (default 1). The first starts as the primary.
   */
  readonly members?: number;
}

/**
 * The calls that a Redis server's process can make on the simulator, in addition to the usual system calls.
 */
export interface RedisCalls {
  /** The machine numbers of all servers. */
  members(): readonly number[];
  /** Calls a synchronous method of the callback runtime's `Files`. */
  disk(call: NamedCall): unknown;
  sync(path: string, callback: CallbackId<[error: string | null]>): void;
}

const optionsSchema = z.strictObject({ members: wholeNumber(1, membersMax).optional() });

/**
 * A model of Redis on port 6379, with sentinels of `mymaster` on port 26379. Throws UsageError for an invalid
 * option.
 *
 * @example
 * import { node, redis, scenario } from 'detcd';
 *
 * export default scenario({ machines: { redis: redis({ members: 3 }), shop: node('./shop.ts') } });
 */
export function redis(options: RedisOptions = {}): Service<undefined> {
  return {
    kind: 'redis',
    collapsed: true,
    members: checkInput(optionsSchema, options, 'redis()').members ?? 1,
    create({ world, members, spawn }) {
      const session = sessionOf(world);
      const start = (host: ProcessHost): object => {
        const files = filesOf(host);
        startBuiltIn(host, 'redis', (process): RedisCalls => ({
          members: () => members,
          disk: (call) => dispatch(files, call),
          sync: (path, callback) => files.sync(path, (error) => process.invoke(callback, error)),
        }));
        return {};
      };
      spawn({ name: 'node', start });
      return { dispose: () => session.close() };
    },
  };
}
