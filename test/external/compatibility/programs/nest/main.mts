import 'reflect-metadata';
import { Controller, Get, Injectable, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';

@Injectable()
class Greeter {
  readonly greeting = 'hello';
}

@Controller()
class GreetingController {
  constructor(private readonly greeter: Greeter) {}

  @Get()
  greet(): string {
    return this.greeter.greeting;
  }
}

@Module({ controllers: [GreetingController], providers: [Greeter] })
class AppModule {}

await (await NestFactory.create(AppModule)).listen(3000);
