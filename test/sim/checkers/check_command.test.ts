import { spawnSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { bin, detcdHere } from '../../cli/run_here.ts';
import { drawFrom } from './linearizability/histories.ts';
import { writeJsonLines } from '../services/etcd/checkers/plain_history.ts';
import { realStoreHistory } from '../services/etcd/checkers/store/real_store.ts';

let folder = '';
const file = (name: string): string => join(folder, name);

const shape = {
  operations: 200,
  clients: 4,
  keys: 4,
  unknownPer1000: 10,
  values: 0,
  puts: 30,
  gets: 30,
  swaps: 10,
  deletes: 10,
  rich: true,
};
const good = realStoreHistory(shape, drawFrom(3));
const bad = good.map((each) => {
  const { input, outcome } = each;
  const mutated =
    input.kind === 'put' && outcome.status === 'ok' && outcome.output.kind === 'put' && each.id > 100;
  return mutated
    ? { ...each, outcome: { status: 'ok' as const, output: { kind: 'put' as const, revision: 2 } } }
    : each;
});
const jepsen = 'INFO  jepsen.util - 0\t:invoke\t:write\t3\nINFO  jepsen.util - 0\t:ok\t:write\t3\n';

beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'detcd-check-'));
  writeFileSync(file('good.jsonl'), writeJsonLines({ operations: good, watches: [] }));
  writeFileSync(file('bad.jsonl'), writeJsonLines({ operations: bad, watches: [] }));
  writeFileSync(file('jepsen.log'), jepsen);
  writeFileSync(
    file('broken.jsonl'),
    '{"type":"history","format":"detcd","version":1}\n{"type":"operation"}\n',
  );
  writeFileSync(file('foreign.txt'), 'hello\n');
  writeFileSync(file('nothing.jsonl'), '');
  writeFileSync(file('junk.bin'), Buffer.from([0x81, 0x00, 0xff, 0x9c, 0x0a, 0x01]));
  const head = '{"type":"history","format":"detcd","version":1}\n';
  const whole = writeJsonLines({ operations: good, watches: [] });
  writeFileSync(file('cut.jsonl'), whole.slice(0, -10));
  writeFileSync(file('marked.jsonl'), `\uFEFF${whole}`);
  writeFileSync(file('packed.jsonl.gz'), gzipSync(whole));
  writeFileSync(file('huge.jsonl'), `${head}{"type":"operation","x":"${'y'.repeat(5_000_000)}"}\n`);
  writeFileSync(
    file('long.edn'),
    `{:process 0, :type :invoke, :f :read, :value nil}\n{:process 0, :type :ok, :f :read, :value "${'y'.repeat(100_000)}"}\n`,
  );
  writeFileSync(file('head.jsonl'), head);
  writeFileSync(file('nemesis.edn'), '{:process :nemesis, :type :info, :f :start, :value nil}\n');
  writeFileSync(file('part.json'), '{"ClientId":1,"Input":{}}\n');
  writeFileSync(file('late.jsonl'), writeJsonLines({ operations: good.slice(-20), watches: [] }));
  writeFileSync(file('half.edn'), '{:process 0, :type :invoke, :f :write, :value ');
  mkdirSync(file('empty'));
});
afterAll(() => rmSync(folder, { recursive: true }));

describe('detcd check FILE...', () => {
  it('prints a line per file and a total, and exits with the worst result', { tags: 'slow' }, () => {
    const one = detcdHere('check', file('good.jsonl'));
    expect(one).toMatchObject({ code: 0, err: '' });
    expect(one.out).toMatch(
      /^PASSED {2}.*good\.jsonl {2}200 operations, detcd JSON lines, store model: linearizable\n$/,
    );
    const all = detcdHere('check', file('good.jsonl'), file('bad.jsonl'), file('jepsen.log'));
    expect(all.code).toBe(1);
    expect(all.out).toMatch(/FAILED .*bad\.jsonl/);
    expect(all.out).toMatch(/both got\s+revision 2/);
    expect(all.out).toMatch(/FAILED {2}3 files: 2 passed, 1 failed, 0 inconclusive\n$/);
  });

  it('says that it guessed the model, and how to choose another', () => {
    const events = ['invoke', 'ok'].map((type) => `{:process 0, :type :${type}, :f :generate, :value 1}`);
    writeFileSync(file('ids.edn'), events.join('\n'));
    expect(detcdHere('check', file('ids.edn')).out).toMatch(
      /unique-ids model \(guessed\)\n.*stronger growing-ids model passes too\.\n.*--model .*growing-ids\.\n$/,
    );
    expect(detcdHere('check', file('ids.edn'), '--model', 'unique-ids').out).toMatch(/unique-ids model\n$/);
  });

  it('says that a pass without a common clock checked only sequential consistency', () => {
    const events = [0, 1].flatMap((process) =>
      ['invoke', 'ok'].map(
        (type, at) => `{:process ${process}, :type :${type}, :f :write, :value 1, :index ${at}}`,
      ),
    );
    writeFileSync(file('timeless.edn'), events.join('\n'));
    expect(detcdHere('check', file('timeless.edn')).out).toMatch(
      /^PASSED .*only sequential consistency was checked/,
    );
  });

  it('assumes the key order given by --keys', () => {
    const events = ['[:w :x 1]', '[:w :x 2]', '[:r :x 1]'].flatMap((step) =>
      ['invoke', 'ok'].map((type) => `{:process 0, :type :${type}, :f :txn, :value [${step}]}`),
    );
    writeFileSync(file('back.edn'), events.join('\n'));
    const checkWithKeys = (name: string, keys: string): unknown =>
      detcdHere(
        'check',
        file(name),
        '--keys',
        keys,
        ...(name.endsWith('.edn') ? ['--model', 'serializable'] : []),
      );
    expect(checkWithKeys('back.edn', 'wfr')).toMatchObject({ code: 0 });
    expect(checkWithKeys('back.edn', 'linearizable')).toMatchObject({
      code: 1,
      out: expect.stringContaining('cyclic versions'),
    });
    expect(checkWithKeys('back.edn', 'causal')).toMatchObject({
      code: 2,
      err: expect.stringContaining('Allowed choices are none, wfr,'),
    });
    expect(checkWithKeys('good.jsonl', 'wfr')).toMatchObject({
      code: 2,
      err: expect.stringContaining('applies only to transactions'),
    });
  });

  it('exits with 3 if the result is undecided', () => {
    const operations = good.map((each) =>
      each.outcome.status === 'ok' && each.input.kind === 'txn' && each.outcome.output.kind === 'txn'
        ? {
            ...each,
            outcome: {
              status: 'ok' as const,
              output: {
                kind: 'txn' as const,
                succeeded: each.outcome.output.succeeded,
                results: each.outcome.output.results,
              },
            },
          }
        : each,
    );
    writeFileSync(file('silent.jsonl'), writeJsonLines({ operations, watches: [] }));
    const { code, out } = detcdHere('check', file('silent.jsonl'));
    expect(code).toBe(3);
    expect(out).toContain('a response carries no revision');
  });

  it('explains a violation, prints JSON and writes an HTML report', () => {
    const { out } = detcdHere('check', file('bad.jsonl'), '--explain', '--html', file('new/page.html'));
    expect(out).toContain('The smallest contradiction has 2 operations:');
    expect(readFileSync(file('new/page.html'), 'utf8')).toContain('both got revision 2');
    expect(readFileSync(file('new/page.html'), 'utf8')).toContain('href="page.1.html"');
    expect(existsSync(file('new/page.1.html'))).toBe(true);
    const json = JSON.parse(detcdHere('check', file('bad.jsonl'), file('good.jsonl'), '--json').out) as {
      files: { verdict: string; violations: { data: { contradiction: number[] } }[] }[];
      total: unknown;
    };
    expect(json.files.map(({ verdict }) => verdict)).toEqual(['failed', 'passed']);
    expect(json.files[0]?.violations[0]?.data.contradiction.length).toBe(2);
    expect(json.total).toEqual({ passed: 1, failed: 1, inconclusive: 0, refused: 0 });
  });

  it('stops an endless search at the memory or time limit', { tags: 'long' }, () => {
    const event = (type: string, process: number, f: string, value: string): string =>
      `{:process ${process}, :type :${type}, :f :${f}, :key "k", :value ${value}}`;
    // Concurrent appends, and a get whose result no order explains. A repeated append forces the search.
    const appends = Array.from({ length: 14 }, (_, n) => [n, 'append', `"x ${n % 13} y"`] as const);
    const calls = appends.map(([n, f, value]) => event('invoke', n, f, value));
    const responses = appends.map(([n, f, value]) => event('ok', n, f, value));
    const get = [event('invoke', 20, 'get', 'nil'), event('ok', 20, 'get', '"?"')];
    writeFileSync(file('endless.txt'), [...calls, ...responses, ...get].join('\n'));
    for (const flags of [
      ['--memory', '1'],
      ['--time', '1s'],
    ]) {
      const { code, out } = detcdHere('check', file('endless.txt'), ...flags);
      expect([code, out]).toEqual([3, expect.stringContaining('undecided')]);
    }
  });

  it.each([
    [['missing.log'], "missing.log: can't read it: no such file or directory"],
    [['foreign.txt'], 'foreign.txt: line 1: expected'],
    [['broken.jsonl'], 'broken.jsonl: line 2: expected field call to be two integers'],
    [['nothing.jsonl'], 'nothing.jsonl: line 1: expected detcd'],
    [['junk.bin'], 'found binary data'],
    [['cut.jsonl'], 'cut.jsonl: line 201: expected a whole JSON object, found a truncated one'],
    [['huge.jsonl'], 'huge.jsonl: line 2: expected no field x (known: type, id,'],
    [['half.edn'], 'half.edn: line 1: expected "}", found the end of the file'],
    [['empty'], "empty: expected a report of etcd's robustness suite"],
    [['head.jsonl'], 'head.jsonl: expected operations to check, found none (detcd JSON lines)'],
    [['nemesis.edn'], 'nemesis.edn: expected operations to check, found none'],
    [['part.json'], "found one file of an etcd robustness report (check the report's directory"],
    [['good.jsonl', '--seed', '3'], '--seed applies only with --determinism'],
    [['jepsen.log', '--model', 'store'], "--model store: Jepsen's log can only be checked as registers"],
    [
      ['good.jsonl', '--model', 'pile'],
      "'--model <NAME>' argument 'pile' is invalid. Allowed choices are store, kafka, ",
    ],
    [['good.jsonl', '--model', 'registers'], 'the history has multi-key operations'],
  ])('rejects %j with a message and exit code 2', ([name, ...flags], message) => {
    const { code, err, out } = detcdHere('check', file(name as string), ...flags);
    expect(err).toContain(message);
    expect(out).toBe('');
    expect(code).toBe(2);
  });
});

describe('detcd check of several files', () => {
  it('checks the other files if one cannot be checked', () => {
    const { code, err, out } = detcdHere('check', file('missing.log'), file('bad.jsonl'), file('head.jsonl'));
    expect(code).toBe(2);
    expect(err).toMatch(/missing\.log: can't read it.*\n.*head\.jsonl: expected operations to check/);
    expect(out).toMatch(/FAILED .*bad\.jsonl/);
    expect(out).toMatch(/FAILED {2}3 files: 0 passed, 1 failed, 0 inconclusive, 2 could not be checked\n$/);
  });

  it('reports that in the JSON and in the HTML report', () => {
    const { out } = detcdHere('check', file('head.jsonl'), '--json', '--html', file('refused.html'));
    const { files, total } = JSON.parse(out) as { files: { error: string }[]; total: { refused: number } };
    expect(files[0]?.error).toContain('expected operations to check');
    expect(total.refused).toBe(1);
    expect(readFileSync(file('refused.html'), 'utf8')).toContain('<td>not checked</td>');
  });
});

describe('detcd check of unusual files', () => {
  it('reads standard input and pipes, compressed or not', { tags: 'long' }, () => {
    // Write more than a pipe buffers, so that the pause comes while the reader is running.
    const slowly = `(cat "$0"; yes '' | head -c 70000; sleep 0.05)`;
    for (const [writer, packed, name] of [
      ['cat "$0"', 'packed.jsonl.gz', '/dev/stdin'],
      [slowly, 'good.jsonl', '-'],
    ] as const) {
      const piped = ['-c', `${writer} | "$1" "$2" check "$3"`, file(packed), process.execPath, bin, name];
      const child = spawnSync('sh', piped, { encoding: 'utf8' });
      expect([child.status, child.stderr]).toEqual([0, '']);
      expect(child.stdout).toContain('200 operations');
    }
  });

  it('explains that a history did not start with an empty store', () => {
    const { out } = detcdHere('check', file('late.jsonl'));
    expect(out.replace(/\s+/g, ' ')).toContain('A history has to begin with an empty store');
  });

  it('rejects a huge binary file by its start', () => {
    writeFileSync(file('huge'), '');
    truncateSync(file('huge'), 3 * 2 ** 30);
    expect(detcdHere('check', file('huge')).err).toContain('The file is not UTF-8');
  });

  it("reads the history in a Jepsen test's folder, and names that file in an error", () => {
    const history = join(file('jepsen-test'), 'history.edn');
    mkdirSync(file('jepsen-test'));
    writeFileSync(
      history,
      '{:process 0, :type :invoke, :f :read}\n{:process 0, :type :ok, :f :read, :value 4}\n',
    );
    expect(detcdHere('check', file('jepsen-test')).code).toBe(1);
    writeFileSync(history, '{:process 0, :type :ok, :f :read}\n');
    expect(detcdHere('check', file('jepsen-test')).err).toContain(`${history}: line 1: `);
  });

  it('does not load the simulator for a history', { tags: 'slow' }, () => {
    const hook = `import { registerHooks } from 'node:module';
      registerHooks({ load: (url, context, next) => (console.error(url), next(url, context)) });`;
    const args = [
      '--import',
      `data:text/javascript,${encodeURIComponent(hook)}`,
      bin,
      'check',
      file('bad.jsonl'),
      '--explain',
    ];
    const { status, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' });
    expect([status, stderr]).toEqual([1, expect.stringContaining('history_checkers.js')]);
    expect(stderr).not.toMatch(/simulator\.js|zod\.js/);
  });

  it('reports where a history outgrows the heap', { tags: 'long' }, () => {
    const pair = '0\t:invoke\t:push\t[1 2]\n0\t:ok\t:push\t[1 2]\n';
    writeFileSync(file('long.txt'), pair.repeat(600_000));
    const args = ['--max-old-space-size=100', bin, 'check', file('long.txt')];
    const { status, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' });
    expect(stderr).toMatch(
      /(?:^|\n)\S+long.txt: line \d+: expected a history that fits into a heap of 100 MiB.*\n$/,
    );
    expect(status).toBe(2);
  });

  it('reads gzip-compressed files', () => {
    expect(detcdHere('check', file('packed.jsonl.gz')).code).toBe(0);
  });

  it('skips a byte order mark', () => {
    expect(detcdHere('check', file('marked.jsonl'))).toMatchObject({ code: 0, err: '' });
  });

  it('truncates very long messages', () => {
    const { code, out } = detcdHere('check', file('long.edn'));
    expect(code).toBe(1);
    expect(out).toContain('(100,');
    expect(out.length).toBeLessThan(5000);
  });
});

describe('detcd run --history', () => {
  it('writes a history that detcd check accepts, by revisions and by values', { tags: 'slow' }, () => {
    const path = file('run.jsonl');
    const args = [
      'run',
      'leader-isolated',
      '--seed',
      '2',
      '--members',
      '3',
      '--clients',
      '3',
      '--duration',
      '5s',
    ];
    expect(detcdHere(...args, '--no-out', '--history', path).code).toBe(0);
    expect(detcdHere('check', path)).toMatchObject({ code: 0 });
    expect(detcdHere('check', path, '--model', 'registers')).toMatchObject({ code: 0 });
  });
});

describe('detcd check of long and of undecided histories', () => {
  it('counts lines across read chunks', { tags: 'slow' }, () => {
    const long = realStoreHistory({ ...shape, operations: 2000 }, drawFrom(3));
    const text = writeJsonLines({ operations: long, watches: [] });
    writeFileSync(file('pieces.jsonl'), `${text}{"type":"operation"}`);
    const { err } = detcdHere('check', file('pieces.jsonl'));
    expect(err).toContain(`line ${text.split('\n').length}: expected`);
  });

  it.each([
    ['[:r 0 1]', false],
    ['', true],
  ])('reports which isolation level holds, and whether that is certain: %j', (read, isOpen) => {
    const lines = ['[:w 0 1]', `${read} [:w 0 2]`].flatMap((steps) =>
      ['invoke', 'ok'].map((type) => `{:process 0, :type :${type}, :f :txn, :value [${steps}]}`),
    );
    writeFileSync(file('blind.edn'), lines.join('\n'));
    const output = detcdHere('check', file('blind.edn')).out.replaceAll(/\s+/g, ' ');
    expect(output).toContain('satisfies strict serializable');
    expect(output.includes('anomalies may be missed')).toBe(isOpen);
  });
});
