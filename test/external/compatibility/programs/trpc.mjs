import { createTRPCClient, httpBatchLink } from '@trpc/client';
import { initTRPC } from '@trpc/server';
import { createHTTPServer } from '@trpc/server/adapters/standalone';
import { serve } from './serve.cjs';

const { router, procedure } = initTRPC.create();
createHTTPServer({ router: router({ greet: procedure.query(() => 'hello') }) }).listen(4000);

const client = createTRPCClient({ links: [httpBatchLink({ url: 'http://app:4000' })] });
serve(() => client.greet.query());
