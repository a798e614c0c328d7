/** Rewrites the bundle of a scenario's callback programs for an experiment on their conditions. */
import { createRequire, SourceMap, type SourceMapPayload } from 'node:module';
import { fileURLToPath } from 'node:url';
import { currentLoop } from '../runtimes/callback/event_loop.ts';
import {
  type ConditionHook,
  conditionHookName,
  instrumentConditions,
} from '../runtimes/node/instrument_conditions.ts';
import { writeBundleFile } from './scenario_bundle.ts';

const mapPrefix = '//# sourceMappingURL=data:application/json;base64,';

/** A property may call a program's methods too. It does so outside any turn, and is never forced. */
const conditionHook: ConditionHook = (site, value) => {
  const world = currentLoop()?.host.world;
  return world?.conditionProbe?.evaluate(site, Boolean(value), world.scheduler.nowNs) ?? value;
};

/** Writes and loads a copy of a bundle's `text` whose conditions report to the probe. Returns its path. */
export function writeProbedBundle(bundle: string, text: string): string {
  const mapAt = text.lastIndexOf(mapPrefix);
  const json = Buffer.from(text.slice(mapAt + mapPrefix.length), 'base64').toString();
  const payload = JSON.parse(json) as SourceMapPayload;
  const map = new SourceMap(payload);
  const code = instrumentConditions(bundle, text.slice(0, mapAt), (line, column) => {
    const entry = map.findEntry(line - 1, column);
    if (!('originalLine' in entry) || entry.generatedLine !== line - 1) return undefined;
    // The modules that the bundler generates have schemes of their own.
    const url = new URL(entry.originalSource, payload.sourceRoot);
    return url.protocol === 'file:' ? { path: fileURLToPath(url), line: entry.originalLine + 1 } : undefined;
  });
  const link = `let ${conditionHookName}; export const useHook = (hook) => void (${conditionHookName} = hook);`;
  const path = writeBundleFile(`${code}${link}\n${text.slice(mapAt)}`);
  (createRequire(import.meta.url)(path) as { useHook(hook: ConditionHook): void }).useHook(conditionHook);
  return path;
}
