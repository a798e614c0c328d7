import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { errors } from '../../../core/api/errors.ts';
import type { AlarmType } from '../../../core/api/maintenance.ts';
import { fromText } from '../../../core/base/bytes.ts';
import { InProcessDetcd } from './in_process_detcd.ts';

let detcd: InProcessDetcd;
beforeAll(async () => {
  detcd = await InProcessDetcd.start({ args: ['--election-timeout=500', '--bcrypt-cost=4'] });
});
afterAll(() => detcd.end());

async function get(path: string, method = 'GET'): Promise<string> {
  const response = await fetch(`${detcd.url}${path}`, { method });
  return `${response.status} ${await response.text()}`;
}

async function withAlarm(alarm: AlarmType, work: () => Promise<void>): Promise<void> {
  const send = (action: 'ACTIVATE' | 'DEACTIVATE'): Promise<unknown> =>
    detcd.served.host.request({ kind: 'alarm', alarm: { action, alarm, memberID: 1n } }, undefined);
  await send('ACTIVATE');
  await work().finally(() => send('DEACTIVATE'));
}

it('reports the version of its API, and that of its files', async () => {
  expect(await get('/version')).toBe('200 {"etcdserver":"3.6.18","etcdcluster":"3.4.0","storage":"3.4.0"}');
});

it('a healthy member passes every check', async () => {
  for (const path of ['/livez', '/readyz', '/readyz/non_learner']) expect(await get(path)).toBe('200 ok\n');
  expect(await get('/livez?verbose')).toBe('200 [+]serializable_read ok\nok\n');
  expect(await get('/livez/non_learner')).toMatch(/^404 /);
  expect(await get('/readyz', 'POST')).toBe('405 Method Not Allowed\n');
});

it('NOSPACE fails only /health, unless it is excluded', () =>
  withAlarm('NOSPACE', async () => {
    expect(await get('/health')).toBe('503 {"health":"false","reason":"ALARM NOSPACE"}\n');
    expect(await get('/health?exclude=NOSPACE')).toBe('200 {"health":"true","reason":""}');
    expect(await get('/readyz')).toBe('200 ok\n');
  }));

it('a corrupt member is alive, but not ready', () =>
  withAlarm('CORRUPT', async () => {
    expect(await get('/livez')).toBe('200 ok\n');
    expect(await get('/readyz')).toMatch(/^503 \[-]data_corruption failed: alarm activated: CORRUPT\n\[\+]/);
    expect(await get('/readyz?exclude=data_corruption')).toBe('200 ok\n');
  }));

it('a member without a quorum is alive, but not ready', async () => {
  const { host } = detcd.served;
  const serve = host.request.bind(host);
  const spy = vi
    .spyOn(host, 'request')
    .mockImplementation(async (request, token) =>
      request.kind === 'range' && request.range.serializable === true
        ? serve(request, token)
        : errors.timeout,
    );
  const paths = ['/livez', '/health?serializable=true', '/health', '/readyz/linearizable_read'];
  expect(await Promise.all(paths.map((path) => get(path))).finally(() => spy.mockRestore())).toEqual([
    '200 ok\n',
    '200 {"health":"true","reason":""}',
    '503 {"health":"false","reason":"RANGE ERROR:etcdserver: request timed out"}\n',
    '503 [-]linearizable_read failed: etcdserver: request timed out\n\n',
  ]);
});

it('a learner is not ready', async () => {
  const { membership } = detcd.served.host.state ?? expect.unreachable();
  const learners = membership.list().map((member) => ({ ...member, isLearner: true }));
  const spy = vi.spyOn(membership, 'get').mockReturnValue(learners[0]);
  const paths = ['/livez', '/readyz/non_learner'];
  expect(await Promise.all(paths.map((path) => get(path))).finally(() => spy.mockRestore())).toEqual([
    '200 ok\n',
    '503 [-]non_learner failed: not supported for learner\n\n',
  ]);
});

it('the checks need no token', async () => {
  const root = fromText('root');
  for (const request of [
    { kind: 'user_add', user_add: { name: root, password: root } },
    { kind: 'user_grant_role', user_grant_role: { user: root, role: root } },
    { kind: 'auth_enable', auth_enable: {} },
  ] as const)
    expect((await detcd.served.host.request(request, undefined)).kind).toBe(request.kind);
  for (const path of ['/livez', '/readyz', '/health']) expect(await get(path)).toMatch(/^200 /);
});
