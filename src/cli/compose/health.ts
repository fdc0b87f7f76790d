/** Reads `healthcheck`. */
import type { Field } from "../../frameworks/common/documents/field.ts";
import type { HealthCheck } from "../../frameworks/services/definitions/app.ts";
import type { Keys } from "./report.ts";
import { readCount, readSeconds, readText } from "./values.ts";

/**
 * Docker Compose never kills an unhealthy container, so few files have a `start_period` that covers a database's first start. Here
 * the instance would be killed while it creates its files. The grace period ends with the first success.
 */
const MIN_GRACE_SECONDS = 300;

/** Returns undefined if the check is disabled. As in Docker, zero stands for the default. */
export function readHealthCheck(keys: Keys): HealthCheck | undefined {
  const intervalSeconds = keys.read("interval", readSeconds) || 30;
  const timing = {
    delaySeconds: Math.min(intervalSeconds, keys.read("start_interval", readSeconds) || 5),
    gracePeriodSeconds: Math.max(keys.read("start_period", readSeconds) ?? 0, MIN_GRACE_SECONDS),
    intervalSeconds,
    timeoutSeconds: keys.read("timeout", readSeconds) || 30,
    maxConsecutiveFailures: keys.read("retries", readCount) || 3,
  };
  const command = keys.read("test", readTest);
  return keys.flag("disable") === true || command === undefined ? undefined : { protocol: "COMMAND", command, ...timing };
}

function readTest(field: Field): HealthCheck["command"] {
  const [form, ...argv] = field.node.kind === "list" ? field.list(Infinity).map(readText) : ["CMD-SHELL", readText(field)];
  const [value = ""] = argv;
  if (form === "NONE") return undefined;
  if (value === "" || (form !== "CMD" && form !== "CMD-SHELL"))
    field.refuse("is not a valid test", 'Use ["CMD", "program", "argument"], or a shell command.');
  // Docker passes further entries of CMD-SHELL to the shell as $0, $1 and so on.
  if (form === "CMD-SHELL") return argv.length === 1 ? { value } : { value: "/bin/sh", shell: false, arguments: ["/bin/sh", "-c", ...argv] };
  return { value, shell: false, arguments: argv };
}
