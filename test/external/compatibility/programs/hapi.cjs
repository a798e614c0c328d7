const server = require('@hapi/hapi').server({ port: 3000, host: '0.0.0.0' });

server.route({ method: 'GET', path: '/', handler: () => ({ greeting: 'hello' }) });
void server.start();
