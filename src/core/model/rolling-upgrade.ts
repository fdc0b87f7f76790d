/**
 * Everything that this release sends only for release 0.9.0, which takes a peer without it for an older one. Nothing here is read.
 * The next release deletes this file, and marks the protobuf fields as `reserved`. It also deletes cli/previous-release.ts, and stops
 * storing fields outside the definition in frameworks/services/machine/versions/stored-versions.ts.
 */
export const SENT_FOR_PREVIOUS_RELEASE = {
  /** In a master's candidate row. Without them, a leader encrypts no definitions, and refuses to isolate or encrypt the network. */
  candidate: { opensDefinitions: true, protectsNetwork: true },
  /** In an agent's greeting. Without them, a leader sends no executors, offer operations or routes of the cluster network. */
  greeting: { protocol: 5, supportsNetwork: true },
  /** In the network part of the cluster's status. Without it, the command refuses to isolate or encrypt the network. */
  networkStatus: { supportsProtection: true },
  /** In an ingress's request for its table. Without it, the framework repeats shared certificates. */
  feedRequest: { sharesCertificates: true },
  /** In the header `mesarch-features` of the services framework. Without them, the command refuses canaries, and gives wrong warnings. */
  servicesFeatures: [
    ...["health", "events", "usage", "pastInstances", "notifications", "renewal", "images", "uploads", "backups", "copies", "durability"],
    ...["sharedVolumes", "networkAccess", "isolation", "stableAddresses", "autoscale", "restartPolicy", "routeFields"],
    ...["passthrough", "rewrites", "loopbackPorts", "dockerNames", "openFiles", "runVolumes", "duplicateWrites", "hostPaths", "canary"],
  ],
} as const;
