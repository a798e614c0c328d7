// What the clients do. They repeat it side by side while faults are injected, so it needs unique names.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test } from 'node:test';

const origin = 'http://localhost:3000';

void test('what is written can be read', async () => {
  const name = randomUUID();
  const created = await call('POST', '/notes', { name });
  const found = await call('GET', `/notes/${created.body.id}`);
  assert.equal(found.body.name, name);
});

/** Sends a request, and returns the response's headers and body. Throws unless it has succeeded. */
async function call(method, path, json, headers = {}) {
  const response = await fetch(origin + path, {
    method,
    headers: { ...(json !== undefined && { 'content-type': 'application/json' }), ...headers },
    body: JSON.stringify(json),
  });
  const text = await response.text();
  assert.ok(response.ok, `${method} ${path} => ${response.status} ${text}`);
  return { headers: response.headers, body: /^\s*[[{]/.test(text) ? JSON.parse(text) : text };
}
