/** The report of `detcd init`: what it has read, what the boot showed, and what to do next. */
import { shellQuote } from '../../core/host/printing.ts';
import { errorLines } from '../../sim/base/usage_text.ts';
import { fullySimulated } from '../../sim/run/machines/process.ts';
import { describeObstacle } from '../../sim/trace/obstacle.ts';
import { type Attempt, isHealthy, wantedConfigFile } from './corrections.ts';
import { databaseKinds } from './databases.ts';
import { findInitScripts } from './migrations.ts';
import { describeLaunch, describeMigration, type TestPlan } from './plan.ts';
import type { TestTarget } from './runner.ts';

const linesShown = 15;

export function reportOf(attempt: Attempt, target: TestTarget): string {
  const { plan, boot, corrections } = attempt;
  const { directory } = plan.application;
  const lines = [
    ...section('Found', findingsOf(attempt)),
    ...section('Learned from the boot', corrections),
    ...section('Not simulated', [
      ...plan.omissions,
      // The error of a setup lists its own.
      ...(boot.stage === 'rejected' ? [] : boot.obstacles.map(describeObstacle)),
    ]),
    ...outcomeOf(attempt),
    '',
    `Wrote ${directory.shown(target.path)}, for ${target.runner}. ${isHealthy(boot) ? 'Run it' : 'Fix the problem in it or in the project, and run it'}:`,
    ...[
      ...(directory.shown() === '.' ? [] : [`cd ${shellQuote(directory.shown())}`]),
      ...target.commands,
    ].map(indented),
  ];
  return lines.join('\n');
}

const indented = (text: string): string => text.replaceAll(/^/gm, '  ');

function section(heading: string, lines: readonly string[]): string[] {
  return lines.length === 0 ? [] : [`${heading}:`, ...lines.map(indented), ''];
}

function findingsOf({ plan, boot }: Attempt): string[] {
  const { databases, envFiles, variables, requests } = plan;
  const isPrivate = variables.some((each) => each.isPrivate === true && envFiles.includes(each.file));
  const rows = [
    [plan.machine, describeLaunch(plan.launches[0], plan.application.runtime)],
    ...databases.map((each) => {
      const isUnused = boot.stage === 'listening' && !boot.calledDatabases.includes(each.name);
      const setup = each === databases.find(({ kind }) => kind === 'postgres') ? `, ${setupOf(plan)}` : '';
      const use = isUnused ? '. The boot did not connect to it' : '';
      return [each.name, `${databaseKinds[each.kind].title} (${each.reason})${setup}${use}`];
    }),
    ...(envFiles.length === 0
      ? []
      : [
          [
            'variables',
            `${envFiles.join(', ')}${isPrivate ? ', read at each run. CI needs such a file too' : ''}`,
          ],
        ]),
    ...(requests === undefined
      ? []
      : [
          [
            'requests',
            requests.openApi === undefined ? `GET ${requests.paths.join(', ')}` : `from ${requests.openApi}`,
          ],
        ]),
  ];
  const width = Math.max(...rows.map(([label = '']) => label.length));
  return rows.map(([label = '', text]) => `${label.padEnd(width)}  ${text}`);
}

function setupOf({ application, databases, migrations }: TestPlan): string {
  const steps = new Set([
    ...findInitScripts(application.directory, databases.find(({ kind }) => kind === 'postgres')?.compose),
    ...migrations.slice(0, 1).map(describeMigration),
  ]);
  return steps.size === 0 ? 'which starts empty' : `set up by ${[...steps].join(' and ')}`;
}

function outcomeOf({ plan, boot }: Attempt): string[] {
  const { machine, port, requests } = plan;
  const kept = [...boot.statuses].filter(
    ([path]) => requests?.openApi !== undefined || requests?.paths.includes(path),
  );
  const statuses = [...new Set(kept.map(([, status]) => status))]
    .filter((each) => each !== undefined)
    .sort((a, b) => a - b);
  const responses = statuses.length === 0 ? '' : ` It responded with ${statuses.join(', ')}.`;
  const lastOutput = errorLines(boot.output).slice(-linesShown);
  const violations = boot.violations
    .filter(({ id }) => id !== fullySimulated.id || boot.obstacles.length === 0)
    .map(
      ({ id, message, location }) =>
        `${id}: ${message}${location === undefined ? '' : ` (${location.file}:${location.line})`}`,
    );
  if (boot.stage === 'rejected') return ['The boot failed:', indented(boot.output)];
  const headline = {
    exited: `Without faults, ${machine} exits with code ${boot.exitCode}${boot.listeners.length === 0 ? ' before it listens' : ''}.`,
    running: `Without faults, ${machine} keeps running and listens on no port${port === undefined ? ', so the test has no workload' : ''}.`,
    listening: `Without faults, ${machine} is ready on port ${port} after ${(boot.readyMs / 1000).toFixed(2)} s of virtual time.${responses}`,
  }[boot.stage];
  if (isHealthy(boot) && boot.stage === 'listening') return [headline];
  const config = wantedConfigFile(plan, boot);
  return [
    headline,
    ...violations.map(indented),
    ...(lastOutput.length === 0 ? [] : ['Its last output:', ...lastOutput.map(indented)]),
    ...(config === undefined
      ? []
      : [
          `It needs a configuration file, and the project has no example. Give its text to ${plan.application.runtime}():`,
          indented(`files: { '${config}': '...' }`),
        ]),
  ];
}
