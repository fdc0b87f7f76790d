/** Lets HAProxy check each new certificate, because one that its TLS library rejects, such as one with a short key, would fail every reload. */
import { mkdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { Certificate } from "../frameworks/routing/table.ts";
import { runProgram, TOOL_TIMEOUT_MS } from "../util/programs/run-program.ts";
import { alerts } from "./haproxy/process.ts";
import { pemOf } from "./valid-table.ts";

type Certificates = ReadonlyMap<string, Certificate>;

const CONFIG = "frontend check\n  timeout client 1s\n  bind unix@unused.sock ssl crt-list list\n";

export class CertificateFilter {
  readonly #program: string;
  readonly #directory: string;
  /** By PEM: HAProxy's error, or undefined if it accepts the certificate. */
  readonly #errors = new Map<string, string | undefined>();
  #usable: Certificates = new Map();

  constructor(program: string, directory: string) {
    this.#program = program;
    this.#directory = join(directory, "haproxy-check");
  }

  /** A host whose new certificate is rejected keeps its previous one. Never rejects. */
  async usable(wanted: Certificates, onRejected: (host: string, reason: string) => void): Promise<Certificates> {
    const pems = new Set(wanted.values().map(pemOf));
    for (const pem of this.#errors.keys()) if (!pems.has(pem)) this.#errors.delete(pem);
    let failure: string | undefined;
    await this.#check([...pems.difference(this.#errors)]).catch((error: Error) => (failure = error.message));
    const usable = new Map<string, Certificate>();
    for (const [host, certificate] of wanted) {
      const pem = pemOf(certificate);
      const reason = this.#errors.has(pem) ? this.#errors.get(pem) : failure;
      if (reason !== undefined) onRejected(host, reason);
      const chosen = reason === undefined ? certificate : this.#usable.get(host);
      if (chosen !== undefined) usable.set(host, chosen);
    }
    this.#usable = usable;
    return usable;
  }

  /** Checks all in one run, and bisects after a failure. */
  async #check(pems: readonly string[]): Promise<void> {
    if (pems.length === 0) return;
    const error = await this.#run(pems).finally(() => rm(this.#directory, { recursive: true, force: true }));
    if (error === undefined || pems.length === 1) {
      for (const pem of pems) this.#errors.set(pem, error);
      return;
    }
    const middle = Math.floor(pems.length / 2);
    await this.#check(pems.slice(0, middle));
    await this.#check(pems.slice(middle));
  }

  async #run(pems: readonly string[]): Promise<string | undefined> {
    const cwd = this.#directory;
    await mkdir(cwd, { recursive: true, mode: 0o700 });
    for (const [index, pem] of pems.entries()) await writeFile(join(cwd, `${index}.pem`), `${pem}\n`);
    await writeFile(join(cwd, "list"), pems.map((_, index) => `${index}.pem host-${index}\n`).join(""));
    await writeFile(join(cwd, "check.cfg"), CONFIG);
    const { status, stderr } = await runProgram(this.#program, ["-c", "-f", "check.cfg"], {
      cwd,
      timeoutMs: TOOL_TIMEOUT_MS,
      acceptsAnyStatus: true,
    });
    return status === 0 ? undefined : alerts(stderr);
  }
}
