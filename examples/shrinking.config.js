// The configuration of the repository's `npm run test:examples`.
import config from './vitest.config.js';

export default { test: { ...config.test, setupFiles: ['shrinking.setup.ts'] } };
