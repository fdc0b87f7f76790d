/** The firewall rules that keep tasks from answering on daemons' ports, even for a moment or while the agent is down. */
import { TENANT_IDS } from "../containers/host/tenant-account.ts";
import { type DaemonPort, FIRST_UNPRIVILEGED_PORT, isTenant } from "./decisions.ts";

export const RULE_PREFIX = "MESARCH-DAEMONS";
const CHAIN = `${RULE_PREFIX}-OUT`;
const TENANTS = `${TENANT_IDS.first}-${TENANT_IDS.first + TENANT_IDS.count - 1}`;

/** Returns rules for the table `mangle`, which precedes any ACCEPT of the host's own firewall. */
export function replyRules(ports: readonly DaemonPort[], taskUsers: ReadonlySet<number>, isIpv6: boolean): string[] {
  const rules = ports.flatMap((each) => {
    const { protocol, port, address } = each;
    if (address !== undefined && address.includes(":") !== isIpv6) return [];
    const source = address === undefined ? "" : ` -s ${address}/${isIpv6 ? 128 : 32}`;
    const match = `${CHAIN}${source} -p ${protocol} -m ${protocol} --sport ${port}`;
    return blockedUsers(each, taskUsers).map((users) => `${match} -m owner --uid-owner ${users} -j DROP`);
  });
  return rules.length === 0 ? [] : [`OUTPUT -j ${CHAIN}`, ...new Set(rules)];
}

/** Only tasks run as tenants. Another user may also be that of the daemon, or of the workers of a web server on port 80. */
function blockedUsers({ port, uid }: DaemonPort, taskUsers: ReadonlySet<number>): string[] {
  if (port < FIRST_UNPRIVILEGED_PORT || uid === undefined) return [TENANTS];
  const others = [...taskUsers].filter((user) => user !== 0 && user !== uid && !isTenant(user));
  return [TENANTS, ...others.sort((a, b) => a - b).map(String)];
}
