/**
 * Runs bcrypt off the main thread. A hash takes 100 ms and the core is synchronous, so worker threads compute
 * each result before the member needs it:
 *
 * - Adding a user or changing a password: a worker hashes the password. Then the request is submitted, and
 *   `hash` returns the cached result.
 * - Authenticating: the request is submitted, and `matches` remembers the user's stored hash and returns
 *   false. A worker compares the password with that hash. Then the request is submitted again, and `matches`
 *   returns the real result.
 *
 * The hashes are compatible with etcd's. The main thread hashes only plaintext passwords proposed by an etcd
 * 3.4 peer, or everything if a worker has failed.
 */
import { availableParallelism } from 'node:os';
import type { Worker } from 'node:worker_threads';
import { errors } from '../../api/errors.ts';
import { type ClientRequest, type ClientResponse, newPasswordOf } from '../../api/rpcs.ts';
import { assertDefined } from '../../base/assert.ts';
import { type ByteString, emptyByteString, fromText, toText } from '../../base/bytes.ts';
import type { PasswordHasher } from '../../store/auth/tokens.ts';
import { RequestFailure } from '../config/errors.ts';
import { startThread } from '../../host/threads.ts';
import { asMember } from './fault_isolation.ts';
import {
  doHashTask,
  type HashResult,
  type HashTask,
  type NumberedResult,
  type NumberedTask,
} from './hash_task.ts';

type Respond = (response: ClientResponse) => void;
/** Submits a request to the member. */
type Submit = (respond: Respond) => void;

export class Passwords implements PasswordHasher {
  private readonly cost: number;
  private readonly threads: Pick<HashThreads, 'run' | 'close'>;
  /** Precomputed hashes for pending requests, by password. */
  private readonly hashes = new Map<ByteString, ByteString[]>();
  /**
   * Comparison results by password and hash. Null means that the member needs a result that is not computed
   * yet.
   */
  private readonly compared = new Map<ByteString, Map<ByteString, boolean | null>>();

  constructor(cost: number, threads: Pick<HashThreads, 'run' | 'close'> = new HashThreads()) {
    this.cost = cost;
    this.threads = threads;
  }

  // --- Called by the member

  hash(password: ByteString): ByteString {
    const known = this.hashes.get(password)?.shift();
    return known ?? fromText(String(doHashTask(this.hashTask(password))));
  }

  matches(hash: ByteString, password: ByteString): boolean {
    // A user without a password has no hash.
    if (hash === emptyByteString) return false;
    let outcomes = this.compared.get(password);
    if (outcomes === undefined) this.compared.set(password, (outcomes = new Map()));
    const outcome = outcomes.get(hash) ?? null;
    outcomes.set(hash, outcome);
    return outcome === true;
  }

  // --- Called by `MemberHost` before it submits a request

  /**
   * Does the bcrypt work that the request needs and submits it. `submit` may be called later, or more than
   * once.
   */
  prepare(request: ClientRequest, submit: Submit, respond: Respond): void {
    const password = newPasswordOf(request);
    if (password !== null) this.withHash(password, submit, respond);
    else if (request.kind === 'authenticate') this.signIn(request.authenticate.password, submit, respond);
    else submit(respond);
  }

  private hashTask(password: ByteString): HashTask {
    return { kind: 'hash', password: toText(password), cost: this.cost };
  }

  private withHash(password: ByteString, submit: Submit, respond: Respond): void {
    const handOver = (result: HashResult): void => {
      const hash = fromText(String(result));
      this.hashes.set(password, [...(this.hashes.get(password) ?? []), hash]);
      submit((response) => {
        this.forgetHash(password, hash);
        respond(response);
      });
    };
    this.threads.run(this.hashTask(password)).then(handOver, refusing(respond));
  }

  /**
   * Removes a precomputed hash from the cache. It is still there if the member rejected the request before
   * using it.
   */
  private forgetHash(password: ByteString, hash: ByteString): void {
    const left = this.hashes.get(password)?.filter((one) => one !== hash) ?? [];
    if (left.length === 0) this.hashes.delete(password);
    else this.hashes.set(password, left);
  }

  private signIn(password: ByteString, submit: Submit, respond: Respond): void {
    submit((response) => {
      const open = [...(this.compared.get(password) ?? [])].filter(([, outcome]) => outcome === null);
      if (!isRefused(response) || open.length === 0) {
        this.compared.delete(password);
        respond(response);
        return;
      }
      Promise.all(open.map(([hash]) => this.compare(hash, password))).then(
        () => this.signIn(password, submit, respond),
        (failure: unknown) => {
          this.compared.delete(password);
          refusing(respond)(failure);
        },
      );
    });
  }

  private async compare(hash: ByteString, password: ByteString): Promise<void> {
    const isEqual = await this.threads.run({
      kind: 'compare',
      hash: toText(hash),
      password: toText(password),
    });
    const outcomes = this.compared.get(password) ?? new Map<ByteString, boolean | null>();
    outcomes.set(hash, isEqual === true);
    this.compared.set(password, outcomes);
  }

  /** Rejects all pending tasks with `errors.stopped`. */
  close(): void {
    this.threads.close();
  }
}

/** Returns a rejection handler that sends a RequestFailure as the response. */
function refusing(respond: Respond): (failure: unknown) => void {
  return (failure) => {
    if (!(failure instanceof RequestFailure)) throw failure;
    respond(failure.response);
  };
}

function isRefused(response: ClientResponse): boolean {
  return response.kind === 'error' && response.message === errors.authFailed.message;
}

/**
 * The maximum number of bcrypt worker threads. Password operations are rare, and more threads would starve
 * other work.
 */
const threadsMax = 2;
/**
 * The maximum number of queued bcrypt tasks. At 100 ms per task on two threads, the last task finishes within
 * the 7 s request timeout.
 */
export const waitingTasksMax = 128;

interface PendingTask {
  readonly task: HashTask;
  readonly resolve: (result: HashResult) => void;
  readonly reject: (failure: RequestFailure) => void;
}

interface Thread {
  readonly worker: Worker;
  /** The task that the thread is running, or null while it is idle. */
  current: (PendingTask & { readonly id: number }) | null;
}

/** A pool of worker threads for bcrypt, started on demand. */
export class HashThreads {
  private readonly threads: Thread[] = [];
  private readonly waiting: PendingTask[] = [];
  private readonly size = Math.min(threadsMax, availableParallelism());
  private lastId = 0;
  private isClosed = false;
  private isBroken = false;

  /**
   * Runs a bcrypt task on a worker thread. Rejects with RequestFailure if the queue is full or the member is
   * stopping.
   */
  run(task: HashTask): Promise<HashResult> {
    return new Promise((resolve, reject) => {
      if (this.isClosed) reject(new RequestFailure(errors.stopped));
      else if (this.waiting.length >= waitingTasksMax) reject(new RequestFailure(errors.tooManyRequests));
      else {
        this.waiting.push({ task, resolve, reject });
        this.next();
      }
    });
  }

  private next(): void {
    if (this.isBroken) {
      for (const { task, resolve } of this.waiting.splice(0)) resolve(doHashTask(task));
      return;
    }
    while (this.waiting.length > 0) {
      const thread = this.threads.find(({ current }) => current === null) ?? this.start();
      if (thread === null) return;
      const id = ++this.lastId;
      const taken = assertDefined(this.waiting.shift(), 'a queued task');
      thread.current = { ...taken, id };
      const message: NumberedTask = { id, task: taken.task };
      // oxlint-disable-next-line unicorn/require-post-message-target-origin
      thread.worker.postMessage(message);
    }
  }

  private start(): Thread | null {
    if (this.threads.length >= this.size) return null;
    // Start the thread in the member's error context, because it outlives the connection whose request needed
    // it.
    const worker = asMember(() => startThread('hash'));
    const thread: Thread = { worker, current: null };
    this.threads.push(thread);
    // Don't keep the process alive.
    worker.unref();
    worker.on('message', ({ id, result }: NumberedResult) => {
      const { current } = thread;
      if (current?.id !== id) return;
      thread.current = null;
      current.resolve(result);
      this.next();
    });
    worker.on('error', () => this.onBroken());
    return thread;
  }

  /** Falls back to hashing on the main thread after a worker fails. */
  private onBroken(): void {
    if (this.isClosed) return;
    this.isBroken = true;
    for (const { worker, current } of this.threads.splice(0)) {
      void worker.terminate();
      if (current !== null) this.waiting.unshift(current);
    }
    this.next();
  }

  /** Rejects all pending tasks with `errors.stopped`. */
  close(): void {
    this.isClosed = true;
    const unfinished = this.waiting.splice(0);
    for (const { worker, current } of this.threads.splice(0)) {
      void worker.terminate();
      if (current !== null) unfinished.push(current);
    }
    for (const { reject } of unfinished) reject(new RequestFailure(errors.stopped));
  }
}
