import { defineCase, serverAndClient } from '../../shared.ts';

export { failsCheck as isExpected } from '../../shared.ts';
export const variant = defineCase(import.meta.url, (program) => ({
  machines: serverAndClient(program),
  check({ logs }) {
    const reset = logs('failed').find(({ code, reused }) => code === 'ECONNRESET' && reused);
    if (logs('started').length === 1 && reset)
      return { message: 'a server that never went down reset a pooled connection', logs: [reset] };
  },
}));
export default variant(false);
