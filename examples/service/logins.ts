import { scenario } from 'detcd';
import { loginService } from './service.ts';

export default scenario({
  name: 'logins',
  machines: { login: loginService('last-two') },
  *workload(client) {
    for (;;) {
      yield* client.request(client.random.pick(client.members), 'log in');
      yield* client.sleep(500);
    }
  },
  nemesis: { faults: ['service', 'kill', 'pause'] },
});
