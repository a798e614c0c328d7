import { defineCase, isStuckAt, worksAfterHealing } from '../../shared.ts';

export const isExpected = isStuckAt('other files');
export const variant = defineCase(import.meta.url, (program) => ({
  machines: {
    server: program('app.cjs', { args: ['server'], mayFail: true }),
    client: program('app.cjs', { args: ['client'] }),
  },
  eventually: { 'no-file-remains': worksAfterHealing(['other files', 'failed']) },
}));
export default variant(false);

export function* script(nemesis) {
  yield* nemesis.sleep(2000);
  yield* nemesis.untilBoundary({ machine: 'client', kind: 'send' });
  nemesis.link('client', 'server', { bytesPerSecond: 100_000 });
  yield* nemesis.untilBoundary({ machine: 'server', kind: 'create' });
  nemesis.resetConnections('client', 'server');
}
