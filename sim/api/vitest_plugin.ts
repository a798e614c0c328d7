/**
 * `detcd/vitest-plugin`: the plugin for vitest's configuration. It is not a part of `detcd/vitest`, because
 * that imports vitest's test API, which works only in a test.
 */
import type { VitestPluginContext } from 'vitest/node';
import { TestSelection } from '../testing/test_selection.ts';

/**
 * Returns the plugin that makes `vitest --watch`, `vitest --changed` and `vitest related` follow the files
 * that simulated programs read. With `projects`, add it to each project.
 *
 * @example
 * import { detcd } from 'detcd/vitest-plugin';
 *
 * export default { plugins: [detcd()] };
 */
export function detcd(): { readonly name: string } {
  // The declared type leaves out the hook, so that it fits every version of Vite and vitest.
  const plugin = {
    name: 'detcd',
    configureVitest: ({ project }: VitestPluginContext) => new TestSelection(project).install(),
  };
  return plugin;
}
