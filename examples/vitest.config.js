import { detcd } from 'detcd/vitest-plugin';

// Without this file, vitest would use the configuration of the parent repository. A linked detcd is not in
// node_modules, so vitest would also transform all of it, which slows down every run.
export default {
  plugins: [detcd()],
  test: { maxWorkers: '100%', server: { deps: { external: [/dist.program.(?!vitest)/] } } },
};
