/** The features that take part in the machine's decisions. The others only read its views and events, and host.ts starts them. */
import { autoscale } from "../features/autoscale/feature.ts";
import { backups } from "../features/backups/feature.ts";
import { canary } from "../features/canary/feature.ts";
import { capacity } from "../features/capacity/feature.ts";
import type { Feature } from "../machine/feature.ts";
import { isolation } from "../features/isolation/feature.ts";
import { ports } from "../features/ports/feature.ts";
import { routes } from "../features/routes/feature.ts";
import { names } from "../features/names/feature.ts";
import { traces } from "../features/traces/feature.ts";

export const features: readonly Feature[] = [backups, isolation, ports, routes, names, autoscale, canary, capacity, traces];
