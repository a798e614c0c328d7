/** Generates a CA and certificates for TLS tests. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { generate } from 'selfsigned';

/**
 * Writes `ca.pem`, plus `NAME.pem` and `NAME.key` for each name. Each certificate has NAME as its common name
 * and is valid for 127.0.0.1 as a server or a client.
 */
export async function makeCertificates(directory: string, names: readonly string[]): Promise<void> {
  const file = (name: string): string => join(directory, name);
  const authority = await generate([{ name: 'commonName', value: 'authority' }], {
    keyType: 'ec',
    algorithm: 'sha256',
    extensions: [
      { name: 'basicConstraints', cA: true },
      { name: 'keyUsage', keyCertSign: true },
    ],
  });
  writeFileSync(file('ca.pem'), authority.cert);
  const ca = { key: authority.private, cert: authority.cert };
  for (const name of names) {
    const made = await generate([{ name: 'commonName', value: name }], {
      keyType: 'ec',
      algorithm: 'sha256',
      ca,
      extensions: [
        { name: 'keyUsage', digitalSignature: true },
        { name: 'extKeyUsage', serverAuth: true, clientAuth: true },
        { name: 'subjectAltName', altNames: [{ type: 7, ip: '127.0.0.1' }] },
      ],
    });
    writeFileSync(file(`${name}.pem`), made.cert);
    writeFileSync(file(`${name}.key`), made.private);
  }
}
