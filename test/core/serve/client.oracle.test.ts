import { Etcd3, EtcdLeaseInvalidError, EtcdLockFailedError, type Lease } from 'etcd3';
import { afterEach, describe, expect, it } from 'vitest';
import { InProcessDetcd } from './in_process_detcd.ts';

/** etcd3's Isolation.Serializable, a const enum with no runtime value. */
const serializable = 1;
/** A TTL in seconds that outlasts any test, so that only a release can hand over a lock or a leadership. */
const longTtl = 3600;

/** Checks compatibility with an independent third-party client. */
describe('the npm client etcd3', () => {
  const open: (() => Promise<unknown> | void)[] = [];
  afterEach(async () => {
    for (const close of open.splice(0).reverse()) await close();
  });

  async function started(args: readonly string[] = []): Promise<InProcessDetcd> {
    const detcd = await InProcessDetcd.start({ args: ['--bcrypt-cost=4', ...args] });
    open.push(() => detcd.end());
    return detcd;
  }

  function clientOf(url: string, auth?: { readonly username: string; readonly password: string }): Etcd3 {
    const client = new Etcd3({ hosts: url.replace('http://', ''), ...(auth === undefined ? {} : { auth }) });
    open.push(() => client.close());
    return client;
  }

  it('puts, gets, lists and deletes', async () => {
    const client = clientOf((await started()).url);
    await client.put('a').value('1');
    await client.put('b').value('ü');
    expect(await client.get('a').string()).toBe('1');
    expect(await client.get('none').string()).toBe(null);
    expect(await client.getAll().strings()).toEqual({ a: '1', b: 'ü' });
    expect(await client.getAll().prefix('b').keys()).toEqual(['b']);
    const { deleted } = await client.delete().key('a');
    expect(deleted).toBe('1');
    const swapped = await client.if('b', 'Value', '==', 'ü').then(client.put('b').value('2')).commit();
    expect(swapped.succeeded).toBe(true);
  });

  it('keeps watching across a restart of the member', async () => {
    const first = await InProcessDetcd.start({ args: ['--bcrypt-cost=4'] });
    const { port, directory } = first;
    const client = clientOf(first.url);
    const seen: string[] = [];
    const watcher = await client.watch().prefix('w/').create();
    watcher.on('put', (kv) => void seen.push(kv.value.toString()));
    await client.put('w/1').value('before');
    await expect.poll(() => seen).toEqual(['before']);
    await first.stop();
    const second = await InProcessDetcd.start({ directory, port, args: ['--bcrypt-cost=4'] });
    open.push(async () => {
      await second.end();
      await first.end();
    });
    const other = clientOf(second.url);
    await other.put('w/2').value('after');
    await expect.poll(() => seen).toEqual(['before', 'after']);
    await watcher.cancel();
  });

  it('keeps a lease alive and revokes it', async () => {
    const client = clientOf((await started()).url);
    /** Returns a lease whose key has outlived the TTL by half, or null if the lease expired. */
    const keptAlive = async (ttl: number): Promise<Lease | null> => {
      const lease = client.lease(ttl);
      try {
        await lease.put('leased').value('x');
      } catch (error) {
        if (error instanceof EtcdLeaseInvalidError) return null;
        throw error;
      }
      await new Promise((resolve) => setTimeout(resolve, 1500 * ttl));
      return (await client.get('leased').string()) === 'x' ? lease : null;
    };
    // A starved process rightly loses a short lease. If renewal is broken, it loses the longer ones too.
    const lease = (await keptAlive(2)) ?? (await keptAlive(8)) ?? (await keptAlive(32));
    expect(lease, 'a lease that outlived its TTL').not.toBeNull();
    await lease?.revoke();
    expect(await client.get('leased').string()).toBe(null);
    await expect(client.put('k').value('v').lease('12345')).rejects.toThrow('requested lease not found');
  });

  it('locks', async () => {
    const { url } = await started();
    const [one, two] = [clientOf(url), clientOf(url)];
    const held = await one.lock('l').ttl(longTtl).acquire();
    await expect(two.lock('l').ttl(longTtl).acquire()).rejects.toThrow(EtcdLockFailedError);
    await held.release();
    await (await two.lock('l').ttl(longTtl).acquire()).release();
  });

  it('elects', async () => {
    const { url } = await started();
    const [one, two] = [clientOf(url), clientOf(url)];
    const first = one.election('e', longTtl).campaign('one');
    await new Promise((resolve) => first.once('elected', resolve));
    const leaders: (string | undefined)[] = [];
    const observer = await two.election('e', longTtl).observe();
    observer.on('change', (leader) => void leaders.push(leader));
    const second = two.election('e', longTtl).campaign('two');
    // Listen first, because the event can arrive before the response to the resignation.
    const elected = new Promise((resolve) => second.once('elected', resolve));
    await first.resign();
    await elected;
    expect(await two.election('e', longTtl).leader()).toBe('two');
    await second.resign();
    await observer.cancel();
  });

  it('authenticates', async () => {
    const { url } = await started();
    const admin = clientOf(url);
    const root = await admin.role('root').create();
    const user = await admin.user('root').create('secret');
    await user.addRole(root);
    await admin.role('reader').create();
    await admin.role('reader').grant({ permission: 'Read', range: admin.range({ prefix: 'open/' }) });
    await (await admin.user('ann').create('pw')).addRole('reader');
    await admin.auth.authEnable();
    const ann = clientOf(url, { username: 'ann', password: 'pw' });
    expect(await ann.get('open/x').string()).toBe(null);
    await expect(ann.put('open/x').value('1')).rejects.toThrow('permission denied');
    await expect(clientOf(url, { username: 'ann', password: 'no' }).get('open/x')).rejects.toThrow(
      'authentication failed',
    );
    const known = clientOf(url, { username: 'root', password: 'secret' });
    await known.put('open/x').value('1');
    expect(await ann.get('open/x').string()).toBe('1');
  });

  it('loses no updates in concurrent STM transfers', async () => {
    const { url } = await started();
    const client = clientOf(url);
    await client.put('from').value('100');
    await client.put('to').value('0');
    // etcd3's other isolation levels conflict with themselves, even against a real etcd.
    const transfer = (): Promise<unknown> =>
      // oxlint-disable-next-line typescript/no-unsafe-enum-assignment -- A const enum cannot be imported.
      client.stm({ retries: 100, isolation: serializable }).transact(async (tx) => {
        const [from, to] = [Number(await tx.get('from')), Number(await tx.get('to'))];
        await tx.put('from').value(String(from - 1));
        await tx.put('to').value(String(to + 1));
      });
    await Promise.all(Array.from({ length: 10 }, transfer));
    expect(await client.getAll().strings()).toEqual({ from: '90', to: '10' });
  });
});
