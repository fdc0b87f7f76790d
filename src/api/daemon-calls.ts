/** What masters and agents answer alike to operators who speak Mesos (Mesos 12.1, 13.2). */
import { MesarchError } from "../base/errors.ts";
import { exactMillisecondsOf } from "../model/duration.ts";
import type { VirtualFiles } from "../ports/virtual-files.ts";
import type { Call, Response } from "../wire/gen/mesos/v1/master/master.ts";
import type { Flag, Metric, VersionInfo } from "../wire/gen/mesos/v1/mesos.ts";

/** What a process knows of itself. */
export interface DaemonFacts {
  readonly version: VersionInfo;
  readonly flags: readonly Flag[];
  readonly files: VirtualFiles;
  /** How much is logged, 0 being the usual; and for how long it is to be more. */
  readonly verbosity: { readonly level: number; set(level: number, forMs: number): void };
  /** As they are now, by their names in Mesos. */
  metrics(): Metric[];
  /** Those of this project, as Prometheus reads them. */
  metricsPage(): Promise<string>;
}

/** The parts of these calls, and of their answers, are the same in `mesos.v1.master` and `mesos.v1.agent`. */
type Asked = Pick<Call, "setLoggingLevel" | "listFiles" | "readFile">;
type Said = Pick<Response, "getHealth" | "getFlags" | "getVersion" | "getMetrics" | "getLoggingLevel" | "listFiles" | "readFile">;

const answers: Readonly<Record<string, (facts: DaemonFacts, call: Asked) => Said | Promise<Said>>> = {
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

/** These calls by their numbers, which differ between the two. */
export function daemonCalls<T extends number>(
  calls: Readonly<Record<string, number>>,
  responses: Readonly<Record<string, T>>,
): ReadonlyMap<number, (facts: DaemonFacts, call: Asked) => Promise<Said & { readonly type: T }>> {
  return new Map(
    Object.entries(answers).map(([name, answer]) => [
      calls[name]!,
      async (facts, call) => ({ type: responses[name]!, ...(await answer(facts, call)) }),
    ]),
  );
}

export function setVerbosity({ verbosity }: DaemonFacts, { setLoggingLevel }: Asked): void {
  const { level, duration } = setLoggingLevel!;
  verbosity.set(level!, exactMillisecondsOf(duration));
}

/** Of a process that shows none. */
export const NO_FILES: VirtualFiles = { list: noFile, read: noFile, open: noFile, rootOf: () => undefined, paths: new Map() };

async function noFile(): Promise<never> {
  throw new MesarchError("not_found", "There are no files to see here");
}
