// Bug: Node's agent uses a pooled connection while the server closes it (nodejs/node#20256).
// Fix: do not pool connections.
const http = require('node:http');

const agent = new http.Agent({ keepAlive: process.env.FIXED !== '1' });
const getLater = () => setTimeout(get, Math.random() * 8000);

function get() {
  const request = http.get('http://server/', { agent }, (response) =>
    // A response that is cut short has no 'end' event.
    response
      .resume()
      .on('end', () => console.log('ok'))
      .on('close', () => request.emit('done')),
  );
  request.on('error', ({ code }) => {
    console.log('failed', { code, reused: request.reusedSocket });
    request.emit('done');
  });
  request.once('done', getLater);
}

if (process.argv[2] === 'server') {
  http.createServer((_, response) => response.end('ok')).listen(80);
  console.log('started');
} else get();
