/** Opens what the agent needs for the copies of volumes. */
import { hash } from "node:crypto";
import { join, resolve } from "node:path";
import { fetchChecker } from "../../api/grpc/assignment-client.ts";
import { GrpcCopyTransport } from "../../api/grpc/copy-client.ts";
import { outsideContainers } from "../../api/grpc/outside-containers.ts";
import { identityCredentials } from "../../security/channel-credentials.ts";
import type { TenantConnections } from "../../util/net/connect.ts";
import { LeaseFiles } from "../containers/monitor/lease-files.ts";
import type { CopyPorts } from "../copies/copies.ts";
import type { Assembly } from "./assembly.ts";

/** systemd removes a unit's own runtime directory when the unit stops, and a lease must outlive the agent. */
const LEASES = "/run/mesarch-leases";

export function openCopies(
  { options: { security }, paths, scope, log, agent }: Assembly,
  store: CopyPorts["store"],
  connections: TenantConnections,
): CopyPorts {
  const credentials = security?.material && identityCredentials({ log, material: security.material, server: "agent" });
  const transport = new GrpcCopyTransport(credentials && outsideContainers(credentials, connections));
  scope.defer(() => transport[Symbol.dispose]());
  const toMasters = security?.material && identityCredentials({ log, material: security.material, server: "master" });
  const checkFetch = fetchChecker(() => agent.agent?.parts.links.addresses ?? [], toMasters);
  const memory = join(LEASES, hash("sha256", resolve(paths.root)).slice(0, 16));
  return { store, transport, checkFetch, watchdog: new LeaseFiles(paths.runs, memory) };
}
