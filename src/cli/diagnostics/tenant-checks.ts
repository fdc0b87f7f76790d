/** Checks what keeps tenants apart in a new cluster, and names the step for an older one. */
import { type Finding, ok, skipped, someOf, warning } from "./finding.ts";

/** A master, or an agent on a master's host. */
export interface DaemonFlags {
  readonly kind: "master" | "agent";
  readonly name: string;
  /** As in the response to `/flags`. */
  readonly flags: Readonly<Record<string, string>>;
}

const SEPARATE_USERS =
  "Set separate-users: true in each master.yaml, and restart the masters. These tenants must then apply their services and jobs again: see docs/cluster/tenants.md.";
const ACL_USERS = "Check that its run_tasks entries allow each tenant only a user of its own.";
const OPERATOR_EXEC = "Set operator-exec: false in agent.yaml on the hosts of masters, and restart those agents.";

export function checkTenantIsolation(daemons: readonly DaemonFlags[]): Finding[] {
  const secured = daemons.filter(({ flags }) => flags["require_security"] === "true");
  const { master: masters, agent: agents } = Object.groupBy(secured, ({ kind }) => kind);
  return [masters && checkUsers(masters), agents && checkKeys(agents)].filter((finding) => finding !== undefined);
}

function checkUsers(masters: readonly DaemonFlags[]): Finding {
  if (masters.some(({ flags }) => flags["acls"] !== undefined)) {
    return { ...ok("tenant-users", "the ACL file decides whether tenants share a user, also with separate-users"), remedy: ACL_USERS };
  }
  const sharing = masters.filter(({ flags }) => flags["separate_users"] === "false").map(({ name }) => name);
  if (sharing.length === 0 && masters.some(({ flags }) => flags["separate_users"] === undefined))
    return skipped("tenant-users", "the masters do not report whether tenants share a user", "Run this command as an admin, while the masters run.");
  if (sharing.length === 0) return ok("tenant-users", "each tenant with a default token has its own user");
  const message = `tenants with default tokens share the user nobody, and can read each other's secrets (masters: ${someOf(sharing)})`;
  return warning("tenant-users", message, SEPARATE_USERS);
}

function checkKeys(agents: readonly DaemonFlags[]): Finding {
  const open = agents.filter(({ flags }) => flags["operator_exec"] !== "false" && flags["allow_exec"] !== "false");
  const names = (daemons: readonly DaemonFlags[]): string => someOf(daemons.map(({ name }) => name));
  if (open.length === 0) return ok("master-keys", `operators cannot run commands through the agent on ${names(agents)}`);
  return { ...ok("master-keys", `operators can read the cluster's keys through the agent on ${names(open)}`), remedy: OPERATOR_EXEC };
}
