const { createSocket } = require('node:dgram');
const { once } = require('node:events');
const { StatsD } = require('hot-shots');
const { serve } = require('./serve.cjs');

const collector = createSocket('udp4').bind(8125);
const statsd = new StatsD({ host: 'app' });
serve(async () => {
  statsd.increment('hello');
  return (await once(collector, 'message'))[0];
});
