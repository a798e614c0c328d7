/** The thread in which Node programs run. Nothing real is left in it: its time, chance and sockets are replaced before anything else is loaded. */
import { installTurns } from '../runtimes/node/process.ts';
import { installTime } from '../runtimes/node/time.ts';

installTurns();
installTime();
const { serveRuns } = await import('../runtimes/node/thread.ts');
const { startRedis } = await import('../services/redis/server.ts');
await serveRuns({ redis: startRedis });
