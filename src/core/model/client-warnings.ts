/** The warnings about programs of Apache Mesos that cannot find or use a daemon. docs/reference/warnings.md has the details. */
import type { Warning } from "../../wire/gen/mesarch/v1/overview.ts";

const SHARED_PATH_REMEDY = "Give the masters a path of their own in --zk. Until then, clients that use this path find only the other cluster.";
const LIBPROCESS_REMEDY =
  "Start a JVM program with the Java driver: see docs/mesos/java.md. Other frameworks need the v1 HTTP API, and Mesos' agents cannot join.";

export function sharedPathWarning(path: string): Warning {
  const message = `the masters stay out of ZooKeeper: Apache Mesos or another cluster uses the path ${path || "/"}`;
  return { kind: "zooKeeperPath", message, remedy: SHARED_PATH_REMEDY };
}

/** @param program such as "a framework". */
export function libprocessWarning(program: string, address: string): Warning {
  const message = `${program} at ${address} uses the old protocol of libmesos, and cannot connect`;
  return { kind: "libprocess", message, remedy: LIBPROCESS_REMEDY };
}
