import { describe, expect, it } from 'vitest';
import { runScenario } from '../../../sim/run/run.ts';
import { highlightOf, type StepContent } from '../../../viz/lessons/highlight.ts';
import { becomes, event, laneOf } from '../../../viz/lessons/lesson.ts';
import { machineOfClient } from '../../../viz/model/connections.ts';
import { requestOf } from '../../../viz/worker/requests.ts';
import { modelOf } from '../page_model.ts';

const faultSchedule = [{ atNs: 3.2e9, kind: 'crash', member: 1, mode: 'drop' }] as const;
const spec = { scenario: 'challenge-no-leader', seed: '1', options: { durationMs: 7000 }, faultSchedule };
const run = modelOf(runScenario(requestOf(spec)));
const crash = event('crash')(run, -1);
const elected = becomes('leader')(run, crash);

describe("a step's highlight", () => {
  const highlight = (at: number, shown: number, isOpen: boolean, more: Partial<StepContent> = {}) => {
    const step = { run, at, shown, stopsBefore: false, question: '', answer: '', ...more };
    const { marked, lit } = highlightOf(step, isOpen);
    return { marked, lit: run.machines.flatMap(({ id }) => (lit.includes(id) ? id : [])) };
  };

  it('marks the machine of its event, and keeps those lit that its text names', () => {
    expect(highlight(crash, crash, false, { question: 'n4 and n3.5 wait.' })).toEqual({
      marked: [1],
      lit: [1, 4],
    });
    expect(highlight(crash, elected, false).marked).toEqual([laneOf(run, elected)]);
  });

  it('marks the machine that applies an entry only if the answer names it', () => {
    const applied = event('apply')(run, elected);
    const lane = laneOf(run, applied);
    expect(highlight(crash, applied, false).marked).toEqual([1]);
    expect(highlight(crash, applied, false, { answer: `n${lane} has it.` }).marked).toEqual([lane]);
  });

  it('does not hint at the answer to an open question', () => {
    expect(highlight(crash, elected, true)).toEqual({ marked: [1], lit: [1, 2, 3, 4, 5] });
    expect(highlight(elected, elected, true, { stopsBefore: true }).marked).toEqual([]);
  });
});

it("a client's machine changes when the client turns to another one", () => {
  const [before, after] = [3.1e9, 6.9e9].map((atNs) => machineOfClient(run, 6, atNs));
  expect(before).toBe(1);
  expect([2, 3, 4, 5]).toContain(after);
});
