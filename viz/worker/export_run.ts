/** Exports a run of a built-in scenario as a test or a scenario file, with the script of `detcd export`. */
import { nsPerMs } from '../../core/limits.ts';
import { findScenario } from '../../scenarios/catalogue.ts';
import { literal } from '../../sim/base/literal.ts';
import { MessageError, msg } from '../../sim/base/message.ts';
import { openRun } from '../../sim/run/run.ts';
import { anchorFaults } from '../../sim/search/stored/anchors.ts';
import { nemesisMethod, scriptsFor } from '../../sim/search/stored/nemesis_script.ts';
import { scriptedEtcd } from '../../sim/services/etcd/scripted_source.ts';
import type { ExportedFile, ExportRequest } from '../model/worker_protocol.ts';
import { requestOf } from './requests.ts';
import { layoutOf } from '../../sim/run/scenario/layout.ts';

/** Returns a file that repeats the run. Throws MessageError if no file could import its workload. */
export function exportRun({ spec, form }: ExportRequest): ExportedFile {
  const request = requestOf(spec);
  if (request.scenario !== findScenario(spec.scenario) || request.load !== undefined)
    throw new MessageError(
      msg(
        'viewer/not-exportable',
        'only a built-in scenario with its whole workload can be exported here: save the trace, and pass it to `detcd export`',
      ),
    );
  const run = openRun(request);
  const steps = anchorFaults(run, { isScripted: true, isExact: true });
  const { info } = run.close();
  const { members, clients, durationMs, bugs } = info.options;
  // Only a script that starts early can inject a fault during the boot. Its clients then have to sleep.
  const startNs = run.world.measured.fromNs;
  const hasBootFault = startNs > 0 && run.faultSchedule.some(({ atNs }) => atNs <= startNs);
  const knobs = hasBootFault ? { ...info.options.knobs, earlyStart: 1 } : info.options.knobs;
  const machines = scriptedEtcd(request.scenario, { members, knobs }, 'original');
  const isTest = form === 'test';
  const name = `${info.scenario}-${info.seed}-${info.digest.slice(0, 8)}${isTest ? '.test' : ''}.ts`;
  const testOptions = { seeds: 1, from: Number(info.seed), members, ...(bugs.length > 0 && { bugs }) };
  const { primary } = layoutOf(request.scenario);
  // `machines` gives etcd the run's size.
  const isDefaultSize = primary.service.kind === 'etcd' || members === primary.members.length;
  const sizeFlag = isDefaultSize ? '' : ` --members ${members}`;
  const bugFlag = bugs.length > 0 ? ` --bug ${bugs.join(',')}` : '';
  const lines = [
    `import { ${machines === undefined ? '' : 'etcd, '}scenario } from 'detcd';`,
    `import { findScenario } from 'detcd/etcd';`,
    ...(isTest ? [`import { simTest } from 'detcd/vitest';`] : []),
    '',
    '// As in the viewer, a run may pass without any request or fault.',
    `const original = { ...findScenario(${literal(info.scenario)}), expectsRequests: false, rejectsVacuousPass: false };`,
    '',
    `// The faults of the run with digest ${info.digest}, under build ${info.build}.`,
    'const recorded = scenario({',
    '  ...original,',
    ...(machines === undefined ? [] : [`  ${machines},`]),
    `  clients: ${clients},`,
    `  durationMs: ${hasBootFault ? run.world.faultsEndNs / nsPerMs : durationMs},`,
    ...(hasBootFault
      ? [
          '  *workload(client) {',
          `    yield* client.sleep(${startNs / nsPerMs});`,
          '    yield* original.workload(client);',
          '  },',
        ]
      : []),
    ...nemesisMethod(scriptsFor({ ...request, ...(knobs && { knobs }) }, steps, { isExact: true }).exact).map(
      (line) => `  ${line}`,
    ),
    '});',
    '',
    isTest
      ? `simTest(${literal(`${info.scenario}, seed ${info.seed}`)}, ${literal(testOptions)}, recorded);`
      : `// npx detcd run ./${name} --seed ${info.seed}${sizeFlag}${bugFlag}\nexport default recorded;`,
    '',
  ];
  return { type: 'export', name, text: lines.join('\n') };
}
