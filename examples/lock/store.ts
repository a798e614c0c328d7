// A counter served over HTTP. With FENCING it rejects a token older than the newest one that it has seen.
import { createServer } from 'node:http';

let [value, newest] = [0, 0];
createServer((request, response) => {
  const query = new URL(request.url ?? '', 'http://store').searchParams;
  const token = Number(query.get('token'));
  if (process.env.FENCING && token < newest) return response.writeHead(409).end('fenced off');
  newest = token;
  if (request.method === 'PUT') console.log('stored', { value: (value = Number(query.get('value'))) });
  response.end(String(value));
}).listen(80);
