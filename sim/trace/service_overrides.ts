/**
 * The options of a run that replace its scenario's choice for a service. Their names are public, and traces
 * and results store them. The generic simulator passes them on, and only the services read them.
 */
import type * as z from 'zod';

/** The options of a run that replace its scenario's choice for a service. */
export interface ServiceOverrides {
  /** The release or checkout of upstream etcd that runs instead of the scenario's etcd (`--etcd`), if any. */
  readonly etcd?: string;
}

/** Picks the overrides that are set. */
export function serviceOverridesOf({ etcd }: ServiceOverrides): ServiceOverrides {
  return etcd === undefined ? {} : { etcd };
}

/** Returns their fields for the schema of a stored format, whose strings must match `text`. */
export function serviceOverridesShape(text: z.ZodType<string>) {
  return { etcd: text.optional() };
}
