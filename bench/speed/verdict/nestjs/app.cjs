// A ticket counter with the imports of an ordinary NestJS service.
// Bug: the count starts over after a restart. Fix: each process has its own series of tickets.
require('reflect-metadata');
require('class-validator');
require('typeorm');
const { randomUUID } = require('node:crypto');
const { hostname } = require('node:os');
const { Controller, Module, Post } = require('@nestjs/common');
const { NestFactory } = require('@nestjs/core');

class Tickets {
  series = process.env.FIXED === '1' ? randomUUID() : hostname();
  count = 0;

  issue() {
    const ticket = `${this.series}/${++this.count}`;
    console.log('issued', { ticket });
    return { ticket };
  }
}

// oxlint-disable-next-line typescript/no-extraneous-class
class App {}

// TypeScript compiles decorators to such calls.
Reflect.decorate(
  [Post()],
  Tickets.prototype,
  'issue',
  Object.getOwnPropertyDescriptor(Tickets.prototype, 'issue'),
);
Reflect.decorate([Controller('tickets')], Tickets);
Reflect.decorate([Module({ controllers: [Tickets] })], App);

void NestFactory.create(App, { logger: false }).then((app) => app.listen(80));
