const { serve } = require('./serve.cjs');
const log = require('pino')();

serve(() => {
  log.info('greeted');
  return 'hello';
});
