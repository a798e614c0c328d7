import { type ByteString, fromText } from '../../../../core/base/bytes.ts';
import type { JwtAlgorithm, JwtSigner } from '../../../../core/store/auth/tokens.ts';

/** An insecure signer for tests. The signature is a checksum of the key and the input. */
export function toySigner(key: string, algorithm: JwtAlgorithm = 'HS256'): JwtSigner {
  const sign = (input: ByteString): ByteString => {
    let sum = 7;
    for (const character of key + input) sum = (sum * 31 + character.charCodeAt(0)) % 1_000_000_007;
    return fromText(`${key}:${sum}`);
  };
  return { algorithm, sign, verify: (input, signature) => signature === sign(input) };
}
