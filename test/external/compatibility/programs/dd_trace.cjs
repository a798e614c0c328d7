require('dd-trace').init({ service: 'greeter', url: 'http://api.example' });

require('./serve.cjs').serve(() => 'hello');
