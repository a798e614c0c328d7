// `node ring.mjs LIBRARY SEEDS`: three machines in a ring ping for 10 s, with a partition and a crash.
// src/main.rs is the same on turmoil. Both print their CPU time and their messages as JSON.
import { pathToFileURL } from 'node:url';

const [library, seeds] = process.argv.slice(2);
const { callback, run } = await import(pathToFileURL(library).href);

/** Pings the next machine every 50 ms, and responds to each ping. */
function serve(machine) {
  const ping = () => {
    machine.send((machine.number % 3) + 1, { type: 'ping' });
    machine.after(50, ping);
  };
  ping();
  return {
    onMessage({ type }, from) {
      if (type === 'ping') machine.send(from, { type: 'pong' });
    },
  };
}

const ring = {
  machines: { ring: callback(serve, { count: 3 }) },
  durationMs: 10_000,
  recoveryMs: 0,
  *nemesis(nemesis) {
    yield* nemesis.sleep(2000);
    nemesis.partition([1], [2]);
    yield* nemesis.sleep(1000);
    nemesis.heal();
    yield* nemesis.sleep(2000);
    yield* nemesis.bounce(3, 1000);
  },
};

let messages = 0;
for (let seed = 1; seed <= Number(seeds); seed++) messages += run(ring, { seed }).summary.messages.sent;
const { user, system } = process.cpuUsage();
console.log(JSON.stringify({ cpuSeconds: (user + system) / 1e6, messages }));
