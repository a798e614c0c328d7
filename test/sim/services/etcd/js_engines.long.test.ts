import { describe, expect, it } from 'vitest';
import { binaryOf, differences, digestsWith, engines, pinnedDigests } from '../../../../tools/js_engines.ts';
import { hasOracle } from '../../../support/oracle.ts';

describe.each(engines)('$name', (engine) => {
  const binary = binaryOf(engine);
  const present = hasOracle(
    `${engine.name} (npm package ${engine.package})`,
    binary !== null,
    'it is installed into a temporary folder if npm reaches a registry that has it',
  );

  it.runIf(present)('computes the pinned digests of every scenario', () => {
    expect(binary, `${engine.package} could not be installed`).not.toBeNull();
    if (binary !== null) expect(differences(digestsWith(binary), pinnedDigests())).toEqual([]);
  });
});

it('a differing digest is reported with its scenario', () => {
  const pinned = pinnedDigests();
  const [name = '', digests = []] = Object.entries(pinned)[0] ?? [];
  const moved = { ...pinned, [name]: ['0', ...digests.slice(1)] };
  expect(differences(moved, pinned)).toEqual([{ scenario: name, found: moved[name], pinned: digests }]);
  expect(differences(pinned, pinned)).toEqual([]);
});
