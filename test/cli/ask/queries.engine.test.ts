/** `detcd show RUN query` on the database engines. */
import { describe, expect, it } from 'vitest';
import { canUseEngine } from '../../support/engines.ts';
import { savedProject } from './saved_project.ts';

const scenarioWith = (db: string): string => `import { node, postgres, redis } from 'detcd';
  export default {
    machines: { db: ${db}, app: node('./app.cjs') }, durationMs: 3000, recoveryMs: 0,
    *nemesis(nemesis) { yield* nemesis.sleep(1500); nemesis.kill('db'); },
  };`;

describe.skipIf(!canUseEngine('valkey'))('Redis', () => {
  const { answer, problem } = savedProject({
    'scenario.mjs': scenarioWith('redis()'),
    'app.cjs': `const socket = require('net').connect(6379, 'db').on('error', () => {});
      setTimeout(() => socket.write('*2\\r\\n$4\\r\\nINCR\\r\\n$3\\r\\na b\\r\\n'), 500);`,
  });

  it('sees neither a command in flight nor the write of an earlier query', () => {
    const [{ event }] = answer('calls').calls;
    expect(answer(`query db --at ${event}`, 'INCRBY "a b" 5').result).toBe(5);
    expect(answer('query db --at 1s', 'GET "a b"').result).toBe('1');
  });

  it('reports a command that blocks, and a server that is down', () => {
    expect(problem('query db BLPOP none 0 --at 1s')).toContain('it blocks');
    expect(problem('query db PING --at 2.5s')).toContain('is down');
  });
});

describe.skipIf(!canUseEngine('postgres'))('Postgres', () => {
  const { answer, problem, show } = savedProject({
    'scenario.mjs': scenarioWith('postgres()'),
    'app.cjs': `const socket = require('net').connect(5432, 'db').on('error', () => {}).resume();
      const send = (type, body) => socket.write(type + '\\0\\0\\0' + String.fromCharCode(body.length + 4) + body);
      send('', '\\0\\3\\0\\0user\\0postgres\\0\\0');
      setTimeout(() => send('Q', 'create table t as select 7 as n\\0'), 600);`,
  });

  it('reads a table after its commit, also while the server is down', () => {
    expect(problem('query db --at 0.5s', 'table t')).toContain('"t" does not exist');
    expect(show('query db --at 1.4s', 'table t').out).toBe('n\n7\n(1 row)\n');
    expect(answer('query db --at 2.5s', 'table t')).toMatchObject({ result: [{ n: 7 }], down: ['db'] });
  });

  it('reports a statement that blocks', () => {
    expect(problem('query db --at 1s', 'select pg_sleep(1e6)')).toContain('blocks');
  });
});
