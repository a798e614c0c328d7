/** Every method of the nemesis rejects a surplus argument, and names the parameters that the reference gives. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { etcd, httpStub, run } from '../../../sim/api/library.ts';
import { nemesisRules } from '../../../sim/faults/parameters.ts';
import { withDefaults } from '../../../sim/load/scenario_schema.ts';
import { openRun } from '../../../sim/run/run.ts';
import { replicationNemesisMethods } from '../../../sim/services/postgres/faults.ts';
import { watchCalls } from '../../../sim/world/script.ts';
import { root } from '../../tidy/sources.ts';

const reference = readFileSync(join(root, 'docs/api/nemesis.md'), 'utf8');

/** The parameters of each documented method. Of two overloads, the last one counts. */
const documented = new Map(
  [...reference.matchAll(/^`(\w+)(?:<.*?>)?\((.*)\): .*`$/gm)].map(([, name = '', list = '']) => [
    name,
    list.replaceAll(/\{.*?\}|\(.*?\)/g, '').match(/(?:\.\.\.)?\w+(?=\??:)/g) ?? [],
  ]),
);

function createNemesis(): Record<string, (...args: unknown[]) => unknown> {
  const scenario = withDefaults({ machines: { etcd: etcd(), pay: httpStub() } }, 'test');
  const nemesis = openRun({ scenario, seed: '1', faultSchedule: [] }).injector.createNemesis('etcd', 'test');
  Object.assign(nemesis, replicationNemesisMethods(nemesis));
  return watchCalls(nemesis, nemesisRules(nemesis)) as never;
}

const nemesis = createNemesis();

it('the reference has the method of every fault and service', () => {
  const methods = Object.keys(nemesis).filter((name) => typeof nemesis[name] === 'function');
  expect(methods).toEqual(expect.arrayContaining(['rotDisk', 'failpoint', 'promote', 'stubFault']));
  expect([...documented.keys()]).toEqual(expect.arrayContaining([...methods, 'isolate', 'huntLeaders']));
});

const hasRest = (parameters: readonly string[]): boolean => parameters.some((each) => each.startsWith('...'));

it.for([...documented].filter(([, parameters]) => !hasRest(parameters)))(
  '%s rejects a surplus argument',
  ([name, parameters]) => {
    expect(() => nemesis[name]?.(...parameters.map(() => undefined), 500)).toThrow(
      `too many arguments: write ${name}(${parameters.join(', ')})`,
    );
  },
);

it('inject rejects a second argument after a fault that is given as data', () => {
  expect(() => nemesis['inject']?.({ kind: 'heal' }, 500)).toThrow('too many arguments');
});

it('accepts rest arguments, a trailing undefined and a use as the callback of an array', () => {
  expect(nemesis['peers']?.(1, 2)).toEqual([3]);
  expect(nemesis['machine']?.('n2', undefined)).toBe(2);
  expect(['n1', 'n2'].map(nemesis['machine'] as (name: string) => unknown)).toEqual([1, 2]);
});

it("a surplus argument in a user's script is a usage error", () => {
  expect(() =>
    run({
      machines: { etcd: etcd() },
      durationMs: 200,
      *nemesis(own) {
        (own.clog as (...args: unknown[]) => void)('n1', 'n2', 200, 500);
        yield* own.sleep(1);
      },
    }),
  ).toThrow(
    expect.objectContaining({
      name: 'UsageError',
      message: expect.stringContaining('clog(from, to, forMs)'),
    }),
  );
});
