import { describe, expect, it } from 'vitest';
import { verbatim } from '../../../sim/base/message.ts';
import { KnownSecrets } from '../../../sim/trace/redaction/known_secrets.ts';
import { Redactor, redactText } from '../../../sim/trace/redaction/redact.ts';
import { createViolation } from '../../../sim/trace/violation.ts';

it.for([
  ['{"secret":{"a":["SECRET",{"b":"SECRET"}]},"n":"kept"}', 'kept'],
  ['{"kind":"put","key":"kept/bob/pass","value":"SECRET"}', 'kept'],
  ['{"key":"/registry/secrets/default/kept","value":"SECRET"}', 'kept'],
  ['{"kind":"get","key":"tokens/f3SECRET91Lm","n":"kept"}', 'kept'],
  ['{"key":"passengers/1","value":"kept","token":"SECRET"}', 'kept'],
  ['[{"tokens":["SECRET"]},"kept"]', 'kept'],
  ['{"messageId":"kept","password":"SECRET"}', 'kept'],
  ['body {"n":"kept","credentials":{"a":"x}","b":["SECRET', 'kept'],
  [String.raw`got "{\"secret\":{\"a\":\"SECRET\"},\"n\":\"kept\"}"`, 'kept'],
  ["config {\n  auth: { a: [ 'SECRET' ] },\n  n: 'kept'\n}", 'kept'],
  ["apiKeys: Map(1) { 'a' => 'SECRET' } kept", 'kept'],
  ['{Secrets:map[a:SECRET] N:kept}', 'kept'],
  ['{"password2":"a \\"SECRET","n":"kept"}', 'kept'],
  ['app:SECRET@tcp(kept:3306)/x', 'kept'],
  ['app:a@SECRET@unix(/kept)/x', 'kept'],
  ['host=kept password=SECRET', 'kept'],
  ['Server=kept;Pwd={a;SECRET};', 'kept'],
  ['AccountName=kept;AccountKey=SECRET==;', 'kept'],
  ['jdbc:sqlserver://kept;user=a;password=SECRET', 'kept'],
  ['jdbc:oracle:thin:app/SECRET@kept', 'kept'],
  ['https://0123456789abcdefSECRET@kept/1', 'kept'],
  ['GET /blob?sv=1&sig=a%2BSECRET&se=kept', 'kept'],
  ['GET /o?X-Goog-Signature=SECRET&key=kept', 'kept'],
  ['Ocp-Apim-Subscription-Key: SECRET, Idempotency-Key: kept', 'kept'],
  ['X-Hub-Signature-256: sha256=SECRET kept', 'kept'],
  [`update u set password = 'it''s SECRET', n = 'kept'`, 'kept'],
  [`update u set (n, password) = ('kept', 'SECRET')`, 'kept'],
  [`update u set password = md5('SECRET') where n = 'kept'`, 'kept'],
  [`select 1 from u where api_key in ('a', 'SECRET') and n = 'kept'`, 'kept'],
  [`insert into u (n, token) select 'kept', 'SECRET'`, 'kept'],
  [`insert into u (password) values ('SECRET'); insert into t (n) values ('kept')`, 'kept'],
  ['Key (api_key)=(SECRET) already exists: kept', 'kept'],
  ["client_assertion: 'SECRET' kept", 'kept'],
])('redacts the credential in %s, and nothing else', ([text = '', kept = '']) => {
  const redacted = redactText(text);
  expect(redacted).not.toContain('SECRET');
  expect(redacted).toContain(kept);
  expect(redactText(redacted)).toBe(redacted);
});

it.for(["AssertionError [ERR_ASSERTION]: 'QUEUED' == '1-28'", 'auth enable'])('keeps %s', (text) => {
  expect(redactText(text)).toBe(text);
});

it('redacts a number in a sensitive column', () => {
  expect(redactText('insert into u (n, passcode) values (53, 4711)')).toBe(
    'insert into u (n, passcode) values (53, [redacted])',
  );
});

it.for([
  "update counter set n = 53, token = 7 where id = 'a'",
  'granted { tokens: [ 1, 2000 ] }',
  'GET /kv?key=orders-1',
  'pull app:v1@sha256:0a1b',
])('keeps %s', (text) => {
  expect(redactText(text)).toBe(text);
});

describe('a known secret', () => {
  const secret = 'k9+/"é ~Xw47?>kLp0&z';
  const redact = (text: string): string => new Redactor([{ API_TOKEN: secret }]).redact(text);
  const hex = Buffer.from(secret).toString('hex');

  it.for([
    hex,
    hex.toUpperCase(),
    Buffer.from(secret).toString('base64'),
    encodeURIComponent(secret),
    encodeURIComponent(encodeURIComponent(secret)),
    new URLSearchParams({ a: secret }).toString().slice(2),
    JSON.stringify(secret).slice(1, -1).replace('/', '\\/').replace('&', '\\u0026'),
    secret.slice(0, -2),
  ])('is replaced as %s', (copy) => {
    expect(redact(`sent <${copy}>`)).toBe('sent <[redacted]>');
  });

  it.for(['', 'a', 'ab'])('is replaced in base64 after "%s"', (before) => {
    for (const encoding of ['base64', 'base64url'] as const)
      expect(redact(Buffer.from(`${before}${secret}!`).toString(encoding))).toMatch(
        /^.{0,3}\[redacted\].{0,5}$/,
      );
  });

  it('is replaced however many others there are', { tags: 'slow' }, () => {
    const known = new KnownSecrets();
    for (let i = 0; i < 1000; i++) known.add(`session-${i}-x`);
    expect(known.replaceIn('a session-999-x b', '*')).toBe('a * b');
  });

  it('does not change the id of a violation, or the copies of a user name', () => {
    const redactor = new Redactor([{ TOKEN: 'no-loss', auth: { user: 'worker-1' } }]);
    expect(
      redactor.redact(createViolation({ id: 'always/no-loss' }, verbatim('worker-1 no-loss'), 0)),
    ).toMatchObject({
      id: 'always/no-loss',
      message: 'worker-1 [redacted]',
    });
  });
});

// Quadratic time would exceed the test's timeout many times over.
it.for([
  'eyJ-',
  'token:[',
  'token: {"',
  'a:b:',
  '://a:',
  '\\',
  '(token)=(',
  "set token = ('",
  'password ',
  ' ',
  '%25',
  '?a-',
  '["',
])('survives a long repetition of %s', { tags: 'slow' }, (part) => {
  const text = `${part.repeat(200_000 / part.length)} @ token`;
  expect(new Redactor([{ TOKEN: 'a:b:a:b:a:c' }]).redact(`secret${text}`)).toBeTypeOf('string');
});

it('survives deeply nested JSON', () => {
  expect(redactText(`{"a":${'['.repeat(5000)}{"token":"SECRET"}${']'.repeat(5000)}}`)).not.toContain(
    'SECRET',
  );
});

it('a value that repeats its own name is no secret, unless it is one word', () => {
  const help = [
    "SHOP_READ_MASTER_KEY='readMasterKey'",
    '--masterKey MASTER_KEY',
    'readMasterKey is required',
  ];
  expect(new Redactor().redact(help)).toEqual(help);
  expect(redactText("password=password secret='mySecret'")).toBe("password=[redacted] secret='[redacted]'");
});

it.for([
  ['HASH_SALT', 'Hidden41', true],
  ['DB_PW', 'Hidden42', true],
  ['STRIPE_KEY', 'hidden43-ab-cd', true],
  ['ALERT_WEBHOOK', 'https://example.com/h/aBcD3fGh1jKlMn0pQ', true],
  ['MODEL', `sk-proj-${'aB3'.repeat(8)}`, true],
  ['LOCK_KEY', 'jobs-leader-v2', false],
  ['ALERT_WEBHOOK', 'http://stub/alerts', false],
] as const)('the setting %s=%s is a credential: %s', ([name, value, isSecret]) => {
  expect(new Redactor([{ [name]: value }]).redact(`using ${value}`)).toBe(
    `using ${isSecret ? '[redacted]' : value}`,
  );
});

it('keeps a path that is as long as a line of a PEM key', () => {
  const [path, line] = ['tmp/TestAdd1/', 'MIIEvQIBADAN'].map((start) => start.padEnd(64, 'a'));
  expect([path, line].map((each = '') => redactText(each))).toEqual([path, '[redacted]']);
});

describe.for(['db/password/name', 'db/password/orders'])('the value of %s', (key) => {
  it.for(['Fake0xQz4Lm2Xv', 'hunter', 'pw'])('is redacted in every form if it is %s', (value) => {
    const shown = new Redactor().redact([
      JSON.stringify({ kind: 'compareAndSwap', key, expected: value, value: 'next' }),
      JSON.stringify(value),
      `appends entry 7 (put ${key} = ${value}) of term 2`,
      `nothing wrote "${value}" afterwards`,
      'put db/host = "kept"',
    ]);
    expect(shown.map((text) => text.includes(value) || text.includes('kept'))).toEqual([
      false,
      false,
      false,
      false,
      true,
    ]);
    expect(new Redactor().pairs([[key, value]])).toEqual([[key, '[redacted]']]);
  });
});
