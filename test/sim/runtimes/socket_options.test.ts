import { expect, it } from 'vitest';
import { simulated } from './node/project.ts';

it.for([
  ['setRecvBufferSize(4096)', ['SO_RCVBUF']],
  ['setMulticastTTL(0)', ['IP_MULTICAST_TTL']],
  ['setRecvBufferSize(2 ** 20); socket.setMulticastTTL(2); socket.setTTL(5)', []],
] as const)("after Node's %s, the run lists %j as not simulated", { tags: 'slow' }, ([call, names]) => {
  const program = `const socket = require('dgram').createSocket('udp4').bind(1, () => { socket.${call} })`;
  const { info, violations } = simulated({ 'app.js': program });
  expect([violations, (info.obstacles ?? []).map(({ name }) => name)]).toEqual([[], names]);
});
