// Without this file, vitest would use the configuration of the parent repository.
export default { test: { maxWorkers: '100%' } };
