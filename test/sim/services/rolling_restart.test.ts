/** The waits of `rollingRestart` for replication, without an engine. The engine tests have the real servers. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from 'vitest';

it('each restart of Redis and Postgres waits for the second that a replica needs', { tags: 'slow' }, () => {
  const script = join(import.meta.dirname, 'testdata/stand_in_servers.ts');
  const args = ['--experimental-test-module-mocks', '--no-warnings', script];
  expect(execFileSync(process.execPath, args, { encoding: 'utf8' })).toBe('redis 1,1,1\npostgres 1,1,1\n');
});
