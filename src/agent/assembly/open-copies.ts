/** Opens what the agent needs for the copies of volumes. */
import { GrpcCopyTransport } from "../../api/grpc/copy-client.ts";
import { identityCredentials } from "../../security/channel-credentials.ts";
import { LeaseFiles } from "../containers/monitor/lease-files.ts";
import type { CopyPorts } from "../copies/copies.ts";
import type { Assembly } from "./assembly.ts";

export function openCopies({ options: { security }, paths, scope, log }: Assembly, store: CopyPorts["store"]): CopyPorts {
  const transport = new GrpcCopyTransport(security?.material && identityCredentials({ log, material: security.material, server: "agent" }));
  scope.defer(() => transport[Symbol.dispose]());
  return { store, transport, watchdog: new LeaseFiles(paths.runs) };
}
