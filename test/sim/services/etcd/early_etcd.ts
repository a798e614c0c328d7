import { etcd, type EtcdOptions, type EtcdService } from '../../../../sim/services/etcd/service.ts';

/** A cluster whose workload and nemesis start at time 0, for scripts that count their times from there. */
export function earlyEtcd(options: EtcdOptions = {}): EtcdService {
  const { knobs } = options;
  return etcd({ ...options, knobs: knobs === 'drawn' ? knobs : { ...knobs, earlyStart: 1 } });
}
