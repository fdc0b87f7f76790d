/** The cluster shared by the tests in this folder. Each test starts with all members running and no tasks. */
import { sharedCluster } from "../../shared-cluster.ts";

export const shared = sharedCluster({
  // One test fills etcd. With the default interval, heartbeats are most of the load of three members.
  etcd: { quotaBackendBytes: 4 * 1024 * 1024, heartbeatMs: 200, electionMs: 1_000 },
  // The hang of a drill lasts only 5 s, and the standbys must notice it.
  masterFlags: ["--allow-drills", "--peer-silence=3s"],
  agentFlags: ["--allow-drills"],
});
