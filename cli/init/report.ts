/** The report of `detcd init`: what it has read, what the boot showed, and what to do next. */
import { shellQuote } from '../../core/host/printing.ts';
import { errorLines } from '../../sim/base/usage_text.ts';
import { fullySimulated } from '../../sim/run/machines/process.ts';
import { describeObstacle } from '../../sim/trace/obstacle.ts';
import { type Attempt, failsEveryRequest, isWorking, wantedConfigFile } from './corrections.ts';
import { databaseKinds } from './databases.ts';
import { findInitScripts } from './migrations.ts';
import { describeLaunch, describeMigration, settingsOf, type TestPlan } from './plan.ts';
import type { TestTarget } from './runner.ts';
import { dummySecret } from './secrets.ts';

const linesShown = 15;
const routesShown = 8;

/** `setup` has the lines on the runner's configuration. */
export function reportOf(attempt: Attempt, target: TestTarget, setup: readonly string[] = []): string {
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
    ...section('Not copied, because it may be secret', dummiesOf(plan)),
    ...section('Not requested', skippedRoutesOf(attempt)),
    ...outcomeOf(attempt),
    ...(boot.hasIdleDatabases
      ? [
          '',
          'WARNING: no request reached a database, so the test does not check how the service copes with their faults.',
          indented('Give httpWorkload() `paths` that read data, `headers` with credentials, or `openApi`.'),
        ]
      : []),
    '',
    ...setup,
    `Wrote ${directory.shown(target.path)}, for ${target.runner}. ${isWorking(attempt) ? 'Run it' : 'Fix the problem in it or in the project, and run it'}:`,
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

function dummiesOf(plan: TestPlan): string[] {
  const { env } = settingsOf(plan);
  const names = plan.variables
    .filter(
      ({ name, value, file }) => /\.ya?ml$/.test(file) && value !== undefined && env[name] === plan.env[name],
    )
    .filter(({ name, value }) => name in env && (env[name] !== value || value === dummySecret))
    .map(({ name }) => name);
  const [{ script = '', args = [] }] = plan.launches;
  return [
    ...(names.length === 0 ? [] : [`The test has dummies for ${names.join(', ')}.`]),
    ...([script, ...args].join().includes(dummySecret)
      ? ['Its command has a dummy in place of each SECRET.']
      : []),
  ];
}

function skippedRoutesOf({ plan: { requests, skippedRoutes }, boot }: Attempt): string[] {
  if (requests === undefined || boot.stage !== 'listening') return [];
  const dropped = (isWanted: (status: number) => boolean): string[] =>
    [...boot.statuses]
      .filter(
        ([path, status = 0]) =>
          isWanted(status) && requests.openApi === undefined && !requests.paths.includes(path),
      )
      .map(([path, status]) => `GET ${path} (${status})`);
  const groups = [
    [dropped((status) => status >= 500), 'These fail without any fault, which may be a bug'],
    [dropped((status) => status === 401 || status === 403), 'These need credentials in `headers`'],
    [
      [...dropped((status) => status === 400 || status === 422), ...skippedRoutes.withParameters],
      'These need parameters, from `paths` or `openApi`',
    ],
    [skippedRoutes.withBody, 'These write, so they need an OpenAPI document in `openApi`'],
  ] as const;
  return groups
    .filter(([routes]) => routes.length > 0)
    .map(([routes, reason]) => {
      const more = routes.length > routesShown ? ` and ${routes.length - routesShown} more` : '';
      return `${reason}: ${routes.slice(0, routesShown).join(', ')}${more}`;
    });
}

function outcomeOf(attempt: Attempt): string[] {
  const { plan, boot } = attempt;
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
    running: `Without faults, ${machine} keeps running and listens on no TCP port${port === undefined ? ', so the test has no workload' : plan.hasListenCall ? ', although its source has a call that listens' : ''}.`,
    listening: `Without faults, ${machine} is ready on port ${port} after ${(boot.readyMs / 1000).toFixed(2)} s of virtual time.${responses}`,
  }[boot.stage];
  if (isWorking(attempt) && boot.stage === 'listening') return [headline];
  const config = wantedConfigFile(plan, boot);
  return [
    headline,
    ...(failsEveryRequest(boot) ? [indented('No request got a status below 500.')] : []),
    ...violations.map(indented),
    ...boot.hungPaths.map((path) =>
      indented(`${path} hangs without any fault. If it is meant to wait, remove it from the workload.`),
    ),
    ...(lastOutput.length === 0 ? [] : ['Its last output:', ...lastOutput.map(indented)]),
    ...(config === undefined
      ? []
      : [
          `It needs a configuration file, and the project has no example. Give its text to ${plan.application.runtime}():`,
          indented(`files: { '${config}': '...' }`),
        ]),
  ];
}
