/** The kernel parameters that a container can set. Each belongs to a namespace, so it does not change the host's value. */

const OF_IPC = /^(?:kernel\.(?:msg(?:max|mnb|mni)|sem|shm(?:all|max|mni|_rmid_forced))$|fs\.mqueue\.)/;
const NAME = /^[\w-]{1,64}(?:\.[\w-]{1,64}){1,7}$/;

/** These cannot make the kernel use memory or time outside the container's limits. */
const HARMLESS: ReadonlySet<string> = new Set([
  "kernel.domainname",
  "kernel.shm_rmid_forced",
  "net.core.somaxconn",
  "net.ipv4.ip_local_port_range",
  "net.ipv4.ip_local_reserved_ports",
  "net.ipv4.ip_unprivileged_port_start",
  "net.ipv4.ping_group_range",
  "net.ipv4.tcp_fin_timeout",
  "net.ipv4.tcp_keepalive_intvl",
  "net.ipv4.tcp_keepalive_probes",
  "net.ipv4.tcp_keepalive_time",
  "net.ipv4.tcp_retries2",
  "net.ipv4.tcp_syn_retries",
  "net.ipv4.tcp_syncookies",
  "net.ipv4.tcp_tw_reuse",
  "net.ipv6.conf.all.disable_ipv6",
]);

/** Returns undefined for a parameter of the whole host. */
export function namespaceOfSysctl(name: string): "ipc" | "network" | "uts" | undefined {
  if (!NAME.test(name)) return undefined;
  if (name === "kernel.domainname") return "uts";
  return name.startsWith("net.") ? "network" : OF_IPC.test(name) ? "ipc" : undefined;
}

export function isHarmlessSysctl(name: string): boolean {
  return HARMLESS.has(name);
}

/** A label of a container's network. With the value `true`, the container gets `SHORT_TCP_TIMEOUTS`. Older agents ignore it. */
export const SHORT_TCP_TIMEOUTS_LABEL = "mesarch.short_tcp_timeouts";

/** A connection to a dead host ends after about 25 s instead of 15 minutes, and an attempt to connect after 15 to 20 s instead of 2 minutes. */
export const SHORT_TCP_TIMEOUTS: readonly { readonly name: string; readonly value: string }[] = [
  { name: "net.ipv4.tcp_retries2", value: "6" },
  { name: "net.ipv4.tcp_syn_retries", value: "3" },
  { name: "net.ipv4.tcp_keepalive_time", value: "10" },
  { name: "net.ipv4.tcp_keepalive_intvl", value: "5" },
  { name: "net.ipv4.tcp_keepalive_probes", value: "3" },
];

/** Docker sets these in a container's own network, so that a user other than root can listen on any port and use ping. */
export const DOCKER_NETWORK_SYSCTLS: readonly { readonly name: string; readonly value: string }[] = [
  { name: "net.ipv4.ip_unprivileged_port_start", value: "0" },
  { name: "net.ipv4.ping_group_range", value: "0 2147483647" },
];
