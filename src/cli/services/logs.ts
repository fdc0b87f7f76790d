/** Prints the output of a service's instances, each line with the index of its instance. */
import type { OutputStream } from "../../core/model/last-output.ts";
import { delay } from "../../util/async/abort.ts";
import { MesarchError, toMesarchError } from "../../util/base/errors.ts";
import type { ServiceDetails } from "../../frameworks/services/api/native.ts";
import { isStep } from "../../frameworks/services/definitions/app.ts";
import type { Client } from "../client.ts";
import { type Io, writeOn } from "../io.ts";
import { startOf, type Tail } from "../task/tail.ts";

export interface ServiceLogOptions {
  /** Default: all instances. */
  readonly index: number | undefined;
  readonly streams: readonly OutputStream[];
  readonly tail: Tail;
  readonly follow: boolean;
  readonly signal: AbortSignal;
}

const POLL_MS = 1_000;
const MAX_FOLLOWED = 50;
/** A longer line is printed in parts. */
const MAX_LINE_BYTES = 64 * 1024;

/** A script gets only standard output unless it asks for more, because it may parse that. */
export function chosenStreams(flags: Readonly<Partial<Record<OutputStream, boolean>>>, io: Io): OutputStream[] {
  const both: OutputStream[] = ["stdout", "stderr"];
  const named = both.filter((stream) => flags[stream] === true);
  if (named.length > 0) return named;
  return io.stdout.isTTY === true ? both : ["stdout"];
}

/** An instance that is not running is represented by the service's last failure. With `follow`, replacements are picked up. */
export async function printServiceLogs(client: Client, details: () => Promise<ServiceDetails>, options: ServiceLogOptions): Promise<void> {
  const { follow, signal } = options;
  const seen = new Set<string>();
  do {
    const service = await details();
    const { id, instances, lastFailure } = service;
    const started = instances.filter(({ startedAt }) => startedAt !== undefined);
    const failed = lastFailure !== undefined && !started.some(({ index, version }) => index === lastFailure.index && version >= lastFailure.version);
    const tasks = [...stepOf(service), ...started, ...(failed ? [lastFailure] : [])].filter(({ index }) => (options.index ?? index) === index);
    if (tasks.length === 0 && !follow)
      throw new MesarchError("not_found", `${id} has no such instance with output`, { remedy: `See mesarch service status ${id}.` });
    if (tasks.length > MAX_FOLLOWED && follow)
      throw new MesarchError("invalid", `${id} has more than ${MAX_FOLLOWED} instances`, { remedy: "Follow one with --instance." });
    for (const { taskId, index } of tasks.filter((task) => !seen.has(task.taskId))) {
      seen.add(taskId);
      for (const stream of options.streams) {
        const printing = print(client, taskId, stream, options.index === undefined ? `${index} | ` : "", options).catch((error: unknown) => {
          if (!signal.aborted) client.note(`instance ${index}: ${toMesarchError(error).message}`);
        });
        if (!follow) await printing;
      }
    }
    if (follow) await delay(POLL_MS, signal);
  } while (follow);
}

/** A release step that has succeeded is left out, unless the service consists of it. */
function stepOf({ app, releaseStep: step, rollout }: ServiceDetails): { taskId: string; index: "step" }[] {
  if (step === undefined || step.host === "" || step.state === "starting") return [];
  return isStep(app) || (step.state !== "succeeded" && rollout !== undefined) ? [{ taskId: step.taskId, index: "step" }] : [];
}

async function print(
  { operator, io }: Client,
  taskId: string,
  stream: OutputStream,
  prefix: string,
  { tail, follow, signal }: ServiceLogOptions,
): Promise<void> {
  const offset = await startOf(tail, (from) => operator.logs(taskId, { stream, signal, offset: from }));
  // Latin-1 maps each byte to one character, so the output stays as it is.
  const write = (lines: readonly string[]): Promise<unknown> =>
    writeOn(io.stdout, Buffer.from(lines.map((line) => `${prefix}${line}\n`).join(""), "latin1"), signal);
  let rest = "";
  for await (const { data } of operator.logs(taskId, { stream, signal, offset, follow })) {
    const lines = (rest + Buffer.from(data).toString("latin1")).split("\n");
    rest = lines.at(-1)!.length > MAX_LINE_BYTES ? "" : lines.pop()!;
    await write(lines);
  }
  if (rest !== "") await write([rest]);
}
