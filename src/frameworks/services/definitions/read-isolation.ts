/** Reads `networkGroups`, `allowFrom` and `outbound`. */
import type { Field, Fields } from "../../common/documents/field.ts";
import { readGroupName, readGroupNames } from "../../common/network-groups.ts";
import type { AllowedClient, App } from "./app.ts";
import { hasOwnAddress } from "./isolation.ts";
import { limits } from "./limits.ts";

type Isolation = Pick<App, "networkGroups" | "allowFrom" | "outbound">;

export function readIsolation(fields: Fields, app: Pick<App, "networks" | "container">): Isolation {
  const isolation: Isolation = {
    networkGroups: readGroupNames(fields.get("networkGroups")),
    allowFrom: fields.nonEmpty("allowFrom")?.list(limits.allowedClients).map(readClient),
    outbound: fields.get("outbound")?.boolean() === false ? false : undefined,
  };
  // protection-gaps.ts refuses the other two fields.
  if (isolation.networkGroups !== undefined && !hasOwnAddress(app)) {
    fields
      .require("networkGroups")
      .warn("has no effect, because the service has no address of its own", "Remove it, or add networks: [{ name: cluster }].");
  }
  return isolation;
}

function readClient(field: Field): AllowedClient | "*" {
  if (field.node.kind !== "object") return field.string() === "*" ? "*" : { group: readGroupName(field) };
  return field.object((fields) => {
    const [owner, group] = [fields.get("owner"), fields.get("group")];
    // A misspelled `group` would otherwise admit all of the owner's groups.
    const [unknown] = fields.unknownNames();
    if (unknown !== undefined) field.refuse(`has the unknown field ${JSON.stringify(unknown.slice(0, 64))}`, "Use only owner and group.");
    if (owner === undefined && group === undefined) field.refuse("names no client", "Add owner, group, or both.");
    if (owner?.isEmpty === true) owner.refuse("is empty", "Name a principal, or remove it for the service's own owner.");
    if (group === undefined && field.node.kind === "object" && field.node.entries.has("group")) {
      field.refuse("has an empty group", "Name a group, or remove the field to admit all of the owner's groups.");
    }
    return { ...(owner && { owner: owner.string(255) }), ...(group && { group: readGroupName(group) }) };
  });
}
