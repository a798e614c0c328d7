// `npm run reference`: writes docs/api from the docstrings, the commands' help and variables.ts. With `--check`,
// it writes nothing, and fails if a page is out of date. An undocumented export or an unexported type also fails.
// With `--release`, it also records the documented names as released (see names.ts).
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { build } from '../build_targets.ts';
import { fail, install, root } from '../setup.ts';
import {
  findLostNames,
  lostNamesAdvice,
  parseReference,
  readReleasedNames,
  releasedNamesPath,
} from './names.ts';
import { variables } from './variables.ts';

const { values } = parseArgs({ options: { check: { type: 'boolean' }, release: { type: 'boolean' } } });
if (values.check && values.release) fail('--check writes nothing, so it cannot be combined with --release.');
await build('types', 'quick-program', 'fleet');
install(import.meta.dirname);
// These modules need packages that may only just have been installed.
const { apiPages } = await import('./api_pages.ts');
const { commandPages } = await import('./command_pages.ts');
const { tablePages } = await import('./table_pages.ts');

const environment = [
  '# Environment variables',
  'These variables configure detcd itself. A simulated program gets its variables from the option `env` of [node](node.md#env) or [go](go.md#env).',
  ...Object.entries(variables).flatMap(([subject, group]) => [
    `## ${subject}`,
    ...Object.entries(group).flatMap(([name, meaning]) => [`### ${name}`, meaning]),
  ]),
].join('\n\n');

const notice = '<!-- Generated from the code by `npm run reference`. Do not edit. -->';
const pages = new Map(
  Object.entries({ ...(await apiPages()), ...(await commandPages()), ...tablePages(), environment }).map(
    ([name, markdown]) => [
      `${name}.md`,
      `${notice}\n\n${markdown.replaceAll(/(?<=[ (])docs\/([\w/-]+\.md)/g, '[$&](../$1)')}\n`,
    ],
  ),
);

const folder = join(root, 'docs/api');
mkdirSync(folder, { recursive: true });
for (const name of new Set([...pages.keys(), ...readdirSync(folder)])) {
  const path = join(folder, name);
  const page = pages.get(name);
  if (existsSync(path) && readFileSync(path, 'utf8') === page) continue;
  if (values.check)
    fail(`docs/api/${name} is out of date. Run \`npm run reference\`, and review the changes.`);
  if (page === undefined) rmSync(path);
  else writeFileSync(path, page);
  process.stdout.write(`updated docs/api/${name}\n`);
}

if (values.release) {
  const reference = parseReference(pages);
  const changelog = readFileSync(join(root, 'CHANGELOG.md'), 'utf8');
  const lost = findLostNames(readReleasedNames(root), reference, changelog);
  if (lost.length > 0) fail([lostNamesAdvice, ...lost].join('\n  '));
  writeFileSync(join(root, releasedNamesPath), `${[...reference.names].toSorted().join('\n')}\n`);
  process.stdout.write(`updated ${releasedNamesPath}\n`);
}
