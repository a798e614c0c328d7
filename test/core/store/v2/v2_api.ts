/** A response from the v2 API of a real etcd. */
import type { EtcdProcess } from '../../../support/etcd_process.ts';
import { waitMsMax } from '../../../support/timeouts.ts';

export interface V2HttpResponse {
  readonly status: number;
  readonly body: string;
}

export function requestV2Api(
  etcd: EtcdProcess,
  method: string,
  path: string,
  form: string | null = null,
): Promise<V2HttpResponse> {
  const headers = form === null ? {} : { 'content-type': 'application/x-www-form-urlencoded' };
  return etcd.request(method, path, form, headers);
}

/**
 * Opens a streaming request. The returned function waits for `count` lines and returns all lines received so
 * far.
 */
export async function streamV2(
  etcd: EtcdProcess,
  path: string,
  signal: AbortSignal,
): Promise<(count: number) => Promise<readonly string[]>> {
  const response = await fetch(`${etcd.url}${path}`, { signal });
  const body = response.body?.getReader();
  if (body === undefined) throw new Error('the stream has no body');
  let received = '';
  const decoder = new TextDecoder();
  const pump = async (): Promise<void> => {
    for (let part = await body.read(); !part.done; part = await body.read()) {
      received += decoder.decode(part.value, { stream: true });
    }
  };
  pump().catch(() => undefined);
  return async (count) => {
    const lines = () => received.split('\n').slice(0, -1);
    const until = performance.now() + waitMsMax;
    while (lines().length < count && performance.now() < until) {
      await new Promise((resolve) => setTimeout(resolve, 10));
    }
    return lines().map((line) => `${line}\n`);
  };
}
