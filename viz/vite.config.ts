import { fileURLToPath } from 'node:url';
import { defineConfig } from 'vite';
import { standalonePage } from './standalone_plugin.ts';

const root = fileURLToPath(new URL('.', import.meta.url));

export default defineConfig({
  root,
  base: './',
  plugins: [standalonePage(root)],
  worker: { format: 'es' },
  build: {
    outDir: '../dist/viz',
    emptyOutDir: true,
    target: 'es2023',
    modulePreload: { polyfill: false },
    // A source map would be most of what is published.
    sourcemap: false,
    license: { fileName: 'LICENSES.md' },
    // The standalone page is a build within the build, which takes as long.
    rolldownOptions: {
      checks: { pluginTimings: false },
      // What the first part shares with those on demand is one file: each file is a request, and gzipped by itself.
      output: {
        codeSplitting: {
          groups: [
            { name: 'shared', test: /viz.(model.(?!build_columns)|drawing.dom|page)/, minShareCount: 2 },
          ],
        },
      },
    },
  },
});
