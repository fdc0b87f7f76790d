/** `mesarch debug bundle`: one archive with what a bug report needs. */
import { open, rm } from "node:fs/promises";
import { gzipSync } from "node:zlib";
import { MesarchError } from "../../util/base/errors.ts";
import { fileTrouble } from "../../util/base/file-errors.ts";
import { clientCommand, type Client, withClient } from "../client.ts";
import type { Define } from "../commands.ts";
import { answerOptions } from "../config/client-options.ts";
import type { Values } from "../config/declare.ts";
import { collectBundle } from "../diagnostics/bundle.ts";
import { examine, examineOptions } from "../diagnostics/examine.ts";
import { counted } from "../output/render.ts";
import { END_OF_TAR, tarHeader, tarPadding } from "../tar.ts";

export const define: Define = (parent, io) => {
  const command = parent
    .command("bundle [file]")
    .description("write the cluster's state, settings, metrics and this host's logs to a .tar.gz, without secrets");
  clientCommand(command, answerOptions, examineOptions)
    .option("--no-logs", "leave out the logs of this host's daemons")
    .action((file: string | undefined, { logs }: { logs: boolean }) =>
      withClient(command, io, (client, options) => writeBundle(client, options, file, logs), examineOptions),
    );
};

async function writeBundle(client: Client, options: Values<typeof examineOptions>, given: string | undefined, withLogs: boolean): Promise<void> {
  const name = `mesarch-debug-${new Date().toISOString().replaceAll(/[-:]|\.\d+/g, "")}`;
  const path = given ?? `${name}.tar.gz`;
  const unwritable = (error: unknown): never => {
    const exists = (error as NodeJS.ErrnoException).code === "EEXIST";
    throw new MesarchError(exists ? "conflict" : "invalid", `${path} ${exists ? "already exists" : `cannot be written: ${fileTrouble(error)}`}`, {
      remedy: "Name another file.",
    });
  };
  await using file = await open(path, "wx", 0o600).catch(unwritable);
  try {
    const examination = await examine(client, options);
    client.note("collecting state, metrics and logs");
    const { files, missing } = await collectBundle(client.operator, examination, withLogs);
    const parts = [...files].flatMap(([inner, data]) => {
      const content = Buffer.from(data);
      const header = tarHeader({ path: `${name}/${inner}`, type: "File", size: content.length, mode: 0o600, mtime: new Date() });
      return [header, content, tarPadding(content.length)];
    });
    await file.writeFile(gzipSync(Buffer.concat([...parts, END_OF_TAR]))).catch(unwritable);
    if (examination.cluster === undefined) client.note("no master answered: the bundle describes only this host");
    for (const [inner, reason] of Object.entries(missing)) client.note(`left out ${inner}: ${reason}`);
    await client.done("debug bundle", path, `wrote ${counted(files.size, "file")} to ${path}; it names your hosts, frameworks and tasks`);
  } catch (error) {
    await rm(path, { force: true });
    throw error;
  }
}
