/** Every command: what the help needs at once, and how to load the rest when it is wanted. */
import type { Command } from "commander";
import type { Io } from "./io.ts";

/** Fills in a command: options, subcommands, actions. */
export type Define = (command: Command, io: Io) => void;

export interface CommandEntry {
  readonly name: string;
  readonly summary: string;
  readonly group: string;
  readonly load: () => Promise<{ readonly define: Define }>;
}

const apps = "Applications:";
const start = "Start a cluster:";
const connect = "Connect:";
const inspect = "Inspect and troubleshoot:";
const hosts = "Hosts and daemons:";
const recovery = "Cluster state and failover:";
const resources = "Resources:";
const security = "Security:";
const frameworks = "Frameworks:";

/** In the order of the help. */
export const commands: readonly CommandEntry[] = [
  { name: "service", summary: "keep services running: apply, scale, roll back and inspect them", group: apps, load: () => import("./commands/service.ts") },
  { name: "data", summary: "back up, move and restore the volumes of services", group: apps, load: () => import("./commands/data.ts") },
  { name: "route", summary: "list the public URLs of services; grant domains; order certificates", group: apps, load: () => import("./commands/route.ts") },
  { name: "secret", summary: "store values that only your own services and jobs can use", group: apps, load: () => import("./commands/secret.ts") },
  { name: "cron", summary: "run jobs on a schedule; show their history and output", group: apps, load: () => import("./commands/cron.ts") },
  { name: "run", summary: "run a command on the cluster and follow its output", group: apps, load: () => import("./commands/run.ts") },
  { name: "task", summary: "list, inspect, signal and kill tasks; show their output and files", group: apps, load: () => import("./commands/task.ts") },
  { name: "wait", summary: "wait until tasks, agents, frameworks or the cluster are in a state", group: apps, load: () => import("./commands/wait.ts") },
  { name: "ui", summary: "print or open a link to the web UI; it logs you in", group: apps, load: () => import("./commands/ui.ts") },
  { name: "dev", summary: "run a whole cluster on this machine, for development and failure tests", group: start, load: () => import("./commands/dev.ts") },
  { name: "setup", summary: "create a secured cluster on its first host", group: start, load: () => import("./commands/setup.ts") },
  { name: "join", summary: "add this host to a cluster, as an agent or as a master", group: start, load: () => import("./commands/join.ts") },
  { name: "login", summary: "log in with a token or by single sign-on, and get a client certificate", group: connect, load: () => import("./commands/login.ts") },
  { name: "context", summary: "name your clusters, and switch between them", group: connect, load: () => import("./commands/context.ts") },
  { name: "completion", summary: "print the completion script for bash, zsh or fish", group: connect, load: () => import("./commands/completion.ts") },
  { name: "status", summary: "show the state of the cluster", group: inspect, load: () => import("./commands/status.ts") },
  { name: "doctor", summary: "check this host, etcd and the cluster, and suggest remedies", group: inspect, load: () => import("./commands/doctor.ts") },
  { name: "notify", summary: "report problems to a webhook, a chat or a mail address; call a heartbeat URL", group: inspect, load: () => import("./commands/notify.ts") },
  { name: "top", summary: "show the agents, frameworks or tasks that use the most CPU or memory", group: inspect, load: () => import("./commands/top.ts") },
  { name: "events", summary: "list agents, frameworks and tasks; with -f, follow changes", group: inspect, load: () => import("./commands/events.ts") },
  { name: "history", summary: "list who changed which service, job, secret, credential or host", group: inspect, load: () => import("./commands/history.ts") },
  { name: "trace", summary: "show the timeline of a task or a failover, or why a request failed", group: inspect, load: () => import("./commands/trace.ts") },
  { name: "debug", summary: "collect a bundle for a bug report", group: inspect, load: () => import("./commands/debug.ts") },
  { name: "host", summary: "start and stop this host's daemons; list and remove etcd members", group: hosts, load: () => import("./commands/host.ts") },
  { name: "master", summary: "run a master; list masters", group: hosts, load: () => import("./commands/master.ts") },
  { name: "agent", summary: "run an agent; list, inspect, deactivate, drain and remove agents", group: hosts, load: () => import("./commands/agent.ts") },
  { name: "ingress", summary: "run an ingress, which serves the routes of services", group: hosts, load: () => import("./commands/ingress.ts") },
  { name: "network", summary: "connect containers, and restrict access to ports", group: hosts, load: () => import("./commands/network.ts") },
  { name: "maintenance", summary: "schedule maintenance of hosts; take them down and up", group: hosts, load: () => import("./commands/maintenance.ts") },
  { name: "config", summary: "check a configuration file; convert the flags of Mesos", group: hosts, load: () => import("./commands/config.ts") },
  { name: "snapshot", summary: "save etcd, which has the cluster's state; inspect and restore such backups", group: recovery, load: () => import("./commands/snapshot.ts") },
  { name: "registry", summary: "print or convert the registry; restore it after a loss of etcd", group: recovery, load: () => import("./commands/registry.ts") },
  { name: "leader", summary: "show past leaders; hand leadership over", group: recovery, load: () => import("./commands/leader.ts") },
  { name: "drill", summary: "inject a fault and measure the recovery; show earlier reports", group: recovery, load: () => import("./commands/drill.ts") },
  { name: "chaos", summary: "break a throwaway cluster on this machine, and test your framework on it", group: recovery, load: () => import("./commands/chaos.ts") },
  { name: "role", summary: "list roles with their resources, and set their priorities", group: resources, load: () => import("./commands/role.ts") },
  { name: "quota", summary: "list, set and remove the guarantees and limits of roles", group: resources, load: () => import("./commands/quota.ts") },
  { name: "weight", summary: "list and set the weights of roles", group: resources, load: () => import("./commands/weight.ts") },
  { name: "token", summary: "create, list and revoke tokens for agents, frameworks and users", group: security, load: () => import("./commands/token.ts") },
  { name: "identity", summary: "list the holders of certificates; revoke one", group: security, load: () => import("./commands/identity.ts") },
  { name: "authority", summary: "create the key file of the cluster's certificate authority (CA); rotate the CA", group: security, load: () => import("./commands/authority.ts") },
  { name: "framework", summary: "list frameworks; explain their offers; remove one with its tasks", group: frameworks, load: () => import("./commands/framework.ts") },
  { name: "reserve", summary: "reserve an agent's resources for a role; list reservations", group: frameworks, load: () => import("./commands/reserve.ts") },
  { name: "unreserve", summary: "release a reservation", group: frameworks, load: () => import("./commands/unreserve.ts") },
  { name: "volume", summary: "create, list, resize and destroy the persistent volumes of your own frameworks", group: frameworks, load: () => import("./commands/volume.ts") },
  { name: "operation", summary: "list the operations on reservations and volumes", group: frameworks, load: () => import("./commands/operation.ts") },
  { name: "store", summary: "list the key-value stores of frameworks; delete one", group: frameworks, load: () => import("./commands/store.ts") },
  { name: "classpath", summary: "print the path of the Java driver's jar, for JVM frameworks", group: frameworks, load: () => import("./commands/classpath.ts") },
];
