/** The share links that earlier commits wrote open the runs that they were made from. */
import { readdirSync, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { withoutRecovery } from '../../sim/faults/schedule.ts';
import { runScenario } from '../../sim/run/run.ts';
import { requestOf } from '../../viz/worker/requests.ts';
import { specOfLink } from '../../viz/model/run_link.ts';
import type { RunSpec } from '../../viz/model/worker_protocol.ts';

const folder = new URL('../support/formats/', import.meta.url);
const links = readdirSync(folder, { recursive: true, encoding: 'utf8' })
  .filter((path) => path.endsWith('links.json'))
  .flatMap((path) => {
    const listed = JSON.parse(readFileSync(new URL(path, folder), 'utf8')) as {
      fragment: string;
      spec: Required<RunSpec>;
    }[];
    return listed.map((link) => ({ path, ...link }));
  });
const open = (fragment: string) => specOfLink(new URL(fragment, 'http://localhost/'));

it.each(links)('$path has the run of $spec.scenario', async ({ fragment, spec }) => {
  const opened = await open(fragment);
  const { members, clients, durationMs, bugs, load, knobs } = spec.options;
  expect({ ...opened, options: { bugs: [], ...opened?.options } }).toEqual({
    ...spec,
    options: { members, clients, durationMs, bugs, load, knobs },
  });
});

it.each(links)('$path runs $spec.scenario with its faults', { tags: 'slow' }, async ({ fragment, spec }) => {
  const { faultSchedule } = runScenario(requestOf((await open(fragment)) as RunSpec)).info;
  // With today's timing, a restart may find its member running, and is then not recorded.
  const kindsOf = (faults: typeof faultSchedule) => new Set(withoutRecovery(faults).map(({ kind }) => kind));
  expect(kindsOf(faultSchedule)).toEqual(kindsOf(spec.faultSchedule));
});

it('a link from a newer release is refused by name, and a typed one needs no version', async () => {
  await expect(open('#v=99&scenario=a&iv=x')).rejects.toThrow(
    'a newer release of detcd wrote this share link, in format version 99',
  );
  expect(await open('#scenario=a')).toMatchObject({ scenario: 'a' });
});
