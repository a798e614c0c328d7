/** A comment or a log line must leave the run of a seed as it is. */
import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { completeScenario } from '../../../../sim/load/complete_scenario.ts';
import { openRun, runScenario } from '../../../../sim/run/run.ts';
import { shrink } from '../../../../sim/search/shrink/shrink.ts';
import { tests } from '../../../../sim/workloads/tests/workload.ts';
import { folderWith, hasGo } from './support.ts';

const read = (name: string): string =>
  readFileSync(new URL(`testdata/edits/${name}`, import.meta.url), 'utf8');
const seeds = Array.from({ length: 16 }, (_, at) => String(at + 1));

const imports = '"encoding/json"\n"log"\n"log/slog"\n"os"\n"strings"';
const logLines = `
log.Printf("%d %v %v %v", worker, &shared, keys, time.Since(start))
t.Logf("%s at %s", strings.Repeat("x", 50_000)[:round], time.Now().Format(time.RFC3339Nano))
slog.Info("round", "now", time.Now(), "text", fmt.Sprint(round), "map", map[string]int{"a": round})
encoded, _ := json.Marshal(keys)
fmt.Fprintln(os.Stderr, string(encoded), time.Now().UnixNano())
fmt.Println(len(strings.Repeat("y", 200_000+round)))`;

function scenarioOf(test: string, isEdited: boolean) {
  const source = read('edits_test.go');
  const edited = source
    .replace('// IMPORTS', imports)
    .replace('// LOG', logLines)
    .replace('// COMMENT', '// One.\n// Two.\nlog.Print(value)');
  const folder = folderWith({ 'go.mod': read('go.mod'), 'edits_test.go': isEdited ? edited : source });
  return completeScenario({ workload: tests(folder, { goArgs: ['-run', test] }) }, 'suite.ts');
}

describe.runIf(hasGo)('log lines and comments', () => {
  it('change no schedule, time or random number', () => {
    const [before = [], after = []] = [false, true].map((isEdited) => {
      const scenario = scenarioOf('Everything', isEdited);
      return seeds.map((seed) => {
        const run = openRun({ scenario, seed });
        expect(run.close().info.verdict.passed).toBe(true);
        const lines = run.state.logs().map(({ text }) => text);
        expect(lines.length > 300).toBe(isEdited);
        return lines.find((line) => line.startsWith('outcome'));
      });
    });
    expect(new Set(before).size).toBe(seeds.length);
    expect(after).toEqual(before);
  });

  it('keep the failing seeds, and a shrunk failure', () => {
    const [original, edited] = [scenarioOf('LostUpdate', false), scenarioOf('LostUpdate', true)];
    const [before = [], after] = [original, edited].map((scenario) =>
      seeds.filter((seed) => !runScenario({ scenario, seed }).info.verdict.passed),
    );
    expect(after).toEqual(before);
    const [seed = ''] = before;
    const { faultSchedule } = shrink({ scenario: original, seed }, { attempts: 100 }).after;
    expect(faultSchedule).toMatchObject([
      { stalls: [{ point: expect.stringContaining(':TestLostUpdate#') }] },
    ]);
    const { violations } = runScenario({ scenario: edited, seed, faultSchedule }).info.verdict;
    expect(violations).toMatchObject([{ cause: { test: 'TestLostUpdate' } }]);
  });
});
