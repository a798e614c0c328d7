// Bug: `body += chunk` corrupts a character that spans two chunks. The bodies have 30 kB.
// Fix: setEncoding.
const http = require('node:http');

const isFixed = process.env.FIXED === '1';

function store(request, response) {
  let body = '';
  if (isFixed) request.setEncoding('utf8');
  request.on('data', (chunk) => (body += chunk));
  request.on('end', () => {
    console.log(body.includes('\ufffd') ? 'wrong: a text was stored with a corrupted character' : 'ok');
    response.end();
  });
}

function post() {
  http
    .request({ host: 'server', port: 7000, method: 'POST', agent: false }, (response) => response.resume())
    .on('error', () => {})
    .end('你好世界。'.repeat(2000));
}

if (process.argv[2] === 'server') http.createServer(store).listen(7000);
else setInterval(post, 500);
