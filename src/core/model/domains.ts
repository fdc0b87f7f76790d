/** Mesos fault domains: a host's region, and a zone within it whose hosts may fail together. */
import type { DomainInfo } from "../../wire/gen/mesos/v1/mesos.ts";

/** Parses `region/zone`, such as `eu/rack1`. Returns undefined for any other form. */
export function domainOf(text: string): DomainInfo | undefined {
  const [, region, zone] = /^([^/\s]+)\/(\S+)$/.exec(text) ?? [];
  return region === undefined || zone === undefined ? undefined : { faultDomain: { region: { name: region }, zone: { name: zone } } };
}
