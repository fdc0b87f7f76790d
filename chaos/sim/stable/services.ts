/** The services of plans with stable addresses. They are in one group, and have no routes, so only the agents' tables delay their kills. */
import type { SimService } from "../built-in/service-definitions.ts";

const STABLE = { stableAddresses: true, networks: [{ mode: "container", name: "sim" }] };

export const STABLE_SERVICES: readonly SimService[] = [
  { id: "/web", instances: 3, fields: { ...STABLE, upgradeStrategy: { minimumHealthCapacity: 0.5 } } },
  // Its id has the same hash as that of `/web`, which the user removes and adds again.
  { id: "/api-139620", instances: 2, fields: STABLE, hasCheck: true },
  { id: "/db", instances: 2, fields: STABLE, hasVolume: true },
];
