// Splits each large chunk of the bundle in two, because V8's code cache is available only for scripts:
//
//     NAME.js    import { a } from './other.js';
//                import evaluate from '#chunk/NAME.cjs';
//                export const [b] = evaluate(import.meta.url, a);
//
//     NAME.cjs   module.exports = function (url, a) { ...the chunk's code...; return [b]; };
//
// In Node, package.json maps `#chunk/*` to sim/host/code_cache.ts, which loads the script. A bundler
// gets the script itself, even one for Node: bundlers match the condition `node`, but not `node-addons`.
//
// Imports and exports are copied once, so none may be reassigned.
import { existsSync, renameSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { parseSync } from 'vite';

/** @import { Plugin } from 'vite' */

/** A smaller chunk compiles in a few milliseconds. */
const chunkBytesMin = 100_000;
/** The cache is taken after a run, so it would never be written for the chunks of the real server. */
const simulatorModule = /[\\/](?:sim|scenarios|zod)[\\/]/;

/** The parameter that replaces `import.meta`. It has the same length, so the source map's columns still fit. */
const metaName = '$importMeta';

/**
 * Replaces each `import.meta`, which a script cannot have. Only a parser tells it from the same text in a
 * string, such as the source of a file that detcd writes.
 * @param {string} code
 */
function withoutImportMeta(code) {
  if (!code.includes('import.meta')) return code;
  return parseSync('chunk.mjs', code).module.importMetas.reduce(
    (text, { start, end }) => text.slice(0, start) + metaName + text.slice(end),
    code,
  );
}

/**
 * Returns the ES module and the script for a chunk. It relies on the bundler's output format: the imports come
 * first and the exports last, each on one line. The script keeps every line's number, for the source map.
 * @param {string} code
 * @param {string} loader the specifier of the function that evaluates the script
 */
export function splitChunk(code, loader) {
  const imports = /^(?:import .*\n)*/.exec(code)?.[0] ?? '';
  const names = [...imports.matchAll(/^import (.*) from "/gm)].flatMap(
    ([, clause = '']) => clause.match(/[\w$]+(?=,| }|$)/g) ?? [],
  );
  const end = code.lastIndexOf('\nexport { ');
  const exports = code
    .slice(end + '\nexport { '.length, code.indexOf(' };', end))
    .split(', ')
    .map((each) => each.split(' as '));
  const body = withoutImportMeta(code).slice(imports.length, end);
  const parameters = ['$url', ...names].join(', ');
  const aliases = exports.map((each, at) => `$${at} as ${each.at(-1)}`);
  return {
    module: `${imports}import evaluate$ from '${loader}';
const [${exports.map((_, at) => `$${at}`).join(', ')}] = evaluate$(${['import.meta.url', ...names].join(', ')});
export { ${aliases.join(', ')} };
`,
    // The parentheses make V8 compile the function at once, instead of parsing it twice.
    script: `module.exports = (function (${parameters}) { 'use strict'; const ${metaName} = { url: $url };${imports.replaceAll(/.+/g, '')}${body}
return [${exports.map(([local]) => local).join(', ')}]; });
`,
  };
}

/**
 * Returns the plugin. `loaderOf` returns the specifier that evaluates a script, given its path in the bundle
 * and the chunk's code, or null to leave the chunk as it is.
 * @param {(script: string, code: string) => string | null} loaderOf
 * @returns {Plugin}
 */
export function cachedChunks(loaderOf) {
  return {
    name: 'cached-chunks',
    writeBundle({ dir = '' }, bundle) {
      for (const chunk of Object.values(bundle)) {
        if (chunk.type !== 'chunk' || chunk.code.length < chunkBytesMin) continue;
        if (!chunk.moduleIds.some((id) => simulatorModule.test(id))) continue;
        const name = chunk.fileName.replace(/\.js$/, '.cjs');
        const loader = loaderOf(name, chunk.code);
        if (loader === null) continue;
        const { module, script } = splitChunk(chunk.code, loader);
        const [modulePath, scriptPath] = [join(dir, chunk.fileName), join(dir, name)];
        const hasMap = existsSync(`${modulePath}.map`);
        if (hasMap) renameSync(`${modulePath}.map`, `${scriptPath}.map`);
        writeFileSync(modulePath, module);
        writeFileSync(scriptPath, hasMap ? `${script}//# sourceMappingURL=${basename(name)}.map\n` : script);
      }
    },
  };
}
