/** Opens the source of an image: an archive, or a registry with its mirrors and credentials. */
import { Semaphore } from "../../util/async/semaphore.ts";
import type { Checked } from "../../core/model/checked.ts";
import type { UserIds } from "../../core/model/access/run-user.ts";
import { onHostPath } from "../util/host-paths.ts";
import { ArchiveSource } from "./archive.ts";
import { archiveRevision } from "./archive-file.ts";
import { runCredentialHelper } from "./credential-helper.ts";
import { type Credentials, findEntry, findHelper, type HelperCall } from "./docker-config.ts";
import type { Timeouts } from "./exchange.ts";
import { DOCKER_HUB, isDigest, parseReference, type Reference, type RegistryReference } from "../../core/model/images/image-reference.ts";
import { HostResticSource } from "./host-restic.ts";
import { digestOf } from "./manifest.ts";
import { type RegistryOptions, RegistrySource } from "./registry.ts";
import type { Logins } from "./registry-client.ts";
import { type Endpoint, endpointsOf, type HostOptions, hostSettings } from "./registry-hosts.ts";
import { SharedWork } from "../util/shared-work.ts";
import type { Source } from "./source.ts";
import { isUpload, uploadDigest, UploadedSource } from "./uploaded.ts";
import type { ServicesApi } from "../../core/interfaces/services-api.ts";
import { isUploadedImage } from "../../core/model/images/uploaded-images.ts";
import { MesarchError } from "../../util/base/errors.ts";
import type { NetworkIdentity } from "../../core/model/network/network-policy.ts";
import type { TenantConnections } from "../../util/net/connect.ts";
import { searchPath } from "../../util/programs/environment.ts";

export interface SourcesOptions extends HostOptions, Timeouts {
  /** The registry of names that have none, as `[scheme://]host[:port][/path]`, or a directory of archives. Default: Docker Hub. */
  readonly registry?: string | undefined;
  /** Returns the text of the agent's `config.json`. Called whenever a registry asks for authentication. */
  readonly credentials?: (() => Promise<string>) | undefined;
  /** The source of uploaded images. */
  readonly services?: ServicesApi | undefined;
  /** If absent, the agent connects to every image registry as itself. */
  readonly connections?: TenantConnections | undefined;
}

/** Called with the reason if a connection must wait for those of the owner's other projects. */
type OnWait = (reason: string) => void;

/** Tasks can name any number of registries, and each may need its own helper call. */
const MAX_HELPER_PROCESSES = 4;
const RESOLVE_STALL_MS = 4_000;
/** No reference parses to this registry, so no task can store another image under its names. */
const THIS_HOST = "host:";

export class Sources {
  readonly #options: SourcesOptions;
  /** The default registry without its scheme. */
  readonly #home: string;
  readonly #homeScheme: string | undefined;
  readonly #helperCalls = new SharedWork<Checked<Credentials | undefined>>();
  readonly #helperSlots = new Semaphore(MAX_HELPER_PROCESSES);
  readonly #resticSearch = new SharedWork<HostResticSource | undefined>();
  #hostRestic: HostResticSource | undefined;

  constructor(options: SourcesOptions) {
    const { registry = DOCKER_HUB } = options;
    const [prefix = "", scheme] = /^(https?):\/\//.exec(registry) ?? [];
    this.#options = options;
    this.#home = registry.startsWith("/") ? registry : registry.slice(prefix.length).replace(/(?<!\/)\/+$/, "");
    this.#homeScheme = scheme;
  }

  /** Throws `invalid`. */
  parse(reference: string): Reference {
    return parseReference(reference, isUploadedImage(reference) ? DOCKER_HUB : this.#home);
  }

  /** Returns the reference of an image of the host's restic, or undefined if the host has none. Each call looks at the host's files again. */
  async findHostRestic(signal: AbortSignal): Promise<Reference | undefined> {
    const source = await this.#resticSearch.join("", (shared) => HostResticSource.find(searchPath(), shared), signal);
    if (source === undefined) return undefined;
    this.#hostRestic = source;
    return { kind: "registry", registry: THIS_HOST, repository: "restic", version: source.digest };
  }

  /** `taskConfig` is the task's `config.json`. For `user`, `owner` and `tenant`, see `ImageRequest`. */
  open(
    reference: Reference,
    taskConfig: string | undefined,
    user?: UserIds,
    owner: string = "",
    tenant?: NetworkIdentity,
    onWait?: OnWait,
  ): Promise<Source & AsyncDisposable> {
    if (isUpload(reference)) return this.#openUpload(reference, owner);
    if (reference.kind === "registry" && reference.registry === THIS_HOST) return Promise.resolve(this.#hostRestic!);
    return reference.kind === "archive" ? ArchiveSource.open(reference, user) : this.#openRegistry(reference, taskConfig, tenant, onWait);
  }

  /** Returns a value that changes with the content behind the reference, without downloading it. Returns undefined if it is unknown. */
  async revision(
    reference: Reference,
    taskConfig: string | undefined,
    signal: AbortSignal,
    tenant?: NetworkIdentity,
    onWait?: OnWait,
  ): Promise<string | undefined> {
    if (reference.kind === "archive") return onHostPath(reference.path, () => archiveRevision(reference));
    if (isUpload(reference)) return uploadDigest(reference);
    return (await this.#openRegistry(reference, taskConfig, tenant, onWait)).currentDigest(signal);
  }

  /** Returns the digest behind a tag. A user is waiting, so nothing is retried. */
  async resolve(reference: RegistryReference, taskConfig: string | undefined, signal: AbortSignal, tenant?: NetworkIdentity): Promise<string> {
    const source = await this.#openRegistry(reference, taskConfig, tenant, undefined, {
      retries: false,
      stallMs: Math.min(this.#options.stallMs, RESOLVE_STALL_MS),
    });
    const digest = await source.currentDigest(signal);
    return digest !== undefined && isDigest(digest) ? digest : digestOf(await source.document(undefined, signal));
  }

  /** Identifies the agent's own credentials for the repository, or is empty if it has none. A helper's tokens change, so its name counts. */
  async agentProof(reference: Reference): Promise<string> {
    if (reference.kind !== "registry" || isUpload(reference)) return "";
    const config = (await this.#options.credentials?.()) ?? "{}";
    const logins = (await this.#endpointsOf(reference))
      .flatMap(({ name, repository }) => [findEntry(config, name, repository)?.credentials ?? [], findHelper(config, name) ?? []])
      .flat();
    return logins.length === 0 ? "" : digestOf(Buffer.from(JSON.stringify([reference.repository, logins])));
  }

  async #openUpload(reference: Reference, owner: string): Promise<UploadedSource> {
    const { services, clock } = this.#options;
    if (services === undefined) throw new MesarchError("refused", "this agent cannot read uploaded images");
    return new UploadedSource({ services, owner, digest: uploadDigest(reference), clock });
  }

  async #openRegistry(
    reference: RegistryReference,
    taskConfig: string | undefined,
    tenant: NetworkIdentity | undefined,
    onWait: OnWait | undefined,
    overrides?: Partial<RegistryOptions>,
  ): Promise<RegistrySource> {
    const { stallMs, clock, connections } = this.#options;
    return new RegistrySource({
      reference,
      endpoints: await this.#endpointsOf(reference),
      logins: (host, repository, signal) => this.#logins(host, repository, taskConfig, signal),
      settingsOf: (host) => hostSettings(host, this.#options),
      connect: tenant && connections?.connectAs(tenant, onWait),
      isIsolated: (address) => connections?.isIsolated(address) === true,
      stallMs,
      clock,
      ...overrides,
    });
  }

  async #endpointsOf(reference: RegistryReference): Promise<Endpoint[]> {
    const { registry, repository } = reference;
    const isHome = registry === this.#home.split("/")[0];
    const found = await endpointsOf(reference, isHome ? this.#homeScheme : undefined, this.#options);
    const endpoints = isHome ? found.map((endpoint): Endpoint => ({ ...endpoint, isConfigured: true })) : found;
    const segments = repository.split("/");
    if ([registry, ...segments.slice(0, -1)].join("/") !== this.#home) return endpoints;
    // The default registry may be a mirror of Docker Hub, which has the official images below library/.
    const fallbackRepository = segments.toSpliced(-1, 0, "library").join("/");
    return endpoints.map((endpoint) => ({ ...endpoint, fallbackRepository }));
  }

  /** The task's credentials come first. Only the agent's configuration can name a helper. */
  async #logins(host: string, repository: string, taskConfig: string | undefined, signal: AbortSignal): Promise<Logins> {
    const agentConfig = await Promise.resolve(this.#options.credentials?.() ?? "{}").catch((error: Error) => error);
    const ofTask = taskConfig === undefined ? undefined : findEntry(taskConfig, host, repository)?.credentials;
    if (agentConfig instanceof Error) return { candidates: ofTask === undefined ? [] : [ofTask], warning: agentConfig.message };
    const entry = findEntry(agentConfig, host, repository);
    const helper = entry?.isScoped === true ? undefined : findHelper(agentConfig, host);
    const result = helper && (await this.#callHelper(helper, signal));
    const candidates = [ofTask, result?.ok === true ? result.value : undefined, entry?.credentials];
    return { candidates: candidates.filter((each) => each !== undefined), warning: result?.ok === false ? result.error : undefined };
  }

  #callHelper(call: HelperCall, signal: AbortSignal): Promise<Checked<Credentials | undefined>> {
    const run = async (shared: AbortSignal): Promise<Checked<Credentials | undefined>> => {
      await this.#helperSlots.acquire();
      try {
        shared.throwIfAborted();
        return await runCredentialHelper(call, shared);
      } finally {
        this.#helperSlots.release();
      }
    };
    return this.#helperCalls.join(`${call.name} ${call.server}`, run, signal);
  }
}
