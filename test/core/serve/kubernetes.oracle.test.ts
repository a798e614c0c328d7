/** Runs a real kube-apiserver on three members of `detcd etcd serve`, if that program is on the PATH. */
import { spawn, spawnSync } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { rmSync, writeFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { request } from 'node:https';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { expect, it } from 'vitest';
import { guardOf, scratchDirectory } from '../../support/etcd_process.ts';
import { freePort } from '../../support/free_port.ts';
import { reportSkip } from '../../support/oracle.ts';
import { eventually, pause, withCluster } from './cluster.ts';

const hasApiServer = spawnSync('kube-apiserver', ['--version']).status === 0;
if (!hasApiServer) reportSkip('kube-apiserver not found; put release 1.34 or later on the PATH');

const token = 'admin-token';
const configMaps = '/api/v1/namespaces/default/configmaps';
const streamingList = `${configMaps}?watch=1&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true`;

interface KubeObject {
  readonly metadata: { readonly name: string; readonly annotations?: Readonly<Record<string, string>> };
}

function send(port: number, path: string, body?: unknown): Promise<IncomingMessage> {
  const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
  const method = body === undefined ? 'GET' : 'POST';
  return new Promise((resolve, reject) => {
    request({ host: '127.0.0.1', port, path, method, headers, rejectUnauthorized: false }, resolve)
      .on('error', reject)
      .end(JSON.stringify(body));
  });
}

/** Returns the body of a successful response. Rejects with the status and body of any other. */
async function call(port: number, path: string, body?: unknown): Promise<string> {
  const response = await send(port, path, body);
  const [status, content] = [response.statusCode ?? 0, await text(response)];
  if (status >= 300) throw new Error(`${status} ${content}`);
  return content;
}

/** Returns the names of a streaming list's initial events, and a list that collects its later events. */
async function openStreamingList(port: number): Promise<{ initial: string[]; later: string[] }> {
  const lines = createInterface(await send(port, streamingList)).on('error', () => undefined);
  const [initial, later]: [string[], string[]] = [[], []];
  let names = initial;
  return new Promise((resolve, reject) => {
    lines.on('close', () => reject(new Error('the streaming list ended before its bookmark')));
    lines.on('line', (line) => {
      const { type, object } = JSON.parse(line) as { type?: string; object: KubeObject };
      if (type === 'ADDED') names.push(object.metadata.name);
      else if (type !== 'BOOKMARK') {
        names.push(line);
        reject(new Error(line));
      } else if (object.metadata.annotations?.['k8s.io/initial-events-end'] === 'true') {
        names = later;
        resolve({ initial, later });
      }
    });
  });
}

async function withApiServer(urls: readonly string[], work: (port: number) => Promise<void>): Promise<void> {
  const [directory, port] = [scratchDirectory(), await freePort()];
  const [key, tokens] = [join(directory, 'key.pem'), join(directory, 'tokens.csv')];
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  writeFileSync(key, privateKey.export({ type: 'pkcs1', format: 'pem' }));
  writeFileSync(tokens, `${token},admin,1,system:masters\n`);
  const flags = {
    'etcd-servers': urls.join(','),
    'bind-address': '127.0.0.1',
    'advertise-address': '192.0.2.1',
    'secure-port': port,
    'cert-dir': directory,
    'token-auth-file': tokens,
    'service-account-issuer': 'https://kubernetes.test',
    'service-account-key-file': key,
    'service-account-signing-key-file': key,
    'service-cluster-ip-range': '10.0.0.0/24',
    'feature-gates': 'WatchList=true',
  };
  const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
  const child = spawn('kube-apiserver', args, { stdio: 'ignore' });
  const guard = guardOf(child, directory);
  try {
    await eventually('kube-apiserver is ready', () => call(port, '/readyz'));
    await eventually('the default namespace', () => call(port, '/api/v1/namespaces/default'));
    await work(port);
  } finally {
    for (const each of [child, guard]) each.kill('SIGKILL');
    rmSync(directory, { recursive: true, force: true, maxRetries: 3 });
  }
}

it.runIf(hasApiServer)(
  'kube-apiserver writes, lists and watches through the loss of the leader',
  async () => {
    await withCluster(['detcd', 'detcd', 'detcd'], {}, (cluster) =>
      withApiServer(
        cluster.members.map(({ url }) => url),
        async (port) => {
          const written: string[] = [];
          /** Creates 20 objects. A failed request may have been applied, so its retry accepts a conflict. */
          const writeAndList = async (): Promise<void> => {
            for (let i = 0; i < 20; i++) {
              const name = `map-${1000 + written.length}`;
              await eventually(`create ${name}`, () =>
                call(port, configMaps, { metadata: { name } }).catch((error: Error) => {
                  if (!error.message.startsWith('409')) throw error;
                  return '';
                }),
              );
              written.push(name);
              await pause(20);
            }
            // After a write of another type, the cache of config maps is current only by a progress request.
            await call(port, '/api/v1/namespaces/default/secrets', { metadata: { generateName: 'other-' } });
            const { items } = JSON.parse(await call(port, configMaps)) as { items: KubeObject[] };
            expect(items.map(({ metadata }) => metadata.name)).toEqual(written);
            expect((await openStreamingList(port)).initial.toSorted()).toEqual(written);
          };
          const watch = await openStreamingList(port);
          await writeAndList();
          const leader = await cluster.leader();
          await leader.end();
          await writeAndList();
          expect(await cluster.leader()).not.toBe(leader);
          await expect.poll(() => watch.later).toEqual(written);
        },
      ),
    );
  },
);
