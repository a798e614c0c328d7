// Node loads detcd itself, as it does when detcd is installed. The test stays in the measured process.
export default { test: { pool: 'threads', server: { deps: { external: [/dist.program.(?!vitest)/] } } } };
