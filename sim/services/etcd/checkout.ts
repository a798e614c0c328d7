/** Tells a checkout of upstream etcd, which is code on the user's disk, from a release. */
import type { ServiceOverrides } from '../../trace/service_overrides.ts';

/** Returns a run's `etcd`, unless it names an official release, such as `3.6` or `v3.7.0-rc.1`. */
export function checkoutOf({ etcd }: ServiceOverrides): string | undefined {
  return /^v?\d+\.\d+(?:\.\d+(?:-(?:alpha|beta|rc)\.\d+)?)?$/.test(etcd ?? '') ? undefined : etcd;
}
