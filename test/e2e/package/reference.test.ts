/** docs/api is committed, so that links to it work on GitHub and a change to the public API shows in review. */
import { expect, it } from 'vitest';
import { root } from '../../tidy/sources.ts';
import { sh } from './installed.ts';

it('the generated reference is complete and current', async () => {
  const { code, output } = await sh('npm run reference -- --check', root);
  expect(code, output).toBe(0);
});
