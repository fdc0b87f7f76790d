/** Several image stores in one process, with real directories, a manual clock, and the real API on the active one. */
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ExecutionContext } from "ava";
import { IMAGE_BLOBS_PATH, IMAGES_PATH } from "../../../../../src/core/model/images/uploaded-images.ts";
import { handleRequest } from "../../../../../src/frameworks/services/assembly/endpoints.ts";
import { blobOf } from "../../../../../src/frameworks/services/features/images/blobs.ts";
import { ImageStore } from "../../../../../src/frameworks/services/features/images/image-store.ts";
import { JobImages } from "../../../../../src/frameworks/services/features/images/job-images.ts";
import { MemoryStore, MesarchError } from "../../../../../src/sdk/index.ts";
import { abortable } from "../../../../../src/util/async/abort.ts";
import { eventually } from "../../../../support/time/eventually.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";
import { idle, startApi, userOf } from "../../api/in-process.ts";
import { referenceOf, type Send, type TestImage } from "./upload.ts";

export const [MINUTE, HOUR, DAY] = [60_000, 3_600_000, 86_400_000];

function requestOf(method: string, target: string, body: unknown, signal: AbortSignal, principal = ""): any {
  const { pathname: path, searchParams: query } = new URL(target, "http://localhost");
  const bytes = body instanceof Uint8Array ? body : Buffer.from(JSON.stringify(body) ?? "");
  return { method, path, query, headers: { "sec-mesarch-client": "test" }, body: bytes, address: "", user: userOf(principal), signal };
}

export async function startInstances(t: ExecutionContext, hosts: readonly string[] = ["a"], bytesPerOwner = 100e6) {
  const root = mkdtempSync(join(tmpdir(), "mesarch-image-store-"));
  const stores = new Map<string, ImageStore>();
  const free = new Map<string, number>();
  const warnings: string[] = [];
  let active: string | undefined;
  let term = new AbortController();
  const api = await startApi(t, { settings: { imageWarning: (owner, app) => stores.get(active!)?.warningFor(owner, app) } });
  const context: any = { ...api.context, cronPrincipal: async () => "cron" };
  const clock = new ManualClock(0, Date.now() + 1_000);
  const definitions = { lineageSince: 0, machine: context.services.machine, confirm: () => context.services.confirm() };
  const urlOf = (host) => `http://${host}:8080`;

  const callPeer = (host, method, path, body, signal) => {
    const endpoint = stores.get(host)?.peerEndpoints.find((each) => path.startsWith(each.path));
    if (endpoint === undefined) throw new MesarchError("unavailable", `${host} is down`);
    return abortable(endpoint.handle(requestOf(method, path, body, signal)), signal);
  };
  const peers: any = {
    call: async ({ method, path, body, signal }) => ({ body: JSON.parse((await callPeer(active, method, path, body, signal)).body as string) }),
    read: async function* (url, { path, signal }) {
      yield* (await callPeer(new URL(url).hostname, "GET", path, undefined, signal)).body as any;
    },
  };

  const world = {
    clock,
    context,
    definitions,
    free,
    root,
    stores,
    warnings,
    /** The framework's store, as far as the images use it. */
    records: new MemoryStore(),
    /** The masters' responses about cron and etcd. */
    cron: undefined as any,
    isEtcdFull: false,
    /** `AGENT OWNER DIGEST` for each image that a task needs. */
    assigned: new Set<string>(),
    /** Resolves with the bytes of a blob. */
    async readAs(agent: string, owner: string, blob: Buffer): Promise<Buffer> {
      const path = `${IMAGE_BLOBS_PATH}/${blobOf(blob).digest}?${new URLSearchParams({ owner, offset: "0" })}`;
      const { body } = await stores.get(active!)!.agentEndpoint.handle(requestOf("GET", path, undefined, term.signal, agent));
      return Buffer.concat(await Array.fromAsync(body as any));
    },
    async start(host: string, options: object = {}) {
      const store = await ImageStore.open({
        ...{ host, clock, peers, bytesPerOwner, principal: "services", directory: join(root, host) },
        needsImage: async (agent, { owner, digests }) => digests.some((digest) => world.assigned.has(`${agent} ${owner} ${digest}`)),
        log: { info: () => {}, warn: (message) => void warnings.push(message) },
        measureDisk: async () => ({ free: free.get(host) ?? 1e12, total: 1e9 }),
        ...options,
      });
      stores.set(host, store);
      store.standBy(urlOf(host));
    },
    async stop(host: string) {
      const store = stores.get(host)!;
      stores.delete(host);
      const closed = store[Symbol.asyncDispose]();
      if (host === active) term.abort();
      await closed;
    },
    /** Resolves when the standbys have had the time to report. */
    async lead(host: string) {
      const jobImages = await JobImages.load({
        store: world.records,
        clock,
        findCron: async () => world.cron,
        isEtcdFull: async () => world.isEtcdFull,
      });
      term.abort();
      [active, term] = [host, new AbortController()];
      context.uploads = stores.get(host)!.lead(urlOf(host), definitions, jobImages, term.signal);
      for (let second = 0; second < 6; second += 1) await world.pass(1_000);
    },
    async pass(ms: number) {
      await new Promise(setImmediate);
      clock.advance(ms);
      await new Promise(setImmediate);
    },
    /** Lets the time pass, and completes a round of removals. */
    async collectAfter(ms: number) {
      await context.uploads.coordinator.removeExpired();
      await world.pass(ms);
      await context.uploads.coordinator.removeExpired();
    },
    as(principal: string): Send {
      return async (method, path, body) => {
        const response = await handleRequest(context, requestOf(method, path, body, context.signal, principal));
        return JSON.parse((await Array.fromAsync(response.body ?? "null")).join(""));
      };
    },
    apply: (principal: string, id: string, image: TestImage | string, query = "") =>
      world.as(principal)(
        "PUT",
        `/mesarch/v1/services?force=true${query}`,
        idle(id, { container: { docker: { image: typeof image === "string" ? image : referenceOf(image) } } }),
      ),
    async hostsOf(image: TestImage, principal = "bob"): Promise<string[]> {
      const { images } = await world.as(principal)("GET", IMAGES_PATH);
      return images.find(({ digest }) => digest === blobOf(image.manifest).digest)?.hosts ?? [];
    },
    untilOn: (image: TestImage, wanted: string[]) =>
      eventually(`the image is on ${wanted}`, async () => (await world.hostsOf(image)).join() === wanted.join()),
    /** The paths of the blobs and parts on a host's disk. */
    files: (host: string): string[] =>
      readdirSync(join(root, host), { recursive: true, encoding: "utf8" })
        .filter((path) => /\/(blobs|partial)\/./.test(path))
        .map((path) => join(root, host, path)),
    fileOf: (host: string, blob: Buffer): string => world.files(host).find((path) => path.endsWith(blobOf(blob).digest.slice(7)))!,
    /** An agent's `ServicesApi`. */
    services: {
      instances: () => hosts.map(urlOf),
      async *read(url, { path, signal }) {
        const store = stores.get(new URL(url).hostname);
        if (store === undefined) throw new MesarchError("unavailable", `${url} is down`);
        yield* (await store.agentEndpoint.handle(requestOf("GET", path, undefined, signal))).body as any;
      },
    } as any,
  };
  t.teardown(async () => {
    for (const host of stores.keys()) await world.stop(host);
    rmSync(root, { recursive: true });
  });
  for (const host of hosts) await world.start(host);
  await world.lead(hosts[0]!);
  return world;
}
