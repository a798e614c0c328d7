import { expect, it, onTestFinished, vi } from 'vitest';
import { callback, run, type Scenario } from '../../../sim/api/library.ts';
import { completeScenario } from '../../../sim/load/complete_scenario.ts';
import { consoleOfSeed } from '../../../sim/pool/seed_console.ts';

const secret = 'k7Qw81zzTx';
const scenario: Scenario = {
  machines: { app: { ...callback(() => ({})), env: { API_TOKEN: secret } } },
  nemesis: { faults: [] },
  durationMs: 100,
  // oxlint-disable-next-line no-console -- This output is the subject.
  check: () => console.log('saw %s', secret, { password: 'p4Lm09aaRy' }),
};

it('redacts what a check prints in a single run', () => {
  const log = vi.spyOn(console, 'log').mockReturnValue();
  onTestFinished(() => log.mockRestore());
  run(scenario);
  expect(log.mock.calls).toEqual([["saw [redacted] { password: '[redacted]' }"]]);
});

it('redacts a private key that is printed line by line, but not the output after a mention of one', () => {
  const [begin, end] = ['BEGIN', 'END'].map((word) => `-----${word} PRIVATE KEY-----`);
  const printed = (...lines: unknown[]): string[] => {
    let output = '';
    const own = consoleOfSeed(completeScenario(scenario, 'a.ts'), '7', (text) => (output += text));
    for (const line of lines) own.log(line);
    return output.replaceAll('seed 7 | ', '').trimEnd().split('\n');
  };
  const key = [begin, 'abc/Qk3x9TzLm20PwRv8', 'Zg==', end];
  expect(printed(...key, 'kept').join()).not.toMatch(/abc|Zg/);
  expect(printed(...key, 'kept').at(-1)).toBe('kept');
  expect(printed([...key, 'kept'].join('\n'))).toEqual([
    '[redacted]',
    '[redacted]',
    '[redacted]',
    end,
    'kept',
  ]);
  expect(printed(`expected ${begin}`, 'a', 'kept').at(-1)).toBe('kept');
});

it('redacts the output of one of many seeds', () => {
  let output = '';
  consoleOfSeed(completeScenario(scenario, 'a.ts'), '7', (text) => (output += text)).error(`saw\n${secret}`);
  expect(output).toBe('seed 7 | saw\nseed 7 | [redacted]\n');
});
