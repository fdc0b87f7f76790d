/** The network that each agent has without any configuration, as Docker does. */
export const BRIDGE = "bridge";

/** The directories in which distributions install CNI plugins. */
export const DEFAULT_PLUGINS = "/usr/lib/cni:/opt/cni/bin:/usr/libexec/cni";
