/**
 * Ports for servers that must know their address before they start, such as cluster members.
 *
 * Probing alone is a race: another process can take the port before the server listens, or while it restarts.
 * So the ports lie below the kernel's ephemeral range, and each test process reserves a block of them by
 * listening on the block's first port until it exits.
 */
import { createServer, type Server } from 'node:net';

/**
 * The first port of the range that tests use. The range is above the fixed ports in the documentation's
 * examples, and below the kernel's ephemeral ports, which start at 32768.
 */
const firstPort = 23_000;
const blockSize = 200;
const blockCount = 45;

let block: Promise<number> | undefined;
let issued = 0;

/** Resolves to null if the port is in use. */
function tryListen(port: number): Promise<Server | null> {
  return new Promise((resolve) => {
    const server = createServer();
    server.on('error', () => resolve(null)).listen(port, () => resolve(server));
  });
}

async function reserveBlock(): Promise<number> {
  for (let index = 0; index < blockCount; index++) {
    const start = firstPort + index * blockSize;
    const lock = await tryListen(start);
    if (lock === null) continue;
    lock.unref();
    return start;
  }
  throw new Error(`all ${blockCount} blocks of test ports are reserved: run fewer test workers`);
}

/** Returns an unused port that no other test process will get. Cycles through this process's block. */
export async function freePort(): Promise<number> {
  const start = await (block ??= reserveBlock());
  for (let attempt = 1; attempt < blockSize; attempt++) {
    const port = start + 1 + (issued++ % (blockSize - 1));
    const probe = await tryListen(port);
    if (probe === null) continue;
    await new Promise((resolve) => probe.close(resolve));
    return port;
  }
  throw new Error(`all ports from ${start} to ${start + blockSize - 1} are in use`);
}
