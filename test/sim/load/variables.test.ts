import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { loader } from '../../../cli/shared/run_selection.ts';
import { recordedEnvOf, variablesToRepeat } from '../../../sim/load/variables.ts';
import { withVariables } from '../../../sim/load/loader.ts';

describe('the recorded form of a variable', () => {
  it.each([
    ['VERBOSE', '1', '1'],
    ['EMPTY', '', ''],
    ['LOCK_KEY', 'jobs', 'jobs'],
    ['DATABASE_URL', 'postgres://db/app', 'postgres://db/app'],
    ['DATABASE_URL', 'postgres://me:hunter2@db/app', null],
    ['PASSWORD', 'abc', null],
    ['AUTH', 'abc', null],
    ['STRIPE_KEY', 'aB3dE5gH7jK9mN1p', null],
    ['BANNER', 'two\nlines', null],
  ])('%s=%j is %j', (name, value, recorded) => {
    expect(recordedEnvOf([{ name, value }])).toEqual({ [name]: recorded });
  });

  it("has a credential with DETCD_REDACT=0, but never the shell's value", () => {
    vi.stubEnv('DETCD_REDACT', '0');
    onTestFinished(() => void vi.unstubAllEnvs());
    const given = [
      { name: 'PASSWORD', value: 'abc' },
      { name: 'LEVEL', value: '1' },
      { name: 'LEVEL', value: '2', isInherited: true },
    ];
    expect(recordedEnvOf(given)).toEqual({ LEVEL: null, PASSWORD: 'abc' });
  });
});

it('repeats the stored values only of a trusted run, and asks for the others', () => {
  const env = { LEVEL: '1', TOKEN: null };
  const token = { name: 'TOKEN', value: 'x' };
  expect(variablesToRepeat('run', { env, isTrusted: true }, [token])).toEqual([
    { name: 'LEVEL', value: '1' },
    token,
  ]);
  expect(() => variablesToRepeat('run', { env, isTrusted: true })).toThrow('--env TOKEN=VALUE');
  expect(() => variablesToRepeat('run', { env, isTrusted: false }, [token])).toThrow('--env LEVEL=VALUE');
});

it('rejects variables for a scenario without programs', () => {
  expect(() => withVariables(loader.load('split-vote'), [{ name: 'A', value: '1' }])).toThrow(
    'runs no program',
  );
});
