import { appendFileSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, expect, it } from 'vitest';
import { Ledger, type SearchOutcome } from './ledger.ts';
import { covering, shell, swarm } from './searches.ts';
import { missesMax, type Search, soak, type SoakOptions } from './soak.ts';

let directory: string;
let calls: { seed: number; timeMs: number }[];
beforeEach(() => {
  [directory, calls] = [mkdtempSync(join(tmpdir(), 'detcd-soak-')), []];
  return () => rmSync(directory, { recursive: true });
});

const path = (): string => join(directory, 'ledger.jsonl');
const goal = { scenario: 'quota', goal: 'an alarm' };
const hourMs = 3_600_000;

/** A search that uses ten seeds and no time. */
const search = (outcome: Partial<SearchOutcome> = {}, weight = 1): Search => ({
  name: 'fake',
  weight,
  run(seed, timeMs) {
    calls.push({ seed, timeMs });
    return Promise.resolve({
      nextSeed: seed + 10,
      runs: 10,
      failures: [],
      inconclusive: [],
      goals: [],
      ...outcome,
    });
  },
});

const session = (outcome: Partial<SearchOutcome> = {}, options: Partial<SoakOptions> = {}) =>
  soak({
    ledger: new Ledger(path()),
    searches: [search(outcome)],
    goals: [goal],
    timeMs: 4 * hourMs,
    commit: 'abc-dirty',
    interrupted: new AbortController().signal,
    isFixed: () => expect.unreachable('no failure is open'),
    print: () => undefined,
    ...options,
  });

it('keeps a failure open until its replay passes, and continues with new seeds', async () => {
  expect(await session({ failures: [{ message: 'lost write', reproduce: 'detcd run' }] })).toBe(1);
  const first = readFileSync(path(), 'utf8');
  expect(await session({}, { isFixed: () => Promise.resolve(false) })).toBe(1);
  expect(await session({}, { isFixed: () => Promise.resolve(true) })).toBe(0);
  expect(await session()).toBe(0);
  expect(calls.map(({ seed }) => seed - (calls[0]?.seed ?? 0))).toEqual([0, 10, 20, 30]);
  expect(readFileSync(path(), 'utf8').startsWith(first)).toBe(true);
});

it('does not close a failure on the commit that found it', async () => {
  const on = (commit: string) => ({ commit, isFixed: () => Promise.resolve(true) });
  await session({ failures: [{ message: 'lost write', reproduce: 'detcd run' }] }, on('abc'));
  expect([await session({}, on('abc')), await session({}, on('def'))]).toEqual([1, 0]);
});

it('is inconclusive if the time was too short for every scenario', async () => {
  const outcome = { nextSeed: 2, runs: 5, failures: [], inconclusive: [], goals: [] };
  expect([await session(covering(5, outcome)), await session(covering(6, outcome))]).toEqual([0, 3]);
});

it('starts each new ledger at another seed', async () => {
  await session();
  rmSync(path());
  await session();
  expect(calls[0]?.seed).not.toBe(calls[1]?.seed);
});

it('divides the remaining time by weight', async () => {
  await session({}, { searches: [search({}, 1), search({}, 3)] });
  expect(calls.map(({ timeMs }) => Math.round(timeMs / hourMs))).toEqual([1, 4]);
});

it('adds up the misses of a goal across sessions, until it is reached', async () => {
  const reaching = (reached: number) => session({ goals: [{ ...goal, reached, of: missesMax / 2 }] });
  expect([await reaching(0), await reaching(0), await reaching(1), await reaching(0)]).toEqual([0, 1, 0, 0]);
});

it('is inconclusive if a search is, if nothing ran, or if it is interrupted', async () => {
  expect(await session({ inconclusive: ['no work'] })).toBe(3);
  expect(await session({ runs: 0 })).toBe(3);
  expect(await session({}, { interrupted: AbortSignal.abort() })).toBe(3);
});

it('names a damaged line of the ledger', async () => {
  await session();
  appendFileSync(path(), '{"kind":');
  expect(() => new Ledger(path())).toThrow('ledger.jsonl:2: ');
});

it("records a swarm's failure with a command that passes without the bug", { tags: 'long' }, async () => {
  const bug = ['--bug', 'respond-before-fsync'];
  const args = ['bug-respond-before-fsync', ...bug, '--no-canary', '--seeds', '2'];
  const { nextSeed, failures } = await swarm(args, directory, 1, hourMs);
  expect(nextSeed).toBe(3);
  const reproduce = `${failures[0]?.reproduce} --out ${directory}/replay`;
  expect(await shell(reproduce)).toMatchObject({ code: 1 });
  expect(await shell(reproduce.replace(bug.join(' '), ''))).toMatchObject({ code: 0 });
});
