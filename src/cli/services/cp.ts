/** `mesarch service cp`: copies a file or a directory between this machine and an instance of a service. */
import type { Command } from "commander";
import type { TaskChannel } from "../../core/interfaces/task-channels.ts";
import { abortable, anySignal } from "../../util/async/abort.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import type { FileView } from "../../util/files/tree/entries.ts";
import { nameOfSource, receiveTree } from "../../util/files/tree/receive.ts";
import { encodeTreeRecord, invalidStream, type ReadRecord, recordsIn, type TreeRecord } from "../../util/files/tree/records.ts";
import { sendTree } from "../../util/files/tree/send.ts";
import { type Client, clientCommand, withClient } from "../client.ts";
import { UsageError } from "../config/usage-error.ts";
import { type Io, stopSignal } from "../io.ts";
import type { CopyReport } from "../task/copy-files.ts";
import { progressOn, reportCopy } from "../task/copy-progress.ts";
import { locateTask } from "../task/task-session.ts";
import { chooseInstance, instanceOption } from "./choose-instance.ts";
import { details } from "./requests.ts";

export interface CopyPlan {
  readonly direction: "in" | "out";
  readonly serviceId: string;
  readonly remote: string;
  readonly local: string;
}

type Observe = (record: TreeRecord) => void;

const HELP = `
One of the two is ID:PATH, a path as the instance sees it. A relative one starts at its working directory. Directories are copied with
all that they contain, and DIRECTORY/. copies only the contents. Files are read and written as the instance's user. The image needs no
shell or tar. This needs the same permission as exec.

  mesarch service cp shop/db:/tmp/dump.sql .
  mesarch service cp ./uploads/. shop/web:/data/uploads`;

export function defineCp(service: Command, io: Io): void {
  const cp = service.command("cp <source> <destination>").description("copy a file or a directory into or out of one instance of a service");
  clientCommand(cp, undefined, instanceOption)
    .addHelpText("after", HELP)
    .action((source: string, destination: string) =>
      withClient(cp, io, (client, { instance }) => copy(client, planCopy(source, destination), instance), instanceOption),
    );
}

export function planCopy(source: string, destination: string): CopyPlan {
  let [from, to] = [remotePath(source), remotePath(destination)];
  // In `/tmp/dump-12:00.sql db:/tmp`, the first is a local path.
  if (from !== undefined && to !== undefined && source.startsWith("/") !== destination.startsWith("/")) {
    [from, to] = source.startsWith("/") ? [undefined, to] : [from, undefined];
  }
  if (from === undefined && to === undefined) {
    throw new UsageError("neither the source nor the destination is in a service", { remedy: "Write one of them as ID:PATH, such as shop/db:/tmp." });
  }
  if (from !== undefined && to !== undefined) {
    throw new UsageError("both the source and the destination are in a service", {
      remedy: "Copy to this machine first. Begin a local path that has a colon with ./",
    });
  }
  const local = from === undefined ? source : destination;
  if (local === "") throw new UsageError("the local path is empty (was a variable not set?)");
  if (local === "-") throw new UsageError("cp does not use standard input or output", { remedy: "Use mesarch service exec -i with cat or tar." });
  return { direction: from === undefined ? "in" : "out", local, ...(from ?? to)! };
}

/** The id of a service may begin with a slash, but not with a dot. */
function remotePath(argument: string): Pick<CopyPlan, "serviceId" | "remote"> | undefined {
  const colon = argument.indexOf(":");
  const serviceId = argument.slice(0, Math.max(0, colon));
  return /^[\w/][\w./-]*$/.test(serviceId) ? { serviceId, remote: argument.slice(colon + 1) || "." } : undefined;
}

async function copy(client: Client, { direction, serviceId, remote, local }: CopyPlan, index: number | undefined): Promise<void> {
  const service = await details(client, serviceId);
  const instance = chooseInstance(service.id, service.instances, index);
  const { agent, containerId } = await locateTask(client.operator, instance.taskId);
  using containers = await client.operator.containersAt(agent);
  using stop = stopSignal(client.io);
  const report: CopyReport = { files: 0, bytes: 0, skipped: 0, failed: 0 };
  const observe = observer(client, report);
  const view: FileView = { root: "/", workingDirectory: process.cwd() };
  const where = `instance ${instance.index} of ${service.id}`;
  try {
    if (direction === "out") {
      const channel = await containers.channel(containerId, { kind: "copyOut", path: remote }, stop.signal);
      const read = remoteRecords(channel, where);
      const path = await receiveTree(view, local, nameOfSource(remote), async () => {
        const record = await read();
        observe(record);
        return record;
      });
      await reportCopy(client, report, path);
    } else {
      const channel = await containers.channel(containerId, { kind: "copyIn", path: remote, name: nameOfSource(local) }, stop.signal);
      const path = await upload(view, local, channel, remoteRecords(channel, where), observe, stop.signal);
      await reportCopy(client, report, `${service.id}:${path}`);
    }
  } catch (error) {
    throw stop.signal.aborted ? stop.signal.reason : error;
  }
}

/** Returns the path of the copy, with which the receiver confirms it. The receiver's error ends the upload immediately. */
async function upload(view: FileView, source: string, channel: TaskChannel, read: ReadRecord, observe: Observe, stop: AbortSignal): Promise<string> {
  const failure = new AbortController();
  using either = anySignal([stop, failure.signal]);
  const confirmation = read();
  confirmation.catch((error: unknown) => failure.abort(error));
  await sendTree(view, source, async (record) => {
    await abortable(channel.write(Buffer.concat(encodeTreeRecord(record))), either.signal);
    observe(record);
  });
  const record = await confirmation;
  if (record.type !== "content") throw invalidStream();
  return Buffer.from(record.data).toString();
}

/** Its errors name the instance, because the same path may exist on this machine. */
function remoteRecords(channel: TaskChannel, where: string): ReadRecord {
  const read = recordsIn(channel.output);
  return () =>
    read().catch((error: unknown) => {
      throw error instanceof MesarchError ? new MesarchError(error.code, `${where}: ${error.message}`, { remedy: error.remedy }) : error;
    });
}

/** Counts the records into `report`, and shows the progress. */
function observer({ io, note }: Client, report: CopyReport): Observe {
  const onProgress = progressOn(io);
  let expectedBytes: number | undefined;
  return (record) => {
    if (record.type === "file") expectedBytes = report.bytes + record.size;
    else if (record.type === "content") report.bytes += record.data.length;
    else if (record.type === "omitted") {
      report[record.isError ? "failed" : "skipped"] += 1;
      note(`${record.isError ? "not copied" : "skipped"}: ${printable(record.message)}`);
    } else if (record.type === "link" || (record.type === "end" && expectedBytes !== undefined)) {
      report.files += 1;
      expectedBytes = undefined;
    }
    onProgress(report, expectedBytes);
  };
}
