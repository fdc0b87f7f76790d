/** Adds the isolation to the changes of the host's membership, and of the networks of its runs. */
import type { Membership } from "../../../core/interfaces/network-host.ts";
import type { Networks } from "../../../core/interfaces/networks.ts";
import { MesarchError } from "../../../util/base/errors.ts";
import { printable } from "../../../util/base/printable.ts";
import type { HostIsolation } from "./isolation.ts";

/** The filter must exist before the tunnel opens, and the labels need the tunnel's device. A host that cannot isolate still gets its routes. */
export async function applyIsolated(isolation: HostIsolation, membership: Membership | undefined, applyTunnel: () => Promise<void>): Promise<void> {
  const isIsolated = membership?.settings.isIsolated === true;
  if (isIsolated !== isolation.isActive || !isolation.hasRules) {
    await isolation.apply(membership).catch((error: unknown) => (isIsolated ? undefined : Promise.reject(error)));
  }
  try {
    await applyTunnel();
  } finally {
    await isolation.apply(membership);
  }
}

export function withIsolation(networks: Networks, isolation: HostIsolation): Networks {
  return {
    join: async (runId, requests) => {
      for (const { mac } of requests) {
        if (mac === undefined || !(await isolation.hasMacAddress(mac, runId))) continue;
        throw new MesarchError("unavailable", `another container on this host has the MAC address ${printable(mac)}`);
      }
      const joined = await networks.join(runId, requests);
      await isolation.joined(runId);
      return joined;
    },
    leave: (runId) => networks.leave(runId).finally(() => isolation.left(runId)),
    joined: (runId) => networks.joined(runId),
    list: () => networks.list(),
  };
}
