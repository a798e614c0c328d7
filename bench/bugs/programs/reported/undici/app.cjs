// Bug: when undici 6.19.2 retries an interrupted download and the server ignores the Range header, it appends
// the whole body to the part that it already has (nodejs/undici#3356).
// Fix: upgrade to 6.20.0.
const http = require('node:http');
const { setTimeout: sleep } = require('node:timers/promises');

const catalogue = JSON.stringify(Array.from({ length: 3000 }, (_, id) => ({ id, name: `product ${id}` })));

async function download() {
  const { Agent, RetryAgent, request } =
    process.env.FIXED === '1' ? require('undici-fixed') : require('undici-buggy');
  const dispatcher = new RetryAgent(new Agent());
  for (; ; await sleep(500))
    try {
      const { statusCode, body } = await request('http://server/', { dispatcher });
      const text = await body.text();
      // After a long pause, Node times out a request that it has not read yet.
      if (statusCode === 408) console.log('failed', { statusCode });
      else console.log(text === catalogue ? 'ok' : 'wrong: the body is corrupt');
    } catch (error) {
      console.log('failed', { code: error.code });
    }
}

if (process.argv[2] === 'server') http.createServer((_, response) => response.end(catalogue)).listen(80);
else void download();
