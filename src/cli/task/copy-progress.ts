/** The progress and the summary of a copy of files. */
import { type Clock, systemClock } from "../../util/async/clock.ts";
import type { Client } from "../client.ts";
import { Exit } from "../exit-codes.ts";
import type { Io } from "../io.ts";
import { counted, measuredSize } from "../output/render.ts";
import type { CopyReport } from "./copy-files.ts";

const PROGRESS_MS = { terminal: 1_000, log: 10_000 };

export function sizeText(bytes: number): string {
  return bytes < 1024 ? `${bytes}B` : measuredSize(bytes);
}

function summary({ files, bytes }: Readonly<CopyReport>): string {
  return `${counted(files, "file")}, ${sizeText(bytes)}`;
}

/** `expectedBytes` is the count at which the current file is complete. */
export function progressOn({ stderr }: Io, clock: Clock = systemClock): (report: Readonly<CopyReport>, expectedBytes?: number) => void {
  const isTerminal = stderr.isTTY === true;
  let shownAt = clock.now();
  return (report, expectedBytes) => {
    if (clock.now() - shownAt < PROGRESS_MS[isTerminal ? "terminal" : "log"]) return;
    shownAt = clock.now();
    const line = report.files === 0 && expectedBytes !== undefined ? `${sizeText(report.bytes)} of ${sizeText(expectedBytes)}` : summary(report);
    if (!isTerminal) return void stderr.write(`copying: ${line}\n`);
    // Written as bytes, because control characters are filtered out of strings. The next line overwrites this one.
    stderr.write(Buffer.from(`\x1b[K${line}\r`));
  };
}

/** Ends the program with exit code 1 if a file was not copied. */
export async function reportCopy(client: Client, report: Readonly<CopyReport>, destination?: string): Promise<void> {
  const where = destination === undefined ? "" : ` to ${destination}`;
  if (client.config.output === "json" || client.config.output === "yaml")
    await client.document({ kind: "Copy", ...report, ...(destination && { destination }) });
  else client.note(`copied ${summary(report)}${where}${report.failed > 0 ? `; ${report.failed} failed` : ""}`);
  if (report.failed > 0) throw new Exit(1);
}
