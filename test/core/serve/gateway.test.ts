import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { waitMsMax } from '../../support/timeouts.ts';
import { InProcessDetcd } from './in_process_detcd.ts';

/** Pairs of lines: a request, and the status and body with which a new etcd 3.6.18 responded to it. */
const recording = readFileSync(new URL('testdata/gateway-3.6.18.txt', import.meta.url), 'utf8');

/** Drops the headers of responses, which have ids, and the messages of the JSON decoder, which are our own. */
const normalize = (line: string): string =>
  JSON.stringify(JSON.parse(line), (name, value) => {
    if (name === 'header') return undefined;
    const isOfDecoder =
      name === 'message' && /^JSON at |^[\w.[\]]+: (expected|cannot be|the field)/.test(value);
    return isOfDecoder ? 'INVALID JSON' : value;
  });

/** Sends a request, and formats the response as in the recording. A watch is read for `lines` lines. */
async function send(url: string, request: string, lines: number): Promise<string> {
  const [, method = '', path = '', body = null] = /^(\w+) (\S+)(?: (.*))?$/.exec(request) ?? [];
  const response = await fetch(url + path, { method, body, signal: AbortSignal.timeout(waitMsMax) });
  let text = '';
  for await (const chunk of response.body ?? []) {
    text += Buffer.from(chunk).toString();
    if (path === '/v3/watch' && text.split('\n').length > lines) break;
  }
  return [response.status, ...text.split('\n').filter(Boolean).map(normalize)].join(' ');
}

it('the JSON gateway responds as that of etcd 3.6.18 did', { tags: 'slow' }, async () => {
  const detcd = await InProcessDetcd.start({ args: ['--bcrypt-cost=4'] });
  try {
    let found = '';
    for (const [, request = '', expected = ''] of recording.matchAll(/^(.+)\n {2}(.+)$/gm))
      found += `${request}\n  ${await send(detcd.url, request, expected.split('{"result"').length - 1)}\n`;
    expect(found).toBe(recording);
  } finally {
    await detcd.end();
  }
});
