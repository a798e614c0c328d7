/** Chain replication over a fixed chain: writes enter at the head, and the tail serves reads. */
import { callback, impossible, refused, type Scenario, scenario } from '../../../sim/api/library.ts';

/** The chain's injected bugs. Each leaves its history linearizable. */
export type ChainBug = 'never-delivers' | 'refuses-writes' | 'refuses-reads';

type Entry = readonly [key: string, value: string];
type Message = { type: 'ack'; upTo: number } | { type: 'pass'; from: number; entries: Entry[] };
interface Request {
  readonly key: string;
  readonly value?: string;
}

/** Three replicas, and clients that read and write two keys. */
export function chain(bug?: ChainBug): Scenario {
  const replica = callback(({ members, number, disk, send, after }) => {
    const at = members.indexOf(number);
    const [before, next] = [members[at - 1], members[at + 1]];
    const log: Entry[] = [];
    for (const line of (disk.readText('log') ?? '').split('\n').slice(0, -1)) {
      const [, index, key = '', value = ''] = /^(\d+) ([ab]) (\d+-\d+);$/.exec(line) ?? [];
      if (Number(index) === log.length) log.push([key, value]);
    }
    let [durable, acked, ready] = [0, 0, false];
    const waiting = new Map<number, (response: string) => void>();
    const pass = (): void => {
      if (next === undefined) send(before ?? 0, { type: 'ack', upTo: durable });
      else if (acked < durable) send(next, { type: 'pass', from: acked, entries: log.slice(acked, durable) });
    };
    const add = (entry: Entry): void => disk.append('log', `${log.push(entry) - 1} ${entry.join(' ')};\n`);
    const sync = (): void => {
      const { length } = log;
      disk.sync('log', () => {
        durable = Math.max(durable, length);
        ready = true;
        pass();
      });
    };
    const resend = (): void => {
      pass();
      after(200, resend);
    };
    disk.append('log', '\n');
    sync();
    resend();
    return {
      onMessage(message: Message) {
        if (bug === 'never-delivers') return;
        if (message.type === 'pass') {
          if (message.from > log.length) return;
          message.entries.forEach((entry, i) => message.from + i >= log.length && add(entry));
          return sync();
        }
        acked = Math.max(acked, message.upTo);
        if (before !== undefined) send(before, { type: 'ack', upTo: acked });
        for (const [index, respond] of waiting)
          if (index <= acked && waiting.delete(index)) respond('stored');
      },
      onRequest({ key, value }: Request, respond) {
        if (!ready) return respond(refused);
        if (value === undefined) {
          if (bug === 'refuses-reads' || next !== undefined) return respond(refused);
          return respond(log.slice(0, durable).findLast(([each]) => each === key)?.[1] ?? null);
        }
        if (at !== 0 || bug === 'refuses-writes') return respond(refused);
        add([key, value]);
        waiting.set(log.length, respond);
        sync();
      },
    };
  });
  return scenario({
    machines: { replica },
    durationMs: 3000,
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
      part: ({ key }: Request) => key,
      writes: ({ value }: Request) => value !== undefined,
      step: (now: unknown, { value }: Request, response: unknown) =>
        value ?? (response === undefined || response === now ? now : impossible),
    },
  });
}
