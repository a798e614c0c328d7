import { type IncomingMessage, request } from 'node:http';
import { text as readText } from 'node:stream/consumers';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { EtcdProcess, hasEtcd } from '../../support/etcd_process.ts';
import { asEtcd34 } from '../../support/since_etcd34.ts';
import { InProcessDetcd } from './in_process_detcd.ts';
import { runEtcdctl } from './etcdctl.ts';
import { gatewayRequests, type HttpRequestSpec, v2Membership, v2Requests } from './v2_requests.ts';
import { waitMsMax } from '../../support/timeouts.ts';

const comparedHeaders = ['content-type', 'x-etcd-index', 'allow', 'access-control-allow-origin', 'location'];

/** Sends the path unchanged. `fetch` would resolve `..` and follow redirects. */
function send(url: string, { method, path, body }: HttpRequestSpec): Promise<IncomingMessage> {
  const type = body?.startsWith('{') === true ? 'application/json' : 'application/x-www-form-urlencoded';
  const headers =
    body === undefined ? {} : { 'content-type': type, 'content-length': Buffer.byteLength(body) };
  const { hostname, port } = new URL(url);
  return new Promise((resolve, reject) => {
    const call = request(
      { hostname, port, method, path, headers, agent: false, timeout: waitMsMax },
      resolve,
    );
    call.on('error', reject);
    call.on('timeout', () => call.destroy(new Error(`no response to ${method} ${path}`)));
    call.end(body);
  });
}

async function fetchNormalized(url: string, spec: HttpRequestSpec): Promise<string> {
  return readNormalized(url, await send(url, spec));
}

async function readNormalized(url: string, response: IncomingMessage): Promise<string> {
  const headers = comparedHeaders.map((name) => `${name}: ${String(response.headers[name])}`);
  const text = await readText(response);
  return [response.statusCode, ...headers, normalise(text.replaceAll(url, 'URL'))].join('\n');
}

/** Masks ids, times and sizes, which differ between servers. */
function normalise(text: string): string {
  return text
    .replaceAll('\\ufffd', '\ufffd')
    .replace(/"(id|leader|startTime|uptime|expiration)":"[^"]*"/g, '"$1":"OWN"')
    .replace(
      /"(cluster_id|member_id|ID|leader|dbSize|dbSizeInUse|raftIndex|raftAppliedIndex)":"\d+"/g,
      '"$1":"N"',
    )
    .replace(/"hash":\d+/g, '"hash":N')
    .replace(/"peerURLs":\["http:\/\/127\.0\.0\.1:\d+"\]/g, '"peerURLs":["PEER"]');
}

describe.runIf(hasEtcd)('HTTP responses match a real etcd’s', () => {
  let etcd: EtcdProcess;
  let detcd: InProcessDetcd;

  beforeAll(async () => {
    etcd = await EtcdProcess.start({ args: ['--enable-v2'] });
    detcd = await InProcessDetcd.start({ args: ['--enable-v2', '--cors=*'] });
  });

  afterAll(async () => {
    await detcd.end();
    await etcd.end();
  });

  for (const [name, list] of Object.entries({ v2Requests, v2Membership, gatewayRequests })) {
    it(name, async () => {
      for (const spec of list) {
        const line = JSON.stringify(spec);
        const [expected, found] = await Promise.all([
          fetchNormalized(etcd.url, spec),
          fetchNormalized(detcd.url, spec),
        ]);
        // In etcd 3.4, the response to Alarm has no header.
        const header = '{"header":{"cluster_id":"N","member_id":"N","revision":"3","raft_term":"2"}}';
        const wanted = spec.path === '/v3/maintenance/alarm' ? expected.replace(/\{\}$/, header) : expected;
        // etcd 3.4's gateway has another status for FAILED_PRECONDITION.
        const ours = found.includes('{"code":9,') ? found.replace(/^400/, '412') : found;
        expect(`${line}\n${asEtcd34(ours)}`).toBe(`${line}\n${wanted}`);
      }
    });
  }

  it('a v2 watch sees a write and then the key’s expiry', async () => {
    const results = await Promise.all(
      [etcd.url, detcd.url].map(async (url) => {
        // The headers arrive once the watch is registered.
        const watching = await send(url, { method: 'GET', path: '/v2/keys/soon?wait=true' });
        const put = await send(url, { method: 'PUT', path: '/v2/keys/soon?ttl=1', body: 'value=x' });
        const seen = await readNormalized(url, watching);
        // Watch from the put's index on, because the key may have expired by now.
        const next = Number(put.resume().headers['x-etcd-index']) + 1;
        const path = `/v2/keys/soon?wait=true&waitIndex=${next}`;
        const gone = await fetchNormalized(url, { method: 'GET', path });
        return [seen, gone].map((text) => text.replace(/x-etcd-index: \d+/g, ''));
      }),
    );
    expect(results[1]).toEqual(results[0]);
    expect(results[1]?.[1]).toContain('"action":"expire"');
  });

  it('etcdctl with the v2 API', async () => {
    const commands = [
      'mk /x 1',
      'mk /x 2',
      'get /x',
      'set /x 3',
      'update /x 4',
      'update /none 4',
      'mkdir /dir',
      'setdir /dir2',
      'updatedir /dir --ttl 1000',
      'set /dir/a 5',
      'ls --recursive --sort /',
      'rm /x',
      'rm /x',
      'rmdir /dir',
      'rm --recursive /dir',
      'rmdir /dir2',
      'get -o extended /dir2/none',
      'set --swap-with-value no /y 1',
      'member list',
      'cluster-health',
      'watch --after-index 5 /x',
    ];
    for (const command of commands) {
      const [expected, found] = await Promise.all(
        [etcd.url, detcd.url].map(async (url) => {
          const { status, out, err } = await runEtcdctl([`--endpoints=${url}`, ...command.split(' ')], {
            api: '2',
          });
          const text = `${status}\n${out}\n${err}`.replaceAll(url, 'URL');
          return text.replace(/[0-9a-f]{15,16}/g, 'HEX').replace(/http:\/\/127\.0\.0\.1:\d+/g, 'PEER');
        }),
      );
      expect(`${command}\n${found}`).toBe(`${command}\n${expected}`);
    }
  });

  it('names its metrics as etcd does', async () => {
    const named = async (url: string): Promise<Map<string, string>> => {
      const text = await (await fetch(`${url}/metrics`)).text();
      const lines = text.matchAll(/^# TYPE ((?:etcd|grpc|os)_\w+) (\w+)$/gm);
      return new Map([...lines].map(([, name = '', type = '']) => [name, type]));
    };
    const [theirs, ours] = [await named(etcd.url), await named(detcd.url)];
    const differing = [...ours].filter(([name, type]) => theirs.get(name) !== type);
    expect(differing).toEqual([]);
    expect(ours.size).toBeGreaterThan(40);
  });

  it('counts calls under the same labels as etcd', async () => {
    const lines = async (url: string): Promise<string[]> => {
      await runEtcdctl([`--endpoints=${url}`, 'put', 'counted', '1']);
      await runEtcdctl([`--endpoints=${url}`, 'lease', 'revoke', '123']);
      const text = await (await fetch(`${url}/metrics`)).text();
      return text.split('\n').filter((line) => /^grpc_server_.*etcdserverpb\.(KV|Lease|Watch)/.test(line));
    };
    const labels = (all: readonly string[]): string[] =>
      all
        .map((line) => line.replace(/ \d+$/, ''))
        .map((line) =>
          [...line.matchAll(/\w+(="[^"]*")?/g)]
            .map(([part]) => part)
            .toSorted()
            .join(' '),
        )
        .toSorted();
    const [theirs, ours] = [await lines(etcd.url), await lines(detcd.url)];
    expect(labels(ours)).toEqual(labels(theirs));
    const valueOf = (pattern: RegExp): number =>
      Number(ours.find((line) => pattern.test(line))?.split(' ')[1]);
    expect(valueOf(/handled.*grpc_code="OK".*grpc_method="Put"/)).toBeGreaterThan(0);
    expect(valueOf(/handled.*grpc_code="NotFound".*grpc_method="LeaseRevoke"/)).toBeGreaterThan(0);
    expect(valueOf(/started.*grpc_method="Put"/)).toBe(valueOf(/handled.*grpc_code="OK".*grpc_method="Put"/));
  });
});
