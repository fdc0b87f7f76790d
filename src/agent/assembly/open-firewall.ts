/** Opens the firewall that the agent's subsystems share, and repairs its rules periodically. */
import { nextTick } from "../../util/async/abort.ts";
import { Firewall, firewallObstacle } from "../networks/firewall/firewall.ts";
import { Forwarding } from "../networks/firewall/forwarding.ts";
import { type HostMonitors, hostMonitors } from "../networks/host-monitors.ts";
import type { Assembly } from "./assembly.ts";

export interface HostFirewall {
  readonly rules: Firewall;
  readonly forwarding: Forwarding;
  readonly monitors: HostMonitors;
  /** Why the agent cannot have rules now, or undefined if it can. */
  readonly obstacle: () => Promise<string | undefined>;
  /** Calls `update` after each repair. Its first error in a series is logged. */
  readonly onRepair: (update: () => Promise<void>) => void;
}

const REPAIR_INTERVAL_MS = 5_000;

export function openFirewall({ options, scope, clock, log }: Assembly): HostFirewall {
  const rules = new Firewall();
  const forwarding = new Forwarding(rules, options.networks.configurations);
  const monitors = hostMonitors(clock, scope.signal);
  const updates = [(): Promise<void> => rules.repairChanges(monitors.nftables), (): Promise<void> => forwarding.ensure()];
  const keepRepairing = async (signal: AbortSignal): Promise<never> => {
    for (let hasFailed = false; ;) {
      await nextTick(REPAIR_INTERVAL_MS, signal, clock);
      if ((await firewallObstacle()) !== undefined) continue;
      const errors: unknown[] = [];
      for (const update of updates) await update().catch((error: unknown) => errors.push(error));
      if (errors.length > 0 && !hasFailed) log.warn("cannot update the agent's firewall rules; retrying", { error: errors[0] });
      hasFailed = errors.length > 0;
    }
  };
  scope.run(keepRepairing);
  return { rules, forwarding, monitors, obstacle: firewallObstacle, onRepair: (update) => void updates.push(update) };
}
