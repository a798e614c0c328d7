import { describe, expect, it } from 'vitest';
import { checkEnvCanBeStored, envArguments, envOption } from '../../../cli/shared/env_flag.ts';

describe('--env', () => {
  const parse = (text: string) => envOption().parseArg?.<unknown>(text, undefined);

  it('splits at the first equals sign, and converts back', () => {
    expect(parse('A=b=c')).toEqual([{ name: 'A', value: 'b=c' }]);
    const given = [
      { name: 'A', value: 'b=c' },
      { name: 'B', value: 'x', isInherited: true },
    ];
    expect(envArguments(given)).toEqual(['--env', 'A=b=c', '--env', 'B']);
  });

  it.each([
    ['=1', 'is no name'],
    ['A B=1', '"A B" is no name'],
    ['DETCD_NOT_SET', 'is not set in your shell'],
    ['toString', 'is not set in your shell'],
  ])('rejects %j', (text, message) => {
    expect(() => parse(text)).toThrow(message);
  });

  it('lets a fleet store a credential only by its name', () => {
    const password = { name: 'PASSWORD', value: 'abc' };
    expect(() => checkEnvCanBeStored([password])).toThrow('write --env PASSWORD.');
    expect(() =>
      checkEnvCanBeStored([
        { ...password, isInherited: true },
        { name: 'A', value: '1' },
      ]),
    ).not.toThrow();
  });
});
