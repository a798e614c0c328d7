/**
 * Anti-entropy gossip. Each member owns a list of values, and keeps copies of the others' lists in memory. It
 * sends a random peer the lengths of its lists, and gets what it lacks.
 */
import { callback, openRecordLog } from 'detcd';

const gossipMs = 200;
const deadMs = 3000;
const batchMax = 8;

function member(machine, bug) {
  const { number: self, members, random } = machine;
  const peers = members.filter((each) => each !== self);
  const records = openRecordLog(machine);
  const lists = members.map((owner) => (owner === self ? [...records.recovered] : []));
  const own = lists[self - 1];
  const lastSeenMs = new Map();
  const dead = new Set();
  // The length of its own list that is known to be durable.
  let durable = 0;
  const sync = (then) => {
    const { length } = own;
    records.sync(() => then((durable = length)));
  };
  const gossip = () => {
    for (const [peer, atMs] of lastSeenMs) {
      if (machine.nowMs() - atMs <= deadMs || dead.has(peer)) continue;
      dead.add(peer);
      machine.log('dead', { peer });
    }
    const candidates = bug === 'dead-stay-dead' ? peers.filter((peer) => !dead.has(peer)) : peers;
    if (candidates.length > 0)
      machine.send(random.pick(candidates), { type: 'digest', lengths: lists.map(({ length }) => length) });
    machine.after(gossipMs, gossip);
  };
  sync(gossip);
  return {
    lists,
    onMessage({ type, lengths, parts }, from) {
      lastSeenMs.set(from, machine.nowMs());
      if (dead.delete(from)) machine.log('alive', { peer: from });
      if (type === 'digest') {
        const shared = (list) => (list === own && bug !== 'shares-before-sync' ? durable : list.length);
        const missing = lists.map((list, i) =>
          list.slice(lengths[i], Math.min(lengths[i] + batchMax, shared(list))),
        );
        return machine.send(from, {
          type: 'delta',
          parts: missing.map((values, i) => ({ at: lengths[i], values })),
        });
      }
      for (const [i, { at, values }] of parts.entries()) {
        const list = lists[i];
        // A delta may be the response to a digest from before a restart.
        if (list === own || (at > list.length && bug !== 'accepts-gap')) continue;
        list.push(...values.slice(Math.max(0, list.length - at)));
      }
    },
    onRequest(value, respond) {
      own.push(value);
      records.append(value);
      sync(() => respond('stored'));
    },
  };
}

/** All members have the same lists. */
function converged({ services }) {
  const copies = services.gossip.map(({ program }) => program?.lists.join(';'));
  return copies.every((copy) => copy !== undefined && copy === copies[0]);
}

/** The fields of a scenario with four members. `bug` is null for the twin. */
export const gossip = (bug) => ({
  machines: { gossip: callback((machine) => member(machine, bug), { count: 4 }) },
  clients: 2,
  *workload(client) {
    const { random, members } = client;
    for (let i = 0; ; i++) {
      yield* client.request(random.pick(members), `${client.number}-${i}`, { timeoutMs: 300 });
      yield* client.sleep(random.between(100, 1000));
    }
  },
  eventually: { converged },
});
