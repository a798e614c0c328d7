/** `detcd etcd ctl` over TLS. The member's certificate is valid for 127.0.0.1 only. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { makeCertificates } from '../../core/serve/certificates.ts';
import { withDetcd } from '../../core/serve/in_process_detcd.ts';
import { scratchDirectory } from '../../support/etcd_process.ts';
import { runInProcess } from './programs.ts';

it("checks a member's certificate against the host of the endpoint", { tags: 'slow' }, async () => {
  const root = scratchDirectory();
  onTestFinished(() => rmSync(root, { recursive: true, force: true }));
  await makeCertificates(root, ['server']);
  const args = [`--cert-file=${join(root, 'server.pem')}`, `--key-file=${join(root, 'server.key')}`];
  await withDetcd({ scheme: 'https', args }, async ({ port }) => {
    const put = async (host: string, flags: string[]) =>
      (await runInProcess([`--endpoints=https://${host}:${port}`, ...flags, 'put', 'a', '1'])).status;
    const trusting = `--cacert=${join(root, 'ca.pem')}`;
    expect(await put('127.0.0.1', [trusting])).toBe(0);
    // These reach the same socket, but the certificate names neither.
    for (const host of ['[::ffff:127.0.0.1]', 'localhost']) {
      expect([host, await put(host, [trusting, '--command-timeout=500ms'])]).toEqual([host, 1]);
      expect([host, await put(host, [trusting, '--insecure-skip-tls-verify'])]).toEqual([host, 0]);
    }
  });
});
