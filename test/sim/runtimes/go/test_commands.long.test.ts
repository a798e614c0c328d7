/** The commands on a Go package, without a scenario file. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { detcdIn } from '../../../cli/run_here.ts';
import { folderWith, hasGo } from './support.ts';

const source = (name: string, body: string): string => `package ${name}\nimport ("fmt"; "testing")\n${body}`;
const project = (): string =>
  folderWith({
    'go.mod': 'module example.com/a\ngo 1.27\n',
    'mixed/a_test.go': source(
      'mixed',
      `func TestA(t *testing.T) { t.Log("quiet"); fmt.Println("printed") }
      func TestB(t *testing.T) {
        t.Log("first")
        t.Run("good", func(t *testing.T) { t.Log("fine") })
        t.Run("bad", func(t *testing.T) { t.Error("two\\nlines") })
      }
      func TestC(t *testing.T) { t.Skip("later") }
      func TestD(t *testing.T) {
        for name := range map[int]bool{1: true, 2: true} { if name == 2 { t.Fatal("order") }; break }
      }`,
    ),
    'broken/a_test.go': source('broken', 'func TestA(t *testing.T) { fmt.Print(missing) }'),
    'empty/a.go': 'package empty\n',
  });

describe.runIf(hasGo)('a Go package', () => {
  it.each([['-run=A|B|C'], ['-run=A|B|C', '-v'], ['-run=A']])(
    'prints what go test %s %s prints',
    (...flags) => {
      const cwd = project();
      const native = spawnSync('go', ['test', './mixed', ...flags], { cwd, encoding: 'utf8' });
      const { code, out } = detcdIn(cwd, 'run', './mixed', '--no-out', '--', ...flags);
      const packageOutput = (text: string) => text.split(/(?<=\texample.com\/a\/mixed\t).*/)[0];
      expect([code, packageOutput(out)?.replaceAll(/\d\.\d+s/g, '')]).toEqual([
        native.status,
        packageOutput(native.stdout)?.replaceAll(/\d\.\d+s/g, ''),
      ]);
    },
  );

  it('has the same run with and without -v, from any directory, and counts its tests', () => {
    const cwd = project();
    const [plain, verbose] = [
      detcdIn(cwd, 'run', './mixed', '--seed', '8', '--json', '--no-out', '--', '-skip', 'D'),
      detcdIn(join(cwd, 'mixed'), 'run', '.', '--seed', '8', '--json', '--no-out', '--', '-skip', 'D', '-v'),
    ].map(({ out }) => JSON.parse(out) as { digest: string; summary: object });
    expect(plain?.digest).toBe(verbose?.digest);
    expect(plain?.summary).not.toHaveProperty('service');
    detcdIn(cwd, 'run', './mixed', '--', '-skip', 'D');
    expect(detcdIn(cwd, 'show').out).toContain('2 passed, 2 failed, 1 skipped');
    expect(detcdIn(cwd, 'replay').out).toContain('identical');
    expect(detcdIn(cwd, 'export').err).toContain('is a run of Go tests');
  });

  it('lists each failing test of a swarm with a command, and shrinks the chosen one', () => {
    const cwd = project();
    const { out } = detcdIn(cwd, 'swarm', './mixed', '--seeds', '30', '--json', '--', '-run', 'B|D');
    type Failure = { cause: { test: string }; runs: { seed: string; reproduce: string }[] };
    const [always, flaky] = (JSON.parse(out) as { failures: [Failure, Failure] }).failures;
    expect([always.cause.test, always.runs.length, flaky.cause.test]).toEqual(['TestB/bad', 30, 'TestD']);
    expect(flaky.runs.length).toBeLessThan(30);
    const { seed = '', reproduce } = flaky.runs[0] ?? {};
    expect(reproduce).toBe(`npx detcd run ./mixed --seed ${seed} -- -run 'B|D'`);
    const shrunk = detcdIn(cwd, 'shrink', './mixed', '--seed', seed, '--test', 'TestD', '--', '-run', 'B|D');
    expect(shrunk.out).toMatch(/^SHRUNK .*"TestD"/);
  });

  it('passes a test in which a refused request is the point, and reports no service', () => {
    const cwd = folderWith({
      'go.mod': 'module example.com/a\ngo 1.27\n',
      'a_test.go': `package a
        import ("net/http"; "net/http/httptest"; "testing")
        func TestRefused(t *testing.T) {
          mux := http.NewServeMux()
          mux.HandleFunc("GET /", func(http.ResponseWriter, *http.Request) {})
          server := httptest.NewServer(mux)
          defer server.Close()
          if got, _ := http.Get(server.URL); got.StatusCode != 200 { t.Error(got.Status) }
          if got, _ := http.Post(server.URL, "", nil); got.StatusCode != 405 { t.Error(got.Status) }
        }`,
    });
    const { code, out } = detcdIn(cwd, 'run', '.', '--json', '--no-out');
    const json = JSON.parse(out) as object;
    expect([code, json]).toMatchObject([
      0,
      {
        tests: { passed: 1, failed: 0 },
        summary: { traceEvents: expect.any(Number) as unknown },
        lanes: [{ kind: 'world' }, { kind: 'client' }],
        verdict: { checks: [{ id: 'tests/pass' }] },
      },
    ]);
    for (const field of ['incidents', 'measurement', 'summary.outages'])
      expect(json).not.toHaveProperty(field);
  });

  it('passes the variables of --env, and repeats them before the flags of go test', () => {
    const cwd = folderWith({
      'go.mod': 'module example.com/a\ngo 1.27\n',
      'a_test.go': `package a
        import ("os"; "testing")
        func TestA(t *testing.T) { t.Error("level", os.Getenv("LEVEL")) }`,
    });
    const { out } = detcdIn(cwd, 'run', '.', '--env', 'LEVEL=2', '--no-out', '--', '-v');
    expect(out).toContain('a_test.go:3: level 2');
    expect(out).toContain('npx detcd run . --seed 1 --env LEVEL=2 -- -v');
  });

  it('groups the waiting lines of a hang', () => {
    const cwd = folderWith({
      'go.mod': 'module example.com/a\ngo 1.27\n',
      'a_test.go': `package a
        import ("sync"; "testing")
        func work(mutex *sync.Mutex, jobs chan int) {
          mutex.Lock()
          <-jobs
        }
        func TestHang(t *testing.T) {
          mutex, jobs := new(sync.Mutex), make(chan int)
          for range 60 { go work(mutex, jobs) }
          make(chan int) <- 1
        }`,
    });
    const { failure } = JSON.parse(detcdIn(cwd, 'run', '.', '--json').out) as { failure: object };
    expect(failure).toMatchObject({
      details: [
        { count: 1, state: 'send', line: 'a/a_test.go:10', function: 'TestHang' },
        { count: 59, state: 'lock', line: 'a/a_test.go:4', createdAt: 'a/a_test.go:9' },
        { count: 1, state: 'receive', line: 'a/a_test.go:5' },
      ].map((fields) => ({ role: 'goroutines', fields })),
    });
    expect(detcdIn(cwd, 'show').out).toContain('59 × waiting for a lock at a/a_test.go:4 in work');
  });

  it('names the stall that a failure needs, and the goroutine that it holds', () => {
    const cwd = folderWith({
      'go.mod': 'module example.com/a\ngo 1.27\n',
      'a_test.go': `package a
        import ("testing"; "time")
        func TestLate(t *testing.T) {
          done := make(chan int)
          go func() { close(done) }()
          time.Sleep(3 * time.Millisecond)
          select { case <-done: default: t.Fatal("late") }
        }`,
    });
    expect(detcdIn(cwd, 'swarm', '.', '--seeds', '50', '--stop-on-failure').code).toBe(1);
    const { out } = detcdIn(cwd, 'shrink');
    expect(out).toContain('1 × stalled at a/a_test.go:5');
    expect(out).toMatch(/stalls .* at a\/a_test.go:5,.*\n {2}The failure needs this stall\./);
    expect(out).not.toContain('FAULT');
  });

  it.each([
    [['./empty'], './empty has no _test.go file'],
    [['./broken'], 'undefined: missing'],
    [['./mixed', '--', '-race'], '-race does not work'],
    [['./mixed', '-run', 'A'], '-run: put the flags of go test last'],
    [['split-vote', '--', '-v'], 'need the directory of a Go package'],
  ])('rejects %j', (args, message) => {
    const { code, err } = detcdIn(project(), 'run', ...args);
    expect([code, err]).toEqual([2, expect.stringContaining(message)]);
  });
});
