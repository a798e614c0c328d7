/**
 * The entry point of the worker thread that runs Node programs. It replaces timers, clocks and sockets before
 * loading anything else, so that no module captures the real ones.
 */
import { workerData } from 'node:worker_threads';
import { Channel } from '../runtimes/node/channel.ts';
import { installTurns } from '../runtimes/node/process.ts';
import {
  installDates,
  installLocale,
  installReadlineClock,
  installTemporal,
} from '../runtimes/node/determinism/dates.ts';
import { installTimers } from '../runtimes/node/event_loop.ts';
import { installLinux } from '../runtimes/node/linux.ts';
import { installNetwork } from '../runtimes/node/net/bindings.ts';

try {
  // This is V8's default. The host's `--stack-trace-limit` applies to all threads.
  Error.stackTraceLimit = 10;
  installLinux();
  installTurns();
  installTimers();
  installDates(globalThis);
  installTemporal(globalThis);
  installLocale(globalThis);
  installReadlineClock();
  installNetwork();
  const { useProjectPaths } = await import('../host/project_paths.ts');
  useProjectPaths();
  const { installFs } = await import('../runtimes/node/fs/module.ts');
  installFs();
  const { serveTurns } = await import('../runtimes/node/worker/thread.ts');
  const { startEtcdGateway } = await import('../services/etcd/gateway/endpoints.ts');
  await serveTurns({ builtIn: { etcdGateway: startEtcdGateway } });
} catch (error) {
  // The simulation's thread is blocked in its first call, so it would not receive an 'error' event.
  new Channel(workerData).fail(error);
}
