import { defineCase } from '../../shared.ts';

export { failsCheck as isExpected } from '../../shared.ts';
export const variant = defineCase(import.meta.url, (program) => ({
  machines: {
    server: program('app.cjs', { args: ['server'], mayFail: true, files: { '/data/log': '' } }),
    client: program('app.cjs', { args: ['client'] }),
  },
  check({ logs, file }) {
    const stored = file('server', '/data/log');
    const lost = logs('ok').find(({ id }) => !stored.includes(id));
    if (lost) return { message: 'an acknowledged record is not in the log', logs: [lost] };
  },
}));
export default variant(false);

export function* script(nemesis) {
  yield* nemesis.untilBoundary({ machine: 'client', kind: 'log' });
  yield* nemesis.bounce('server', 100, 'drop');
}
