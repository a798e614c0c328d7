// The project's detcd is a link. Node must load it, as it does an installed one, without vitest's transform.
export default {
  root: process.cwd(),
  test: { isolate: false, server: { deps: { external: [/dist.program./] } } },
};
