import { randomInt } from 'node:crypto';
import { createServer } from 'node:net';

/** Below those that the kernel gives out by itself: one of these could go to anybody's outgoing connection before its member listens. */
const [low, count] = [12_000, 20_000];
let next = randomInt(count);

/** A port on which nobody listens now, and another at each call. */
export async function freePort(): Promise<number> {
  for (;;) {
    const port = low + (next++ % count);
    const server = createServer();
    const isFree = await new Promise<boolean>((resolve) => {
      server.on('error', () => resolve(false)).listen(port, () => server.close(() => resolve(true)));
    });
    if (isFree) return port;
  }
}
