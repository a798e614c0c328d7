import { describe, expect, it } from 'vitest';
import { nsPerMs } from '../../../core/limits.ts';
import { checkParsedHistory, parseRecorded } from '../../../sim/files/history_file.ts';
import { EtcdProcess, hasEtcd } from '../../etcd_process.ts';
import { type Draw, drawFrom } from '../linearizability/histories.ts';
import { waitUntil } from '../../timeouts.ts';

type Line = Record<string, unknown>;
type Body = {
  readonly errorCode?: number;
  readonly node?: { readonly modifiedIndex: number };
  readonly prevNode?: unknown;
};

/** Records the clients and watchers of a real etcd in the v2 history format. */
class Recorder {
  readonly lines: Line[] = [];
  private readonly etcd: EtcdProcess;
  private readonly end = new AbortController();

  constructor(etcd: EtcdProcess) {
    this.etcd = etcd;
  }

  /** The process's monotonic clock, in nanoseconds. */
  private now(): number {
    return Math.floor(performance.now() * nsPerMs);
  }

  async change(draw: Draw, client: string, count: number): Promise<void> {
    const keys = ['/a', '/b', '/d/x', '/d/y', '/d/_z', '/d'];
    for (let number = 1; number <= count; number++) {
      const key = keys[draw(keys.length)] as string;
      const value = `${client}.${number}`;
      const kind = draw(8);
      if (kind < 4) await this.send({ type: 'set', key, value }, 'PUT', { value });
      else if (kind === 4) await this.send({ type: 'set', key, value, ttl: 1 }, 'PUT', { value, ttl: '1' });
      else if (kind === 5)
        await this.send({ type: 'update', key, value }, 'PUT', { value, prevExist: 'true' });
      else if (kind === 6) await this.send({ type: 'get', key }, 'GET', { quorum: 'true' });
      else await this.send({ type: 'delete', key, recursive: true }, 'DELETE', { recursive: 'true' });
    }
  }

  private async send(line: Line, method: string, fields: Record<string, string>): Promise<void> {
    const form = new URLSearchParams(fields).toString();
    const path = `/v2/keys${line['key'] as string}`;
    const call = this.now();
    const isPut = method === 'PUT';
    const headers = { 'content-type': 'application/x-www-form-urlencoded' };
    const { body } = isPut
      ? await this.etcd.request(method, path, form, headers)
      : await this.etcd.request(method, `${path}?${form}`);
    const { errorCode, ...reply } = JSON.parse(body) as Body;
    const reported =
      errorCode === undefined ? { node: reply.node, prevNode: reply.prevNode } : { error: errorCode };
    this.lines.push({ ...line, call, return: this.now(), ...reported });
  }

  /**
   * Records one watch request (a GET with wait=true). It ends when `stop` is called or, if it is not a
   * stream, after its first event.
   */
  async watch(key: string, fields: Record<string, string>): Promise<void> {
    const call = this.now();
    const query = new URLSearchParams({ wait: 'true', ...fields }).toString();
    const events: Line[] = [];
    const line: Line = {
      type: 'watch',
      key,
      call,
      return: null,
      events,
      recursive: fields['recursive'] === 'true',
      stream: fields['stream'] === 'true',
      ...(fields['waitIndex'] === undefined ? {} : { waitIndex: Number(fields['waitIndex']) }),
    };
    this.lines.push(line);
    try {
      const response = await fetch(`${this.etcd.url}/v2/keys${key}?${query}`, { signal: this.end.signal });
      line['etcdIndex'] = Number(response.headers.get('x-etcd-index'));
      const decoder = new TextDecoder();
      let text = '';
      for await (const part of response.body ?? []) {
        text += decoder.decode(part as Uint8Array, { stream: true });
        const whole = text.split('\n');
        text = whole.pop() ?? '';
        for (const each of whole) {
          const { errorCode, ...event } = JSON.parse(each) as Body;
          if (errorCode === undefined) events.push({ prevNode: null, ...event, at: this.now() });
          else line['error'] = errorCode;
        }
      }
      line['return'] = this.now();
    } catch (error) {
      if (!this.end.signal.aborted) throw error;
    }
  }

  /** The store's index, from a quorum read. */
  async currentIndex(): Promise<number> {
    const response = await fetch(`${this.etcd.url}/v2/keys/?quorum=true`);
    await response.text();
    return Number(response.headers.get('x-etcd-index'));
  }

  /** Waits until etcd has registered every watch, which it shows by sending the headers. */
  untilWatching(): Promise<void> {
    return waitUntil('the watches start', () =>
      this.lines.every((line) => line['type'] !== 'watch' || 'etcdIndex' in line),
    );
  }

  /** Waits until every key with a TTL has expired. Directory listings omit the hidden key. */
  async untilExpired(): Promise<void> {
    for (const path of ['/?recursive=true', '/d/_z'])
      await expect
        .poll(async () => (await this.etcd.request('GET', `/v2/keys${path}`)).body)
        .not.toContain('"expiration"');
  }

  stop(): void {
    this.end.abort();
  }

  get lastIndex(): number {
    let last = 0;
    for (const { node } of this.lines as Body[]) last = Math.max(last, node?.modifiedIndex ?? 0);
    return last;
  }
}

async function record(etcd: EtcdProcess, seed: number): Promise<readonly Line[]> {
  const recorder = new Recorder(etcd);
  const draw = drawFrom(seed);
  const watching = [
    recorder.watch('/', { recursive: 'true', stream: 'true' }),
    recorder.watch('/d', { recursive: 'true', stream: 'true' }),
    recorder.watch('/d', { stream: 'true' }),
    recorder.watch('/d/x', { stream: 'true' }),
    recorder.watch('/a', {}),
  ];
  await recorder.untilWatching();
  for (let round = 0; round < 4; round++) {
    await Promise.all(['c1', 'c2', 'c3'].map((client) => recorder.change(draw, `${client}.${round}`, 15)));
    const since = Math.max(1, recorder.lastIndex - draw(20));
    for (const key of ['/d', '/d/x', '/b']) {
      for (const stream of ['true', 'false']) {
        watching.push(recorder.watch(key, { recursive: 'true', stream, waitIndex: String(since) }));
      }
    }
  }
  await recorder.untilWatching();
  await recorder.untilExpired();
  const history = (): Line[] => [
    { type: 'recipe', recipe: 'v2', settled: recorder.lastIndex },
    ...recorder.lines,
  ];
  // The checker reports events that are still on their way as missing.
  await expect.poll(() => verdictOf(history()).violations, { interval: 200 }).toEqual([]);
  recorder.stop();
  await Promise.all(watching);
  return history();
}

const verdictOf = (lines: readonly Line[]) =>
  checkParsedHistory(parseRecorded(lines.map((line) => `${JSON.stringify(line)}\n`).join('')), {
    stepsMax: 5_000_000,
  });

describe.runIf(hasEtcd)('watches of the v2 API of a real etcd', () => {
  it('are accepted, and rejected with one event removed', async () => {
    const etcd = await EtcdProcess.start({ args: ['--enable-v2'] });
    try {
      const lines = await record(etcd, 7);
      const { violations, verdict } = verdictOf(lines);
      expect(
        violations.map((each) => [each.message, ...each.details.map((line) => line.message)].join('\n')),
      ).toEqual([]);
      expect(verdict).toBe('passed');
      const root = lines.find(({ type, key }) => type === 'watch' && key === '/') as Line;
      const events = root['events'] as Line[];
      expect(events.length).toBeGreaterThan(50);
      const at = events.findIndex(({ action }, index) => index > 20 && action === 'set');
      const mutated = { ...root, events: events.toSpliced(at, 1) };
      const found = verdictOf(lines.map((line) => (line === root ? mutated : line)));
      expect(found.violations.map(({ id }) => id)).toContain('v2-watch/reliable');
    } finally {
      await etcd.end();
    }
  });

  it('fail with 401 exactly when the index leaves the window of 1,000 events', async () => {
    const etcd = await EtcdProcess.start({ args: ['--enable-v2'] });
    try {
      const filler = new Recorder(etcd);
      await Promise.all(Array.from({ length: 10 }, (_, at) => filler.change(drawFrom(at), `f${at}`, 250)));
      await filler.untilExpired();
      const index = await filler.currentIndex();
      expect(index).toBeGreaterThan(1000);
      const recorder = new Recorder(etcd);
      const requested = [index - 1000, index - 999].map((waitIndex) =>
        recorder.watch('/', { recursive: 'true', waitIndex: String(waitIndex) }),
      );
      await Promise.all(requested);
      const watches = recorder.lines.map(({ error }) => error);
      expect(watches).toEqual([401, undefined]);
      const head = { type: 'recipe', recipe: 'v2' };
      const checks = (lines: readonly Line[]): string[] =>
        verdictOf([head, ...lines])
          .violations.map(({ id }) => id)
          .filter((check) => check === 'v2-watch/history-window');
      expect(checks(recorder.lines)).toEqual([]);
      const [refused, received] = recorder.lines as [Line, Line];
      expect(checks([{ ...refused, waitIndex: index - 999 }, received])).toHaveLength(1);
      expect(checks([refused, { ...received, waitIndex: index - 1000 }])).toHaveLength(1);
    } finally {
      await etcd.end();
    }
  });
});
