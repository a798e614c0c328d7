import { compareSync } from 'bcryptjs';
import { describe, expect, it } from 'vitest';
import { errors } from '../../../core/api/errors.ts';
import type { ClientRequest, ClientResponse } from '../../../core/api/rpcs.ts';
import { type ByteString, fromText, toText } from '../../../core/base/bytes.ts';
import type { HashResult, HashTask } from '../../../core/serve/security/hash_task.ts';
import { HashThreads, Passwords, waitingTasksMax } from '../../../core/serve/security/passwords.ts';

const password = fromText('secret');
const addition: ClientRequest = { kind: 'user_add', user_add: { name: fromText('ann'), password } };
const signIn: ClientRequest = { kind: 'authenticate', authenticate: { name: fromText('ann'), password } };
const done = { kind: 'user_add', user_add: {} } as unknown as ClientResponse;

/** A fake thread pool whose tasks the test completes manually. */
class HeldThreads {
  readonly tasks: HashTask[] = [];
  private readonly resolvers: ((result: HashResult) => void)[] = [];

  run(task: HashTask): Promise<HashResult> {
    this.tasks.push(task);
    return new Promise((resolve) => this.resolvers.push(resolve));
  }

  async settle(result: HashResult): Promise<void> {
    this.resolvers.shift()?.(result);
    await new Promise((resolve) => setImmediate(resolve));
  }

  close(): void {}
}

describe('passwords', () => {
  it('are hashed separately for each request before it is submitted', async () => {
    const threads = new HeldThreads();
    const passwords = new Passwords(10, threads);
    const hashes: ByteString[] = [];
    const responses: ClientResponse[] = [];
    const addUser = (): void =>
      passwords.prepare(
        addition,
        (respond) => {
          hashes.push(passwords.hash(password));
          respond(done);
        },
        (response) => void responses.push(response),
      );
    addUser();
    addUser();
    expect([hashes, threads.tasks.length]).toEqual([[], 2]);
    await threads.settle('first');
    await threads.settle('second');
    expect([hashes, responses]).toEqual([
      ['first', 'second'],
      [done, done],
    ]);
  });

  it('do not reuse the hash of a rejected request', async () => {
    const threads = new HeldThreads();
    const passwords = new Passwords(4, threads);
    passwords.prepare(
      addition,
      (respond) => respond(errors.permissionDenied),
      () => undefined,
    );
    await threads.settle('unused');
    expect(passwords.hash(password)).not.toBe('unused');
  });

  /** Returns a fake authentication handler that compares `password` with the stored hash from `hashOf`. */
  const member =
    (passwords: Passwords, hashOf: () => string) =>
    (respond: (response: ClientResponse) => void): void =>
      respond(passwords.matches(fromText(hashOf()), password) ? done : errors.authFailed);

  it('are compared on a thread, and the request is then resubmitted', async () => {
    for (const [isRight, outcome] of [
      [true, done],
      [false, errors.authFailed],
    ] as const) {
      const threads = new HeldThreads();
      const passwords = new Passwords(10, threads);
      const responses: ClientResponse[] = [];
      passwords.prepare(
        signIn,
        member(passwords, () => 'h'),
        (response) => void responses.push(response),
      );
      expect([responses, threads.tasks]).toEqual([[], [{ kind: 'compare', password: 'secret', hash: 'h' }]]);
      await threads.settle(isRight);
      expect(responses).toEqual([outcome]);
      // The result is not cached for later requests.
      expect(passwords.matches(fromText('h'), password)).toBe(false);
    }
  });

  it('are compared again if the hash changes in the meantime', async () => {
    const threads = new HeldThreads();
    const passwords = new Passwords(10, threads);
    const responses: ClientResponse[] = [];
    let hash = 'old';
    passwords.prepare(
      signIn,
      member(passwords, () => hash),
      (response) => void responses.push(response),
    );
    hash = 'new';
    await threads.settle(true);
    expect([responses, threads.tasks.length]).toEqual([[], 2]);
    await threads.settle(false);
    expect(responses).toEqual([errors.authFailed]);
  });

  it('are hashed with bcrypt without blocking the event loop', { tags: 'slow' }, async () => {
    const threads = new HashThreads();
    let iterations = 0;
    const count = (): void => {
      iterations++;
      next = setImmediate(count);
    };
    let next = setImmediate(count);
    const hash = await threads.run({ kind: 'hash', password: 'pässword', cost: 4 });
    clearImmediate(next);
    expect(iterations).toBeGreaterThan(0);
    expect(compareSync('pässword', String(hash))).toBe(true);
    const compare = (given: string, to: string) =>
      threads.run({ kind: 'compare', password: given, hash: to });
    expect(await compare('pässword', String(hash))).toBe(true);
    expect(await compare('password', String(hash))).toBe(false);
    expect(await compare('password', 'no hash')).toBe(false);
    threads.close();
  });

  it('have a bounded queue, which is rejected on close', async () => {
    const threads = new HashThreads();
    const passwords = new Passwords(4, threads);
    const outcome: string[] = [];
    const submit = (respond: (response: ClientResponse) => void): void => respond(done);
    for (let i = 0; i < waitingTasksMax + 3; i++)
      passwords.prepare(
        addition,
        submit,
        (response) =>
          void outcome.push(response.kind === 'error' ? toText(fromText(response.message)) : 'done'),
      );
    await new Promise((resolve) => setImmediate(resolve));
    expect(outcome).toContain(errors.tooManyRequests.message);
    passwords.close();
    await new Promise((resolve) => setImmediate(resolve));
    expect(outcome.filter((text) => text === errors.stopped.message).length).toBeGreaterThan(
      waitingTasksMax - 3,
    );
    expect(outcome.length).toBe(waitingTasksMax + 3);
  });
});
