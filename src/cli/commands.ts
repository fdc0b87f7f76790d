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

const start = "Start:";
const use = "Use:";
const operate = "Operate:";

export const commands: readonly CommandEntry[] = [
  {
    name: "dev",
    summary: "run a whole cluster on this machine, for development and failure tests",
    group: start,
    load: () => import("./commands/dev.ts"),
  },
  { name: "setup", summary: "create a secured cluster on its first host", group: start, load: () => import("./commands/setup.ts") },
  { name: "join", summary: "add this host to a cluster, as an agent or as a master", group: start, load: () => import("./commands/join.ts") },
  { name: "host", summary: "start and stop this host's daemons; list and remove etcd members", group: start, load: () => import("./commands/host.ts") },
  { name: "master", summary: "run a master; list masters", group: start, load: () => import("./commands/master.ts") },
  { name: "agent", summary: "run an agent; list, inspect, deactivate, drain and remove agents", group: start, load: () => import("./commands/agent.ts") },
  { name: "ingress", summary: "run an ingress, which serves the routes of services", group: start, load: () => import("./commands/ingress.ts") },
  { name: "run", summary: "run a command on the cluster and follow its output", group: use, load: () => import("./commands/run.ts") },
  { name: "service", summary: "keep services running: apply, scale, roll back and inspect them", group: use, load: () => import("./commands/service.ts") },
  { name: "cron", summary: "run jobs on a schedule; show their history and output", group: use, load: () => import("./commands/cron.ts") },
  { name: "task", summary: "list, inspect, signal and kill tasks; show their output and files", group: use, load: () => import("./commands/task.ts") },
  { name: "framework", summary: "list frameworks; explain their offers; remove one with its tasks", group: use, load: () => import("./commands/framework.ts") },
  { name: "classpath", summary: "print the path of the Java driver's jar, for JVM frameworks", group: use, load: () => import("./commands/classpath.ts") },
  { name: "wait", summary: "wait until tasks, agents, frameworks or the cluster are in a state", group: use, load: () => import("./commands/wait.ts") },
  { name: "context", summary: "name your clusters, and switch between them", group: use, load: () => import("./commands/context.ts") },
  { name: "completion", summary: "print the completion script for bash, zsh or fish", group: use, load: () => import("./commands/completion.ts") },
  { name: "status", summary: "show the state of the cluster", group: operate, load: () => import("./commands/status.ts") },
  { name: "ui", summary: "print or open a link to the web UI; it logs you in", group: operate, load: () => import("./commands/ui.ts") },
  { name: "top", summary: "show the agents, frameworks or tasks that use the most CPU or memory", group: operate, load: () => import("./commands/top.ts") },
  { name: "role", summary: "list roles with their resources, and set their priorities", group: operate, load: () => import("./commands/role.ts") },
  { name: "quota", summary: "list, set and remove the guarantees and limits of roles", group: operate, load: () => import("./commands/quota.ts") },
  { name: "network", summary: "connect containers across hosts", group: operate, load: () => import("./commands/network.ts") },
  { name: "weight", summary: "list and set the weights of roles", group: operate, load: () => import("./commands/weight.ts") },
  { name: "leader", summary: "show past leaders; hand leadership over", group: operate, load: () => import("./commands/leader.ts") },
  { name: "reserve", summary: "reserve an agent's resources for a role; list reservations", group: operate, load: () => import("./commands/reserve.ts") },
  { name: "unreserve", summary: "release a reservation", group: operate, load: () => import("./commands/unreserve.ts") },
  { name: "volume", summary: "create, list, resize and destroy persistent volumes", group: operate, load: () => import("./commands/volume.ts") },
  { name: "operation", summary: "list the operations on reservations and volumes", group: operate, load: () => import("./commands/operation.ts") },
  { name: "maintenance", summary: "schedule maintenance of hosts; take them down and up", group: operate, load: () => import("./commands/maintenance.ts") },
  { name: "doctor", summary: "check this host, etcd and the cluster, and suggest remedies", group: operate, load: () => import("./commands/doctor.ts") },
  { name: "debug", summary: "collect a bundle for a bug report", group: operate, load: () => import("./commands/debug.ts") },
  { name: "trace", summary: "show the timeline of a task or of a failover", group: operate, load: () => import("./commands/trace.ts") },
  { name: "drill", summary: "inject a fault and measure the recovery; show earlier reports", group: operate, load: () => import("./commands/drill.ts") },
  { name: "events", summary: "list agents, frameworks and tasks; with -f, follow changes", group: operate, load: () => import("./commands/events.ts") },
  { name: "login", summary: "log in: exchange a token for a client certificate", group: operate, load: () => import("./commands/login.ts") },
  { name: "token", summary: "create, list and revoke tokens for agents, frameworks and users", group: operate, load: () => import("./commands/token.ts") },
  { name: "identity", summary: "list the holders of certificates; revoke one", group: operate, load: () => import("./commands/identity.ts") },
  { name: "authority", summary: "create the key file of the cluster's certificate authority (CA); rotate the CA", group: operate, load: () => import("./commands/authority.ts") },
  { name: "config", summary: "check a configuration file; convert the flags of Mesos", group: operate, load: () => import("./commands/config.ts") },
  { name: "store", summary: "list the key-value stores of frameworks; delete one", group: operate, load: () => import("./commands/store.ts") },
  { name: "snapshot", summary: "save, inspect and restore backups", group: operate, load: () => import("./commands/snapshot.ts") },
  { name: "registry", summary: "print or convert the registry; restore it after a loss of etcd", group: operate, load: () => import("./commands/registry.ts") },
];
