import { ApolloServer } from '@apollo/server';
import { startStandaloneServer } from '@apollo/server/standalone';

const resolvers = { Query: { greeting: () => 'hello' } };
const server = new ApolloServer({ typeDefs: 'type Query { greeting: String }', resolvers });
await startStandaloneServer(server, { listen: { port: 3000 } });
