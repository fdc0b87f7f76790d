/** Selects the names of a table that one container resolves (22.11). */
import type { GroupTable } from "../../core/model/network/group-table.ts";

/** A name that is hidden from `service` has no addresses in the result. A service that the table does not limit gets all names. */
export function visibleNames({ names, scopes }: GroupTable, service: string | undefined): GroupTable["names"] {
  const client = scopes?.clients.find((each) => each.service === service);
  if (scopes === undefined || client === undefined) return names;
  const foreign = scopes.limits.filter(({ groups }) => !groups.some((group) => client.groups.includes(group)));
  const hidden = new Set(foreign.map(({ name, address }) => `${name} ${address ?? ""}`));
  const visible = new Map(
    names.map(({ name, addresses }) => [name, hidden.has(`${name} `) ? [] : addresses.filter((address) => !hidden.has(`${name} ${address}`))]),
  );
  for (const { name, address } of client.links) visible.set(name, [address]);
  return Array.from(visible, ([name, addresses]) => ({ name, addresses }));
}
