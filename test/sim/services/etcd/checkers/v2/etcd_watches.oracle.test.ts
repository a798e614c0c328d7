import { describe, expect, it } from 'vitest';
import { nsPerMs } from '../../../../../../core/limits.ts';
import { v2WatchGuarantees } from '../../../../../../sim/services/etcd/checkers/v2/evidence.ts';
import type {
  V2Action,
  V2NodeView,
  V2Operation,
  V2Request,
  V2Watch,
  V2WatchEvent,
} from '../../../../../../sim/services/etcd/checkers/v2/operation.ts';
import { checkV2History } from '../../../../../../sim/services/etcd/checkers/v2/watches.ts';
import { EtcdProcess, hasEtcd } from '../../../../../support/etcd_process.ts';
import { type Draw, drawFrom } from '../../../../checkers/linearizability/histories.ts';
import { waitUntil } from '../../../../../support/timeouts.ts';

interface Body {
  readonly errorCode?: number;
  readonly action: V2Action;
  readonly node: V2NodeView & { readonly key: string; readonly modifiedIndex: number };
  readonly prevNode?: V2NodeView;
}
type OpenWatch = { -readonly [Field in keyof V2Watch]: V2Watch[Field] };

/** Records the clients and watchers of a real etcd. */
class Recorder {
  readonly operations: V2Operation[] = [];
  readonly watches: OpenWatch[] = [];
  /** The highest index in any response. */
  lastIndex = 0;
  private ids = 0;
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
      if (kind < 4) await this.send({ kind: 'set', key, value }, 'PUT', { value });
      else if (kind === 4) await this.send({ kind: 'set', key, value, ttl: 1 }, 'PUT', { value, ttl: '1' });
      else if (kind === 5)
        await this.send({ kind: 'update', key, value }, 'PUT', { value, prevExist: 'true' });
      else if (kind === 6) await this.send({ kind: 'get', key }, 'GET', { quorum: 'true' });
      else await this.send({ kind: 'delete', key, recursive: true }, 'DELETE', { recursive: 'true' });
    }
  }

  private async send(input: V2Request, method: string, fields: Record<string, string>): Promise<void> {
    const form = new URLSearchParams(fields).toString();
    const path = `/v2/keys${input.key}`;
    const callNs = this.now();
    const isPut = method === 'PUT';
    const headers = { 'content-type': 'application/x-www-form-urlencoded' };
    const { body } = isPut
      ? await this.etcd.request(method, path, form, headers)
      : await this.etcd.request(method, `${path}?${form}`);
    const { errorCode, node = null, prevNode = null } = JSON.parse(body) as Partial<Body>;
    const id = ++this.ids;
    const output = errorCode === undefined ? { error: null, node, prevNode } : { error: errorCode };
    const times = { callNs, callSequence: 0, returnNs: this.now(), returnSequence: 1 };
    this.operations.push({ id, process: id, ...times, input, outcome: { status: 'ok', output } });
    this.lastIndex = Math.max(this.lastIndex, node?.modifiedIndex ?? 0);
  }

  /**
   * Records one watch request (a GET with wait=true). It ends when `stop` is called or, if it is not a
   * stream, after its first event.
   */
  async watch(key: string, fields: Record<string, string>): Promise<void> {
    const callNs = this.now();
    const query = new URLSearchParams({ wait: 'true', ...fields }).toString();
    const events: V2WatchEvent[] = [];
    const id = ++this.ids;
    const watch: OpenWatch = {
      id,
      client: `watcher ${id}`,
      key,
      callNs,
      returnNs: null,
      events,
      recursive: fields['recursive'] === 'true',
      stream: fields['stream'] === 'true',
      waitIndex: Number(fields['waitIndex'] ?? 0),
      etcdIndex: null,
      refused: null,
    };
    this.watches.push(watch);
    try {
      const response = await fetch(`${this.etcd.url}/v2/keys${key}?${query}`, { signal: this.end.signal });
      watch.etcdIndex = Number(response.headers.get('x-etcd-index'));
      const decoder = new TextDecoder();
      let text = '';
      for await (const part of response.body ?? []) {
        text += decoder.decode(part as Uint8Array, { stream: true });
        const whole = text.split('\n');
        text = whole.pop() ?? '';
        for (const each of whole) {
          const { errorCode, action, node, prevNode = null } = JSON.parse(each) as Body;
          if (errorCode === undefined)
            events.push({ index: node.modifiedIndex, action, node, prevNode, atNs: this.now() });
          else watch.refused = errorCode;
        }
      }
      watch.returnNs = this.now();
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
    return waitUntil('the watches start', () => this.watches.every(({ etcdIndex }) => etcdIndex !== null));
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
}

async function record(etcd: EtcdProcess, seed: number): Promise<Recorder> {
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
  // The checker reports events that are still on their way as missing.
  await expect.poll(() => check(recorder).violations, { interval: 200 }).toEqual([]);
  recorder.stop();
  await Promise.all(watching);
  return recorder;
}

const check = (
  { operations, watches: recorded, lastIndex }: Recorder,
  watches: readonly V2Watch[] = recorded,
) => checkV2History({ operations, watches }, { stepsMax: 5_000_000, settled: lastIndex });

describe.runIf(hasEtcd)('watches of the v2 API of a real etcd', () => {
  it('are accepted, and rejected with one event removed', async () => {
    const etcd = await EtcdProcess.start({ args: ['--enable-v2'] });
    try {
      const recorder = await record(etcd, 7);
      const { violations, store, verdict } = check(recorder);
      expect(
        [...store.violations, ...violations].map((each) =>
          [each.message, ...each.details.map((line) => line.message)].join('\n'),
        ),
      ).toEqual([]);
      expect(verdict).toBe('linearizable');
      const root = recorder.watches.find(({ key }) => key === '/') as V2Watch;
      const { events } = root;
      expect(events.length).toBeGreaterThan(50);
      const at = events.findIndex(({ action }, index) => index > 20 && action === 'set');
      const mutated = { ...root, events: events.toSpliced(at, 1) };
      const found = check(
        recorder,
        recorder.watches.map((watch) => (watch === root ? mutated : watch)),
      );
      expect(found.violations.map(({ guarantee }) => v2WatchGuarantees[guarantee].id)).toContain(
        'v2-watch/reliable',
      );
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
      expect(recorder.watches.map(({ refused }) => refused)).toEqual([401, null]);
      const checks = (watches: readonly V2Watch[]): string[] =>
        check(recorder, watches)
          .violations.map(({ guarantee }) => v2WatchGuarantees[guarantee].id)
          .filter((id) => id === 'v2-watch/history-window');
      expect(checks(recorder.watches)).toEqual([]);
      const [refused, received] = recorder.watches as [V2Watch, V2Watch];
      expect(checks([{ ...refused, waitIndex: index - 999 }, received])).toHaveLength(1);
      expect(checks([refused, { ...received, waitIndex: index - 1000 }])).toHaveLength(1);
    } finally {
      await etcd.end();
    }
  });
});
