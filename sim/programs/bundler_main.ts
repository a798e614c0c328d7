import { json } from 'node:stream/consumers';
import { bundle } from './bundler.ts';

// Up to the last byte, also into a pipe.
process.stdout.end(
  JSON.stringify(await bundle(process.argv[2] ?? '', (await json(process.stdin)) as string[])),
);
