/** Copies files into or out of a task, through a helper process that has only the task's rights. The image needs no program for it. */
import { extname, join } from "node:path";
import { onAbort } from "../../../util/async/abort.ts";
import { MesarchError } from "../../../util/base/errors.ts";
import { encodeTreeRecord } from "../../../util/files/tree/records.ts";
import type { TaskChannel } from "../../../core/interfaces/task-channels.ts";
import type { CopyJob } from "./copy-worker.ts";
import { HELPER_NODE } from "../host/helper-node.ts";
import { startHelper } from "./helper-process.ts";
import type { TaskContext } from "./task-context.ts";

const WORKER = join(import.meta.dirname, `copy-worker${extname(import.meta.filename)}`);
/** The capabilities that decide what root may do with files. */
const FILE_CAPABILITIES = ["chown", "dac_override", "dac_read_search", "fowner"];
/**
 * A container that shares the host's processes could trace a helper that has its user and only its capabilities, and so reach the
 * host's files. The kernel refuses that if the helper has another capability. This one has no effect on files.
 */
const UNTRACEABLE_CAPABILITY = "wake_alarm";
/** The time in which an interrupted helper must have removed its temporary file. */
const CLEANUP_MS = 10_000;

export interface CopyChannel extends TaskChannel {
  /** Resolves when the helper has ended. */
  readonly ended: Promise<unknown>;
}

export async function copyWithTask(
  context: TaskContext,
  request: CopyJob["request"],
  controlGroups: readonly string[],
  signal: AbortSignal,
): Promise<CopyChannel> {
  const { user, workingDirectory, container } = context;
  await using root = await container?.openRoot();
  signal.throwIfAborted();
  const job: CopyJob = { request, user, controlGroups, view: { root: root === undefined ? "/" : "/proc/self/fd/3", workingDirectory } };
  // The small heap keeps its garbage from counting against the task's memory limit.
  const command = [...withoutOtherCapabilities(context), ...HELPER_NODE, "--max-semi-space-size=1", WORKER];
  const { child, failure } = startHelper(command, root === undefined ? [] : [root.fd]);
  const failed = (reason: string | undefined): MesarchError => new MesarchError("unavailable", `the process that copies the files failed: ${reason}`);
  const { stdin, stdout } = child;
  if (!stdin || !stdout) throw failed(await failure);
  // Node discards the output of a process that exits before anything listens to it.
  stdout.on("readable", () => {}).on("error", () => {});
  // Every user of the host could read an argument.
  stdin.write(encodeJob(job));
  onAbort(signal, () => {
    stdin.destroy();
    stdout.destroy();
    const timer = setTimeout(() => child.kill("SIGKILL"), CLEANUP_MS).unref();
    void failure.then(() => clearTimeout(timer));
  });
  async function* output(): AsyncGenerator<Uint8Array, void> {
    try {
      yield* stdout as AsyncIterable<Buffer>;
    } catch (error) {
      throw signal.aborted ? signal.reason : error;
    }
    const reason = await failure;
    if (reason !== undefined) throw failed(reason);
  }
  // A write fails only if the helper has ended, and its output then has the reason.
  const write = (data: Uint8Array): Promise<void> => new Promise((resolve) => void stdin.write(data, () => resolve()));
  return { output: output(), write, end: () => void stdin.end(), ended: failure };
}

function encodeJob(job: CopyJob): Buffer {
  return Buffer.concat(encodeTreeRecord({ type: "content", data: Buffer.from(JSON.stringify(job)) }));
}

/** A container's root has fewer capabilities than the host's. Any other user loses them all when the helper becomes that user. */
function withoutOtherCapabilities({ user, container }: TaskContext): string[] {
  if (container === undefined || user?.uid !== 0) return [];
  const kept = FILE_CAPABILITIES.filter((name) => container.capabilities.includes(`CAP_${name.toUpperCase()}`));
  return ["setpriv", "--inh-caps=-all", `--bounding-set=-all,${["setgid", UNTRACEABLE_CAPABILITY, ...kept].map((name) => `+${name}`).join()}`];
}
