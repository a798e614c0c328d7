/** `detcd view ./FILE` follows the file and its imports. */
import { expect, it } from 'vitest';
import { waitMsMax } from '../support/timeouts.ts';
import { programWith, viewProject } from './viewed_project.ts';

it('serves each saved version, reports one that does not load, and recovers at the next save', async () => {
  const { address, save, stderr } = await viewProject();
  const get = async (path: string): Promise<string> => (await fetch(new URL(path, address))).text();
  const status = async (): Promise<{ version: string; error: string | null }> =>
    JSON.parse(await get('/file_status.json')) as never;
  const eventually = (read: () => unknown) => expect.poll(read, { timeout: waitMsMax, interval: 200 });
  const first = await status();

  const failsWith = async (text: string, error: RegExp): Promise<void> => {
    save('program.ts', text);
    await eventually(async () => (await status()).error ?? '').toMatch(error);
    await eventually(stderr).toMatch(error);
    expect((await status()).version).toBe(first.version);
    expect(await get('/with_own.js')).toContain('"first"');
  };
  await failsWith(programWith('second', 'const = 1;'), /program\.ts:4:\d+: Expected identifier/);
  await failsWith(`${programWith('second')}throw new Error('too early');`, /too early[^]*program\.ts:8/);
  await failsWith(`import './added.ts';\n${programWith('second')}`, /program\.ts:1:.*added\.ts/);

  // Creating the missing module is a save too. This one never finishes loading.
  save('added.ts', "globalThis.process.getBuiltinModule('fs').writeSync(2, 'looping'); for (;;);");
  await eventually(stderr).toContain('looping');
  expect(await get('/')).toContain('detcd-file');

  save('added.ts', '');
  await eventually(async () => (await status()).error).toBeNull();
  expect((await status()).version).not.toBe(first.version);
  expect(await get('/with_own.js')).toContain('"second"');
});
