/** Gives a cron job the secrets and the short names of its owner's services. */
import { MesarchError } from "../../../../../sdk/index.ts";
import { searchDomain, tenantDomain } from "../../../../common/search-domain.ts";
import type { AccessRequest, ServiceAccess } from "../../../../common/service-access.ts";
import { tenantOf } from "../../../launch/tenant.ts";
import { isTableInUse } from "./members.ts";
import type { State } from "../../../machine/state.ts";
import { readSecret } from "../../../machine/secrets/secrets.ts";

const MAX_TOTAL_BYTES = 256 * 1024;
/** The search for one of the owner's services in a group ends after this many ids. */
const MAX_EXAMINED = 1_000;

/** The result has the values of secrets. */
export function secretsAndDomainOf(state: State, { owner: principal, secrets: names, group }: AccessRequest): ServiceAccess {
  const values = names.map((name) => readSecret(state, { principal }, name));
  if (values.reduce((sum, { length }) => sum + length, 0) > MAX_TOTAL_BYTES) {
    throw new MesarchError("invalid", `the secrets of one job may have at most ${MAX_TOTAL_BYTES / 1024} KiB together`);
  }
  const secrets = Object.fromEntries(names.map((name, i) => [name, Buffer.from(values[i]!).toString("base64")]));
  const { dnsDomain } = state.settings;
  if (group === undefined) return { secrets };
  if (dnsDomain === undefined) return { secrets, warning: "the services framework runs without a DNS server" };
  const warning = mayHaveServices(state, group, principal) ? undefined : `the task's owner has no service in the group ${group}`;
  const stable = isTableInUse(state, tenantDomain(group, principal)) && { hasStableAddresses: true };
  return { secrets, searchDomain: searchDomain(group, principal, dnsDomain), ...stable, warning };
}

function mayHaveServices({ tree, services, groups }: State, group: string, principal: string): boolean {
  if (!tree.has(group) || services.has(group)) return false;
  let examined = 0;
  for (const id of tree.subtree(group)) {
    const owner = services.get(id)?.record.owner;
    if (owner !== undefined && tenantOf(id, owner, (each) => groups.get(each)?.owner) === principal) return true;
    if (++examined > MAX_EXAMINED) return true;
  }
  return false;
}
