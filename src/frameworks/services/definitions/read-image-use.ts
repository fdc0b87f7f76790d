/** Reads the fields that choose what a service takes from its image's configuration. */
import type { Field, Fields } from "../../common/documents/field.ts";
import type { App } from "./app.ts";
import { SIZE_MIB } from "./read-container.ts";
import { SECONDS } from "./read-values.ts";

export function readImageUse(fields: Fields): Pick<App, "imageHealthCheck" | "imageVolumes"> {
  return {
    imageHealthCheck: readSwitch(fields.get("imageHealthCheck"), (each) => ({
      intervalSeconds: each.get("intervalSeconds")?.number(SECONDS),
      timeoutSeconds: each.get("timeoutSeconds")?.number(SECONDS),
      startPeriodSeconds: each.get("startPeriodSeconds")?.number(SECONDS),
      startIntervalSeconds: each.get("startIntervalSeconds")?.number(SECONDS),
      retries: each.get("retries")?.integer({ max: 1_000_000 }),
    })),
    imageVolumes: readSwitch(fields.get("imageVolumes"), (each) => ({ size: each.get("size")?.integer(SIZE_MIB) })),
  };
}

/** `true` is the same as an object without settings. */
function readSwitch<T extends object>(field: Field | undefined, read: (fields: Fields) => T): Partial<T> | false | undefined {
  return field?.node.kind === "object" ? field.object(read) : field?.boolean() && {};
}
