const { serve } = require('./serve.cjs');
const log = require('pino')({ transport: { target: 'pino-pretty' } });

serve(() => {
  log.info('greeted');
  return 'hello';
});
