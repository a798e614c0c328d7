/** Helpers for the real.mjs scripts, which show a library's bug on real Node, without detcd. */
import { once } from 'node:events';
import type { AddressInfo, Server } from 'node:net';

/** Listens on a free port of the loopback interface, and returns the port. */
export async function listen(server: Server) {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return (server.address() as AddressInfo).port;
}

/** Prints both results and exits, with code 0 if they differ: the bug is then confirmed. */
export function conclude(expected: string, actual: string) {
  console.log(`expected: ${expected}\nactual:   ${actual}`);
  process.exit(expected === actual ? 1 : 0);
}
