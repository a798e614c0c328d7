import { createServer } from 'node:http';
import { PrismaPg } from '@prisma/adapter-pg';
import { PrismaClient } from './generated/client.ts';

const prisma = new PrismaClient({ adapter: new PrismaPg({ connectionString: process.env.DATABASE_URL }) });
createServer(async (_, response) => {
  await prisma.$executeRaw`create table "Greeting" (id serial primary key, text text not null)`;
  const { id } = await prisma.$transaction((inside) => inside.greeting.create({ data: { text: 'hello' } }));
  response.end((await prisma.greeting.findUnique({ where: { id } })).text);
}).listen(3000);
