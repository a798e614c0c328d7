import { describe, expect, it } from 'vitest';
import { failureObstacleLines } from '../../../../sim/report/warnings.ts';
import { simulated } from './project.ts';
import { undecidedIn } from '../../run/support.ts';

/** Packages that load an add-on in the ways that real ones do. */
const packages = {
  'node_modules/plain/index.js': `const binding = require('./a.node');
    exports.version = String(binding.versions().main);
    exports.Store = class extends binding.Store {};
    exports.hash = (text) => binding.hash(text);`,
  'node_modules/rewraps/index.js': `let binding;
    try { binding = require('@rewraps/rewraps-linux-x64'); } catch {}
    if (!binding) throw new Error('reinstall me');
    module.exports = binding;
    module.exports.resize = binding.resize;`,
  'node_modules/@rewraps/rewraps-linux-x64/index.js': `module.exports = require('./a.node');`,
  'node_modules/modern/package.json': '{ "type": "module", "main": "index.js" }',
  'node_modules/modern/index.js': `import { createRequire } from 'node:module';
    let binding;
    try { binding = createRequire(import.meta.url)('./a.node'); } catch {}
    if (!binding) throw new Error('reinstall me');
    export const { pack } = binding;`,
  'node_modules/falls-back/index.js': `try { module.exports = require('./a.node'); }
    catch { exports.mask = () => 'in JavaScript'; }`,
  'node_modules/probes/index.js': `try { module.exports = require('rewraps'); }
    catch { exports.mask = () => 'in JavaScript'; }`,
  'node_modules/unbuilt/index.js': `exports.hash = require(__dirname + '/build/a.node').hash;`,
  'node_modules/insists/index.js': `try { module.exports = require('plain'); } catch (error) { throw error; }`,
  ...Object.fromEntries(
    ['plain', '@rewraps/rewraps-linux-x64', 'modern', 'falls-back'].map((name) => [
      `node_modules/${name}/a.node`,
      '',
    ]),
  ),
};

const runApp = (main: string) =>
  simulated({ 'a.mjs': main, ...packages }, (program) => ({
    machines: { a: program('a.mjs') },
    durationMs: 100,
    recoveryMs: 100,
  }));

describe('a native add-on', () => {
  it('loads as a stub, so that one run lists every obstacle', { tags: 'slow' }, () => {
    const { lines, violations, info } =
      runApp(`import 'insists'; import 'rewraps'; import * as modern from 'modern';
      import { open } from 'node:inspector';
      try { open(); } catch {}
      await fetch('https://updates.example/').catch(() => {});
      console.log(typeof modern.pack);`);
    expect([lines, violations, info.warnings?.length]).toEqual([['function'], [], 5]);
    expect(
      info.obstacles?.map(({ kind, name, machine, isBlocking }) => [kind, name, machine, isBlocking]),
    ).toEqual([
      ['add-on', 'plain', 'a', false],
      ['add-on', 'rewraps', 'a', false],
      ['add-on', 'modern', 'a', false],
      ['api', 'inspector.open', 'a', false],
      ['host', 'updates.example', 'a', false],
    ]);
  });

  it.each([
    ['plain', 'hash', `import { hash } from 'plain';`, `hash('a')`],
    ['plain', 'Store', `import { Store } from 'plain';`, 'new Store()'],
    ['unbuilt', 'hash', `import { hash } from 'unbuilt';`, `hash('a')`],
    ['rewraps', 'resize', `import { resize } from 'rewraps';`, 'resize()'],
    ['modern', 'pack', `import { pack } from 'modern';`, 'pack()'],
  ])(
    'of %s leaves the run undecided when %s is called, even if the error is caught',
    (name, member, head, call) => {
      const { info } = runApp(`import 'falls-back'; ${head}\ntry { ${call} } catch {}`);
      expect(undecidedIn(info.verdict)).toMatchObject([
        { id: 'process/fully-simulated', fields: { name, member }, location: { file: 'a.mjs', line: 2 } },
      ]);
      expect(info.obstacles).toMatchObject([{ name: 'falls-back' }, { name, isBlocking: true }]);
      expect(failureObstacleLines(info)).toHaveLength(3);
    },
  );

  it.each([
    `import { mask } from 'falls-back';`,
    `import { mask } from 'probes';`,
    `const { mask } = await import('plain').catch(() => ({ mask: () => 'in JavaScript' }));`,
    `let mask = () => 'in JavaScript';\ntry { ({ mask } = await import('modern')); } catch {}`,
  ])('is refused if there is a fallback: %s', (head) => {
    const { lines, violations } = runApp(`${head}\nconsole.log(mask());`);
    expect([lines, violations]).toEqual([['in JavaScript'], []]);
  });

  it("does not make the user's own module run twice", () => {
    const files = { 'a.js': `console.log('once'); require('falls-back'); null.x;`, ...packages };
    const { lines } = simulated(files, (program) => ({
      machines: { a: program('a.js', { restart: 'never' }) },
    }));
    expect(lines.filter((line) => line === 'once')).toHaveLength(1);
  });
});

describe('a call to an address where nothing listens', () => {
  const call = (main: string) =>
    simulated(
      {
        'store.js': `require('http').createServer((_, response) => response.end()).listen(5432)`,
        'app.js': main,
      },
      { durationMs: 100, recoveryMs: 100 },
    );
  const handled = (url: string): string => `fetch('${url}').catch(() => {});`;

  it.each(['https://app.example.com', 'http://169.254.169.254', 'http://telemetry:4318'])(
    'is a warning for the outside host %s',
    { tags: 'slow' },
    (url) => {
      const { violations, info } = call(handled('http://store:5432') + handled(url));
      expect([violations, info.warnings]).toMatchObject([[], [{ messageId: 'node/outside-host' }]]);
    },
  );

  it.each([
    ['http://stroe:5432', 'store'],
    ['http://postgres:5432', 'store'],
    ['http://store.default.svc.cluster.local:5432', 'store'],
    ['http://localhost:5432', 'store:5432'],
    ['http://store:5433', undefined],
  ])('is a violation for %s, which stands for a machine', (url, other) => {
    expect(call(handled(url)).violations).toMatchObject([
      { messageId: 'node/unanswered', fields: { advice: { fields: other === undefined ? {} : { other } } } },
    ]);
  });

  it('does not present an unrelated name as a misspelling', { tags: 'slow' }, () => {
    expect(call(handled('http://rabbitmq:5672')).violations).toMatchObject([
      { fields: { advice: { messageId: 'node/advice-unused' } } },
    ]);
  });

  it.each(['', '.catch((error) => { console.error(error); process.exit(1); })'])(
    'is named alongside the failure that it causes: fetch()%s',
    (handler) => {
      const { violations, info } = call(`fetch('https://pay.example')${handler}`);
      expect(violations).toMatchObject([{ id: 'process/no-failure' }]);
      expect(info.obstacles).toMatchObject([{ kind: 'host', name: 'pay.example' }]);
      expect(failureObstacleLines(info).join()).toContain('httpStub');
    },
  );
});
