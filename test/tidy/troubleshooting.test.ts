/** Each entry of the troubleshooting page is headed by a quoted message, in which `...` stands for any text. */
import { expect, it } from 'vitest';
import { read } from '../e2e/package/documents.ts';
import { sources } from './sources.ts';

it('each message on the troubleshooting page is in the source', () => {
  const headings = read('docs/how-to/troubleshooting.md').match(/(?<=^### ).*/gm) ?? [];
  const code = sources(/^(?:sim|cli)\/.*\.ts$/)
    .map(({ text }) => text.replaceAll(/^ *(?:\/\/|\/?\*).*/gm, ''))
    .join('\n');
  const isInSource = (heading: string): boolean =>
    new RegExp(
      heading
        .replaceAll('"', '')
        .split('...')
        .map((part) => RegExp.escape(part))
        .join('.*'),
    ).test(code);
  expect(headings).not.toEqual([]);
  expect(headings.filter((heading) => !isInSource(heading))).toEqual([]);
});
