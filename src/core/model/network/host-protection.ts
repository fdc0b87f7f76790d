import type { HostProtection } from "../../../wire/gen/mesarch/v1/identity.ts";
import type { MetaRecord } from "../../../wire/gen/mesarch/v1/registry.ts";

/** Returns the protections that each agent's host must enforce. */
export function hostProtectionOf({ network, hostAccess }: MetaRecord): HostProtection {
  const { isIsolated = false, isEncrypted = false } = network?.settings ?? {};
  return { isIsolated, isEncrypted, isRestricted: hostAccess?.isRestricted ?? false };
}
