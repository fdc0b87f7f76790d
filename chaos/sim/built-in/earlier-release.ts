/** With `SIM_EARLIER`, a checkout of release e87e5cc9, seeds with release steps run every second term of the services framework on its code. */
import { resolve } from "node:path";
import type { Services } from "../../../src/frameworks/services/services.ts";

const checkout = process.env["SIM_EARLIER"];

export const EarlierServices: typeof Services | undefined =
  checkout === undefined
    ? undefined
    : ((await import(resolve(checkout, "src/frameworks/services/services.ts"))) as { Services: typeof Services }).Services;
