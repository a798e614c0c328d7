import Koa from 'koa';

new Koa().use((context) => (context.body = { greeting: 'hello' })).listen(3000);
