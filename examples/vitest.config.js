// Without it vitest would take that of the repository above.
export default { test: { maxWorkers: '100%' } };
