// Bug: multer 2.0.2 leaves the partial file of an interrupted upload on the disk (expressjs/multer#259).
// Fix: upgrade to 2.5.0.
const fs = require('node:fs');
const http = require('node:http');
const { setTimeout: sleep } = require('node:timers/promises');

const dest = '/data/uploads';

function serve() {
  const multer = process.env.FIXED === '1' ? require('multer-fixed') : require('multer-buggy');
  fs.rmSync(dest, { recursive: true, force: true });
  const receive = multer({ dest }).single('photo');
  const server = http.createServer({ requestTimeout: 30_000 }, (request, response) =>
    receive(request, response, (error) => {
      // The server dies of a disk error, and starts again with an empty directory. So only an interrupted
      // upload can leave a file.
      if (error?.path !== undefined || ['ENOSPC', 'EIO'].includes(error?.code)) throw error;
      if (error) return response.writeHead(400).end();
      fs.unlinkSync(request.file.path);
      console.log(fs.readdirSync(dest).length === 0 ? 'ok' : 'other files remain');
      response.end();
    }),
  );
  server.listen(80);
}

async function upload() {
  const body = new FormData();
  body.set('photo', new Blob([Buffer.alloc(100_000)]), 'photo.jpg');
  for (; ; await sleep(1000))
    await fetch('http://server/', { method: 'POST', body, signal: AbortSignal.timeout(10_000) })
      .then((response) => response.text())
      .catch(() => console.log('failed'));
}

if (process.argv[2] === 'server') serve();
else void upload();
