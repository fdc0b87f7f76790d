import { MesarchError } from "../util/base/errors.ts";
import type { KeyTable } from "../sdk/unknown-options.ts";

export interface TestAgentOptions {
  /** In the syntax of `--resources`. Default `cpus:4;mem:4096;disk:4096`. Unless it names ports, 32 free ones are added. */
  readonly resources?: string;
  /** In the syntax of `--attributes`, such as `rack:r1;ssd:true`. */
  readonly attributes?: string;
  /** Further flags of `mesarch agent`. */
  readonly flags?: readonly string[];
}

export interface TestClusterOptions {
  /** Default 3. */
  readonly masters?: number;
  /** A number of agents, or the options of each. Default 1. */
  readonly agents?: number | readonly TestAgentOptions[];
  /** The number of etcd members. Default 1. */
  readonly etcd?: number;
  /** Requires TLS and an identity from every caller. Default false. */
  readonly secured?: boolean;
  /** Further flags of `mesarch master`. */
  readonly masterFlags?: readonly string[];
  /** The longest wait for the start and for each recovery, in milliseconds. Default 60,000. */
  readonly timeoutMs?: number;
}

const AGENT_KEYS = { resources: true, attributes: true, flags: true } as const satisfies KeyTable<TestAgentOptions>;
export const CLUSTER_KEYS = { masters: true, agents: AGENT_KEYS, etcd: true, secured: true, masterFlags: true, timeoutMs: true } as const;

export interface Settings extends Required<TestClusterOptions> {
  readonly agents: readonly TestAgentOptions[];
}

/** Applies the defaults. Throws "invalid" for a number that is out of range. */
export function settingsOf(options: TestClusterOptions): Settings {
  const { masters = 3, agents = 1, etcd = 1, secured = false, masterFlags = [], timeoutMs = 60_000 } = options;
  checkRange("masters", masters, 1, 9);
  checkRange("agents", Array.isArray(agents) ? agents.length : (agents as number), 0, 50);
  checkRange("etcd", etcd, 1, 7);
  checkRange("timeoutMs", timeoutMs, 1, 2 ** 31 - 1);
  return { masters, agents: typeof agents === "number" ? Array.from({ length: agents }, () => ({})) : agents, etcd, secured, masterFlags, timeoutMs };
}

function checkRange(name: string, value: number, min: number, max: number): void {
  if (!Number.isInteger(value) || value < min || value > max) {
    throw new MesarchError("invalid", `${name} must be an integer from ${min} to ${max}, not ${value}`);
  }
}
