/**
 * Serves a simulated Postgres on a real loopback port, for native clients. A proxy on a second machine carries
 * each real connection over the simulated network. Virtual time never runs ahead of real time, so a test's
 * timeouts and sleeps keep their order.
 */
import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { setImmediate as nextIteration } from 'node:timers/promises';
import { nsPerMs } from '../../../../core/limits.ts';
import type { ProcessHost } from '../../../../sim/run/machines/process.ts';
import type { ProcessMachine } from '../../../../sim/run/machines/process_machine.ts';
import { openRun } from '../../../../sim/run/run.ts';
import type { Service } from '../../../../sim/run/scenario/service.ts';
import { postgresPort } from '../../../../sim/services/postgres/protocol.ts';
import { postgres, type PostgresOptions } from '../../../../sim/services/postgres/service.ts';
import type { World } from '../../../../sim/run/world/world.ts';
import { TcpStream } from '../../../../sim/world/tcp_stream.ts';
import { complete } from './support.ts';

const proxy: Service = {
  kind: 'proxy',
  members: 1,
  create: ({ spawn }) => ({ state: spawn({ name: 'proxy', start: () => ({}) }) }),
};

/** Calls `work` with the port, and keeps the simulation running until it is done. `files` go onto the server's disk. */
export async function withRealPort(
  options: PostgresOptions,
  files: ReadonlyMap<string, Uint8Array>,
  work: (port: number, world: World) => Promise<void>,
): Promise<void> {
  const links = { delayMinNs: 10_000, delayMeanNs: 20_000 };
  const scenario = complete({ machines: { db: postgres(options), proxy }, links });
  const run = openRun({ scenario, seed: '1' });
  const { world } = run;
  const hostOf = (machine: number) => (world.endpoints[machine] as ProcessMachine).hosts[0] as ProcessHost;
  world.run(Infinity, () => hostOf(2) !== undefined);
  for (const [path, bytes] of files) hostOf(1).files.install(path, bytes);

  let wake = (): void => undefined;
  const relay = (real: Socket): void => {
    const stream = new TcpStream(hostOf(2).tcp.connect({ machine: 1, port: postgresPort }), {
      onData: (bytes) => (bytes === null ? real.end() : real.write(bytes)),
      onError: () => real.end(),
    });
    real.on('data', (bytes: Buffer) => (stream.write(bytes), wake()));
    real.on('error', () => undefined).on('close', () => (stream.end(), wake()));
  };
  // A test that crashes the server must not fail the next one, so new connections wait for the recovery.
  const waiting: Socket[] = [];
  const isRecovering = (): boolean =>
    world.logs.lines
      .findLast(({ text }) => /ready to accept|terminating any other/.test(text))
      ?.text.includes('ready') !== true;
  const server = createServer({ noDelay: true }, (real) => (waiting.push(real), wake())).listen(
    0,
    '127.0.0.1',
  );
  await once(server, 'listening');

  const state = { isDone: false };
  const finished = work((server.address() as AddressInfo).port, world).finally(() => {
    state.isDone = true;
    wake();
  });
  try {
    for (let realMs = performance.now(); !state.isDone;) {
      const idleMs = (run.nextNs - run.nowNs) / nsPerMs;
      if (idleMs < 1) await nextIteration();
      else
        await new Promise<void>((resolve) => {
          const timer = setTimeout(resolve, Math.min(idleMs, 1000));
          wake = () => (clearTimeout(timer), resolve());
        });
      // Real time that the simulation itself takes counts for at most a millisecond.
      const passedMs = Math.min(performance.now() - realMs, Math.max(1, idleMs));
      realMs = performance.now();
      if (waiting.length > 0 && !isRecovering()) waiting.splice(0).forEach(relay);
      world.run(run.nowNs + Math.ceil(passedMs * nsPerMs));
    }
    await finished;
  } finally {
    server.close();
    run.dispose();
  }
}
