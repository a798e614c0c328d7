/** Attacks on the replays of `detcd view`, which run code as the user. */
import { once } from 'node:events';
import { cpSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { type IncomingMessage, request } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { gunzipSync } from 'node:zlib';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { readRunFile, writeTrace } from '../../sim/files/run_files.ts';
import type { RerunResult, RunSources } from '../../sim/trace/queries/replay_requests.ts';
import { password, saveFailure, serve, setTrap } from './debugged_run.ts';

const folder = mkdtempSync(join(tmpdir(), 'detcd-debugged-'));
const at = (path: string): string => join(folder, path);
const tokenOf = (url: URL): string | null => new URLSearchParams(url.hash.slice(1)).get('token');
const readTill = { kind: 'ask', question: { kind: 'file', machine: 'till', path: '/data/till.json' } };
const withoutFaults = { kind: 'rerun', faultSchedule: [] };
const writePid = "import { writeFileSync } from 'node:fs'; writeFileSync('pid', String(process.pid));";

beforeAll(() => saveFailure(folder));
afterAll(() => rmSync(folder, { recursive: true }));

interface Changes {
  readonly headers?: Record<string, string | null>;
  readonly path?: string;
  readonly method?: string;
  readonly signal?: AbortSignal;
}

/** Sends what the viewer would, except for the changes. */
async function post(url: URL, body: object | string, changes: Changes = {}) {
  const all = { origin: url.origin, authorization: `Bearer ${tokenOf(url)}`, ...changes.headers };
  const headers = Object.fromEntries(Object.entries(all).filter(([, value]) => value !== null));
  const sent = request(url.origin, {
    method: 'POST',
    path: '/trace/trace.detcd',
    agent: false,
    ...changes,
    headers,
  });
  sent.end(
    typeof body === 'string' ? body : JSON.stringify({ digest: readRunFile(at('run')).info.digest, ...body }),
  );
  const [response] = (await once(sent, 'response')) as [IncomingMessage];
  return { status: response.statusCode, headers: response.headers, body: await text(response) };
}

it('runs nothing without the token, the Host and the Origin of the viewer', async () => {
  const [{ url }, other] = [await serve(folder, 'run'), await serve(folder, 'run')];
  setTrap(folder, writePid);
  expect([url.hostname, tokenOf(url)?.length]).toEqual(['127.0.0.1', 48]);
  for (const headers of [
    { authorization: null },
    { authorization: 'Bearer ' },
    { authorization: `Bearer ${tokenOf(other.url)}` },
    { authorization: `Bearer ${'é'.repeat(48)}` },
    { origin: null },
    { origin: 'null' },
    { origin: 'https://evil.example' },
    { origin: other.url.origin },
    { origin: `${url.origin}.evil.example` },
    { host: `evil.example:${url.port}`, origin: `http://evil.example:${url.port}` },
  ])
    expect((await post(url, readTill, { headers })).status, JSON.stringify(headers)).toBe(403);
  const preflight = await post(url, '', { method: 'OPTIONS' });
  expect([preflight.status, preflight.headers['access-control-allow-origin']]).toEqual([403, undefined]);
  const page = await fetch(url);
  expect(page.headers.get('x-frame-options')).toBe('SAMEORIGIN');
  expect(page.headers.get('cross-origin-resource-policy')).toBe('same-origin');
  expect(await page.text()).not.toContain(tokenOf(url));
  expect(existsSync(at('pid'))).toBe(false);

  expect(JSON.parse((await post(url, readTill)).body).content).toContain('"total":20');
  expect(existsSync(at('pid'))).toBe(true);
});

it('has no token and refuses every replay under --host', async () => {
  const { url } = await serve(folder, 'run', '--host', '127.0.0.1');
  expect(tokenOf(url)).toBeNull();
  for (const body of [readTill, withoutFaults, { kind: 'sources' }])
    expect(await post(url, body)).toMatchObject({ status: 403, body: expect.stringContaining('--host') });
});

it('rejects malformed and oversized requests, and those about another run', async () => {
  const { url } = await serve(folder, 'run');
  for (const body of [
    '',
    '{',
    'null',
    '['.repeat(100_000),
    { kind: 'eval' },
    { kind: 'rerun', faultSchedule: [1] },
  ])
    expect((await post(url, body)).status).toBe(400);
  for (const headers of [{ 'content-length': '5000000' }, { 'transfer-encoding': 'chunked' }])
    expect((await post(url, '{}', { headers })).status).toBe(413);
  expect((await post(url, { kind: 'ask', question: { kind: 'value', line: 'x' } })).status).toBe(422);
  expect(
    (await post(url, { kind: 'rerun', faultSchedule: [{ atNs: 1, kind: 'kill', member: 99 }] })).status,
  ).toBe(422);
  expect((await post(url, { ...readTill, digest: 'another' })).status).toBe(409);
});

it('lets neither a request nor a trace choose a file of the host', async () => {
  const file = readRunFile(at('run'));
  const fingerprint = { ...file.info.fingerprint, 'unrelated.mjs': 'file' };
  writeTrace(at('forged'), { ...file, info: { ...file.info, fingerprint } });
  const { url } = await serve(folder, 'forged', '--scenario', 'scenario.mjs');
  const { body } = await post(url, { kind: 'sources' });
  expect((JSON.parse(body) as RunSources).files.map((each) => each.file)).toEqual([
    'scenario.mjs',
    'shop.mjs',
    'till.mjs',
  ]);
  expect(body).not.toContain(password);
  expect((await post(url, { kind: 'sources', file: 'unrelated.mjs' })).status).toBe(400);
  for (const path of ['/rerun/../../../run', '/trace/../unrelated.mjs', '/unrelated.mjs']) {
    expect((await post(url, { kind: 'sources' }, { path })).status).toBe(404);
    expect((await post(url, '', { path, method: 'GET' })).status).toBe(404);
  }
  const question = { kind: 'file', machine: 'till', path: `/../..${at('unrelated.mjs')}` };
  expect((await post(url, { kind: 'ask', question })).status).toBe(422);
});

it('redacts the credentials in a source file, and leaves its code', async () => {
  const { url } = await serve(folder, 'run');
  setTrap(folder, "const token = Math.max(1, 2);\nconst secret = 'only-in-code-1';");
  const { files } = JSON.parse((await post(url, { kind: 'sources' })).body) as RunSources;
  expect(files.find(({ file }) => file === 'trap.mjs')?.text).toBe(
    "const token = Math.max(1, 2);\nconst secret = '[redacted]';",
  );
});

it("does not let a trace's digest choose a directory to write", async () => {
  const file = readRunFile(at('run'));
  const digest = '../../../escaped';
  writeTrace(at('escaping'), { ...file, info: { ...file.info, digest } });
  const { url } = await serve(folder, 'escaping', '--scenario', 'scenario.mjs');
  const { status } = await post(url, { kind: 'explain', digest });
  expect([status, existsSync(at('escaped'))]).toEqual([400, false]);
});

it('never serves a trace as a page', async () => {
  cpSync(at('run/trace.detcd'), at('trace.html'));
  const { url } = await serve(folder, 'trace.html');
  const { status, headers } = await fetch(
    new URL(new URLSearchParams(url.hash.slice(1)).get('trace') ?? '', url),
  );
  expect([status, headers.get('content-type')]).toEqual([200, 'application/octet-stream']);
});

it('redacts a rerun, answers questions about it, and leaves no file changed', async () => {
  const stamps = () =>
    ['run', 'runs'].flatMap((directory) =>
      readdirSync(at(directory)).map((name) => [name, statSync(at(`${directory}/${name}`)).mtimeMs]),
    );
  const before = stamps();
  const { url, server } = await serve(folder, 'run');
  const rerun = JSON.parse((await post(url, withoutFaults)).body) as RerunResult;
  expect(rerun).toMatchObject({ verdict: 'passed', skipped: [], changed: [] });
  const trace = String(gunzipSync(await (await fetch(new URL(rerun.address, url))).arrayBuffer()));
  expect([trace.includes('paid /3'), trace.includes(password)]).toEqual([true, false]);
  expect(JSON.parse((await post(url, readTill, { path: `/${rerun.address}` })).body).content).toContain(
    '"total":15',
  );
  server.kill();
  await once(server, 'close');
  expect(stamps()).toEqual(before);
  expect(readdirSync(at('temp')).filter((name) => name.startsWith('detcd-view-'))).toEqual([]);
});

it('survives a replay that hangs and one that crashes', async () => {
  const { url } = await serve(folder, 'run');
  rmSync(at('pid'), { force: true });
  setTrap(folder, `process.on('SIGTERM', () => {}); ${writePid} for (;;);`);
  const stop = new AbortController();
  const hanging = post(url, readTill, { signal: stop.signal }).catch(() => 'stopped');
  const pid = (): number => Number(readFileSync(at('pid'), 'utf8'));
  await expect.poll(pid).toBeGreaterThan(0);

  setTrap(folder, "process.kill(process.pid, 'SIGKILL');");
  expect(await post(url, withoutFaults)).toMatchObject({
    status: 500,
    body: expect.stringContaining('SIGKILL'),
  });
  expect((await fetch(url)).status).toBe(200);
  stop.abort();
  expect(await hanging).toBe('stopped');
  await expect.poll(() => isAlive(pid())).toBe(false);
});

function isAlive(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
}
