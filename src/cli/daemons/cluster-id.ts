/** Gives the telemetry of a framework or an ingress the cluster's id. Masters and agents have it in their own state. */
import { OperatorConnection } from "../../sdk/operator/connection.ts";
import type { OperatorOptions } from "../../sdk/operator/options.ts";
import type { Telemetry } from "../../telemetry/telemetry.ts";
import { delay } from "../../util/async/abort.ts";
import { Scope } from "../../util/async/scope.ts";

const RETRY_MS = 1_000;

/** Runs in the background until any master has answered. The daemon's other clients report why none does. */
export function discoverClusterId(options: OperatorOptions, telemetry: Telemetry): AsyncDisposable {
  const scope = new Scope("cluster id");
  scope.run(async (signal) => {
    using connection = new OperatorConnection(options);
    while (connection.tracker.clusterId === "") {
      await connection.nextLeader(undefined, { signal }).catch(() => {});
      if (connection.tracker.clusterId === "") await delay(RETRY_MS, signal);
    }
    telemetry.clusterIs(connection.tracker.clusterId);
  });
  return scope;
}
