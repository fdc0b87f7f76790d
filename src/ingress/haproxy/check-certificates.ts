/** Lets HAProxy check certificates before a reload, because one that its TLS library rejects would fail the whole reload. */
import { mkdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { Certificate } from "../../frameworks/routing/table.ts";
import { runProgram, TOOL_TIMEOUT_MS } from "../../util/programs/run-program.ts";
import { pemOf } from "../valid-table.ts";
import { alerts } from "./process.ts";

const CONFIG = "frontend check\n  timeout client 1s\n  bind unix@unused.sock ssl crt-list list\n";

/** Returns HAProxy's error, or undefined if it accepts all of them. */
export async function checkCertificates(program: string, directory: string, certificates: readonly Certificate[]): Promise<string | undefined> {
  const cwd = join(directory, "haproxy-check");
  try {
    await mkdir(cwd, { recursive: true, mode: 0o700 });
    for (const [index, certificate] of certificates.entries()) await writeFile(join(cwd, `${index}.pem`), `${pemOf(certificate)}\n`);
    await writeFile(join(cwd, "list"), certificates.map((_, index) => `${index}.pem host-${index}\n`).join(""));
    await writeFile(join(cwd, "check.cfg"), CONFIG);
    const { status, stderr } = await runProgram(program, ["-c", "-f", "check.cfg"], { cwd, timeoutMs: TOOL_TIMEOUT_MS, acceptsAnyStatus: true });
    return status === 0 ? undefined : alerts(stderr);
  } finally {
    await rm(cwd, { recursive: true, force: true });
  }
}
