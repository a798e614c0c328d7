/**
 * The thread that loads one version of a scenario's file for `detcd view`. The user's code never runs in the
 * server's own thread, which therefore survives an endless loop or an exit at the top level of a module.
 */
import { isBuiltin, SourceMap, type SourceMapPayload } from 'node:module';
import { dirname, resolve } from 'node:path';
import { parentPort, workerData } from 'node:worker_threads';
import { UsageError } from '../../sim/base/usage_error.ts';
import { splitParameters } from '../../sim/load/parameters.ts';
import { readSources } from '../../sim/load/sources.ts';
import { withoutCombinations } from '../../sim/run/scenario/deployment.ts';
import { locate } from '../../sim/run/world/location.ts';
import { bundle } from '../../sim/runtimes/node/bundler.ts';
import { currentInput } from '../../sim/host/inputs.ts';
import { loader } from '../shared/run_selection.ts';
import type { BrowserScenario, LoadMessage } from './watched_scenario.ts';

const path = workerData as string;
const absolute = resolve(splitParameters(path).file);
const runInstead = `Use \`detcd run ${path}\`, which writes a report.`;

// oxlint-disable-next-line unicorn/require-post-message-target-origin -- this is not a window
const post = (message: LoadMessage): void => parentPort?.postMessage(message);

function load(): BrowserScenario {
  // The bundler comes first, because Node's own error for invalid syntax has no line.
  const bundled = bundle({ file: absolute, target: 'browser' });
  if ('error' in bundled) {
    const needsNode = isBuiltin(/Could not resolve "(.*)"/.exec(bundled.error)?.[1] ?? '');
    const problem = needsNode
      ? `${path} can't run in a browser. ${runInstead}`
      : `${path}: can't compile it:`;
    throw new UsageError(`${problem}\n${bundled.error}`);
  }
  const { name, machines, origin } = loader.load(path);
  if (origin.parameters !== undefined)
    throw new UsageError(`${path}: a scenario with parameters can't run in a browser. ${runInstead}`);
  if (withoutCombinations(machines).some(({ kind }) => ['node', 'go', 'postgres', 'redis'].includes(kind)))
    throw new UsageError(
      `${path}: node(), go(), postgres() and redis() services can't run in a browser. ${runInstead}`,
    );
  return { name, script: scriptOf(name, bundled.code) };
}

/** Returns the script that defines the `OwnModule` of viz/worker/own_scenario.ts. */
function scriptOf(name: string, bundled: string): string {
  const at = bundled.lastIndexOf('//# sourceMappingURL=');
  const code = bundled.slice(0, at);
  const payload = Buffer.from(bundled.slice(bundled.indexOf(',', at) + 1), 'base64').toString();
  const map = new SourceMap(JSON.parse(payload) as SourceMapPayload);
  // The bundle is not minified, so the start of a line is enough to find its source.
  const places = code.split('\n').map((text, line) => {
    const entry = map.findEntry(line, Math.max(0, text.search(/\S/)));
    return 'originalSource' in entry && entry.generatedLine === line
      ? `${entry.originalSource}:${entry.originalLine + 1}`
      : '';
  });
  const fields = `name: ${JSON.stringify(name)}, url: import.meta.url, places: ${JSON.stringify(places)}`;
  // The code starts on the first line, so that its line numbers are those of the script.
  return `globalThis.ownModule = { ${fields}, load: (require, module, exports) => {${code}\n} };`;
}

function describeError(error: unknown): string {
  if (!(error instanceof Error)) return `${path}: threw ${String(error)}`;
  const thrown = error instanceof UsageError ? error.cause : error;
  const { location } = locate(thrown instanceof Error ? thrown.stack : '');
  return error.message + (location === undefined ? '' : `\nat ${location.file}:${location.line}`);
}

// The file itself is missing for a moment while some editors save it.
const sources = [currentInput('content', absolute), ...readSources(absolute)];
const folders = new Set(sources.flatMap(({ kind, subject }) => (kind === 'content' ? dirname(subject) : [])));
post({ sources, listings: [...folders].map((folder) => currentInput('names', folder)) });
try {
  post(load());
} catch (error) {
  post({ error: describeError(error) });
}
// The user's modules may have started timers.
process.exit();
