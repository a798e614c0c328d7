/** Helpers for the real.mjs scripts, which show a library's bug on real Node, without detcd. */
import { once } from 'node:events';

/**
 * Listens on a free port of the loopback interface, and returns the port.
 * @param {import('node:net').Server} server
 */
export async function listen(server) {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return /** @type {import('node:net').AddressInfo} */ (server.address()).port;
}

/**
 * Prints both results and exits, with code 0 if they differ: the bug is then confirmed.
 * @param {string} expected
 * @param {string} actual
 */
export function conclude(expected, actual) {
  console.log(`expected: ${expected}\nactual:   ${actual}`);
  process.exit(expected === actual ? 1 : 0);
}
