/** Checks that only the cluster's hosts can reach the private ports of tasks and the DNS of services. */
import { hostOf, isLoopback } from "../../core/model/network/host-port.ts";
import type { HostAccessView } from "../../sdk/index.ts";
import type { OperatorClient } from "../../sdk/operator/operator.ts";
import type { ClusterFacts } from "./cluster-facts.ts";
import { failure, type Finding, ok, skipped, warning } from "./finding.ts";
import { examineOpenPorts } from "./open-port-checks.ts";

export async function examineAccess(operator: OperatorClient, facts: ClusterFacts | undefined): Promise<Finding[]> {
  // A cluster on loopback is for development.
  if (facts === undefined || facts.masters.every(({ address }) => isLoopback(hostOf(address)))) return [];
  const view = await operator.hostAccess({ allowStale: facts.isStale }).catch((error: Error) => error);
  if (view instanceof Error) return [skipped("private-ports", view.message, "Run this command again.")];
  const setting = checkAccess(view);
  const gaps = view.isRestricted ? await examineOpenPorts(operator, facts, view) : [];
  return setting.status === "ok" && gaps.length > 0 ? gaps : [setting, ...gaps];
}

export function checkAccess(view: HostAccessView): Finding {
  if (!view.isRestricted) {
    return warning(
      "private-ports",
      "anyone who can reach a host can look up all services and connect to the ports of their tasks",
      "Run mesarch network restrict, with --allow for load balancers and other clients outside the cluster. See docs/network/private-ports.md.",
    );
  }
  if (view.omittedHosts > 0) {
    const message = `${view.omittedHosts} hosts cannot reach private ports, because the cluster has too many to list each one`;
    return failure("private-ports", message, "Allow the IPv4 ranges of the hosts: mesarch network restrict --allow CIDR");
  }
  return ok("private-ports", `access is restricted to ${["the cluster's hosts", ...view.allowed].join(", ")}`);
}
