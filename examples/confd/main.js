#!/usr/bin/env node
import { exec } from 'node:child_process';
import { parseArgs, promisify } from 'node:util';
import { confd } from './confd.js';

const usage = `usage: confd --template FILE --dest FILE [--prefix /app/] [--etcd HOST:PORT,...] [--check COMMAND] [--reload COMMAND] [--once]

The template is Mustache: {{db.host}} is the key PREFIXdb/host, and {{#each.servers}}{{key}} {{value}}{{/each.servers}} goes through a
folder. The check finds the new file in $FILE; if it fails, the old one stays.`;

try {
  const texts = ['template', 'dest', 'prefix', 'etcd', 'check', 'reload'].map((name) => [
    name,
    { type: 'string' },
  ]);
  const { values } = parseArgs({ options: { ...Object.fromEntries(texts), once: { type: 'boolean' } } });
  if (!values.template || !values.dest) throw new Error(usage);
  const running = (command) => async (FILE) =>
    command && promisify(exec)(command, { env: { ...process.env, FILE } });
  await confd({ ...values, check: running(values.check), reload: running(values.reload) });
} catch (error) {
  console.error(error.message);
  process.exitCode = 1;
}
