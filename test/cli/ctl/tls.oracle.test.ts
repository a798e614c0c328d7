/**
 * Compares etcdctl and `detcd etcd ctl` over TLS against etcd and `detcd etcd serve`, with valid and invalid
 * credentials.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { guardOf, hasEtcd, scratchDirectory } from '../../support/etcd_process.ts';
import { makeCertificates } from '../../core/serve/certificates.ts';
import { InProcessDetcd, flagsOf } from '../../core/serve/in_process_detcd.ts';
import type { CommandResult } from '../../core/serve/etcdctl.ts';
import { BackgroundCommand, type Program, programs, runInProcess, runWith } from './programs.ts';
import { freePort } from '../../support/free_port.ts';
import { waitMsMax } from '../../support/timeouts.ts';

/** For commands whose TLS handshake fails. Both programs retry it until the command times out. */
const briefly = '--command-timeout=1s';
const root = scratchDirectory();
const file = (name: string): string => join(root, name);
const given = [`--cert-file=${file('server.pem')}`, `--key-file=${file('server.key')}`];
const trusted = `--trusted-ca-file=${file('ca.pem')}`;
const ca = `--cacert=${file('ca.pem')}`;
const as = (name: string): readonly string[] => [
  `--cert=${file(`${name}.pem`)}`,
  `--key=${file(`${name}.key`)}`,
];

interface Server {
  readonly url: string;
  end(): Promise<void>;
}

/** Starts a TLS-only etcd. `EtcdProcess` cannot, because its health check uses plaintext. */
async function startEtcd(args: readonly string[]): Promise<Server> {
  const [port, peerPort] = [await freePort(), await freePort()];
  const url = `https://127.0.0.1:${port}`;
  const directory = join(root, `etcd-${port}`);
  const flags = flagsOf(directory, url, args).map((flag) => flag.replaceAll('65001', String(peerPort)));
  const child: ChildProcess = spawn('etcd', [...flags, '--logger=zap', '--log-level=error'], {
    stdio: 'ignore',
  });
  const guard = guardOf(child, '');
  const ended = new Promise((resolve) => child.once('exit', resolve));
  const end = async (): Promise<void> => {
    child.kill('SIGTERM');
    await ended;
    guard.kill('SIGKILL');
  };
  const deadline = Date.now() + waitMsMax;
  const probe = [`--endpoints=${url}`, '--command-timeout=5s', ca, ...as('root'), 'endpoint', 'health'];
  while ((await runWith('etcdctl', [...probe, '--insecure-skip-tls-verify'])).status !== 0) {
    if (Date.now() > deadline || child.exitCode !== null) {
      await end();
      throw new Error('etcd with TLS did not start');
    }
  }
  return { url, end };
}

async function withBoth(
  args: readonly string[],
  work: (servers: readonly Server[]) => Promise<void>,
): Promise<void> {
  const servers: Server[] = [];
  try {
    servers.push(await startEtcd(args));
    servers.push(await InProcessDetcd.start({ scheme: 'https', args }));
    await work(servers);
  } finally {
    for (const server of servers) await server.end();
  }
}

/**
 * Reduces a command's result to what is comparable. For a failure, that is only the exit code and whether an
 * error was printed, because each TLS library words its handshake errors differently.
 */
function summarize({ status, out, err }: CommandResult): unknown {
  return status === 0 ? [status, out] : [status, err.includes('Error: ')];
}

/** Runs each command line with both programs against both servers and expects equal results. */
async function compare(
  servers: readonly Server[],
  lines: readonly (readonly string[])[],
): Promise<unknown[]> {
  const outcomes: unknown[] = [];
  for (const line of lines) {
    const results: unknown[] = [];
    for (const { url } of servers) {
      const probe = async (program: Program): Promise<unknown> => {
        const address = line.includes('--no-scheme') ? url.replace('https://', '') : url;
        const args = line.filter((word) => word !== '--no-scheme');
        return summarize(await runWith(program, [`--endpoints=${address}`, ...args]));
      };
      for (const program of programs) results.push(await probe(program));
    }
    for (const one of results) expect([line, one]).toEqual([line, results[0]]);
    outcomes.push(results[0]);
  }
  return outcomes;
}

const done = [0, 'OK\n'];
const failed = [1, true];

describe.runIf(hasEtcd)('TLS of detcd etcd ctl and etcdctl', () => {
  beforeAll(() => makeCertificates(root, ['server', 'root', 'ann']));
  afterAll(() => rmSync(root, { recursive: true, force: true }));

  it('with only a server certificate', async () => {
    await withBoth(given, async (servers) => {
      const put = ['put', 'a', '1'];
      const outcomes = await compare(servers, [
        [ca, ...put],
        [ca, ...put, '--no-scheme'],
        ['--insecure-transport=false', '--insecure-skip-tls-verify', ...put],
        ['--insecure-transport=false', '--insecure-skip-tls-verify', ...put, '--no-scheme'],
        [ca, '--insecure-transport=false', ...put, '--no-scheme'],
        // These fail: no CA, the wrong CA, no TLS, and no CA again.
        [briefly, ...put],
        [briefly, `--cacert=${file('ann.pem')}`, ...put],
        [briefly, ...put, '--no-scheme'],
        [briefly, '--insecure-transport=false', ...put, '--no-scheme'],
      ]);
      expect(outcomes).toEqual([done, done, done, done, done, failed, failed, failed, failed]);
      // Also run `detcd etcd ctl` as a child process, to catch any warning that a library prints to stderr.
      for (const { url } of servers) {
        const command = new BackgroundCommand('detcd etcd ctl', [`--endpoints=${url}`, ca, 'get', 'a']);
        expect([await command.end(), command.out, command.err]).toEqual([0, 'a\n1\n', '']);
      }
    });
  });

  it('with a trusted CA, which requires a client certificate', async () => {
    await withBoth([...given, trusted], async (servers) => {
      const outcomes = await compare(servers, [
        [ca, ...as('ann'), 'put', 'a', '1'],
        [briefly, ca, 'put', 'a', '1'],
      ]);
      expect(outcomes).toEqual([done, failed]);
    });
  });

  it('with client certificates that identify users', async () => {
    await withBoth([...given, trusted, '--client-cert-auth', '--bcrypt-cost=4'], async (servers) => {
      const [asRoot, asAnn] = [
        [ca, ...as('root')],
        [ca, ...as('ann')],
      ];
      const outcomes = await compare(servers, [
        [...asAnn, 'put', 'a', '1'],
        [briefly, ca, 'put', 'a', '1'],
        [ca, `--cert=${file('ann.pem')}`, `--key=${file('root.key')}`, 'put', 'a', '1'],
        [ca, `--cert=${file('ann.pem')}`, 'put', 'a', '1'],
      ]);
      expect(outcomes.map((outcome) => (outcome as unknown[])[0])).toEqual([0, 1, 128, 128]);
      for (const line of [
        [...asRoot, 'user', 'add', 'root:pass'],
        [...asRoot, 'user', 'add', 'ann', '--no-password'],
        [...asRoot, 'user', 'add', 'tim:secret'],
        [...asRoot, 'role', 'add', 'root'],
        [...asRoot, 'role', 'add', 'reader'],
        [...asRoot, 'role', 'grant-permission', 'reader', 'read', 'a'],
        [...asRoot, 'user', 'grant-role', 'root', 'root'],
        [...asRoot, 'user', 'grant-role', 'ann', 'reader'],
        [...asRoot, 'user', 'grant-role', 'tim', 'reader'],
        [...asRoot, 'auth', 'enable'],
      ])
        for (const { url } of servers)
          expect(await runInProcess([`--endpoints=${url}`, ...line])).toMatchObject({ status: 0 });
      const users = await compare(servers, [
        [...asAnn, 'get', 'a'],
        [...asAnn, 'put', 'a', '2'],
        // A password takes precedence over the certificate's name.
        [...asAnn, '--user=root:pass', 'put', 'a', '2'],
        [...asAnn, '--user=tim', '--password=secret', 'get', 'a'],
        [...asRoot, '--user=tim:secret', 'put', 'a', '3'],
        [...asRoot, '--user=tim:wrong', 'get', 'a'],
        [...asAnn, '--user=ann:any', 'get', 'a'],
      ]);
      expect(users).toEqual([[0, 'a\n1\n'], failed, done, [0, 'a\n2\n'], failed, [2, true], [2, true]]);
    });
  });

  it('with a self-signed server certificate', async () => {
    await withBoth(['--auto-tls'], async (servers) => {
      const outcomes = await compare(servers, [
        ['--insecure-skip-tls-verify', '--insecure-transport=false', 'put', 'a', '1'],
        ['--insecure-skip-tls-verify', '--insecure-transport=false', 'get', 'a', '--no-scheme'],
        [briefly, 'put', 'a', '1'],
      ]);
      expect(outcomes).toEqual([done, [0, 'a\n1\n'], failed]);
      // This matches etcdctl 3.5. Version 3.4 ignores the flag without --insecure-transport=false.
      for (const { url } of servers)
        expect(
          (await runInProcess([`--endpoints=${url}`, '--insecure-skip-tls-verify', 'get', 'a'])).out,
        ).toBe('a\n1\n');
    });
  });
});
