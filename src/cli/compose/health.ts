/** Reads `healthcheck`. */
import { checkCommandOf, type CheckCommand, checkTimingOf } from "../../core/model/containers/docker-health.ts";
import type { Field } from "../../frameworks/common/documents/field.ts";
import type { App } from "../../frameworks/services/definitions/app.ts";
import type { Keys } from "./report.ts";
import { readCount, readSeconds, readText } from "./values.ts";

/** As in Docker, whatever the file leaves out or sets to zero comes from the image. `healthChecks` applies if the image has no check. */
export function readHealthCheck(keys: Keys): Partial<Pick<App, "healthChecks" | "imageHealthCheck">> {
  const settings = {
    intervalSeconds: keys.read("interval", readSeconds) || undefined,
    timeoutSeconds: keys.read("timeout", readSeconds) || undefined,
    startPeriodSeconds: keys.read("start_period", readSeconds) || undefined,
    startIntervalSeconds: keys.read("start_interval", readSeconds) || undefined,
    retries: keys.read("retries", readCount) || undefined,
  };
  const command = keys.read("test", readTest);
  if (keys.flag("disable") === true || command === false) return { imageHealthCheck: false };
  return { healthChecks: command && [{ protocol: "COMMAND", command, ...checkTimingOf(settings) }], imageHealthCheck: settings };
}

/** Returns false for `NONE`, and undefined for an empty list. */
function readTest(field: Field): CheckCommand | false | undefined {
  const test = field.node.kind === "list" ? field.list(Infinity).map(readText) : ["CMD-SHELL", readText(field)];
  if (test.length === 0) return undefined;
  if (test[0] === "NONE") return false;
  return checkCommandOf(test) ?? field.refuse("is not a valid test", 'Use ["CMD", "program", "argument"], or a shell command.');
}
