/**
 * A master as in production, that tells its parent when its doors are open, and then, when asked, how long its steps took.
 * Arguments: name, host:port, port of HTTP, etcd endpoints; with the file of an identity and the contents of a key file, it is secured.
 * With `--against`, a secured master runs this file with the imports of the other checkout.
 */
import { startMaster } from "../../../src/master/assembly/start-master.ts";
import { defaultMasterOptions } from "../../../src/master/options.ts";
import { KeyFileSeal } from "../../../src/security/key-file-seal.ts";
import { createLogger } from "../../../src/telemetry/logs/logger.ts";
import { startTelemetry } from "../../../src/telemetry/start.ts";
import { securedBy } from "../kit/identities.ts";
import { collectGarbage, runtimeStats } from "./runtime-stats.ts";
import { longestSteps } from "./step-times.ts";

const [name = "", listen = "", httpPort = "", endpoints = "", identity, key = ""] = process.argv.slice(2);
const host = "127.0.0.1";
const log = createLogger({ service: "mesarch-master", role: "master", name });
const telemetry = await startTelemetry({ role: "master", version: defaultMasterOptions.version, name, log });
const running = await startMaster(
  {
    master: { ...defaultMasterOptions, name },
    listen,
    security: identity === undefined ? undefined : { ...securedBy(identity), seal: await KeyFileSeal.of(key) },
    http: { listen: { host, port: Number(httpPort) }, isPortFixed: true, hostname: host, ip: host, relay: false },
    etcd: { endpoints: endpoints.split(","), onTrouble: (error) => log.info("trouble with the store", { error }) },
  },
  telemetry,
);
process.once("SIGTERM", () => void running.stop().then(() => process.exit(0)));
running.done.catch((error: unknown) => {
  log.error("cannot go on", { error });
  process.exit(1);
});
process.on("message", ({ query, collect }: { query?: "runtime"; collect?: boolean }) => {
  if (collect === true) collectGarbage();
  process.send?.(query === "runtime" ? runtimeStats() : longestSteps());
});
process.on("disconnect", () => process.exit(0));
process.send?.({ ready: running.address });
