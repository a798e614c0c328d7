/** The thread in which Node programs run. Nothing real is left in it: its time, chance and sockets are replaced before anything else is loaded. */
import { installTurns } from '../runtimes/node/process.ts';
import { installTime } from '../runtimes/node/time.ts';

installTurns();
installTime();
const { serveTurns } = await import('../runtimes/node/thread.ts');
const { startRedis } = await import('../services/redis/server.ts');
const { describeEtcdCall, startEtcdGateway } = await import('../services/etcd/gateway/endpoints.ts');
await serveTurns({
  builtIn: { redis: startRedis, etcdGateway: startEtcdGateway },
  describeGrpc: describeEtcdCall,
});
