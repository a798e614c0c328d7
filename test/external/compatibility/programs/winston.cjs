const { createLogger, transports } = require('winston');
const { serve } = require('./serve.cjs');

const log = createLogger({ transports: [new transports.File({ filename: '/data/app.log' })] });
serve(() => {
  log.info('greeted');
  return 'hello';
});
