const log4js = require('log4js');
const { serve } = require('./serve.cjs');

log4js.configure({
  appenders: { file: { type: 'file', filename: '/data/app.log' } },
  categories: { default: { appenders: ['file'], level: 'info' } },
});
serve(() => {
  log4js.getLogger().info('greeted');
  return 'hello';
});
