// The test that `detcd init` writes (cli/init/template.ts), with its TODOs completed.
import { node, tests } from 'detcd';
import { simTest } from 'detcd/vitest';

const notes = (env) => ({
  machines: { api: node('./server.mjs', { env, ready: { port: true } }) },
  workload: tests('./detcd-workload.mjs', { sideBySide: true }),
});

simTest('notes survives faults', { ...notes({ FIXED: '1' }), seeds: 20 });
simTest('a crash loses a note', { ...notes({}), seeds: 50 });
