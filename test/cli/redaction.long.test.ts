/** No output of a command has a credential, even one that only the scenario's settings name. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { project } from '../sim/runtimes/node/project.ts';
import { detcdIn } from './run_here.ts';

const scenario = (check: string): string => `
  import { node, none, scenario } from 'detcd';
  const settings = { env: { API_TOKEN: 'a1-HIDDEN' }, args: ['--password', 'b2-HIDDEN'], files: { '/db_secret': 'c3-HIDDEN' } };
  export default scenario({
    machines: { app: node('./app.cjs', settings) },
    durationMs: 500,
    recoveryMs: 0,
    nemesis: { faults: [] },
    check: ({ logs }) => ${check},
  });`;
const app = `
  const fs = require('fs');
  fs.writeFileSync('started', '');
  console.log('sent', 'rejected', process.env.API_TOKEN, process.argv[3], fs.readFileSync('/db_secret', 'utf8'));`;

function contentsOf(folder: string): string[] {
  return readdirSync(folder, { recursive: true, encoding: 'utf8' }).flatMap((name) => {
    if (name.endsWith('.detcd')) return gunzipSync(readFileSync(join(folder, name))).toString('latin1');
    return name.endsWith('.jsonl') ? readFileSync(join(folder, name), 'utf8') : [];
  });
}

const common = [
  ['run', './s.ts', '--json', '--out=runs/one'],
  ['replay', 'runs/one', '--scenario=./s.ts', '--json'],
  ['swarm', './s.ts', '--seeds=1', '--jobs=1', '--json'],
];

it.for([
  {
    verdict: 'failing',
    check: "none(logs('sent'))",
    commands: [...common, ['shrink', './s.ts', '--json']],
  },
  { verdict: 'inconclusive', check: "logs('rejected').length === 0", commands: common },
  { verdict: 'passing', check: "none(logs('rejected'))", commands: common },
])('redacts a $verdict run', ({ check, commands }) => {
  const folder = project({ 's.ts': scenario(check), 'app.cjs': app });
  for (const args of commands) {
    const { code, out, err } = detcdIn(folder, ...args);
    expect(code, err).not.toBe(2);
    expect(out + err).not.toContain('HIDDEN');
  }
  const contents = contentsOf(join(folder, 'runs'));
  expect(contents.join()).not.toContain('HIDDEN');
  expect(contents.filter((text) => text.includes('[redacted]')).length).toBeGreaterThanOrEqual(2);
});
