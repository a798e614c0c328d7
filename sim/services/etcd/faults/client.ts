/**
 * Faults of clients, including misbehaving clients. Clients are numbered from 1 here. On the network they
 * come after all machines.
 *
 *     slowClient          reads its watch streams slowly, or not at all
 *     call                makes an extra call, which is checked like any other
 *     hostile             sends malformed and extreme requests
 *     deafClient          keeps sending requests but reads no responses
 *     vanish, comeBack    its process dies during a call; a new process replaces it
 *
 * The generic faults of processes and clocks apply to clients too. A misbehaving client must not affect what
 * the other clients observe.
 */
import * as z from 'zod';
import { checkInput, typeBy, wholeNumber } from '../../../base/input.ts';
import { msg, type StructuredMessage } from '../../../base/message.ts';
import { faultLabel, type NameOf, type VerbHost } from '../../../faults/fault.ts';
import {
  aClient,
  type ActionOf,
  type Fields,
  type MachineRef,
  type MachineField,
} from '../../../faults/fields.ts';
import { etcdFault, type EtcdFaultContext, testsEtcdItself } from './context.ts';

const needsBuiltInClients = "They act on the clients of etcd's built-in workload.";

/** A read interval of one day. It is longer than any run, so the client never reads. */
const neverMs = 86_400_000;

const slowness = z.union([z.boolean(), z.strictObject({ takeEveryMs: wholeNumber(0) })]);

function whyGone(
  world: EtcdFaultContext,
  { client }: { readonly client: number },
): StructuredMessage | undefined {
  if (!world.client(client).isGone) return undefined;
  return msg('fault/client-gone', 'c{client} has died. Call comeBack() first', { client });
}

const slowClient = etcdFault('slowClient', { client: aClient, takeEveryMs: wholeNumber(0) })({
  does: 'makes a client read one watch response every `takeEveryMs` (0: immediately, the default)',
  disturbs: 'cluster',
  kindLabel: msg('family/slow-client', 'slow client'),
  whyNotDrawn: needsBuiltInClients,
  hasEffect: (world, action) => world.client(action.client).takeEveryMs !== action.takeEveryMs,
  apply: (world, action) => world.client(action.client).takeEvery(action.takeEveryMs),
  restores: ({ clients }) =>
    clients
      .filter(({ takeEveryMs }) => takeEveryMs > 0)
      .map(({ number }) => ({ kind: 'slowClient', client: number, takeEveryMs: 0 })),
  describe: ({ client, takeEveryMs }) => {
    if (takeEveryMs === 0)
      return msg('fault/client-reads', 'c{client} reads its watch streams again', { client });
    return takeEveryMs >= neverMs
      ? msg('fault/client-never-reads', 'c{client} stops reading its watch streams', { client })
      : msg('fault/slow-client', 'c{client} reads its watch streams only every {takeEveryMs} ms', {
          client,
          takeEveryMs,
        });
  },
  flag: ([{ client, takeEveryMs }]) =>
    takeEveryMs === 0
      ? faultLabel(
          msg('fault/client-reads-flag', 'c{client} reads its watches again', { client }),
          msg('fault/client-reads-short', 'c{client} reads', { client }),
        )
      : faultLabel(
          msg('fault/slow-client-flag', 'c{client} does not read its watches', { client }),
          msg('fault/slow-client-short', 'slow c{client}', { client }),
        ),
  repairs: (action) => action.takeEveryMs === 0,
  /** Shrinks a slow reader to a client that never reads, which is simpler to understand. */
  shrink: (action) =>
    action.takeEveryMs === 0 || action.takeEveryMs === neverMs ? [] : [{ ...action, takeEveryMs: neverMs }],
  line: ({ client: number, takeEveryMs }) =>
    `slowClient(${number}, ${takeEveryMs === 0 ? 'false' : `{ takeEveryMs: ${takeEveryMs} }`})`,
  parameters: { slowClient: ['client', 'slow'] },
  nemesisMethods: {
    slowClient(this: VerbHost, client: MachineRef, slow: boolean | { readonly takeEveryMs: number }): void {
      checkInput(slowness, slow, 'slowClient');
      const takeEveryMs = slow === false ? 0 : slow === true ? neverMs : slow.takeEveryMs;
      this.inject({ kind: 'slowClient', client, takeEveryMs });
    },
  },
  menu(target) {
    if (target.kind !== 'client') return [];
    const reads = (takeEveryMs: number) =>
      ({ kind: 'slowClient', client: target.client, takeEveryMs }) as const;
    return [
      ['slow', msg('fault/menu-slow-client', 'read one watch response per second'), reads(1000)],
      ['quick', msg('fault/menu-quick-client', 'read watches at normal speed'), reads(0)],
    ];
  },
});

// --- Injecting extra calls into a client

/** A lone UTF-16 surrogate is not a character and has no UTF-8 encoding. */
const halfCharacter = /\p{Surrogate}/u;

function stringOfLength(low: number, high: number): z.ZodType<string> {
  return typeBy<string>(
    (value) =>
      typeof value === 'string' && value.length >= low && value.length <= high && !halfCharacter.test(value),
    `a string of ${low} to ${high} characters`,
  );
}

/**
 * The maximum lengths of an injected call's key and value. Longer strings could not be shown usefully on the
 * viewer's timeline.
 */
const keyLengthMax = 1024;
const valueLengthMax = 16_384;
/** The maximum TTL of an injected lease grant: one day, which is longer than any run. */
const ttlSecondsMax = 86_400;

const key = stringOfLength(1, keyLengthMax);
const lease = wholeNumber(1);
/** The member to send the call to. If absent, the client library chooses a member as usual. */
const via = z.int().optional();
/** Whether the member serves the read from its local state, which may be stale. */
const serializable = z.boolean().optional();

/** The calls that can be injected into a client. Keys and values are strings. */
const calls = {
  /** Writes a key. With `lease`, the key is deleted when that lease ends. */
  put: { key, value: stringOfLength(0, valueLengthMax), lease: lease.optional(), via },
  /** Reads a key. With `revision`, it reads the value that the key had at that revision. */
  get: { key, serializable, revision: wholeNumber(1).optional(), via },
  /** Reads all keys with this prefix. The empty prefix matches every key. */
  range: { prefix: stringOfLength(0, keyLengthMax), serializable, via },
  delete: { key, via },
  /** Discards the history before `revision`. */
  compact: { revision: wholeNumber(1), via },
  /** Rewrites one member's database without its free pages. */
  defragment: { via },
  /** Grants a lease with the given id. With `keep`, the client renews it until `stopKeeping`. */
  grant: { lease, ttlSeconds: wholeNumber(1, ttlSecondsMax), keep: z.boolean(), via },
  stopKeeping: { lease },
  revoke: { lease, via },
  /**
   * Watches a key from now on, or from `startRevision`. With `prefix`, it watches all keys that begin with
   * `key`.
   */
  watch: {
    key: stringOfLength(0, keyLengthMax),
    prefix: z.boolean().optional(),
    startRevision: wholeNumber(1).optional(),
  },
} as const satisfies Readonly<Record<string, Fields>>;

type CallKind = keyof typeof calls;

/** A request that the nemesis can make a client send with `call`. */
export type ClientCall = { [Kind in CallKind]: ActionOf<Kind, (typeof calls)[Kind]> }[CallKind];

/**
 * A `ClientCall` as a nemesis script writes it, where `via` may be a machine's name instead of its number.
 */
export type NamedVia<Call> = { [Name in keyof Call]: Name extends 'via' ? MachineRef : Call[Name] };

const callSchemas = Object.entries(calls).map(([kind, fields]): z.ZodObject =>
  z.strictObject({ kind: z.literal(kind), ...fields }),
);

const clientCall: MachineField<ClientCall> = {
  schema: (
    z.discriminatedUnion('kind', callSchemas as [z.ZodObject]) as z.ZodType as z.ZodType<ClientCall>
  ).refine(
    (request) => request.kind !== 'watch' || request.key !== '' || request.prefix === true,
    'a watch with a non-empty key (an empty key requires prefix: true)',
  ),
  target: 'member',
  replace(request, mapper) {
    // Machine names are resolved before the request is validated, so `request` may be any value here.
    const given = (request as { readonly via?: MachineRef } | null)?.via;
    if (given === undefined) return request;
    const member = mapper.one(given);
    return member === undefined ? undefined : { ...request, via: member };
  },
};

/** Describes a call: "put a = 1", "get a at n2, serializable", "watch every key that begins with job/". */
function describeCall(request: ClientCall, nameOf: NameOf): StructuredMessage {
  let call = describeOperation(request);
  if ('via' in request && request.via !== undefined)
    call = msg('fault/call-via', '{call} at {via}', { call, via: nameOf(request.via) });
  return 'serializable' in request && request.serializable
    ? msg('fault/call-serializable', '{call}, serializable', { call })
    : call;
}

function describePrefix(prefix: string): StructuredMessage {
  return prefix === ''
    ? msg('fault/all-keys', 'every key')
    : msg('fault/key-prefix', 'every key that begins with {prefix}', { prefix });
}

function describeOperation(call: ClientCall): StructuredMessage {
  switch (call.kind) {
    case 'put': {
      const put = msg('fault/put', 'put {key} = {value}', {
        key: call.key,
        value: call.value === '' ? '""' : call.value,
      });
      return call.lease === undefined
        ? put
        : msg('fault/put-with-lease', '{put} with lease {lease}', { put, lease: call.lease });
    }
    case 'get':
      return call.revision === undefined
        ? msg('fault/get', 'get {keys}', { keys: call.key })
        : msg('fault/get-at', 'get {key} as of revision {revision}', {
            key: call.key,
            revision: call.revision,
          });
    case 'range':
      return msg('fault/get', 'get {keys}', { keys: describePrefix(call.prefix) });
    case 'compact':
      return msg('fault/compact', 'compact at revision {revision}', { revision: call.revision });
    case 'defragment':
      return shortNames.defragment;
    case 'delete':
      return msg('fault/delete', 'delete {key}', { key: call.key });
    case 'grant': {
      const grant = msg('fault/grant', 'grant lease {lease} of {seconds} s', {
        lease: call.lease,
        seconds: call.ttlSeconds,
      });
      return call.keep ? msg('fault/grant-and-keep', '{grant} and keep it alive', { grant }) : grant;
    }
    case 'stopKeeping':
      return msg('fault/stop-keeping', 'stop renewing lease {lease}', { lease: call.lease });
    case 'revoke':
      return msg('fault/revoke', 'revoke lease {lease}', { lease: call.lease });
    case 'watch': {
      const watch = msg('fault/watch', 'watch {keys}', {
        keys: call.prefix === true ? describePrefix(call.key) : call.key,
      });
      return call.startRevision === undefined
        ? watch
        : msg('fault/watch-from', '{watch} from revision {revision}', {
            watch,
            revision: call.startRevision,
          });
    }
  }
}

const shortNames: Readonly<Record<CallKind, StructuredMessage>> = {
  put: msg('fault/put-short', 'put'),
  get: msg('fault/get-short', 'get'),
  range: msg('fault/get-short', 'get'),
  delete: msg('fault/delete-short', 'delete'),
  compact: msg('fault/compact-short', 'compact'),
  defragment: msg('fault/defragment', 'defragment'),
  grant: msg('fault/grant-short', 'lease'),
  stopKeeping: msg('fault/stop-keeping-short', 'stop renewing'),
  revoke: msg('fault/revoke-short', 'revoke'),
  watch: msg('fault/watch-short', 'watch'),
};

/** Joins messages with semicolons. The list must not be empty. */
function joined(messages: readonly StructuredMessage[]): StructuredMessage {
  return messages.reduce((first, second) => msg('fault/sequence', '{first}; {second}', { first, second }));
}

/** Returns simpler versions of a call for the shrinker to try. Each omits one optional field. */
function simplerCalls(request: ClientCall): ClientCall[] {
  const special = ['via', 'lease', 'serializable', 'startRevision'] as const;
  return special
    .filter((name) => !(name === 'lease' && request.kind !== 'put') && Object.hasOwn(request, name))
    .map(
      (name) => Object.fromEntries(Object.entries(request).filter(([each]) => each !== name)) as ClientCall,
    );
}

const call = etcdFault('call', { client: aClient, request: clientCall })({
  does: 'makes a client send an extra request: a put, get, range, delete, lease, watch, compaction or defragmentation. `via` pins it to one member. It is checked like any other call',
  disturbs: 'nothing',
  whyNotDrawn: needsBuiltInClients,
  isRequest: true,
  whyImpossible: whyGone,
  hasEffect: (world, action) => world.client(action.client).permits(action.request),
  apply: (world, action, cause) => world.client(action.client).injectCall(action.request, cause),
  describe: ({ client, request }, nameOf) =>
    msg('fault/call', 'c{client} calls: {call}', { client, call: describeCall(request, nameOf) }),
  flag: (actions, nameOf) =>
    faultLabel(
      joined(
        actions.map(({ client, request }) =>
          msg('fault/call-flag', 'c{client}: {call}', { client, call: describeCall(request, nameOf) }),
        ),
      ),
      joined(
        actions.map(({ client, request }) =>
          msg('fault/call-short', 'c{client} {call}', { client, call: shortNames[request.kind] }),
        ),
      ),
    ),
  shrink: (action) => simplerCalls(action.request).map((request) => ({ ...action, request })),
  line: (action, literal) => `call(${action.client}, ${literal(action.request)})`,
  parameters: { call: ['client', 'request'] },
  nemesisMethods: {
    call(this: VerbHost, client: MachineRef, request: NamedVia<ClientCall>): boolean {
      return this.inject({ kind: 'call', client, request });
    },
  },
});

// --- Faults that make a client misbehave

/** The maximum number of requests in one `hostile` fault. To send more, inject the fault several times. */
const hostileMax = 1000;

const hostile = etcdFault('hostile', {
  client: aClient,
  first: wholeNumber(1),
  count: wholeNumber(1, hostileMax),
  asAdmin: z.boolean().optional(),
})({
  does: 'makes a client send a burst of fuzzed requests, mostly hostile (`sim/services/etcd/workload/any_request.ts`). Each request is generated from its number, so it is the same in every run. `asAdmin` includes administrative requests that can stop a cluster',
  disturbs: 'nothing',
  kindLabel: msg('family/hostile', 'invalid request'),
  whyNotDrawn: testsEtcdItself,
  whyImpossible: whyGone,
  apply: (world, { client, first, count, asAdmin = false }, cause) =>
    world.client(client).sendHostile(first, count, asAdmin, cause),
  describe: (action) =>
    msg('fault/hostile', 'c{client} sends hostile requests: {numbers}', {
      client: action.client,
      numbers: numbersOf(action),
    }),
  flag: (actions) =>
    faultLabel(
      joined(
        actions.map((action) =>
          msg('fault/hostile-flag', 'c{client}: hostile requests {numbers}', {
            client: action.client,
            numbers: numbersOf(action),
          }),
        ),
      ),
      msg('fault/hostile-short', 'hostile c{client}', { client: actions[0].client }),
    ),
  /** Shrinks a burst of requests to its first or second half. A single request cannot be shrunk. */
  shrink(action) {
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
  parameters: { sendHostile: ['client', 'count', 'which'] },
  nemesisMethods: {
    sendHostile(
      this: VerbHost,
      client: MachineRef,
      count: number,
      which: { readonly first?: number; readonly asAdmin?: boolean } = {},
    ): void {
      checkInput(z.strictObject({ first: z.int(), asAdmin: z.boolean() }).partial(), which, 'sendHostile');
      const first = which.first ?? this.random.between(1, 1_000_000_000);
      const asAdmin = which.asAdmin === undefined ? {} : { asAdmin: which.asAdmin };
      this.inject({ kind: 'hostile', client, first, count, ...asAdmin });
    },
  },
  menu(target) {
    if (target.kind !== 'client') return [];
    const action = { kind: 'hostile', client: target.client, first: 1, count: 20 } as const;
    return [['hostile', msg('fault/menu-hostile', 'send 20 hostile requests'), action]];
  },
});

/** Formats a range of request numbers: `7` or `7 to 9`. */
function numbersOf({
  first,
  count,
}: {
  readonly first: number;
  readonly count: number;
}): number | StructuredMessage {
  return count === 1
    ? first
    : msg('fault/number-range', '{first} to {last}', { first, last: first + count - 1 });
}

const deafClient = etcdFault('deafClient', { client: aClient, deaf: z.boolean() })({
  does: 'makes a client keep sending requests while it ignores all responses and watch streams',
  disturbs: 'cluster',
  kindLabel: msg('family/deaf-client', 'client that stops reading'),
  whyNotDrawn: null,
  hasEffect: (world, action) => world.client(action.client).isDeaf !== action.deaf,
  apply: (world, action) => world.client(action.client).setDeaf(action.deaf),
  restores: ({ clients }) =>
    clients
      .filter(({ isDeaf }) => isDeaf)
      .map(({ number }) => ({ kind: 'deafClient', client: number, deaf: false })),
  describe: ({ client, deaf }) =>
    deaf
      ? msg('fault/deaf-client', 'c{client} keeps sending requests but reads no responses', { client })
      : msg('fault/client-receives', 'c{client} reads responses again', { client }),
  flag: ([{ client, deaf }]) =>
    deaf
      ? faultLabel(
          msg('fault/deaf-client-flag', 'c{client} reads no responses', { client }),
          msg('fault/deaf-client-short', 'deaf c{client}', { client }),
        )
      : faultLabel(
          msg('fault/client-receives', 'c{client} reads responses again', { client }),
          msg('fault/client-reads-short', 'c{client} reads', { client }),
        ),
  repairs: (action) => !action.deaf,
  line: ({ client, deaf }) => `deafClient(${client}, ${deaf})`,
  parameters: { deafClient: ['client', 'deaf'] },
  nemesisMethods: {
    deafClient(this: VerbHost, client: MachineRef, deaf = true): void {
      this.inject({ kind: 'deafClient', client, deaf });
    },
  },
});

const vanish = etcdFault('vanish', { client: aClient })({
  does: "kills a client's process during a call, so that it stops reading responses, renewing leases and serving watches. It applies only while a call is pending",
  disturbs: 'cluster',
  kindLabel: msg('family/vanish', 'lost client'),
  whyNotDrawn: needsBuiltInClients,
  hasEffect: (world, action) => world.client(action.client).busy,
  apply: (world, action) => world.client(action.client).vanish(),
  describe: ({ client }) => msg('fault/vanish', 'c{client} dies during a call', { client }),
  flag: (actions) => {
    const clients = actions.map(({ client }) => `c${client}`).join(' ');
    return faultLabel(
      msg('fault/vanish-flag', '{clients} died during a call', { clients }),
      msg('fault/vanish-short', '{clients} gone', { clients }),
    );
  },
  line: (action) => `vanish(${action.client})`,
  parameters: { vanish: ['client'] },
  nemesisMethods: {
    vanish(this: VerbHost, client: MachineRef): boolean {
      return this.inject({ kind: 'vanish', client });
    },
  },
});

const comeBack = etcdFault('comeBack', { client: aClient })({
  does: 'replaces a killed client with a new process, which has no script and no state',
  disturbs: 'cluster',
  whyNotDrawn: needsBuiltInClients,
  ends: ['vanish'],
  hasEffect: (world, action) => world.client(action.client).isGone,
  apply: (world, action) => world.client(action.client).comeBack(),
  restores: ({ clients }) =>
    clients
      .filter(({ hasVanished }) => hasVanished)
      .map(({ number }) => ({ kind: 'comeBack', client: number })),
  describe: ({ client }) => msg('fault/come-back', 'c{client} restarts as a new process', { client }),
  flag: ([{ client }]) =>
    faultLabel(
      msg('fault/come-back-flag', 'c{client} is a new process', { client }),
      msg('fault/come-back-short', 'c{client} back', { client }),
    ),
  repairs: () => true,
  line: (action) => `comeBack(${action.client})`,
  parameters: { comeBack: ['client'] },
  nemesisMethods: {
    comeBack(this: VerbHost, client: MachineRef): void {
      this.inject({ kind: 'comeBack', client });
    },
  },
});

/** The nemesis methods of the faults of clients. */
export interface ClientFaultMethods {
  /**
   * Makes a client stop reading its watch streams (`true`) or read one response every `takeEveryMs`, so that
   * its member must buffer events. `false` restores normal reading.
   */
  slowClient(client: MachineRef, slow: boolean | { readonly takeEveryMs: number }): void;
  /**
   * Makes a client send an extra request, concurrently with its script. Throws UsageError if the client has
   * died.
   */
  call(client: MachineRef, request: NamedVia<ClientCall>): boolean;
  /**
   * Makes a client send `count` fuzzed requests. They are generated from consecutive seeds, starting at
   * `first` (default: random). With `asAdmin`, they include administrative requests that can stop the
   * cluster.
   */
  sendHostile(
    client: MachineRef,
    count: number,
    which?: { readonly first?: number; readonly asAdmin?: boolean },
  ): void;
  /**
   * Makes a client keep sending requests while it ignores all responses. `false` restores normal behaviour.
   * `deaf` defaults to true.
   */
  deafClient(client: MachineRef, deaf?: boolean): void;
  /**
   * Kills a client's process and its script. Returns false if the client has no pending call, in which case
   * you can try again later.
   */
  vanish(client: MachineRef): boolean;
  /** Replaces a client that was killed by `vanish` with a new process, which has no script and no state. */
  comeBack(client: MachineRef): void;
}

export const clientFaults = [slowClient, call, hostile, deafClient, vanish, comeBack] as const;
