/** The clients of the lab's key-value store. Each attempt of a request is an operation of the history. */
import type { Client } from '../../sim/run/workload/clients.ts';
import type { Script } from '../../sim/world/script.ts';

/**
 * A request of the lab's clients, which is also the `command` of its log entry. The response is the value of
 * `key` after the operation. A key that was never written has the value ''.
 */
export interface Command {
  /** `put` replaces the key's value, `append` adds to its end, and `get` only reads it. */
  readonly op: 'put' | 'append' | 'get';
  /** The key to read or write. */
  readonly key: string;
  /** The string to put or append. It is empty for `get`. */
  readonly value: string;
  /** The client's id. A client has one request at a time. */
  readonly client: string;
  /** The request's number. It grows with each request of the client, and a retry repeats it. */
  readonly sequence: number;
}

/** No client waits longer than this for a response and then for its next request. */
export const clientIdleMsMax = 3500;

/** The last key is seldom written, so its value has to survive many snapshots and restarts. */
const keys = ['a', 'b', 'c'] as const;

/** One client's requests. It stays with a member for as long as that responds. */
class Session {
  private readonly client: Client;
  private readonly id: string;
  private readonly timeoutMs: number;
  private member: number;
  private sequence = 0;

  constructor(client: Client, id: string) {
    this.client = client;
    this.id = id;
    this.timeoutMs = client.random.pick([300, 500, 1000]);
    this.member = client.random.pick(client.members);
  }

  /** Returns a new request. Its value is unique, so a read shows which writes have taken effect. */
  create(op: Command['op'], key: string): Command {
    const { id: client } = this;
    const sequence = ++this.sequence;
    return { op, key, value: op === 'get' ? '' : `${client}.${sequence} `, client, sequence };
  }

  /** Sends requests until one gets a response. `next` returns the request of each attempt. */
  *call(next: () => Command): Script {
    const { client, timeoutMs } = this;
    for (;;) {
      const { status } = yield* client.request(this.member, next(), { timeoutMs });
      if (status === 'ok') return;
      // A client that stays fills the log of an isolated leader.
      if (status === 'refused' || client.random.chance(1, 2))
        this.member = (this.member % client.members.length) + 1;
      yield* client.sleep(client.random.between(10, 50));
    }
  }
}

/** Returns a function that draws the time before a client's next request: bursts, and pauses between them. */
function paceOf({ random }: Client): () => number {
  const burstLength = random.pick([4, 12, 30]);
  return () => (random.chance(1, burstLength) ? random.between(200, 1500) : random.between(10, 70));
}

/** The workload before the stage `clients`: only puts, none of which is sent twice. */
export function* putWorkload(client: Client): Script {
  const [session, drawPauseMs] = [new Session(client, `c${client.number}`), paceOf(client)];
  for (;;) {
    yield* session.call(() => session.create('put', client.random.pick(keys)));
    yield* client.sleep(drawPauseMs());
  }
}

/** The workload from the stage `clients` on. A write is retried, and a read is replaced by a new one. */
export function* retryWorkload(client: Client): Script {
  const { random } = client;
  const [session, drawPauseMs] = [new Session(client, `c${client.number}`), paceOf(client)];
  for (;;) {
    const op = random.pick(['get', 'get', 'get', 'append', 'append', 'append', 'put'] as const);
    const key = random.pick(random.chance(1, op === 'get' ? 2 : 10) ? keys : keys.slice(0, -1));
    if (op === 'get') yield* session.call(() => session.create(op, key));
    else {
      const write = session.create(op, key);
      yield* session.call(() => write);
      // As if the response had been lost, and the client had been slow to notice.
      if (random.chance(1, 12)) {
        yield* client.sleep(random.between(10, random.pick([100, 2000])));
        yield* session.call(() => write);
      }
    }
    yield* client.sleep(drawPauseMs());
  }
}

/** Returns the final requests. A write comes first, because a new leader may commit nothing without one. */
export function finalRequests(hasReads: boolean): (client: Client) => Script {
  return function* (client) {
    if (client.number > 1) return;
    const session = new Session(client, 'final');
    yield* session.call(() => session.create('put', 'end'));
    for (const key of hasReads ? keys : []) yield* session.call(() => session.create('get', key));
  };
}

/** Formats a request: `put(a, "c1.7 ")`. */
export function describeCommand({ op, key, value }: Command): string {
  return op === 'get' ? `get(${key})` : `${op}(${key}, ${JSON.stringify(value)})`;
}
