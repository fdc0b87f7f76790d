/**
 * The helper process of a copy. It starts with the agent's user, joins the task's control groups, and becomes the task's user before
 * it touches a file. It stays outside the container's namespaces, and the task cannot trace it.
 *
 * Its first input record is the job. It reads and writes with fixed buffers, because its memory counts for the task.
 */
import { read, writeSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { promisify } from "node:util";
import { abortable } from "../../../util/async/abort.ts";
import { MesarchError, toMesarchError } from "../../../util/base/errors.ts";
import type { FileView } from "../../../util/files/tree/entries.ts";
import { receiveTree } from "../../../util/files/tree/receive.ts";
import { encodeTreeRecord, invalidStream, recordReader, type TreeRecord } from "../../../util/files/tree/records.ts";
import { sendTree } from "../../../util/files/tree/send.ts";
import type { UserIds } from "../../../core/model/access/run-user.ts";
import type { ChannelRequest } from "../../../core/model/task-channel.ts";

export interface CopyJob {
  readonly request: Extract<ChannelRequest, { path: string }>;
  readonly view: FileView;
  readonly user: UserIds | undefined;
  readonly controlGroups: readonly string[];
}

const readAsync = promisify(read);
const stop = new AbortController();
const readRecord = recordReader(async (into) => (await abortable(readAsync(0, into, 0, into.length, null), stop.signal)).bytesRead);

async function writeRecord(record: TreeRecord): Promise<void> {
  for (const part of encodeTreeRecord(record)) for (let written = 0; written < part.length;) written += writeSync(1, part, written);
}

async function run(): Promise<void> {
  const first = await readRecord();
  if (first.type !== "content") throw invalidStream();
  const { request, view, user, controlGroups } = JSON.parse(Buffer.from(first.data).toString()) as CopyJob;
  for (const group of controlGroups) await writeFile(`${group}/cgroup.procs`, String(process.pid));
  if (user !== undefined) {
    process.setgroups!([...user.groups]);
    process.setgid!(user.gid);
    process.setuid!(user.uid);
  }
  process.umask(0o022);
  if (request.kind === "copyOut") return sendTree(view, request.path, writeRecord);
  // The task's stop signal reaches this process too, which then removes its temporary file.
  process.on("SIGTERM", () => stop.abort(new MesarchError("unavailable", "the task is stopping")));
  const path = await receiveTree(view, request.path, request.name, readRecord);
  await writeRecord({ type: "content", data: Buffer.from(path) });
}

await run().catch((error: unknown) => {
  const { code, message } = toMesarchError(error);
  return writeRecord({ type: "failed", code, message });
});
// An ordinary exit would wait for the read that was abandoned.
if (stop.signal.aborted) process.kill(process.pid, "SIGKILL");
