/**
 * What is done to clients, and what bad ones do to members. Clients are numbered from 1 here; on the network they come after all machines.
 *
 *     slowClient            reads its watch streams slowly, or not at all
 *     call                  is asked for something beside its script; judged like every other call
 *     hostile               sends requests that nobody sane would send
 *     deafClient            asks on and reads no answer
 *     vanish, comeBack      its process is gone in mid-call; a new one that knows nothing
 *
 * Nobody else may notice bad clients: they are judged by what the others get.
 */
import {
  aClient,
  type ActionOf,
  aMember,
  boolean,
  fault,
  type Field,
  type Fields,
  integer,
  isRecord,
  type NameOf,
  type Nemesis,
  optional,
} from './fault.ts';

/** Longer than any run. */
const neverMs = 86_400_000;

const slowClient = fault('slowClient', { client: aClient, takeEveryMs: integer(0) })({
  needsEtcd: true,
  does: 'a client reads an answer of its watch streams only every so often (0: at once, as usual)',
  permits: (world, action) => world.client(action.client).takeEveryMs !== action.takeEveryMs,
  act: (world, action) => world.client(action.client).takeEvery(action.takeEveryMs),
  restores: ({ clients }) =>
    clients
      .filter(({ takeEveryMs }) => takeEveryMs > 0)
      .map(({ number }) => ({ kind: 'slowClient', client: number, takeEveryMs: 0 })),
  sentence({ client: number, takeEveryMs }) {
    if (takeEveryMs === 0) return `c${number} reads its watch streams again`;
    return `c${number} reads its watch streams ${takeEveryMs >= neverMs ? 'no more' : `only every ${takeEveryMs} ms`}`;
  },
  flag: ([{ client: number, takeEveryMs }]) =>
    takeEveryMs === 0
      ? { long: `c${number} reads its watches again`, short: `c${number} reads` }
      : { long: `c${number} does not read its watches`, short: `slow c${number}` },
  repairs: (action) => action.takeEveryMs === 0,
  /** A client that reads nothing is plainer than one that reads now and then. */
  milder: (action) =>
    action.takeEveryMs === 0 || action.takeEveryMs === neverMs ? [] : [{ ...action, takeEveryMs: neverMs }],
  line: ({ client: number, takeEveryMs }) =>
    `slowClient(${number}, ${takeEveryMs === 0 ? 'false' : `{ takeEveryMs: ${takeEveryMs} }`})`,
  verbs: {
    /**
     * A client that does not read its watch streams (or one answer every so often), so that its member has to keep what comes for it;
     * `false`: it reads everything at once again.
     */
    slowClient(this: Nemesis, client: number, slow: boolean | { readonly takeEveryMs: number }): void {
      const takeEveryMs = slow === false ? 0 : slow === true ? neverMs : slow.takeEveryMs;
      this.intervene({ kind: 'slowClient', client, takeEveryMs });
    },
  },
  menu(target) {
    if (target.kind !== 'client') return [];
    const reads = (takeEveryMs: number) =>
      ({ kind: 'slowClient', client: target.client, takeEveryMs }) as const;
    return [
      ['slow', 'it reads an answer of its watches only every second', reads(1000)],
      ['quick', 'it reads its watches at once again', reads(0)],
    ];
  },
});

// --- calls

/** Half of a pair of UTF-16 stands for no character, so it has no bytes of its own. */
const halfCharacter = /\p{Surrogate}/u;

function words(low: number, high: number): Field<string> {
  return {
    expects(value) {
      const fits = typeof value === 'string' && value.length >= low && value.length <= high;
      return fits && !halfCharacter.test(value) ? null : `a text of ${low} to ${high} characters`;
    },
  };
}

/** Longer keys and values say nothing more on a timeline. */
const keyLengthMax = 1024;
const valueLengthMax = 16_384;
/** A day: longer than any run. */
const ttlSecondsMax = 86_400;

const key = words(1, keyLengthMax);
const lease = integer(1);
/** The member that is asked, and no other; absent, the client chooses as it always does. */
const via = optional(aMember);
/** The member that is asked answers by itself, which may be old. */
const serializable = optional(boolean);

/** What a client can be asked for beside its script. Keys and values are text. */
const calls = {
  /** With a lease the key goes when that ends. */
  put: { key, value: words(0, valueLengthMax), lease: optional(lease), via },
  get: { key, serializable, via },
  /** Every key that begins so; an empty prefix: every key. */
  range: { prefix: words(0, keyLengthMax), serializable, via },
  delete: { key, via },
  /** A lease with an id of one's own; `keep`: the client renews it, until `stopKeeping`. */
  grant: { lease, ttlSeconds: integer(1, ttlSecondsMax), keep: boolean, via },
  stopKeeping: { lease },
  revoke: { lease, via },
  /** From now on, or from a revision on. `prefix`: every key that begins so. */
  watch: { key: words(0, keyLengthMax), prefix: optional(boolean), startRevision: optional(integer(1)) },
} as const satisfies Readonly<Record<string, Fields>>;

type CallKind = keyof typeof calls;

export type ClientCall = { [Kind in CallKind]: ActionOf<Kind, (typeof calls)[Kind]> }[CallKind];

const clientCall: Field<ClientCall> = {
  expects(value, run) {
    const kinds = `an object with a kind, one of ${Object.keys(calls).join(', ')}`;
    if (!isRecord(value)) return kinds;
    const { kind, ...given } = value;
    if (typeof kind !== 'string' || !Object.hasOwn(calls, kind)) return kinds;
    const fields: Fields = calls[kind as CallKind];
    for (const [name, field] of Object.entries(fields)) {
      const expected = field.expects(given[name], run);
      if (expected !== null) return `a ${kind} whose ${name} is ${expected}`;
    }
    if (Object.keys(given).some((name) => !Object.hasOwn(fields, name)))
      return `a ${kind} with no other fields than ${Object.keys(fields).join(', ')}`;
    if (kind === 'watch' && given['key'] === '' && given['prefix'] !== true)
      return 'a watch whose key is not empty (only with prefix: every key)';
    return null;
  },
  /** Asks the member under its new number; a call for one that is gone is left out. */
  moved(request, { endpoints }) {
    if (!('via' in request) || request.via === undefined) return request;
    const moved = endpoints.get(request.via);
    return moved === undefined ? undefined : { ...request, via: moved };
  },
};

/** "put a = 1", "get a from n2 alone", "watch every key that begins with job/". */
function clientCallWords(call: ClientCall, nameOf: NameOf): string {
  const where = 'via' in call && call.via !== undefined ? ` at ${nameOf(call.via)}` : '';
  const how = 'serializable' in call && call.serializable ? ', serializable' : '';
  const keys = (prefix: string): string =>
    prefix === '' ? 'every key' : `every key that begins with ${prefix}`;
  switch (call.kind) {
    case 'put':
      return `put ${call.key} = ${call.value === '' ? '""' : call.value}${call.lease === undefined ? '' : ` with lease ${call.lease}`}${where}`;
    case 'get':
      return `get ${call.key}${where}${how}`;
    case 'range':
      return `get ${keys(call.prefix)}${where}${how}`;
    case 'delete':
      return `delete ${call.key}${where}`;
    case 'grant':
      return `grant lease ${call.lease} of ${call.ttlSeconds} s${call.keep ? ' and keep it' : ''}${where}`;
    case 'stopKeeping':
      return `keep lease ${call.lease} no more`;
    case 'revoke':
      return `revoke lease ${call.lease}${where}`;
    case 'watch': {
      const from = call.startRevision === undefined ? '' : ` from revision ${call.startRevision} on`;
      return `watch ${call.prefix === true ? keys(call.key) : call.key}${from}`;
    }
  }
}

const shortNames: Readonly<Record<CallKind, string>> = {
  put: 'put',
  get: 'get',
  range: 'get',
  delete: 'delete',
  grant: 'lease',
  stopKeeping: 'keep no more',
  revoke: 'revoke',
  watch: 'watch',
};

/** Asked of whichever member the client chooses; without what is special about it. */
function plainerCalls(request: ClientCall): ClientCall[] {
  const special = ['via', 'lease', 'serializable', 'startRevision'] as const;
  return special
    .filter((name) => !(name === 'lease' && request.kind !== 'put') && Object.hasOwn(request, name))
    .map(
      (name) => Object.fromEntries(Object.entries(request).filter(([each]) => each !== name)) as ClientCall,
    );
}

const call = fault('call', { client: aClient, request: clientCall })({
  needsEtcd: true,
  does: 'a client is asked for something beside its script: a put, a get, a range, a delete, a lease (kept or not), a watch; with `via`, of one member and no other. Judged like every other call',
  isRequest: true,
  permits: (world, action) => world.client(action.client).permits(action.request),
  act: (world, action, cause) => world.client(action.client).ask(action.request, cause),
  sentence: (action, nameOf) => `c${action.client} is asked to ${clientCallWords(action.request, nameOf)}`,
  flag: (actions) => ({
    long: actions
      .map((each) => `c${each.client}: ${clientCallWords(each.request, (number) => `n${number}`)}`)
      .join('; '),
    short: actions.map((each) => `c${each.client} ${shortNames[each.request.kind]}`).join('; '),
  }),
  milder: (action) => plainerCalls(action.request).map((request) => ({ ...action, request })),
  line: (action, literal) => `call(${action.client}, ${literal(action.request)})`,
  verbs: {
    /** Asks a client for something beside its script: a call, a lease, a watch. False if it makes no sense now. */
    call(this: Nemesis, client: number, request: ClientCall): boolean {
      return this.intervene({ kind: 'call', client, request });
    },
  },
});

// --- bad clients

/** More at once would say nothing that a second fault does not. */
const hostileMax = 1000;

const hostile = fault('hostile', {
  client: aClient,
  first: integer(1),
  count: integer(1, hostileMax),
  asAdmin: optional(boolean),
})({
  needsEtcd: true,
  does: 'a client sends requests, at once and without waiting, most of them hostile: what the API can carry and nobody sane would send (`sim/services/etcd/any_request.ts`). They are numbered, and a number is the same request in every run. `asAdmin`: also those by which an administrator may stop a cluster',
  permits: (world, action) => !world.client(action.client).isGone,
  act: (world, { client, first, count, asAdmin = false }, cause) =>
    world.client(client).sendHostile(first, count, asAdmin, cause),
  sentence: (action) => `c${action.client} sends hostile requests: ${numbersOf(action)}`,
  flag: (actions) => ({
    long: actions.map((each) => `c${each.client}: hostile requests ${numbersOf(each)}`).join('; '),
    short: `hostile c${actions[0].client}`,
  }),
  /** Half of them, down to the one that does it. */
  milder(action) {
    const { first, count } = action;
    const half = Math.floor(count / 2);
    if (half === 0) return [];
    return [
      { ...action, count: half },
      { ...action, first: first + half, count: count - half },
    ];
  },
  line: ({ client, first, count, asAdmin }, literal) =>
    `sendHostile(${client}, ${count}, ${literal({ first, asAdmin })})`,
  verbs: {
    /** A client sends so many requests that hurt, drawn anew unless `first` says which. */
    sendHostile(
      this: Nemesis,
      client: number,
      count: number,
      which: { readonly first?: number; readonly asAdmin?: boolean } = {},
    ): void {
      const first = which.first ?? this.random.between(1, 1_000_000_000);
      const asAdmin = which.asAdmin === undefined ? {} : { asAdmin: which.asAdmin };
      this.intervene({ kind: 'hostile', client, first, count, ...asAdmin });
    },
  },
  menu(target) {
    if (target.kind !== 'client') return [];
    const action = { kind: 'hostile', client: target.client, first: 1, count: 20 } as const;
    return [['hostile', 'it sends 20 hostile requests', action]];
  },
});

/** `7`, `7 to 9`. */
function numbersOf({ first, count }: { readonly first: number; readonly count: number }): string {
  return count === 1 ? String(first) : `${first} to ${first + count - 1}`;
}

const deafClient = fault('deafClient', { client: aClient, deaf: boolean })({
  needsEtcd: true,
  does: 'a client goes on asking and reads nothing that comes back, neither answers nor watch streams',
  permits: (world, action) => world.client(action.client).isDeaf !== action.deaf,
  act: (world, action) => world.client(action.client).setDeaf(action.deaf),
  restores: ({ clients }) =>
    clients
      .filter(({ isDeaf }) => isDeaf)
      .map(({ number }) => ({ kind: 'deafClient', client: number, deaf: false })),
  sentence: ({ client, deaf }) =>
    deaf ? `c${client} asks on and reads no answer` : `c${client} reads answers again`,
  flag: ([{ client, deaf }]) =>
    deaf
      ? { long: `c${client} reads no answer`, short: `deaf c${client}` }
      : { long: `c${client} reads answers again`, short: `c${client} reads` },
  repairs: (action) => !action.deaf,
  line: ({ client, deaf }) => `deafClient(${client}, ${deaf})`,
  verbs: {
    /** A client that asks on and reads nothing of what comes back; `false`: it reads again. */
    deafClient(this: Nemesis, client: number, deaf = true): void {
      this.intervene({ kind: 'deafClient', client, deaf });
    },
  },
});

const vanish = fault('vanish', { client: aClient })({
  does: "a client's process is gone while a call is under way: nobody takes the answer, renews its leases or closes its watches. Only then it makes sense",
  permits: (world, action) => world.client(action.client).busy && !world.client(action.client).isGone,
  act: (world, action) => world.client(action.client).vanish(),
  sentence: (action) => `c${action.client} vanishes in mid-call`,
  flag: (actions) => {
    const names = actions.map(({ client }) => `c${client}`).join(' ');
    return { long: `${names} vanished in mid-call`, short: `${names} gone` };
  },
  line: (action) => `vanish(${action.client})`,
  verbs: {
    /** A client's process is gone, and its script with it. False if no call of its is under way: ask again. */
    vanish(this: Nemesis, client: number): boolean {
      return this.intervene({ kind: 'vanish', client });
    },
  },
});

const comeBack = fault('comeBack', { client: aClient })({
  does: 'in the place of a client that vanished is a new process. It has no script, and knows nothing of the old one',
  permits: (world, action) => world.client(action.client).isGone,
  act: (world, action) => world.client(action.client).comeBack(),
  restores: ({ clients }) =>
    clients.filter(({ isGone }) => isGone).map(({ number }) => ({ kind: 'comeBack', client: number })),
  sentence: (action) => `c${action.client} is there again, as a new process`,
  flag: ([{ client }]) => ({ long: `c${client} is a new process`, short: `c${client} back` }),
  repairs: () => true,
  line: (action) => `comeBack(${action.client})`,
  verbs: {
    comeBack(this: Nemesis, client: number): void {
      this.intervene({ kind: 'comeBack', client });
    },
  },
});

export const clientFaults = [slowClient, call, hostile, deafClient, vanish, comeBack] as const;
