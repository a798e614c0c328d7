/** The mapping between the host's directories and a program's paths. */
import { expect, it } from 'vitest';
import { Mounts } from '../../../../sim/host/mounts.ts';

function projectAt(folder: string): Mounts {
  const mounts = new Mounts();
  mounts.add('/app', folder);
  return mounts;
}

const itOnPosix = it.skipIf(process.platform === 'win32');

itOnPosix('a project may be in the root directory', () => {
  const mounts = projectAt('/');
  expect(mounts.simulatedPathOf('/server.js')).toBe('/app/server.js');
  expect(mounts.hideRealPaths('http://api/users')).toBe('http://api/users');
});

itOnPosix("the project's real path is replaced only at the start of a path", () => {
  expect(projectAt('/src').hideRealPaths('/app/src/a.js (/src/a.js) file:///src/b.js')).toBe(
    '/app/src/a.js (/app/a.js) file:///app/b.js',
  );
});
