/**
 * Decides which values must not reach a generated test, which gets committed. A value that is wrongly taken
 * for a secret costs the user an edit, and a secret that is missed is a leak, so the rules are broad.
 */
import { Redactor } from '../../sim/trace/redact.ts';

/** Stands in for every secret. Programs often require 32 characters, or hexadecimal ones. */
export const dummySecret = '0123456789abcdef0123456789abcdef';

const secretWord =
  /(?:secret|pass(?:word|wd|phrase|code)?|pwd?|token|key(?:_?(?:id|base))?|salt|pepper|credential|dsn|auth|pin|licen[sc]e|webhook|cert|private|seed|hash|sid)s?/
    .source;
const secretName = new RegExp(`(?:^|[_.-])${secretWord}(?:_?\\d+)?$|(?:secret|password|token|apikey)$`, 'i');
const nearSecretName = new RegExp(`(?:^|[_.-])${secretWord}[_.-]`, 'i');
/** After a secret's word, these name a setting that belongs to it, as in `TOKEN_TTL`. */
const settingName =
  /_(?:ttl|expir\w+|lifetime|length|rounds|algorithm|alg|enabled?|mode|method|type|provider|strategy|name|header|prefix|path|file|dir|host|port|user|username|issuer|audience)$/i;

/** Whether a variable holds a secret, by its name or by the look of its value. */
export function isSecret(name: string, value: string): boolean {
  if (/^(?:true|false|yes|no|on|off|none|[01])$/i.test(value)) return false;
  if (secretName.test(name)) return true;
  if (/^[\w+.-]+:\/\//.test(value)) return /webhook/i.test(name);
  if (nearSecretName.test(name) && !settingName.test(name) && !/^\d{0,5}[a-z]{0,2}$/.test(value)) return true;
  return looksRandom(value);
}

const looksRandom = (text: string): boolean =>
  (text.match(/[A-Za-z\d+_=-]{20,}/g) ?? []).some((word) => /\d[A-Za-z]+\d/.test(word));

/** Returns the value of a variable with each secret in it replaced by the dummy. */
export function withoutSecrets(name: string, value: string): string {
  if (value === '') return value;
  const url = URL.canParse(value) && value.includes('://') ? new URL(value) : undefined;
  if (isSecret(name, value))
    return url === undefined ? dummySecret : `${url.protocol}//${url.username && 'dummy@'}dummy.invalid/1`;
  return new Redactor()
    .redact(value.replace(/(?<=:\/\/)[^/]*@/, 'dummy:[redacted]@'))
    .replaceAll(/[\w+=-]{20,}/g, (word) => (looksRandom(word) ? dummySecret : word))
    .replaceAll('[redacted]', dummySecret);
}

/** Like `withoutSecrets`, for command-line arguments. */
export function argumentsWithoutSecrets(args: readonly string[]): string[] {
  return args.map((word, at) => {
    const [, flag, value = ''] = /^(-[^=]+)=(.*)/s.exec(word) ?? [];
    if (flag !== undefined) return `${flag}=${withoutSecrets(flag, value)}`;
    return word.startsWith('-') ? word : withoutSecrets(/^-[^=]+$/.exec(args[at - 1] ?? '')?.[0] ?? '', word);
  });
}

/**
 * Whether this is a secret that the program chooses itself, such as that of its sessions. Any value works for
 * those. A dummy for a vendor's key would instead turn on a feature that calls the vendor.
 */
export function isOwnSecret(name: string): boolean {
  return (
    secretName.test(name) &&
    /^(?:SECRET|KEY|SALT)S?$|(?:^|_)(?:JWT|SESSION|COOKIE|ENCRYPTION|SIGNING|CSRF|APP|MASTER|NEXTAUTH)_|^(?:AUTH|SECRET)_(?:SECRET|KEY)|TOKEN_SECRET$|SALT$/i.test(
      name,
    )
  );
}

/** Whether an example's value only asks for a real one. */
export function isPlaceholder(value: string): boolean {
  return /^$|^<.*>$|change|replace|your|generate|todo|xxx|\.\.\./i.test(value);
}
