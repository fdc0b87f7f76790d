/** The reports of past drills: a directory with one JSON file each. */
import { readdirSync, readFileSync, rmSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { MesarchError } from "../../util/base/errors.ts";
import { makeDirectory } from "../../util/files/make-directory.ts";
import { replaceFile } from "../../util/files/replace-file.ts";
import { type RetainedReport, surplusReports } from "../../core/model/drill-retention.ts";
import { idsNamed } from "../../core/model/ids.ts";
import { API_VERSION } from "../output/render.ts";
import type { DrillKind, DrillReport } from "../../core/model/drill-report.ts";

const KEPT = 200;
/** Only what drills have written is listed, and removed when there are more. */
const FILE = /^(\d{8}-\d{6}-\d{3}-[a-z-]+)\.json$/;

/** As other programs keep what is worth keeping over restarts. */
export function defaultDirectory(env: Readonly<Record<string, string | undefined>>): string {
  const state = env["XDG_STATE_HOME"] || join(env["HOME"] || homedir(), ".local", "state");
  return join(state, "mesarch", "drills");
}

/** Ids sort by time. */
export function newId(kind: DrillKind, now: Date): string {
  const [date, time] = now.toISOString().replace(/[-:Z]/g, "").split("T") as [string, string];
  return `${date}-${time.replace(".", "-")}-${kind}`;
}

/** Returns the one id that `prefix` names. Throws "not_found", or "invalid" for several. */
export function findReport(ids: ReadonlySet<string>, prefix: string, where: string): string {
  const found = idsNamed(ids, prefix);
  if (found.length === 0) throw new MesarchError("not_found", `there is no report "${prefix}" in ${where}`, { remedy: "See: mesarch drill report" });
  if (found.length > 1) throw new MesarchError("invalid", `"${prefix}" matches several: ${found.slice(0, 3).join(", ")}`);
  return found[0]!;
}

export class Reports {
  readonly directory: string;

  constructor(directory: string) {
    this.directory = directory;
  }

  /** Writes the report, removes the surplus ones, and returns its path. Rejects with the file system's error. */
  async keep(report: DrillReport): Promise<string> {
    await makeDirectory(this.directory, 0o755);
    const path = join(this.directory, `${report.id}.json`);
    await replaceFile(path, `${JSON.stringify({ apiVersion: API_VERSION, ...report }, undefined, 2)}\n`);
    const all = this.ids().reverse();
    const surplus =
      all.length <= KEPT
        ? []
        : surplusReports(
            all.map((id) => this.#labelsOf(id)),
            KEPT,
          );
    for (const { id } of surplus) rmSync(join(this.directory, `${id}.json`), { force: true });
    return path;
  }

  /** Only a custom fault has a name, so the other files are not read. */
  #labelsOf(id: string): RetainedReport & { readonly id: string } {
    const kind = id.replace(/^[\d-]+/, "");
    try {
      return { id, kind, name: kind === "custom" ? this.read(id).name : undefined };
    } catch {
      return { id, kind };
    }
  }

  /** Newest first. None when there is no directory. */
  ids(): string[] {
    try {
      const ids = readdirSync(this.directory).flatMap((name) => FILE.exec(name)?.[1] ?? []);
      return ids.sort().reverse();
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return [];
      throw error;
    }
  }

  /** By id or a unique beginning of one. Throws "not_found", "invalid" for several, or "internal" for a file that is no report. */
  read(id: string): DrillReport {
    const path = join(this.directory, `${findReport(new Set(this.ids()), id, this.directory)}.json`);
    try {
      return JSON.parse(readFileSync(path, "utf8")) as DrillReport;
    } catch (cause) {
      throw new MesarchError("internal", `${path} cannot be read as a report`, { cause });
    }
  }
}
