/** The thread in which Node programs run. Nothing real is left in it: its time, chance and sockets are replaced before anything else is loaded. */
import { installTurns } from '../../sim/programs/process.ts';
import { installTime } from '../../sim/programs/time.ts';

installTurns();
installTime();
const { serveRuns } = await import('../../sim/programs/thread.ts');
const { startRedis } = await import('./redis_server.ts');
await serveRuns({ redis: startRedis });
