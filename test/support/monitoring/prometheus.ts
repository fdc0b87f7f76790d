/** Runs Debian's Prometheus, which scripts/test installs, with the example's configuration and rules. */
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parse } from "yaml";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { LocalProcess } from "../../../src/cli/dev/local-process.ts";
import { missingUnless } from "../prerequisites.ts";
import { eventually } from "../time/eventually.ts";

const root = join(import.meta.dirname, "../../..");
const programs = [join(root, ".tools/usr/bin"), "/usr/bin"].find((folder) => existsSync(join(folder, "promtool"))) ?? "";

export class Prometheus implements AsyncDisposable {
  static readonly missing = missingUnless(programs !== "", "Prometheus");
  static readonly tool = join(programs, "promtool");
  readonly #directory = mkdtempSync(join(tmpdir(), "mesarch-prometheus-"));
  readonly #process = new LocalProcess();
  #port = 0;

  /** Scrapes the targets without TLS. */
  static scrape(targets: readonly string[]): Promise<Prometheus> {
    return Prometheus.start(({ job_name }) => ({ job_name, honor_labels: true, static_configs: [{ targets }] }));
  }

  /**
   * `editJob` adapts the example's job, or else each of `jobs`, and `files` are written beside the configuration.
   * Prometheus alone sees a file named `hosts` as /etc/hosts, which needs root.
   */
  static async start(editJob: (job) => object, files: Readonly<Record<string, string>> = {}, jobs?: readonly object[]): Promise<Prometheus> {
    const prometheus = new Prometheus();
    const path = (name: string): string => join(prometheus.#directory, name);
    cpSync(join(root, "examples/monitoring"), path("."), { recursive: true });
    const example = parse(readFileSync(path("prometheus.yml"), "utf8"));
    const global = { ...example.global, evaluation_interval: "2s", scrape_interval: "5s" };
    const configuration = JSON.stringify({ ...example, global, scrape_configs: (jobs ?? example.scrape_configs).map(editJob) });
    for (const [name, text] of Object.entries({ ...files, "prometheus.yml": configuration })) writeFileSync(path(name), text);
    await eventually("Prometheus", async () => {
      // It exits if another process takes the free port first.
      if (!prometheus.#process.running) await prometheus.#spawn();
      return prometheus.api("rules");
    });
    return prometheus;
  }

  async api(path: string) {
    const response = await fetch(`http://127.0.0.1:${this.#port}/api/v1/${path}`);
    if (!response.ok) throw new Error(await response.text());
    return (await response.json()).data;
  }

  async query(expression: string): Promise<{ labels: Record<string, string>; value: number }[]> {
    const { result } = await this.api(`query?query=${encodeURIComponent(expression)}`);
    return result.map(({ metric, value }) => ({ labels: metric, value: Number(value[1]) }));
  }

  /** Waits until the expression has a result, and all rules have been evaluated since. Rejects if a rule fails. */
  async until(expression: string): Promise<void> {
    await eventually(expression, async () => (await this.query(expression)).length > 0);
    const since = Date.now();
    const groups = await eventually("an evaluation of the rules", async () => {
      const { groups: all } = await this.api("rules");
      // An evaluation that starts late still reads the samples of its scheduled time, which may be one interval earlier.
      return all.every(({ lastEvaluation, interval }) => Date.parse(lastEvaluation) > since + interval * 1_000) && all;
    });
    const failed = groups.flatMap(({ rules }) => rules).find(({ health }) => health !== "ok");
    if (failed !== undefined) throw new Error(`${failed.name}: ${failed.lastError}`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#process.end("SIGKILL");
    rmSync(this.#directory, { recursive: true });
  }

  async #spawn(): Promise<void> {
    [this.#port] = await freePorts(1);
    const withOwnHosts = ["unshare", "--mount", "--propagation", "private", "sh", "-c", 'mount --bind hosts /etc/hosts && exec "$@"', "sh"];
    const command = [
      ...(existsSync(join(this.#directory, "hosts")) ? withOwnHosts : []),
      join(programs, "prometheus"),
      "--config.file=prometheus.yml",
      "--storage.tsdb.path=data",
      `--web.listen-address=127.0.0.1:${this.#port}`,
    ];
    this.#process.spawn({ command, env: process.env, cwd: this.#directory, logFile: join(this.#directory, "log") });
  }
}

/** Matchers for `ALERTS` that leave out the alerts about the load and the disks of the test machine. */
export const ABOUT_CLUSTER = 'alertname!~"MesarchProcessBusy|MesarchEtcdSlow",kind!="disk"';
