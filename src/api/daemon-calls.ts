/** The calls of the Mesos operator API that masters and agents handle identically (Mesos 12.1, 13.2). */
import { MesarchError } from "../util/base/errors.ts";
import { exactMillisecondsOf } from "../core/model/duration.ts";
import type { VirtualFiles } from "../core/interfaces/virtual-files.ts";
import type { Call, Response } from "../wire/gen/mesos/v1/master/master.ts";
import type { Flag, Metric, VersionInfo } from "../wire/gen/mesos/v1/mesos.ts";

/** Information that a daemon provides about its own process. */
export interface DaemonFacts {
  readonly version: VersionInfo;
  readonly flags: readonly Flag[];
  readonly files: VirtualFiles;
  /** The logging level, where 0 is the default. `set` changes it for a limited time. */
  readonly verbosity: { readonly level: number; set(level: number, forMs: number): void };
  /** Returns the current metrics under their Mesos names. */
  metrics(): Metric[];
  /** Returns mesarch's own metrics in the Prometheus format. */
  metricsPage(): Promise<string>;
}

/** These fields of calls and responses are identical in `mesos.v1.master` and `mesos.v1.agent`. */
type CommonCall = Pick<Call, "setLoggingLevel" | "listFiles" | "readFile">;
type CommonResponse = Pick<Response, "getHealth" | "getFlags" | "getVersion" | "getMetrics" | "getLoggingLevel" | "listFiles" | "readFile">;

const handlers: Readonly<Record<string, (facts: DaemonFacts, call: CommonCall) => CommonResponse | Promise<CommonResponse>>> = {
  GET_HEALTH: () => ({ getHealth: { healthy: true } }),
  GET_FLAGS: ({ flags }) => ({ getFlags: { flags: [...flags] } }),
  GET_VERSION: ({ version }) => ({ getVersion: { versionInfo: version } }),
  GET_METRICS: (facts) => ({ getMetrics: { metrics: facts.metrics() } }),
  GET_LOGGING_LEVEL: ({ verbosity }) => ({ getLoggingLevel: { level: verbosity.level } }),
  LIST_FILES: async ({ files }, { listFiles }) => ({ listFiles: { fileInfos: await files.list(listFiles!.path!) } }),
  READ_FILE: async ({ files }, { readFile }) => {
    const { path, offset, length } = readFile!;
    const { size, data } = await files.read(path!, Number(offset), length === undefined ? undefined : Number(length));
    return { readFile: { size: BigInt(size), data } };
  },
};

/** Returns the handlers by call type. The numbers of the types differ between the master's API and the agent's. */
export function daemonCalls<T extends number>(
  calls: Readonly<Record<string, number>>,
  responses: Readonly<Record<string, T>>,
): ReadonlyMap<number, (facts: DaemonFacts, call: CommonCall) => Promise<CommonResponse & { readonly type: T }>> {
  return new Map(
    Object.entries(handlers).map(([name, handler]) => [
      calls[name]!,
      async (facts, call) => ({ type: responses[name]!, ...(await handler(facts, call)) }),
    ]),
  );
}

export function setVerbosity({ verbosity }: DaemonFacts, { setLoggingLevel }: CommonCall): void {
  const { level, duration } = setLoggingLevel!;
  verbosity.set(level!, exactMillisecondsOf(duration));
}

/** The files of a daemon that exposes none. */
export const NO_FILES: VirtualFiles = { list: noFile, read: noFile, open: noFile, rootOf: () => undefined, paths: new Map() };

async function noFile(): Promise<never> {
  throw new MesarchError("not_found", "This daemon exposes no files");
}
