import { createSign, createVerify, generateKeyPairSync } from 'node:crypto';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, it } from 'vitest';
import { type ByteString, fromBytes, fromText as text, toBytes } from '../../../../core/base/bytes.ts';
import { type JwtSigner, JwtTokens } from '../../../../core/store/auth/tokens.ts';
import { EtcdProcess, hasEtcd, scratchDirectory } from '../../../support/etcd_process.ts';
import { formatOurOutcome, formatEtcdOutcome } from './operations.ts';
import { valueOf } from './support.ts';

/** detcd and the real etcd use the same key pair, so that each can verify the other's tokens. */
const { publicKey, privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });

const signer: JwtSigner = {
  algorithm: 'RS256',
  sign: (input) => fromBytes(createSign('sha256').update(toBytes(input)).sign(privateKey)),
  verify: (input, signature) =>
    createVerify('sha256').update(toBytes(input)).verify(publicKey, toBytes(signature)),
};

describe.runIf(hasEtcd)('JWTs compared with a real etcd', () => {
  let etcd: EtcdProcess;
  const tokens = new JwtTokens({ signer, originUnixSeconds: Math.floor(Date.now() / 1000) });

  beforeAll(async () => {
    const directory = scratchDirectory();
    const files = { public: join(directory, 'public.pem'), private: join(directory, 'private.pem') };
    writeFileSync(files.public, publicKey.export({ type: 'spki', format: 'pem' }));
    writeFileSync(files.private, privateKey.export({ type: 'pkcs1', format: 'pem' }));
    const keys = `pub-key=${files.public},priv-key=${files.private}`;
    const args = ['--bcrypt-cost=4', `--auth-token=jwt,${keys},sign-method=RS256,ttl=10m`];
    try {
      // etcd reads the key files only at startup, so they can be deleted afterwards.
      etcd = await EtcdProcess.start({ args });
    } finally {
      rmSync(directory, { recursive: true });
    }
    return () => etcd.end();
  });

  beforeAll(async () => {
    for (const name of ['root', 'ann']) await etcd.call('auth/user/add', { name, password: 'pw' });
    await etcd.call('auth/user/grant', { user: 'root', role: 'root' });
    await etcd.call('auth/enable', {});
  });

  /**
   * The expected auth revision. It starts at 1, and adding two users and granting one role increment it three
   * times.
   */
  const revision = 4;

  function made(username: string, at = revision): ByteString {
    return valueOf(
      tokens.assign({ username: text(username), revision: at, index: 1, simpleToken: text(''), nowNs: 0 }),
    );
  }

  async function put(token: string): Promise<string> {
    etcd.token = token;
    return formatEtcdOutcome(await etcd.reply('kv/put', { key: btoa('a'), value: btoa('b') }));
  }

  it('etcd accepts detcd’s tokens', async () => {
    expect(await put(made('root'))).toBe('ok');
    expect(await put(made('ann'))).toBe(formatOurOutcome('permissionDenied'));
    expect(await put(made('root', revision - 1))).toBe(formatOurOutcome('authOldRevision'));
    expect(await put(`${made('root')}A`)).toBe(formatOurOutcome('invalidAuthToken'));
  });

  it('detcd accepts etcd’s tokens', async () => {
    etcd.token = null;
    const reply = await etcd.reply('auth/authenticate', { name: 'ann', password: 'pw' });
    if (reply.kind === 'error') throw new Error(reply.message);
    const token = text(String(reply.body['token']));
    expect(tokens.info(token, 1, 0)).toEqual({ username: 'ann', revision });
    expect(token.split('.')[0]).toBe(made('ann').split('.')[0]);
    expect(tokens.info(`${token}A` as ByteString, 1, 0)).toBe(null);
  });
});
