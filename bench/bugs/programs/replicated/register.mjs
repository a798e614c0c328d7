import { impossible } from 'detcd';

/**
 * The workload and the model of one register. A write returns the previous value, so that no lost write goes
 * unnoticed. A client stays with a member for as long as that serves it.
 */
export const register = {
  clients: 3,
  *workload(client) {
    const { random, members } = client;
    for (let i = 0, member = random.pick(members); ; i++) {
      const request = random.chance(1, 2) ? { value: `${client.number}-${i}` } : {};
      const result = yield* client.request(member, request, { timeoutMs: 300 });
      if (result.status !== 'ok') member = random.pick(members);
      yield* client.sleep(result.status === 'ok' ? random.between(20, 600) : 50);
    }
  },
  model: {
    initial: null,
    writes: ({ value }) => value !== undefined,
    step: (now, { value }, response) =>
      response === undefined || response === now ? (value ?? now) : impossible,
  },
};
