import { type EtcdScenario, withEtcdOptions } from '../../sim/services/etcd/service.ts';
import { wholeApi } from './whole_api.ts';

/** On upstream etcd, a request to one member takes far less CPU time than one to three. */
export const wholeApiAlone: EtcdScenario = {
  ...withEtcdOptions(wholeApi, {
    members: 1,
    strictReconfiguration: true,
    // Two watches of one stream then suffice to block one of them.
    watchChannelSlots: 1,
  }),
  name: 'whole-api-alone',
  description: 'Clients send all kinds of requests to a single member, which restarts and gets a second one.',
};
