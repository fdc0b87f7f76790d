/** Parses `--task-privileges`: what frameworks that may not run as root are allowed to request from hosts. */
import { printable } from "../../util/base/printable.ts";
import type { Checked } from "../model/checked.ts";
import { capabilityName, isKnownCapability, pathComponents, type Privilege, PRIVILEGES, type Privileges } from "../model/containers/privileges.ts";
import { readConfigTree, type ConfigNode } from "../model/config-node.ts";
import type { HostPathGrant } from "../../wire/gen/mesarch/v1/registry.ts";

/** The privileges of each principal. Those under `EVERY_PRINCIPAL` apply to all frameworks. */
export type TaskPrivileges = ReadonlyMap<string, Privileges>;

const EVERY_PRINCIPAL = "*";
const NONE: Privileges = { privileges: [], capabilities: [], hostPaths: [] };

export function readTaskPrivileges(value: unknown): Checked<TaskPrivileges> {
  return readConfigTree(value, (whole) => {
    const byPrincipal = new Map<string, Privileges>();
    for (const entry of whole.members(["grants"]).grants?.items() ?? []) {
      const { principals, allow, capabilities, host_paths } = entry.members(["principals", "allow", "capabilities", "host_paths"]);
      const granted = {
        privileges: allow?.items().map(readPrivilege) ?? [],
        capabilities: capabilities?.items().map(readCapability) ?? [],
        hostPaths: host_paths?.items().map(readHostPath) ?? [],
      };
      for (const principal of (principals ?? entry.fail("principals is missing")).items()) {
        byPrincipal.set(principal.text(), union(byPrincipal.get(principal.text()), granted));
      }
    }
    return byPrincipal;
  });
}

export function privilegesOf(all: TaskPrivileges | undefined, principal: string): Privileges {
  return all === undefined ? NONE : union(all.get(EVERY_PRINCIPAL), all.get(principal));
}

function union(first = NONE, second = NONE): Privileges {
  return {
    privileges: [...new Set([...first.privileges, ...second.privileges])],
    capabilities: [...new Set([...first.capabilities, ...second.capabilities])],
    hostPaths: [...first.hostPaths, ...second.hostPaths],
  };
}

function readPrivilege(written: ConfigNode): Privilege {
  const name = written.text();
  if (Object.hasOwn(PRIVILEGES, name)) return name as Privilege;
  return written.fail(`"${printable(name)}" must be one of ${Object.keys(PRIVILEGES).join(", ")}`);
}

function readCapability(written: ConfigNode): string {
  const name = capabilityName(written.text());
  return isKnownCapability(name) ? name : written.fail(`"${printable(written.text())}" must be ALL or a Linux capability, such as NET_BIND_SERVICE`);
}

function readHostPath(written: ConfigNode): HostPathGrant {
  const [, path, mode] = /^(\/[^:]*)(?::(ro|rw))?$/.exec(written.text()) ?? [];
  const components = pathComponents(path ?? "..");
  if (components.includes("..")) written.fail(`"${printable(written.text())}" must be an absolute path without "..", optionally followed by :ro`);
  return { path: `/${components.join("/")}`, readOnly: mode === "ro" };
}
