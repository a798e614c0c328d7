/** Chain replication over a fixed chain: writes enter at the head, and the tail serves reads. */
import { callback, impossible, refused } from 'detcd';

function replica(machine, bug) {
  const { members, number, disk } = machine;
  const at = members.indexOf(number);
  const [before, next] = [members[at - 1], members[at + 1]];
  const log = [];
  for (const line of (disk.readText('log') ?? '').split('\n').slice(0, -1)) {
    const [, index, key = '', value = ''] = /^(\d+) ([ab]) (\d+-\d+);$/.exec(line) ?? [];
    if (Number(index) === log.length) log.push([key, value]);
  }
  let [durable, acked, ready] = [0, 0, false];
  const waiting = new Map();
  const pass = () => {
    if (next === undefined) machine.send(before, { type: 'ack', upTo: durable });
    else if (acked < durable)
      machine.send(next, { type: 'pass', from: acked, entries: log.slice(acked, durable) });
  };
  const add = (entry) => disk.append('log', `${log.push(entry) - 1} ${entry.join(' ')};\n`);
  const sync = () => {
    const { length } = log;
    const done = () => {
      durable = Math.max(durable, length);
      ready = true;
      pass();
    };
    const early =
      (bug === 'tail-acks-early' && next === undefined) || (bug === 'head-passes-early' && at === 0);
    if (early) done();
    disk.sync('log', (error) => (error === null ? early || done() : machine.exit(1)));
  };
  const resend = () => {
    pass();
    machine.after(200, resend);
  };
  disk.append('log', '\n');
  sync();
  resend();
  return {
    onMessage(message) {
      if (message.type === 'pass') {
        if (message.from > log.length && bug !== 'tail-acks-early') return;
        message.entries.forEach((entry, i) => message.from + i >= log.length && add(entry));
        return sync();
      }
      acked = Math.max(acked, message.upTo);
      if (before !== undefined) machine.send(before, { type: 'ack', upTo: acked });
      for (const [index, respond] of waiting) if (index <= acked && waiting.delete(index)) respond('stored');
    },
    onRequest({ key, value }, respond) {
      if (!ready) return respond(refused);
      if (value === undefined) {
        if (next !== undefined) return respond(refused);
        return respond(log.slice(0, durable).findLast(([each]) => each === key)?.[1] ?? null);
      }
      if (at !== 0) return respond(refused);
      add([key, value]);
      waiting.set(log.length, respond);
      sync();
    },
  };
}

/** The fields of a scenario with three replicas and a register workload. `bug` is null for the twin. */
export const chain = (bug) => ({
  machines: { chain: callback((machine) => replica(machine, bug)) },
  *workload(client) {
    const { random, members } = client;
    for (;;) {
      const key = random.pick(['a', 'b']);
      const value = `${client.number}-${random.between(0, 999_999_999)}`;
      if (random.chance(1, 2)) yield* client.request(1, { key, value }, { timeoutMs: 300 });
      else yield* client.request(random.pick(members), { key }, { timeoutMs: 300 });
      yield* client.sleep(random.between(5, 50));
    }
  },
  model: {
    initial: null,
    part: ({ key }) => key,
    writes: ({ value }) => value !== undefined,
    step: (now, { value }, response) =>
      value ?? (response === undefined || response === now ? now : impossible),
  },
});
