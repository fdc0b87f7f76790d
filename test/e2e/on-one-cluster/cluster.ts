/** The cluster shared by the tests in this folder. Each test starts with all members running and no tasks. */
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { sharedCluster } from "../shared-cluster.ts";

const [agentPort, ...ports] = await freePorts(3);

/** The HTTP ports of the masters, in the same order as the masters. */
export const httpPorts = ports;

export const shared = sharedCluster({
  masters: 2,
  agents: 1,
  etcd: { members: 1 },
  httpPorts,
  // Short timeouts, so that the tests do not wait long after a disconnection.
  masterFlags: ["--resubscribe-window=1s", "--lost-by-master-grace=1s"],
  // Executors connect to the agent over HTTP. One download stays silent while the other scenarios run.
  agentFlags: [`--http-port=${agentPort}`, "--containerd=own", "--fetcher-stall-timeout=1h"],
  env: { SECRET_OF_AGENT: "of the agent" },
});
