/** `mesarch task files`: list, print and copy the files in a task's sandbox. */
import type { Command } from "commander";
import type { TaskFiles } from "../../sdk/operator/agent-calls.ts";
import type { FileEntry } from "../../wire/gen/mesarch/v1/agent_operator.ts";
import { type Client, clientCommand, withClient } from "../client.ts";
import { connectionOptions } from "../config/client-options.ts";
import { integer } from "../config/declare.ts";
import { type Io, stopSignal, writeOn } from "../io.ts";
import type { Kind } from "../output/render.ts";
import { copyFiles } from "../task/copy-files.ts";
import { progressOn, reportCopy, sizeText } from "../task/copy-progress.ts";

interface FileRow {
  readonly name: string;
  /** file | directory | link | other */
  readonly type: string;
  /** In octal. */
  readonly mode: string;
  readonly size: number;
  readonly modifiedAt: string | undefined;
  readonly linkTarget: string | undefined;
}

const fileKind: Kind<FileRow> = {
  name: "File",
  columns: [
    { header: "TYPE", value: (row) => row.type },
    { header: "MODE", value: (row) => row.mode },
    { header: "SIZE", value: (row) => (row.type === "file" ? sizeText(row.size) : undefined), align: "right" },
    { header: "MODIFIED", value: (row) => row.modifiedAt?.replace(/\.\d+Z$/, "Z") },
    { header: "NAME", value: (row) => (row.linkTarget === undefined ? row.name : `${row.name} -> ${row.linkTarget}`) },
  ],
};

const listOptions = { limit: integer({ doc: "Maximum number of entries", default: 10_000, min: 1 }) };
export function defineFiles(task: Command, io: Io): void {
  const files = task.command("files").description("list, print and copy the files in a task's sandbox, also after it has ended");

  const list = files.command("list <id> [path]").alias("ls").description("list a directory; the path is relative to the sandbox");
  clientCommand(list, undefined, listOptions).action((id: string, path: string = ".") =>
    withClient(
      list,
      io,
      (client, { limit }) =>
        withFiles(client, id, async (sandbox) => {
          const found: FileEntry[] = [];
          for await (const { entries } of sandbox.list(path)) if (found.push(...entries) > limit) break;
          const shown = found.slice(0, limit).toSorted((a, b) => (a.name < b.name ? -1 : 1));
          await client.list(fileKind, shown.map(fileRow));
          if (found.length > limit) client.note(`the directory has more entries than the ${limit} shown: raise --limit`);
        }),
      listOptions,
    ),
  );

  const print = files.command("print <id> <path>").alias("cat").description("write a file to standard output");
  clientCommand(print, connectionOptions).action((id: string, path: string) =>
    withClient(print, io, (client) =>
      withFiles(client, id, async (sandbox, signal) => {
        for await (const data of sandbox.read(path)) await writeOn(io.stdout, data, signal);
      }),
    ),
  );

  const copy = files.command("copy <id> <path> <destination>").alias("cp").description("copy a file or a directory to this host");
  clientCommand(copy)
    .addHelpText(
      "after",
      `
Existing files are replaced. Symbolic links and special files are skipped. The exit code is 1 if any other file was not copied.

  mesarch task files copy web-1 logs .          creates ./logs
  mesarch task files copy web-1 . web-1         copies the whole sandbox`,
    )
    .action((id: string, path: string, destination: string) =>
      withClient(copy, io, (client) =>
        withFiles(client, id, async (sandbox) => {
          const report = await copyFiles(path, destination, { files: sandbox, note: client.note, onProgress: progressOn(io) });
          await reportCopy(client, report);
        }),
      ),
    );
}

async function withFiles({ operator, io }: Client, id: string, action: (files: TaskFiles, signal: AbortSignal) => Promise<void>): Promise<void> {
  using stop = stopSignal(io);
  using files = await operator.files(id, { signal: stop.signal });
  await action(files, stop.signal);
}

function fileRow({ name, type, mode, size, modifiedMs, linkTarget }: FileEntry): FileRow {
  // A task can set a time that a Date cannot hold.
  const modifiedAt = (new Date(modifiedMs).toJSON() as string | null) ?? undefined;
  return { name, type, mode: mode.toString(8).padStart(4, "0"), size, modifiedAt, linkTarget };
}
