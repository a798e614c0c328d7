/**
 * Decides which values must not reach a generated test, which gets committed. A value that is wrongly taken
 * for a secret costs the user an edit, and a secret that is missed is a leak. So a value is copied only if it
 * is evidently harmless.
 */
import type { Application } from './application.ts';
import { lineOf, wordsOf } from './command_line.ts';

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

/** Whether a variable evidently holds a secret, by its name or by the look of its value. */
export function isSecret(name: string, value: string): boolean {
  if (/^(?:true|false|yes|no|on|off|none|[01])$/i.test(value)) return false;
  if (secretName.test(name)) return true;
  if (/^[\w+.-]+:\/\//.test(value)) return /webhook/i.test(name);
  if (nearSecretName.test(name) && !settingName.test(name) && !/^\d{0,5}[a-z]{0,2}$/.test(value)) return true;
  return looksRandom(value);
}

const looksRandom = (text: string): boolean =>
  (text.match(/[A-Za-z\d+_=-]{20,}/g) ?? []).some((word) => /\d[A-Za-z]+\d/.test(word));

/** Names are also written without separators, as in `JWTKEY`, so any part counts. */
const suspectName =
  /secret|pass|pw|token|key|salt|pepper|cred|auth|jwt|dsn|licen[sc]e|hook|cert|private|seed|hash|sign|login|(?:^|[_.-])(?:pin|s?sid|sk|otp|code)(?:$|[_.-])/i;
const plainWord = /^(?:[A-Z]?[a-z]{0,14}|[A-Z]{1,8}|[a-z]{1,3}\d{1,3}|\d{1,6}(?:[a-z]{1,3}|[KMG]i?B?)?)$/;
const plainHost = /^(?:[a-z\d_-]{1,19}(?:\.[a-z\d_-]{1,19})*|\[[\da-f:]+\])(?::\d{1,5})?$/;
const urlParts = /^([a-z][a-z\d+.-]*:\/\/)([^?#]*@)?([^/?#]*)([^?#]*)(.*)$/s;

/** Whether a text is a few plain words, a path, or a pattern such as `app:*`. */
function isPlain(text: string): boolean {
  const words = text.split(/[-_.,/ *]|:(?=\*)/);
  return text.length <= (/^\.{0,2}\//.test(text) ? 100 : 40) && words.every((word) => plainWord.test(word));
}

function isPlainAddress(text: string): boolean {
  const [, scheme, user, host = '', path = '', rest] = urlParts.exec(text) ?? [];
  if (scheme === undefined)
    return /:\d{1,5}$/.test(text) && (text.startsWith(':') ? /^:\d+$/ : plainHost).test(text);
  return user === undefined && rest === '' && plainHost.test(host) && isPlain(path);
}

/** Whether a value is a flag, a number, plain words, a path or an address, under a name of no secret. */
export function isHarmless(name: string, value: string): boolean {
  if (/^(?:|true|false|yes|no|on|off|none|\d{1,2})$/i.test(value)) return true;
  const isAddress = value.split(',').every(isPlainAddress);
  if (suspectName.test(name)) {
    const isSetting = settingName.test(name.replaceAll('-', '_')) && !/header$/i.test(name);
    if (!isSetting && !(isAddress && /(?:url|uri|endpoint|addr)s?$/i.test(name) && !/hook/i.test(name)))
      return false;
  }
  return isAddress || /^-?\d+(?:\.\d+)?$|^--[a-z-]+=\d+$/.test(value) || isPlain(value);
}

/** Returns a harmless value, or else a dummy. That of a URL is a URL, because programs parse it. */
export function withoutSecrets(name: string, value: string): string {
  if (isHarmless(name, value)) return value;
  const [, scheme, user, host = '', path = '', rest = ''] = urlParts.exec(value) ?? [];
  if (scheme === undefined) return dummySecret;
  // A password may have a `?` or a `#`, and its start then looks like the host.
  if (suspectName.test(name) || !plainHost.test(host) || rest.includes('@'))
    return `${scheme}${user === undefined ? '' : 'dummy@'}dummy.invalid/1`;
  return `${scheme}${user === undefined ? '' : `dummy:${dummySecret}@`}${host}${isPlain(path) ? path : '/dummy'}`;
}

/** A flag without a value. In `-psecret`, the value follows the letter. */
const plainFlag =
  /^(?:--(?:[a-zA-Z]+\d{0,2}(?:[._-]|$))*|-[a-zA-Z]{0,2}|-[a-zA-Z]\d{1,4}|-(?!p)[a-z]{2,}(?:[._-][a-z]+|[A-Z][a-z]+)*|-p(?:ort|ath|rod|prof|refix|assword))$/;
/** A module, or a command of a package manager or a migration tool. */
const plainOperand =
  /^(?:[\w./@-]+\.[cm]?[jt]s|(?:start|serve|db|migrat[a-z]+|seed|schema)(?::[a-z]+)+|&&|\|\|?|;)$/;

/** Like `withoutSecrets`, for the words of a command. The project's files and scripts stay. */
export function commandWithoutSecrets(application: Application, words: readonly string[]): string[] {
  const { directory, manifest } = application;
  const isKnown = (word: string): boolean =>
    Object.hasOwn(manifest.scripts, word) || directory.hasFile(word) || directory.hasDirectory(word);
  const clean = (name: string, value: string): string => {
    if (value !== '' && isKnown(value)) return value;
    if (name === '-p' && !/^\d{1,5}$|^\$\{/.test(value)) return dummySecret;
    const reference = /\$\{(\w+)(?:(:?[-=+?])([^}]*))?\}/g;
    if (!value.includes('${')) return withoutSecrets(name, value);
    const isSafe = [...value.matchAll(reference)].every(
      ([, variable = '', , given = '']) => isHarmless(variable, given) && isHarmless(name, given),
    );
    return isSafe && isHarmless(name, value.replace(reference, '0')) ? value : dummySecret;
  };
  return words.map((word, at) => {
    const before = words[at - 1] ?? '';
    if (/^(?:-[a-z]*c|--exec)$/.test(before) && /\s/.test(word))
      return lineOf(commandWithoutSecrets(application, wordsOf(word)));
    if (plainFlag.test(word) || plainOperand.test(word)) return word;
    const [, name = '', value = ''] = /^([\w.-]+)=(.*)/s.exec(word) ?? [];
    const flag = plainFlag.test(before) ? before : '';
    // The padding of base64 looks like an assignment.
    if (plainFlag.test(name) || (flag === '' && /^(?:[A-Z_][A-Z\d_]*|[a-z_]+)$/.test(name)))
      return `${name}=${clean(name, value)}`;
    return word.startsWith('-') ? `${word.slice(0, 2)}${dummySecret}` : clean(flag, word);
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
