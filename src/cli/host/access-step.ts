/** The step of `mesarch setup` that restricts access to private ports. */
import type { FirstHostConfig } from "../config/host-options.ts";
import { adminClient } from "./daemons.ts";
import type { Host, Step } from "./host.ts";
import { type AccessChange, readRecord } from "./record.ts";

export type AccessOptions = Partial<Pick<FirstHostConfig, "restrictAccess" | "allow">>;

/** Without options, a new cluster is restricted and an existing one keeps its setting. `pending` is left by an interrupted setup. */
export function accessChangeFor(options: AccessOptions, isNewCluster: boolean, pending: AccessChange | undefined): AccessChange | undefined {
  const { restrictAccess, allow = pending?.allowed } = options;
  if (restrictAccess === undefined && options.allow === undefined) return pending ?? (isNewCluster ? { isRestricted: true } : undefined);
  return restrictAccess === "off" ? { isRestricted: false } : { isRestricted: true, allowed: allow };
}

export function accessStep(host: Host, identity: string, { isRestricted, allowed }: AccessChange): Step {
  const sources = isRestricted ? ["only the cluster's hosts", ...(allowed ?? [])].join(", ") : "every source";
  return {
    title: `Let ${sources} reach the ports of tasks and the DNS of services`,
    async run() {
      using operator = await adminClient(host, identity);
      const current = await host.until("a leader", "master", async () => ({ view: await operator.hostAccess() }));
      await (isRestricted ? operator.restrictAccess(allowed ?? current.view.allowed) : operator.unrestrictAccess());
      await host.withRecord({ ...(await readRecord(host.paths)), pendingAccess: undefined }).writeRecord();
    },
  };
}
