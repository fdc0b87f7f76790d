/** A service that the services framework rolls from version to version, and a client that calls it throughout. */
import { Resolver } from "node:dns/promises";
import { get, type IncomingMessage } from "node:http";
import { extname, join } from "node:path";
import { text } from "node:stream/consumers";
import { setTimeout as delay } from "node:timers/promises";
import type { ServiceDetails } from "../../src/frameworks/services/api/native.ts";
import type { ApiClient } from "../../src/sdk/index.ts";
import type { QuickstartCluster } from "./cluster.ts";
import type { Row } from "./report.ts";
import { STEP_TIMEOUT_MS } from "./timeout.ts";

const INSTANCES = 2;
const SERVER = join(import.meta.dirname, `web-server${extname(import.meta.filename)}`);
const NAME = "_http._tcp.web.services.mesarch";
const HOST = "web.localhost";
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
      routes: [{ host: HOST }],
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

/** It calls through the ingress, or finds the instances through DNS if there is none. It never repeats a request. */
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

  static async start({ dnsServer, ingress }: QuickstartCluster, signal: AbortSignal): Promise<WebClient> {
    const client = new WebClient();
    client.#resolver.setServers([dnsServer]);
    if (ingress === undefined) await client.#lookUp();
    else await client.#useIngress(`http://${ingress}/`, signal);
    client.#loop = client.#run(ingress === undefined);
    return client;
  }

  rows(lastVersion: number): Row[] {
    const [failures, versions] = [this.#failures, [...this.#versions]];
    const first = failures.length > 0 ? `; the first: ${failures[0]}; the last: ${failures.at(-1)}` : "";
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
  async #run(usesDns: boolean): Promise<void> {
    for (; !this.#stop.signal.aborted; await delay(REQUEST_EVERY_MS)) {
      // `mesarch dev` runs one instance of the framework, so DNS is down until that is restarted. The client keeps its last answer.
      if (usesDns && performance.now() - this.#lookedUpAt >= LOOK_UP_EVERY_MS) await this.#lookUp().catch(() => {});
      await this.#request();
    }
  }

  /** The ingress starts with the cluster, and may not have its first routing table yet. */
  async #useIngress(url: string, signal: AbortSignal): Promise<void> {
    for (const deadline = performance.now() + STEP_TIMEOUT_MS; this.#urls.length === 0; await delay(POLL_MS, undefined, { signal })) {
      try {
        await versionAt(url);
        this.#urls = [url];
      } catch (cause) {
        if (performance.now() > deadline) throw new Error(`the ingress does not serve ${HOST}`, { cause });
      }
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
      this.#versions.add(await versionAt(url));
    } catch (error) {
      this.#failures.push(`at ${new Date().toISOString()}, ${url}: ${String((error as Error).cause ?? error)}`);
    }
  }
}

/** `fetch` cannot set the Host header, and not every resolver knows names below localhost. */
async function versionAt(url: string): Promise<string> {
  const options = { headers: { host: HOST }, agent: false, signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS) };
  const response = await new Promise<IncomingMessage>((resolve, reject) => void get(url, options, resolve).on("error", reject));
  const body = await text(response);
  if (response.statusCode !== 200) throw new Error(`status ${response.statusCode}`);
  return body;
}
