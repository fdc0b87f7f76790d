/** Instances of the cron framework for tests with real processes. */
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import type { ProcessCluster } from "./process-cluster.ts";

export async function startCron(cluster: ProcessCluster, ...flags: string[]) {
  const [port] = await freePorts(1);
  const process = cluster.cli("cron", "serve", "--ip=127.0.0.1", `--api-port=${port}`, ...flags);
  await process.logged("the API is listening");
  return { process, port: port!, url: `http://127.0.0.1:${port}` };
}
