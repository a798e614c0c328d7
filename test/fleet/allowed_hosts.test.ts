import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { get } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { expect, it, onTestFinished } from 'vitest';
import type { Database } from '../../fleet/database.ts';
import { serveReport } from '../../fleet/report.ts';
import { bin } from '../cli/run_here.ts';

async function request(url: string, host: string) {
  const [response] = await once(get(url, { headers: { host }, agent: false }), 'response');
  return { host, status: response.statusCode, body: await text(response) };
}

async function startDashboard(address: string, allowed: string[]): Promise<number> {
  // Pass a dummy database, because these tests only make requests for static files or requests that are
  // rejected.
  const server = await serveReport({} as Database, address, allowed);
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

it('the dashboard accepts only loopback and allowed hosts', { tags: 'slow' }, async () => {
  const url = `http://127.0.0.1:${await startDashboard('0', ['Fleet.example'])}`;
  for (const host of ['localhost', '127.0.0.1:1', '[::1]:80', 'fleet.EXAMPLE:443'])
    expect(await request(`${url}/index.html`, host)).toMatchObject({ host, status: 200 });
  for (const host of ['evil.example', 'localhost.evil.example', 'a.fleet.example', 'a@localhost', '10.1.2.3'])
    for (const path of ['/', '/index.html', '/fleet.json', '/failures/1.detcd'])
      expect(await request(url + path, host)).toEqual({
        host,
        status: 403,
        body: expect.stringContaining('--allow-host'),
      });
});

// Only Linux routes all of 127.0.0.0/8 by default.
it.runIf(process.platform === 'linux')(
  'the dashboard accepts a Kubernetes probe by IP address',
  { tags: 'slow' },
  async () => {
    const url = `http://127.0.0.2:${await startDashboard('0.0.0.0:0', [])}/index.html`;
    expect((await request(url, '127.0.0.2')).status).toBe(200);
    expect((await request(url, 'evil.example')).status).toBe(403);
  },
);

it('view rejects other hosts', { tags: 'slow' }, async () => {
  const server = spawn(process.execPath, [bin, 'view', '--home', '--no-open']);
  onTestFinished(() => void server.kill());
  const [url = ''] = /http\S+/.exec(String(await once(server.stdout, 'data'))) ?? [];
  expect((await request(url, 'localhost')).status).toBe(200);
  expect((await request(url, 'evil.example')).status).toBe(403);
});
