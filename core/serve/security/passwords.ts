/**
 * bcrypt for a member that must not wait for it: a hash takes 100 ms, and the core handles one input at a time. So threads do the work, and the
 * member finds it done when it asks:
 *
 *     user add, passwd    a thread makes the hash; then the member gets the request, asks for the hash, and it is there
 *     signing in          the member gets the request, asks whether password and hash fit, hears no, and refuses;
 *                         a thread compares the two; the member gets the same request again, and now hears the truth
 *
 * Hashes are etcd's: members of both can check each other's. Only what an etcd 3.4 has proposed with the password itself is hashed in one go.
 */
import { availableParallelism } from 'node:os';
import type { Worker } from 'node:worker_threads';
import { errors } from '../../api/errors.ts';
import type { ClientRequest, ClientResponse } from '../../api/rpcs.ts';
import { assertDefined } from '../../base/assert.ts';
import { type ByteString, emptyByteString, fromText, toText } from '../../base/bytes.ts';
import type { PasswordHasher } from '../../store/auth/tokens.ts';
import { RequestFailure } from '../config/errors.ts';
import { startThread } from '../config/package_root.ts';
import { asMember } from './strangers.ts';
import {
  doHashTask,
  type HashResult,
  type HashTask,
  type NumberedResult,
  type NumberedTask,
} from './hash_task.ts';

type Answer = (response: ClientResponse) => void;
/** Hands a request to the member. */
type Submit = (answer: Answer) => void;

export class Passwords implements PasswordHasher {
  private readonly cost: number;
  private readonly threads: Pick<HashThreads, 'run' | 'close'>;
  /** By password, for requests on their way. */
  private readonly hashes = new Map<ByteString, ByteString[]>();
  /** By password: the hashes that the member asked about, with the outcome; null as long as it is open. */
  private readonly compared = new Map<ByteString, Map<ByteString, boolean | null>>();

  constructor(cost: number, threads: Pick<HashThreads, 'run' | 'close'> = new HashThreads()) {
    this.cost = cost;
    this.threads = threads;
  }

  // --- asked by the member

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

  // --- asked by the host

  /** Hands the request over by `submit`, perhaps later or more than once, so that the member finds what it needs. */
  prepare(request: ClientRequest, submit: Submit, answer: Answer): void {
    const password = newPasswordOf(request);
    if (password !== null) this.withHash(password, submit, answer);
    else if (request.kind === 'authenticate') this.signIn(request.authenticate.password, submit, answer);
    else submit(answer);
  }

  private hashTask(password: ByteString): HashTask {
    return { kind: 'hash', password: toText(password), cost: this.cost };
  }

  private withHash(password: ByteString, submit: Submit, answer: Answer): void {
    const handOver = (result: HashResult): void => {
      const hash = fromText(String(result));
      this.hashes.set(password, [...(this.hashes.get(password) ?? []), hash]);
      submit((response) => {
        this.forgetHash(password, hash);
        answer(response);
      });
    };
    this.threads.run(this.hashTask(password)).then(handOver, refusing(answer));
  }

  /** A request that was refused has not taken it. */
  private forgetHash(password: ByteString, hash: ByteString): void {
    const left = this.hashes.get(password)?.filter((one) => one !== hash) ?? [];
    if (left.length === 0) this.hashes.delete(password);
    else this.hashes.set(password, left);
  }

  private signIn(password: ByteString, submit: Submit, answer: Answer): void {
    submit((response) => {
      const open = [...(this.compared.get(password) ?? [])].filter(([, outcome]) => outcome === null);
      if (!isRefused(response) || open.length === 0) {
        this.compared.delete(password);
        answer(response);
        return;
      }
      Promise.all(open.map(([hash]) => this.compare(hash, password))).then(
        () => this.signIn(password, submit, answer),
        (failure: unknown) => {
          this.compared.delete(password);
          refusing(answer)(failure);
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

  /** Whoever waits is told that the member stops. */
  close(): void {
    this.threads.close();
  }
}

/** Answers with what a promise was rejected with. */
function refusing(answer: Answer): (failure: unknown) => void {
  return (failure) => {
    if (!(failure instanceof RequestFailure)) throw failure;
    answer(failure.response);
  };
}

function isRefused(response: ClientResponse): boolean {
  return response.kind === 'error' && response.message === errors.authFailed.message;
}

/** The password that is to be stored as a hash; null if there is none. */
function newPasswordOf(request: ClientRequest): ByteString | null {
  if (request.kind === 'user_change_password')
    return request.user_change_password.password ?? emptyByteString;
  if (request.kind !== 'user_add' || request.user_add.options?.no_password === true) return null;
  return request.user_add.password ?? emptyByteString;
}

/** Passwords are rare: more threads than this would take the cores from everything else. */
const threadsMax = 2;
/** Tasks that may wait. At 100 ms each and two threads the last one is done before a client's 7 s are over. */
export const waitingTasksMax = 128;

interface Waiting {
  readonly task: HashTask;
  readonly resolve: (result: HashResult) => void;
  readonly reject: (failure: RequestFailure) => void;
}

interface Thread {
  readonly worker: Worker;
  /** Null: it has nothing to do. */
  current: (Waiting & { readonly id: number }) | null;
}

/** bcrypt in threads of their own, which start when there is something to do: in one go it would hold everything else up. */
export class HashThreads {
  private readonly threads: Thread[] = [];
  private readonly waiting: Waiting[] = [];
  private readonly size = Math.min(threadsMax, availableParallelism());
  private lastId = 0;
  private isClosed = false;
  private isBroken = false;

  /** Rejects with RequestFailure: too many wait already, or the member stops. */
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
      const taken = assertDefined(this.waiting.shift(), 'a task that waits');
      thread.current = { ...taken, id };
      const message: NumberedTask = { id, task: taken.task };
      // oxlint-disable-next-line unicorn/require-post-message-target-origin
      thread.worker.postMessage(message);
    }
  }

  private start(): Thread | null {
    if (this.threads.length >= this.size) return null;
    // It outlives who asks first.
    const worker = asMember(() => startThread('hash'));
    const thread: Thread = { worker, current: null };
    this.threads.push(thread);
    // A member's end does not wait for it.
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

  /** Threads can't be had: better slow than not at all. */
  private onBroken(): void {
    if (this.isClosed) return;
    this.isBroken = true;
    for (const { worker, current } of this.threads.splice(0)) {
      void worker.terminate();
      if (current !== null) this.waiting.unshift(current);
    }
    this.next();
  }

  /** Whoever waits is told that the member stops. */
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
