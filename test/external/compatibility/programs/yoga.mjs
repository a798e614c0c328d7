import { createServer } from 'node:http';
import { createSchema, createYoga } from 'graphql-yoga';

const resolvers = { Query: { greeting: () => 'hello' } };
const schema = createSchema({ typeDefs: 'type Query { greeting: String }', resolvers });
createServer(createYoga({ schema, graphqlEndpoint: '/' })).listen(3000);
