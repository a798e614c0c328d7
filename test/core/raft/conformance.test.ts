import { existsSync } from 'node:fs';
import { relative } from 'node:path';
import { describe, expect, it } from 'vitest';
import { conformanceData } from '../../support/conformance_data.ts';
import { filesBelow, playFile } from './conformance.ts';

const { directory: folder, isAvailable } = conformanceData('raft');
const isPresent = existsSync(folder);

describe.runIf(isAvailable)("transcripts of etcd's raft", () => {
  it('are present', () => {
    expect(isPresent, `no such folder: ${folder}`).toBe(true);
  });

  for (const path of isPresent ? filesBelow(folder) : []) {
    it(relative(folder, path), { tags: 'slow' }, () => {
      const { result } = playFile(path);
      expect(result, 'a transcript of a known kind').not.toBeNull();
      expect(result?.difference ?? null).toBeNull();
    });
  }
});
