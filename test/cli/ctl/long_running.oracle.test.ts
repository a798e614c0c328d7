import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { EtcdProcess, hasEtcd, scratchDirectory } from '../../support/etcd_process.ts';
import { InProcessDetcd, withDetcd } from '../../core/serve/in_process_detcd.ts';
import { type CommandResult, runEtcdctl } from '../../core/serve/etcdctl.ts';
import {
  type CommandInput,
  BackgroundCommand,
  type Program,
  programs,
  runInProcess,
  runWith,
} from './programs.ts';
import { waitMsMax, waitUntil } from '../../support/timeouts.ts';

type Server = EtcdProcess | InProcessDetcd;

describe.runIf(hasEtcd)('long-running and file commands', () => {
  let servers: readonly Server[] = [];
  const scratch = scratchDirectory();

  beforeAll(async () => {
    servers = [await EtcdProcess.start(), await InProcessDetcd.start()];
  });

  afterAll(async () => {
    for (const server of servers) await server.end();
    rmSync(scratch, { recursive: true, force: true });
  });

  /** Runs `work` for each program against each server and expects equal results. */
  async function all(
    work: (program: Program, server: Server, at: string) => Promise<unknown>,
  ): Promise<void> {
    const output: unknown[] = [];
    for (const server of servers)
      for (const program of programs) output.push(await work(program, server, `--endpoints=${server.url}`));
    for (const one of output) expect(one).toEqual(output[0]);
  }

  /**
   * Starts a watch, runs `puts` once it is active and stops it when it prints `until`. Returns the output
   * in between. `ready` has one key for each watch that the command starts.
   */
  async function meanwhile(
    program: Program,
    args: readonly string[],
    puts: readonly (readonly string[])[],
    until: string,
    given: CommandInput & { readonly ready: readonly string[] },
  ): Promise<string> {
    const [at] = args as [string];
    const command = new BackgroundCommand(program, args, given);
    /** Returns the position of a value, plain or in base64, in the output after `start`. */
    const find = (value: string, start: number): number =>
      Math.max(command.out.indexOf(value, start), command.out.indexOf(btoa(value), start));
    let from = 0;
    for (const key of given.ready) {
      // A watch prints nothing when it starts, so write until it reports an event.
      await waitUntil(`the watch on ${key}`, async () => {
        await runEtcdctl([at, 'put', key, 'probe']);
        return find('probe', from) >= 0;
      });
      // Events arrive in order, so no probe follows this marker. The deletion resets the key's version.
      await runEtcdctl([at, 'del', key]);
      await runEtcdctl([at, 'put', key, 'marker']);
      await waitUntil('the marker', () => find('marker', from + 1) >= 0);
      from = find('marker', from + 1);
    }
    for (const commandArgs of puts) {
      const { length } = command.out;
      const { status } = await runEtcdctl([at, ...commandArgs]);
      expect(status).toBe(0);
      // Two watches print independently, so let each event appear before causing the next.
      await waitUntil('the event', () => command.out.length > length);
    }
    await command.prints(until);
    await command.end('SIGTERM');
    // The signal may have cut off what follows `until`.
    return command.out.slice(from, command.out.indexOf(until, from) + until.length) + command.err;
  }

  for (const form of ['simple', 'fields', 'json']) {
    it(`watches (${form})`, async () => {
      await all(async (program, _, at) => {
        await runInProcess([at, 'del', 'w/', '--prefix']);
        const output = await meanwhile(
          program,
          [at, 'watch', '--prefix', 'w/', '--prev-kv', '-w', form],
          [
            ['put', 'w/1', 'a'],
            ['put', 'w/1', 'b'],
            ['del', 'w/1'],
            ['put', 'w/last', 'zz'],
          ],
          form === 'json' ? 'eno=' : 'zz',
          { ready: ['w/ready'] },
        );
        expect(output.length).toBeGreaterThan(50);
        return output.replace(/((?:_id|ID|evision)"? ?: ?)\d+/g, '$1N');
      });
    });
  }

  it('runs a program for each event, and takes the key from the environment', async () => {
    await all((program, _, at) => {
      const env = { ETCDCTL_WATCH_KEY: 'x' };
      const script = 'echo $ETCD_WATCH_EVENT_TYPE $ETCD_WATCH_KEY $ETCD_WATCH_VALUE';
      const puts = [['put', 'x', 'new\tvalue']];
      const args = [at, 'watch', '--', 'sh', '-c', script];
      return meanwhile(program, args, puts, 'value"', { env, ready: ['x'] });
    });
  });

  it('reads watch commands from stdin', async () => {
    await all((program, _, at) => {
      const given = { input: 'watch i\nnonsense\nwatch "j k" --prefix\n', ready: ['i', 'j k'] };
      const puts = [
        ['put', 'i', '1'],
        ['put', 'j kl', '2'],
      ];
      return meanwhile(program, [at, 'watch', '-i'], puts, 'j kl\n2', given);
    });
  });

  it('cancels a watch on a compacted revision', async () => {
    for (const { url } of servers) {
      for (const value of ['1', '2', '3']) await runInProcess([`--endpoints=${url}`, 'put', 'c', value]);
      const { out } = await runInProcess([`--endpoints=${url}`, 'get', 'c', '-w', 'json']);
      const { revision } = (JSON.parse(out) as { readonly header: { readonly revision: number } }).header;
      await runInProcess([`--endpoints=${url}`, 'compact', String(revision)]);
    }
    await all(async (program, _, at) => runWith(program, [at, 'watch', 'c', '--rev=1']));
  });

  it('holds a lock while a program runs, and reports its exit code', async () => {
    await all(async (program, _, at) => {
      const lock = new BackgroundCommand(program, [
        at,
        'lock',
        'l',
        '--',
        'sh',
        '-c',
        'echo $ETCD_LOCK_KEY | cut -c1-2; exit 7',
      ]);
      const code = await lock.end();
      const { out } = await runEtcdctl([at, 'get', '--prefix', 'l/', '--keys-only']);
      return { code, out: lock.out, err: lock.err, left: out };
    });
  });

  it('holds a lock until interrupted, then hands it to the next waiter', async () => {
    await all(async (program, _, at) => {
      const first = new BackgroundCommand(program, [at, 'lock', 'm']);
      await first.prints('m/');
      const second = new BackgroundCommand(program, [at, 'lock', 'm']);
      await new Promise((resolve) => setTimeout(resolve, 800));
      expect(second.out).toBe('');
      const code = await first.end('SIGINT');
      await second.prints('m/');
      await second.end('SIGINT');
      return { code, out: first.out.replace(/m\/\w+/, 'm/LEASE') };
    });
  });

  it('campaigns in an election and observes the leader', async () => {
    await all(async (program, _, at) => {
      const seen = new BackgroundCommand(program, [at, 'elect', '-l', 'e']);
      const led = new BackgroundCommand(program, [at, 'elect', 'e', 'me']);
      await led.prints('me');
      await seen.prints('me');
      await seen.end('SIGINT');
      const code = await led.end('SIGINT');
      const maskLease = (text: string): string => text.replace(/e\/\w+/, 'e/LEASE');
      return { code, led: maskLease(led.out), seen: maskLease(seen.out) };
    });
  });

  it('saves snapshots that either program restores and either server serves', async () => {
    for (const server of servers) {
      const at = `--endpoints=${server.url}`;
      await runInProcess([at, 'put', 'kept', 'yes']);
      for (const saver of programs) {
        for (const restorer of programs) {
          const file = join(scratch, 's.db');
          const directory = join(scratch, 'restored');
          const saved = await runWith(saver, [at, 'snapshot', 'save', file]);
          expect([saved.status, saved.out]).toEqual([0, `Snapshot saved at ${file}\n`]);
          const output = await Promise.all(
            programs.map((program) => runWith(program, ['snapshot', 'status', file, '-w', 'json'])),
          );
          expect(output[1]).toEqual(output[0]);
          const restore = () => runWith(restorer, ['snapshot', 'restore', file, `--data-dir=${directory}`]);
          const restored = await restore();
          expect([restored.status, restored.out], restored.err).toEqual([0, '']);
          const refused = await restore();
          expect([refused.status, refused.err]).toEqual([1, `Error: data-dir "${directory}" exists\n`]);
          for (const boot of [EtcdProcess, InProcessDetcd]) {
            const booted = await boot.start({ directory });
            const found = await runInProcess([`--endpoints=${booted.url}`, 'get', 'kept']);
            const { out } = await runInProcess([`--endpoints=${booted.url}`, 'member', 'list']);
            await booted.end();
            expect([saver, restorer, found.out, out.split('\n').length]).toEqual([
              saver,
              restorer,
              'kept\nyes\n',
              2,
            ]);
          }
          rmSync(directory, { recursive: true });
        }
      }
    }
  });

  it('fails over to another endpoint, and reports unreachable ones', async () => {
    const [etcd] = servers as [Server];
    const both = `--endpoints=127.0.0.1:1,${etcd.url}`;
    expect(await runInProcess([both, 'put', 'elsewhere', '1'])).toEqual({ status: 0, out: 'OK\n', err: '' });
    const dead = ['--endpoints=127.0.0.1:1', '--command-timeout=500ms'];
    for (const commandArgs of [
      ['get', 'a'],
      ['put', 'a', 'b'],
      ['lease', 'grant', '5'],
      ['member', 'list'],
    ]) {
      const [expected, found] = await Promise.all([
        runEtcdctl([...dead, ...commandArgs]),
        runInProcess([...dead, ...commandArgs]),
      ]);
      const errors = expected.err.split('\n').filter((line) => line.startsWith('Error'));
      expect([commandArgs, found.status, found.err]).toEqual([
        commandArgs,
        expected.status,
        `${errors.join('\n')}\n`,
      ]);
    }
    // The dead endpoint takes the whole timeout, and a busy machine can make the live one miss it too.
    const healthBy = async (program: Program): Promise<CommandResult> => {
      for (let ms = 500; ; ms *= 4) {
        const result = await runWith(program, [both, `--command-timeout=${ms}ms`, 'endpoint', 'health']);
        if (result.err.includes('is healthy') || 4 * ms > waitMsMax) return result;
      }
    };
    const [health, ours] = await Promise.all([healthBy('etcdctl'), healthBy('detcd etcd ctl')]);
    expect(health.err).toContain('is healthy');
    const without = (text: string): readonly string[] =>
      text
        .replace(/took = .*/g, 'took')
        .split('\n')
        .filter((line) => !line.startsWith('{'))
        .toSorted();
    expect([ours.status, without(ours.err)]).toEqual([health.status, without(health.err)]);
  });

  it('draws the same tables', async () => {
    for (const { url } of servers) {
      const at = `--endpoints=${url}`;
      for (const commandArgs of ['member list', 'endpoint hashkv', 'endpoint status']) {
        const args = [at, ...commandArgs.split(' '), '-w', 'table'];
        const [expected, found] = [await runEtcdctl(args), await runInProcess(args)];
        expect(found).toEqual(expected);
      }
    }
  });

  it('never prints a password', async () => {
    await withDetcd({ args: ['--bcrypt-cost=4'] }, async ({ url, lines }) => {
      const at = `--endpoints=${url}`;
      const output = [
        await runInProcess([at, 'user', 'add', 'root:s3cret']),
        await runInProcess([at, 'auth', 'enable']),
        await runInProcess([at, '--user=root:wr0ng', 'get', 'a']),
        await runInProcess([at, '--user=root', '--password=s3cret', 'get', 'a']),
        await runInProcess([at, '--user=root:s3cret', 'get', 'a'], { env: { ETCDCTL_USER: 'root:s3cret' } }),
        await runInProcess([at, 'get', 'a'], { env: { ETCDCTL_USER: 'root:s3cret' } }),
      ];
      expect(output.map(({ status }) => status)).toEqual([0, 0, 2, 0, 1, 0]);
      const texts = JSON.stringify([output, lines]);
      expect(texts.includes('s3cret') || texts.includes('wr0ng')).toBe(false);
    });
  });
});
