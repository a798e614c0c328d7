const { collectDefaultMetrics, Counter, register } = require('prom-client');
const { serve } = require('./serve.cjs');

collectDefaultMetrics();
const requests = new Counter({ name: 'hello_total', help: 'Requests' });
serve(() => {
  requests.inc();
  return register.metrics();
});
