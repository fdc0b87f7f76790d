/** The values of the header `mesarch-features`. A released name never changes, because clients depend on it. */
export const CAPABILITIES = [
  ...["health", "events", "usage", "pastInstances", "notifications", "renewal", "images", "uploads", "backups", "copies", "durability"],
  ...["sharedVolumes", "networkAccess", "isolation", "stableAddresses", "autoscale", "restartPolicy", "routeFields"],
  ...["passthrough", "rewrites", "loopbackPorts", "dockerNames", "openFiles", "runVolumes", "duplicateWrites", "hostPaths", "canary"],
  "openRoutes",
  "dataDefaults",
  "listenPorts",
] as const;

export type Capability = (typeof CAPABILITIES)[number];
