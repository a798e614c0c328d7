/**
 * Redis as a service: the real Valkey, compiled to WebAssembly, on the `posix` runtime.
 *
 *     config.ts        the options, and the configuration files that they become
 *     deployment.ts    starts and observes the servers and Sentinels of a run
 *     commands.ts      traces the commands of the programs under test
 *     queries.ts       sends the commands of a check
 */
import { splitWords } from '../../base/split_words.ts';
import type { Service } from '../../run/scenario/service.ts';
import { loadEngine } from '../../runtimes/posix/engine.ts';
import { type RedisOptions, settingsOf } from './config.ts';
import { Deployment } from './deployment.ts';
import { type RedisState, sendCommand, stateOf } from './queries.ts';

/** After a failover, the Sentinels wait 8 s before they demote the former primary. */
const failoverRecoveryMs = 15_000;

/**
 * A Valkey server on port 6379, optionally with replicas and with Sentinels of `mymaster` on port 26379. It
 * needs the package `@detcd/valkey`. Throws UsageError for an invalid option, and at the start of a run if
 * the engine is missing or rejects the configuration.
 *
 * @example
 * import { node, redis, scenario } from 'detcd';
 *
 * export default scenario({
 *   machines: { cache: redis({ config: { appendonly: true } }), shop: node('./shop.ts') },
 *   check: ({ services }) => Number(services.cache.command(['GET', 'stock'])) >= 0,
 * });
 */
export function redis(options: RedisOptions = {}): Service<RedisState> {
  const settings = settingsOf(options);
  const { replicas, sentinels, password } = settings;
  return {
    kind: 'redis',
    options,
    // Reports redact it.
    ...(password !== undefined && { env: { REDIS_PASSWORD: password } }),
    members: Math.max(1 + replicas, sentinels),
    collapsed: true,
    isUpgradable: false,
    hasRoles: replicas > 0,
    ...(sentinels > 0 && { recoveryMs: failoverRecoveryMs }),
    prepare: () => void loadEngine('valkey'),
    create(context) {
      const deployment = new Deployment(context, settings);
      return {
        state: stateOf(context.name, deployment, password),
        query: (text, { machine }) =>
          sendCommand(deployment, splitWords(text), { api: 'Redis', password, machine }),
        isReady: () => deployment.isReady,
        isHealthy: (machine) => deployment.isHealthy(machine),
        recoveryGoals: (step) => deployment.recoveryGoals(step),
        dispose: () => deployment.dispose(),
      };
    },
  };
}
