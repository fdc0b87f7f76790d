/** Who a framework is, in plain options. */
import { randomUUID } from "node:crypto";
import { accountName } from "../../util/files/account-name.ts";
import { FrameworkInfo, FrameworkInfo_Capability_Type } from "../../wire/gen/mesos/v1/mesos.ts";
import { cleanText } from "../../util/base/clean-text.ts";
import { numberOf, objectOf, stringOf, stringsOf } from "../arguments.ts";
import type { OfferConstraints } from "./offer-constraints.ts";

export type FrameworkCapability = Exclude<keyof typeof FrameworkInfo_Capability_Type, "UNRECOGNIZED" | "UNKNOWN">;

export interface FrameworkOptions {
  /** Shown to people. */
  readonly name: string;
  /** Default: random, so that a repeated subscription makes no second framework. Keep it to resume after a restart. */
  readonly id?: string | undefined;
  /**
   * Account that runs the tasks. Default: the account of this process, or the user of the credential if that may not run tasks as this
   * account. A known framework keeps its user: another one is refused, or only causes a warning while the framework has tasks.
   */
  readonly user?: string;
  /** Roles that get offers. Default: `["*"]`. */
  readonly roles?: readonly string[];
  /** How long the tasks go on without this framework, in seconds; 0 ends them at once. Default 600. */
  readonly failoverTimeoutSeconds?: number;
  readonly principal?: string;
  readonly hostname?: string;
  readonly webuiUrl?: string;
  /** Beyond MULTI_ROLE, PARTITION_AWARE and TASK_KILLING_STATE, which are always on. */
  readonly capabilities?: readonly FrameworkCapability[];
  readonly labels?: Readonly<Record<string, string>>;
  /**
   * Which agents it wants to be offered. Default: any.
   *
   *     { web: [[{ attribute: "disk", equals: "ssd" }, { of: "hostname", matches: "web-.*" }]] }
   */
  readonly offerConstraints?: OfferConstraints;
}

/** What may change while it is subscribed. */
export type FrameworkChanges = Partial<Omit<FrameworkOptions, "id" | "user" | "principal">>;

export const DEFAULT_FAILOVER_TIMEOUT_SECONDS = 600;

const ALWAYS: readonly FrameworkCapability[] = ["MULTI_ROLE", "PARTITION_AWARE", "TASK_KILLING_STATE"];

/** A framework id that no other framework has. */
export function newFrameworkId(): string {
  return randomUUID();
}

/** The wire form of `options`. */
export function frameworkInfo(options: FrameworkOptions): FrameworkInfo {
  objectOf("framework", options);
  const capabilities = new Set([...ALWAYS, ...(stringsOf("framework.capabilities", options.capabilities ?? []) as FrameworkCapability[])]);
  return FrameworkInfo.fromPartial({
    // From a file it ends with a line break, and from one that is new it is empty.
    id: { value: cleanText(stringOf("framework.id", options.id ?? "")) || newFrameworkId() },
    name: options.name,
    user: options.user ?? accountName(),
    roles: stringsOf("framework.roles", options.roles ?? ["*"]),
    failoverTimeout: numberOf("failoverTimeoutSeconds", options.failoverTimeoutSeconds ?? DEFAULT_FAILOVER_TIMEOUT_SECONDS),
    checkpoint: true,
    principal: options.principal,
    hostname: options.hostname,
    webuiUrl: options.webuiUrl,
    capabilities: [...capabilities].map((type) => ({ type: FrameworkInfo_Capability_Type[type] })),
    labels:
      options.labels === undefined
        ? undefined
        : { labels: Object.entries(objectOf("framework.labels", options.labels)).map(([key, value]) => ({ key, value })) },
  });
}
