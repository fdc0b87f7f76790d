/** Translates the `ports` of a service with `network_mode: host`. Nothing is mapped there, so an entry only states whether a port is public. */
import type { ListenPort } from "../../frameworks/services/definitions/app.ts";
import type { Draft } from "./draft.ts";
import { describePort } from "./ports.ts";

export function readHostPorts({ ports, fields, notes, project }: Draft): void {
  const listenPorts = ports.flatMap((entry): ListenPort[] => {
    const { field, target, count, published = target, protocol, isPublic } = entry;
    if (isPublic === undefined || (protocol !== "tcp" && protocol !== "udp")) return [];
    if (published !== target)
      project.report.refuse(field, "cannot map a port with network_mode: host", "Remove published, or make it equal to target.");
    if (isPublic) notes.push(`public: port ${describePort(entry)} of each instance's host`);
    return [{ port: target, ...(count > 1 && { endPort: target + count - 1 }), protocol, public: isPublic }];
  });
  if (listenPorts.length > 0) fields["listenPorts"] = listenPorts;
  if (listenPorts.length === ports.length && ports.length > 0) return;
  const example = ports.find(({ isPublic }) => isPublic === undefined)?.target ?? "PORT";
  const remedy = `to publish one, write { target: ${example}, x-mesarch: { public: true } } in ports`;
  notes.push(`private: the ${listenPorts.length > 0 ? "other " : ""}ports that it opens on its host, if the cluster restricts access (${remedy})`);
}
