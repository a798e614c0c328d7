/**
 * Stored fault schedules, for tests that need one particular run of a random scenario. A seed alone selects
 * different faults whenever the nemesis or the triggered faults change.
 *
 * `npm run renew` skips this file: a stored fault schedule is the input of a test.
 */
import { appendFileSync, readFileSync } from 'node:fs';
import { runScenario, type RunRequest } from '../../sim/run/run.ts';
import { withoutRecovery } from '../../sim/faults/schedule.ts';

const file = new URL('testdata/fault_schedules.jsonl', import.meta.url);

type AnyRunRequest = Omit<RunRequest, 'scenario'> & { readonly scenario: { readonly name: string } };
type Schedule = Required<Pick<RunRequest, 'knobs' | 'faultSchedule'>>;

const linesOfFile = (): string[] => readFileSync(file, 'utf8').trimEnd().split('\n');

const schedules = new Map(
  linesOfFile().map((line) => {
    const { key, ...schedule } = JSON.parse(line) as Schedule & { key: string };
    return [key, schedule];
  }),
);

/**
 * Adds the stored faults and knobs to a request. Throws if there are none, unless DETCD_UPDATE=1 is set: then
 * it records them.
 */
export function withStoredFaults<Request extends AnyRunRequest>(request: Request): Request & Schedule {
  const { scenario, seed, members, clients, durationMs, bugs } = request;
  const options = Object.entries({ seed, members, clients, durationMs, bugs }).flatMap(([name, value]) =>
    value === undefined ? [] : [`${name}=${String(value)}`],
  );
  const key = [scenario.name, ...options].join(' ');
  const updates = process.env['DETCD_UPDATE'] === '1';
  let schedule = schedules.get(key);
  if (schedule === undefined) {
    if (!updates) throw new Error(`No fault schedule is stored for "${key}". Record it with DETCD_UPDATE=1.`);
    const { info } = runScenario(request as AnyRunRequest as RunRequest);
    schedule = { knobs: info.options.knobs ?? {}, faultSchedule: withoutRecovery(info.faultSchedule) };
    schedules.set(key, schedule);
    appendFileSync(file, `${JSON.stringify({ key, ...schedule })}\n`);
  }
  return { ...request, ...schedule };
}
