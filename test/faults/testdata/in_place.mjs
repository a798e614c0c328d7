import { node, scenario } from 'detcd';

export default scenario({
  machines: { app: node('./save.cjs', { args: ['in-place'], files: { '/data/state.json': '{"count":0}' } }) },
  durationMs: 1000,
  recoveryMs: 100,
});
