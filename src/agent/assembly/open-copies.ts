/** Opens what the agent needs for the copies of volumes. */
import { fetchChecker } from "../../api/grpc/assignment-client.ts";
import { GrpcCopyTransport } from "../../api/grpc/copy-client.ts";
import { outsideContainers } from "../../api/grpc/outside-containers.ts";
import { identityCredentials } from "../../security/channel-credentials.ts";
import type { TenantConnections } from "../../util/net/connect.ts";
import { LeaseFiles } from "../containers/monitor/lease-files.ts";
import type { CopyPorts } from "../copies/copies.ts";
import type { Assembly } from "./assembly.ts";

export function openCopies(
  { options: { security }, paths, scope, log, agent }: Assembly,
  store: CopyPorts["store"],
  connections: TenantConnections,
): CopyPorts {
  const credentials = security?.material && identityCredentials({ log, material: security.material, server: "agent" });
  const transport = new GrpcCopyTransport(credentials && outsideContainers(credentials, connections));
  scope.defer(() => transport[Symbol.dispose]());
  const toMasters = security?.material && identityCredentials({ log, material: security.material, server: "master" });
  const checkFetch = fetchChecker(() => agent.agent?.linkedMasters ?? [], toMasters);
  return { store, transport, checkFetch, watchdog: new LeaseFiles(paths.runs) };
}
