/** A service that the services framework rolls from version to version, and a client that calls it throughout. */
import { Resolver } from "node:dns/promises";
import { extname, join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import type { ServiceDetails } from "../../src/frameworks/services/api/native.ts";
import type { ApiClient } from "../../src/sdk/index.ts";
import type { Row } from "./report.ts";
import { STEP_TIMEOUT_MS } from "./timeout.ts";

const INSTANCES = 2;
const SERVER = join(import.meta.dirname, `web-server${extname(import.meta.filename)}`);
const NAME = "_http._tcp.web.services.mesarch";
const REQUEST_EVERY_MS = 20;
const LOOK_UP_EVERY_MS = 200;
const POLL_MS = 200;
const REQUEST_TIMEOUT_MS = 30_000;

export class WebService {
  readonly #api: ApiClient;
  readonly #signal: AbortSignal;
  version = 0;

  constructor(api: ApiClient, signal: AbortSignal) {
    this.#api = api;
    this.#signal = signal;
  }

  /** Starts a rolling update, as `mesarch service apply --detach` does. */
  async applyNextVersion(): Promise<void> {
    const body = {
      id: "web",
      args: [process.execPath, "--disable-warning=ExperimentalWarning", SERVER],
      env: { VERSION: String((this.version += 1)) },
      instances: INSTANCES,
      cpus: 0.05,
      mem: 128,
      portDefinitions: [{ name: "http" }],
      minReadySeconds: 1,
      healthChecks: [{ path: "/", delaySeconds: 0, intervalSeconds: 1 }],
    };
    await this.#api.call({ method: "PUT", path: "/mesarch/v1/services?force=true", body, signal: this.#signal });
  }

  async rolledOut(): Promise<void> {
    const signal = this.#signal;
    for (const deadline = performance.now() + STEP_TIMEOUT_MS; ; await delay(POLL_MS, undefined, { signal })) {
      const { deploymentId, counts, waiting, lastFailure } = (await this.#api.call({ path: "/mesarch/v1/services/web", signal }))
        .body as ServiceDetails;
      if (deploymentId === undefined) return;
      if (performance.now() > deadline)
        throw new Error(`version ${this.version} is not rolled out: ${JSON.stringify({ counts, waiting, lastFailure })}`);
    }
  }
}

/** It finds the instances through DNS, and never repeats a request. */
export class WebClient implements AsyncDisposable {
  readonly #resolver = new Resolver({ timeout: 1_000, tries: 5 });
  readonly #stop = new AbortController();
  /** The versions that answered, in the order of their first answers. */
  readonly #versions = new Set<string>();
  readonly #failures: string[] = [];
  #loop: Promise<void> | undefined;
  #urls: readonly string[] = [];
  #lookedUpAt = -Infinity;
  #requests = 0;

  static async start(dnsServer: string): Promise<WebClient> {
    const client = new WebClient();
    client.#resolver.setServers([dnsServer]);
    await client.#lookUp();
    client.#loop = client.#run();
    return client;
  }

  rows(lastVersion: number): Row[] {
    const [failures, versions] = [this.#failures, [...this.#versions]];
    const first = failures.length > 0 ? `; the first: ${failures[0]}` : "";
    return [
      { name: "versions of the web service that answered", value: versions.join(", "), ok: versions.at(-1) === String(lastVersion) },
      { name: "failed requests of its client", value: `${failures.length} of ${this.#requests}${first}`, ok: failures.length === 0 },
    ];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stop.abort();
    await this.#loop;
  }

  /** A request waits for a slow lookup, because an instance outlives its DNS entry by only two seconds. */
  async #run(): Promise<void> {
    for (; !this.#stop.signal.aborted; await delay(REQUEST_EVERY_MS)) {
      // `mesarch dev` runs one instance of the framework, so DNS is down until that is restarted. The client keeps its last answer.
      if (performance.now() - this.#lookedUpAt >= LOOK_UP_EVERY_MS) await this.#lookUp().catch(() => {});
      await this.#request();
    }
  }

  async #lookUp(): Promise<void> {
    this.#lookedUpAt = performance.now();
    const records = await this.#resolver.resolveSrv(NAME);
    this.#urls = await Promise.all(records.map(async ({ name, port }) => `http://${(await this.#resolver.resolve4(name))[0]}:${port}/`));
  }

  async #request(): Promise<void> {
    const url = this.#urls[(this.#requests += 1) % this.#urls.length]!;
    try {
      const response = await fetch(url, { signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS) });
      if (!response.ok) throw new Error(`status ${response.status}`);
      this.#versions.add(await response.text());
    } catch (error) {
      this.#failures.push(`${url}: ${String((error as Error).cause ?? error)}`);
    }
  }
}
