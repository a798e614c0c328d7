import Fastify from 'fastify';

const schema = { response: { 200: { type: 'object', properties: { greeting: { type: 'string' } } } } };
const app = Fastify({ logger: true }).get('/', { schema }, async () => ({ greeting: 'hello' }));
await app.listen({ port: 3000, host: '0.0.0.0' });
