/**
 * `lock` and `elect`, built on core/client/recipes. They use etcd's key layout, so they interoperate with
 * etcdctl and Go clients.
 */
import { type ByteString, fromText, toText } from '../../core/base/bytes.ts';
import type { EtcdClient, Task } from '../../core/client/api.ts';
import { prefixRange } from '../../core/client/keys.ts';
import { Election, LeaderObserver } from '../../core/client/recipes/election.ts';
import { Mutex, type Ownership } from '../../core/client/recipes/lock.ts';
import { openSession, type Session } from '../../core/client/recipes/session.ts';
import type { CtlClient } from './client.ts';
import type { Ctl, CtlCommand } from './command.ts';
import { badArgs, ctlExit, CtlFailure } from './failure.ts';
import { boolFlag, intFlag } from './flags.ts';
import { rangeOutput } from './kv.ts';
import { runProgram } from './process_io.ts';

/** The default session TTL (clientv3: concurrency). */
const sessionSeconds = 60;
/**
 * How long to wait for a lock or for leadership before failing. `elect --listen` instead waits again after
 * this time.
 */
const waitMs = 24 * 60 * 60 * 1000;
const closeMs = 3000;

type RecipeResult = { readonly status: string; readonly message?: string };

function failed(what: string, attempt: RecipeResult): CtlFailure {
  if (attempt.status === 'lost') return new CtlFailure(ctlExit.error, 'session expired');
  return new CtlFailure(ctlExit.error, attempt.message ?? `${what}: ${attempt.status}`);
}

async function open(client: CtlClient, ttlSeconds: number, timeoutMs: number): Promise<Session> {
  const opened = await client.run(openSession(client.api, ttlSeconds, timeoutMs));
  if (opened.status !== 'ok') throw failed('no session', opened);
  return opened.value;
}

/** Resolves when the session expires or the user interrupts the command. */
async function until(ctl: Ctl, client: CtlClient, session: Session): Promise<'interrupted' | 'lost'> {
  const interrupted = ctl.io.interrupted.then(() => 'interrupted' as const);
  for (;;) {
    const tick = new Promise<null>((resolve) => setTimeout(() => resolve(null), 200));
    if ((await Promise.race([interrupted, tick])) !== null) return 'interrupted';
    if (!(await client.run(session.isAlive()))) return 'lost';
  }
}

/** Prints the key-value pair that represents the acquired lock or leadership. */
async function showOwn(ctl: Ctl, client: CtlClient, { key }: Ownership): Promise<void> {
  const got = await client.call('range', { key });
  if (got.kvs.length === 0) throw new CtlFailure(ctlExit.error, 'lock lost on init');
  ctl.show(rangeOutput(got));
}

/** Waits to acquire a lock or leadership. Returns null if the user interrupts first. */
async function acquire(
  ctl: Ctl,
  client: CtlClient,
  wait: (timeoutMs: number) => Task<RecipeResult & { readonly value?: Ownership }>,
): Promise<Ownership | null> {
  const waiting = client.run(wait(waitMs));
  const attempt = await Promise.race([waiting, ctl.io.interrupted.then(() => null)]);
  if (attempt === null) return null;
  if (attempt.status !== 'ok' || attempt.value === undefined) throw failed('not acquired', attempt);
  return attempt.value;
}

async function hold(
  ctl: Ctl,
  client: CtlClient,
  session: Session,
  held: Ownership,
  program: readonly string[],
) {
  if (program.length === 0) {
    await showOwn(ctl, client, held);
    if ((await until(ctl, client, session)) === 'lost') throw failed('lock', { status: 'lost' });
    return;
  }
  const code = await runProgram(program, {
    ...ctl.io.environment,
    ETCD_LOCK_KEY: toText(held.key),
    ETCD_LOCK_REV: String(held.token),
  });
  if (code !== 0) throw new CtlFailure(ctlExit.error, `exit status ${code}`);
}

export const lock: CtlCommand = {
  name: 'lock',
  usage: '[flags] NAME [-- PROGRAM ARGS...]',
  summary: `acquires a lock and holds it until interrupted, or while PROGRAM runs; ETCD_LOCK_KEY and
ETCD_LOCK_REV are in the program's environment`,
  flags: [intFlag('ttl', 'session TTL in seconds', '10')],
  async run(ctl, { words: [name, ...program] }) {
    if (name === undefined)
      throw badArgs('lock takes a lock name argument and an optional command to execute');
    const ttl = ctl.flags.count('ttl');
    const client = await ctl.connect();
    const session = await open(client, ttl > 0 ? ttl : sessionSeconds, ctl.commandTimeoutMs);
    try {
      const mutex = new Mutex(session, fromText(name));
      const held = await acquire(ctl, client, (ms) => mutex.lock(ms));
      if (held === null) return;
      await hold(ctl, client, session, held, program);
    } finally {
      await client.run(session.close(closeMs));
    }
  },
};

/**
 * Reads the election leader's key as a range response. Returns null if the read fails, or if the key has
 * changed since `modRevision`.
 */
function* leaderPair(client: EtcdClient, name: ByteString, modRevision: number) {
  const got = yield* client.range({
    ...prefixRange(`${name}/` as ByteString),
    sort_order: 'ASCEND',
    sort_target: 'CREATE',
    limit: 1,
  });
  if (got.status !== 'ok' || got.response.kvs[0]?.mod_revision !== modRevision) return null;
  return { ...got.response, more: false };
}

async function observe(ctl: Ctl, client: CtlClient, name: ByteString): Promise<void> {
  const observer = new LeaderObserver(client.api, name);
  const interrupted = ctl.io.interrupted.then(() => 'interrupted' as const);
  for (;;) {
    const leader = await Promise.race([interrupted, client.run(observer.next(waitMs))]);
    if (leader === 'interrupted') return;
    if (leader === null) continue;
    const response = await client.run(leaderPair(client.api, name, leader.modRevision));
    // If the leader's key has changed in the meantime, the next iteration prints the newer state.
    if (response !== null) ctl.show(rangeOutput(response));
  }
}

async function campaign(ctl: Ctl, client: CtlClient, name: ByteString, proposal: string): Promise<void> {
  const session = await open(client, sessionSeconds, ctl.commandTimeoutMs);
  try {
    const election = new Election(session, name);
    const led = await acquire(ctl, client, (ms) => election.campaign(fromText(proposal), ms));
    if (led === null) return;
    await showOwn(ctl, client, led);
    if ((await until(ctl, client, session)) === 'lost')
      throw new CtlFailure(ctlExit.error, 'elect: session expired');
  } finally {
    await client.run(session.close(closeMs));
  }
}

export const elect: CtlCommand = {
  name: 'elect',
  usage: '[flags] NAME [PROPOSAL]',
  summary: 'campaigns and stays leader until interrupted, or observes the election',
  flags: [{ ...boolFlag('listen', 'only observe the election'), short: 'l' }],
  async run(ctl, { words: [name, proposal, ...more] }) {
    if (name === undefined || more.length > 0)
      throw badArgs('elect takes one election name argument and an optional proposal argument');
    const listens = ctl.flags.isSet('listen');
    if (proposal === undefined && !listens) throw badArgs('no proposal argument but -l not set');
    if (proposal !== undefined && listens) throw badArgs('proposal given but -l is set');
    const client = await ctl.connect();
    if (proposal === undefined) await observe(ctl, client, fromText(name));
    else await campaign(ctl, client, fromText(name), proposal);
  },
};
