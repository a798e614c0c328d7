const Sentry = require('@sentry/node');

Sentry.init({ dsn: 'https://key@api.example/1', tracesSampleRate: 1 });

require('./serve.cjs').serve(() => {
  Sentry.captureException(new Error('greeted'));
  return 'hello';
});
