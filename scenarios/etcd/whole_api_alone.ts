import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { wholeApi } from './whole_api.ts';

// With the usual number of slots, the checks require prompt events and progress on a busy stream too.
const { watchChannelSlots: _, ...options } = wholeApi.machines.etcd.options;

/** On upstream etcd, a request to one member takes far less CPU time than one to three. */
export const wholeApiAlone: EtcdScenario = {
  ...wholeApi,
  name: 'whole-api-alone',
  description: 'Clients send all kinds of requests to a single member, which restarts and gets a second one.',
  machines: { etcd: etcd({ ...options, members: 1, strictReconfiguration: true }) },
};
