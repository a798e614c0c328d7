/**
 * Calls those of Node's functions that exist only with a promise, such as the methods of `crypto.subtle`. A
 * helper thread makes the call while this one blocks. The thread starts on first use.
 */
import { MessageChannel, type MessagePort, receiveMessageOnPort, Worker } from 'node:worker_threads';
import { withoutGuard } from '../../../world/guard.ts';
import { type Boot, later } from './boot.ts';

/** A clone of an error lacks its `code`. */
type Outcome = { readonly value: unknown } | { readonly error: Error; readonly code?: unknown };

const helperCode = `
const { port, isDone } = process.getBuiltinModule('node:worker_threads').workerData;
port.on('message', async ([receiver, method, args]) => {
  try {
    port.postMessage({ value: await (receiver === 'subtle' ? crypto.subtle : receiver)[method](...args) });
  } catch (error) {
    port.postMessage({ error, code: error?.code });
  }
  Atomics.store(isDone, 0, 1);
  Atomics.notify(isDone, 0);
});`;

/** The slowest call, a large RSA key, takes seconds. This ends the wait for a thread that has died. */
const waitMsMax = 300_000;
let helper: { readonly port: MessagePort; readonly isDone: Int32Array } | undefined;

function startHelper(): NonNullable<typeof helper> {
  const { port1, port2: port } = new MessageChannel();
  const isDone = new Int32Array(new SharedArrayBuffer(4));
  const options = { eval: true, execArgv: [], env: {}, workerData: { port, isDone }, transferList: [port] };
  new Worker(helperCode, options).unref();
  return { port: port1, isDone };
}

function call(request: unknown): Outcome {
  const { port, isDone } = (helper ??= startHelper());
  Atomics.store(isDone, 0, 0);
  try {
    port.postMessage(request);
  } catch (error) {
    return { error: new TypeError((error as Error).message) };
  }
  Atomics.wait(isDone, 0, 0, waitMsMax);
  const response = receiveMessageOnPort(port);
  if (response !== undefined) return response.message as Outcome;
  helper = undefined;
  throw new Error('the thread that runs Web Crypto for callback programs does not respond');
}

/** Returns the program's promise for the result of a method of `crypto.subtle` or of a Blob. */
export function callBlocking(
  boot: Boot,
  receiver: 'subtle' | Blob,
  method: string,
  args: unknown[],
): Promise<unknown> {
  const outcome = withoutGuard(() => call([receiver, method, args]));
  return new boot.loop.Promise((resolve, reject) =>
    later(boot, () => {
      if ('value' in outcome) return resolve(outcome.value);
      const { error, code } = outcome;
      reject(typeof code === 'string' ? Object.assign(error, { code }) : error);
    }),
  );
}
