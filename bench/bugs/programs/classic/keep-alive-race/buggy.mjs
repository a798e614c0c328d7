import { defineCase, serverAndClient } from '../../shared.ts';

export { failsCheck as isExpected } from '../../shared.ts';
export const variant = defineCase(import.meta.url, (program) => ({
  machines: serverAndClient(program),
  check({ logs }) {
    logs('ok');
    for (const failed of logs('failed')) {
      const idle = logs('idle').find(({ port }) => port === failed.port);
      if (idle)
        return {
          message: 'a request failed on a socket that was closed for being idle',
          logs: [idle, failed],
        };
    }
  },
}));
export default variant(false);
