/** Definitions of a small web server, and instances of the services framework, for tests with real processes. */
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import type { ProcessCluster } from "./process-cluster.ts";

/** It answers with its variable TEXT. */
export function webService(id: string, more: object = {}) {
  const script = `require("http").createServer((_, response) => response.end(process.env.TEXT)).listen(process.env.PORT0, "127.0.0.1")`;
  return {
    id,
    args: [process.execPath, "-e", script],
    cpus: 0.1,
    mem: 128,
    env: { TEXT: "one" },
    portDefinitions: [{ port: 0, name: "http" }],
    healthChecks: [{ protocol: "HTTP", path: "/", delaySeconds: 0, intervalSeconds: 0.2, gracePeriodSeconds: 60, timeoutSeconds: 20 }],
    ...more,
  };
}

/** Resolves when its API is listening. It ends with the cluster. */
export async function startServices(cluster: ProcessCluster, ...flags: string[]) {
  const [apiPort, dnsPort] = await freePorts(2);
  const files = [`--image-dir=${cluster.directory}/images-${apiPort}`, `--usage-file=${cluster.directory}/usage-${apiPort}`];
  const process = cluster.cli("service", "serve", "--ip=127.0.0.1", `--api-port=${apiPort}`, `--dns-port=${dnsPort}`, ...files, ...flags);
  const { url } = await process.logged("the API is listening");
  return { process, url: url as string, dnsPort: dnsPort! };
}
