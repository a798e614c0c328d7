#!/usr/bin/env node
/**
 * A follower retries a promotion until its timeout, without a pause, if the leader does not know the token.
 * The client never gets the error that would make it sign in again.
 */
import { call, main, print, send, start } from '../cluster.ts';

await main('the follower retried a promotion that the leader had rejected for good', async (directory) => {
  await using members = new AsyncDisposableStack();
  const [first] = [1, 2, 3].map((member) => members.use(start(member, 3, directory)));
  const root = { name: 'root', password: 'secret' };
  await call(2, 'auth/user/add', root);
  await call(2, 'auth/user/grant', { user: 'root', role: 'root' });
  await call(2, 'auth/enable', {});
  const signIn = async (): Promise<string> => String((await call(2, 'auth/authenticate', root))['token']);
  const oldToken = await signIn();
  // A restart loses the tokens. n1 has applied that sign-in once it has served a later one.
  await call(1, 'auth/authenticate', root);
  await first?.stop('SIGTERM');
  let rejections = 0;
  members.use(start(1, 3, directory, (line) => (rejections += Number(line.includes('failed to promote')))));
  const token = await signIn();
  const { header } = (await call(1, 'maintenance/status', {}, token)) as { header: { member_id: string } };
  // Only the leader accepts this.
  for (const member of [2, 3])
    await send(member, 'maintenance/transfer-leadership', { targetID: header.member_id }, token);
  const startMs = performance.now();
  const response = await send(2, 'cluster/member/promote', { ID: 1 }, oldToken);
  const ms = Math.round(performance.now() - startMs);
  print(`after ${ms} ms and ${rejections} rejections by the leader: ${await response.text()}`);
  return rejections > 1;
});
