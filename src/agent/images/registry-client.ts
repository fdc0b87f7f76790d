/** Sends requests to one endpoint of an image registry: chooses TLS or plain HTTP, follows redirects and answers challenges. */
import { systemClock } from "../../util/async/clock.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import type { Connect } from "../../util/net/connect.ts";
import type { OutgoingRequest, TlsSettings } from "../../util/net/send-request.ts";
import type { Credentials } from "./docker-config.ts";
import { Exchange, NoTlsError, StallError, type Timeouts } from "./exchange.ts";
import type { Endpoint, HostSettings } from "./registry-hosts.ts";
import { isTemporaryStatus, retryAfterMs, TemporaryError } from "../util/retries.ts";

/** The credentials to try for a repository, in order. */
export interface Logins {
  readonly candidates: readonly Credentials[];
  /** Explains why credentials are missing. It is reported if access is denied. */
  readonly warning?: string | undefined;
}

export interface ClientOptions extends Timeouts {
  /** Called only when a host asks for authentication. */
  readonly logins: (host: string, repository: string, signal: AbortSignal) => Promise<Logins>;
  /** For the other hosts that an endpoint leads to: token servers and the targets of redirects. */
  readonly settingsOf: (host: string) => Promise<HostSettings>;
  /** Connects with the identity of the tenant that named the image (25.7). If absent, the agent connects as itself. */
  readonly connect?: Connect | undefined;
  readonly isIsolated?: ((address: string) => boolean) | undefined;
}

export interface RegistryRequest {
  readonly method: "GET" | "HEAD";
  /** `manifests/…` or `blobs/…`. */
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
}

type RepositoryRequest = RegistryRequest & { readonly repository: string };

const MAX_REDIRECTS = 10;
/** For a token or an error report. */
const MAX_JSON_BYTES = 64 * 1024;
const DENIED_REMEDY =
  "Check the image name, and the credentials in the task's image, its sandbox or --docker-config. Registries may also deny access to images that do not exist.";

export class RegistryClient {
  readonly endpoint: Endpoint;
  /** See `Source`. What the operator has configured is for all tasks, so it does not count. */
  isIsolated = false;
  readonly #options: ClientOptions;
  /** The Authorization header by origin. No origin receives that of another. */
  readonly #authorizations = new Map<string, string>();
  /** The root of the API, once the endpoint has responded there. */
  #root: URL | undefined;
  /** The name under which the endpoint was found to have the image. */
  #repository: string | undefined;

  constructor(endpoint: Endpoint, options: ClientOptions) {
    this.endpoint = endpoint;
    this.#options = options;
  }

  /** Resolves with a response of status 200 or 206. It makes one attempt: the caller retries after a `TemporaryError`. */
  async request(request: RegistryRequest, signal: AbortSignal): Promise<Exchange> {
    const { repository, fallbackRepository } = this.endpoint;
    if (this.#repository !== undefined) return this.#follow({ ...request, repository: this.#repository }, signal);
    const find = async (name: string): Promise<Exchange> => {
      const response = await this.#follow({ ...request, repository: name }, signal);
      this.#repository = name;
      return response;
    };
    return find(repository).catch((error: unknown) => {
      if (fallbackRepository === undefined || !(error instanceof MesarchError) || error.code !== "not_found") throw error;
      return find(fallbackRepository).catch((second: unknown) => Promise.reject(second instanceof TemporaryError ? second : error));
    });
  }

  async #follow(request: RepositoryRequest, signal: AbortSignal): Promise<Exchange> {
    let response = await this.#sendFirst(request, signal);
    for (let redirects = 0; ; redirects += 1) {
      // A token that has expired is renewed in the same way.
      if (response.status === 401) response = await this.#authenticate(response, request, signal);
      if (response.status === 200 || response.status === 206) return response;
      using current = response;
      const location = redirectOf(current);
      if (location === undefined) throw await this.#errorOf(current);
      if (redirects === MAX_REDIRECTS) throw new MesarchError("unavailable", `${this.endpoint.name} redirects too many times`);
      response = await this.#send(this.#resolve(location, current.url), request, signal);
    }
  }

  /** An endpoint that may lack TLS is tried with it first. */
  async #sendFirst(request: RepositoryRequest, signal: AbortSignal): Promise<Exchange> {
    const { root, plainRoot, namespace } = this.endpoint;
    const sendTo = async (base: URL): Promise<Exchange> => {
      const url = new URL(`${base.href}/${request.repository}/${request.path}`);
      if (namespace !== undefined) url.searchParams.set("ns", namespace);
      const response = await this.#send(url, request, signal);
      // A TLS server responds to plain HTTP with 400.
      if (response.status !== 400) this.#root = base;
      return response;
    };
    if (this.#root !== undefined || plainRoot === undefined) return sendTo(this.#root ?? root);
    try {
      return await sendTo(root);
    } catch (error) {
      if (!(error instanceof NoTlsError || error instanceof TemporaryError || error instanceof StallError)) throw error;
      const response = await sendTo(plainRoot);
      if (response.status !== 400 || error instanceof NoTlsError) return response;
      response[Symbol.dispose]();
      throw error;
    }
  }

  #send(url: URL, { method, headers }: RegistryRequest, signal: AbortSignal): Promise<Exchange> {
    const configured = this.#isOwn(url) ? this.endpoint.headers : {};
    return this.#begin({ url, method, headers: { ...configured, ...headers, ...authorizing(this.#authorizations.get(url.origin)) } }, signal);
  }

  /** Every request passes here. Only one to an address that the operator chose is made as the agent. */
  async #begin(request: OutgoingRequest, signal: AbortSignal): Promise<Exchange> {
    const { connect, isIsolated } = this.#options;
    const isConfigured = this.endpoint.isConfigured === true && this.#isOwn(request.url);
    const tls = await this.#tlsFor(request.url);
    const response = await Exchange.begin({ ...request, tls, connect: isConfigured ? undefined : connect }, this.#options, signal);
    if (this.endpoint.isConfigured !== true && isIsolated?.(response.address) === true) this.isIsolated = true;
    return response;
  }

  /** The endpoint's certificates also apply to the hosts that it leads to, as in Docker. Skipping verification does not. */
  async #tlsFor(url: URL): Promise<TlsSettings> {
    const { tls: own, root } = this.endpoint;
    if (this.#isOwn(url)) return own;
    const { tls: other } = await this.#options.settingsOf(url.host);
    return {
      authorities: [...(own.authorities ?? []), ...(other.authorities ?? [])],
      client: other.client ?? own.client,
      skipsVerification: (url.hostname === root.hostname ? own : other).skipsVerification === true,
    };
  }

  #isOwn({ origin }: URL): boolean {
    return origin === this.endpoint.root.origin || origin === this.endpoint.plainRoot?.origin;
  }

  /** A host that uses TLS cannot lead to one that does not. */
  #resolve(address: string, from: URL): URL {
    const url = URL.parse(address, from.href);
    const allowsPlain = from.protocol === "http:" || (this.#isOwn(from) && this.endpoint.plainRoot !== undefined);
    if (url?.protocol === "https:" || (url?.protocol === "http:" && allowsPlain)) return url;
    throw new MesarchError("refused", `${from.host} redirects to ${printable(address.split("?")[0]!).slice(0, 200)}, which is not HTTPS`);
  }

  /** Repeats a request with each of the credentials for its host, and then with none. Resolves with the first response that is no denial. */
  async #authenticate(response: Exchange, request: RepositoryRequest, signal: AbortSignal): Promise<Exchange> {
    using challenge = response;
    const { url } = challenge;
    const { repository, logins } = await this.#loginsAt(url, request.repository, signal);
    let firstDetail: string | undefined;
    for (const credentials of [...logins.candidates, undefined]) {
      const grant = await this.#authorize(challenge, repository, credentials, signal);
      if ("denial" in grant) {
        firstDetail ??= grant.denial;
        continue;
      }
      this.#authorizations.set(url.origin, grant.authorization);
      const repeated = await this.#send(url, request, signal);
      if (!isDenial(repeated)) return repeated;
      using denied = repeated;
      firstDetail ??= await errorDetail(denied);
    }
    const used = logins.candidates.length === 0 ? "without credentials" : "with these credentials";
    const warning = logins.warning === undefined ? "" : `; ${logins.warning}`;
    throw new MesarchError("refused", `${this.#nameOf(url)} denied access to ${repository} ${used}${firstDetail}${warning}`, {
      remedy: DENIED_REMEDY,
    });
  }

  /** The target of a redirect gets its own credentials, and only for a request of the registry API. */
  async #loginsAt(url: URL, own: string, signal: AbortSignal): Promise<{ readonly repository: string; readonly logins: Logins }> {
    const { logins, settingsOf } = this.#options;
    const { name } = this.endpoint;
    if (this.#isOwn(url)) return { repository: own, logins: await logins(name, own, signal) };
    const repository = repositoryIn(url);
    if (repository === undefined) throw new MesarchError("unavailable", `${name} redirects to ${url.host}, which requires authentication`);
    const isSafe = url.protocol === "https:" || (await settingsOf(url.host)).allowsPlain;
    return { repository, logins: isSafe ? await logins(url.host, repository, signal) : { candidates: [] } };
  }

  async #authorize(
    challenge: Exchange,
    repository: string,
    credentials: Credentials | undefined,
    signal: AbortSignal,
  ): Promise<{ readonly authorization: string } | { readonly denial: string }> {
    if (credentials?.kind === "bearer") return { authorization: `Bearer ${credentials.token}` };
    const basic =
      credentials?.kind === "password" ? `Basic ${Buffer.from(`${credentials.username}:${credentials.password}`).toString("base64")}` : undefined;
    const parameters = bearerParameters(challenge.header("www-authenticate") ?? "");
    if (parameters === undefined) return basic === undefined ? { denial: await errorDetail(challenge) } : { authorization: basic };
    const { realm = "", service, scope = `repository:${repository}:pull` } = parameters;
    const url = this.#resolve(realm, challenge.url);
    const query = { ...(service && { service }), scope };
    let request: OutgoingRequest = { url, headers: authorizing(basic) };
    if (credentials?.kind === "identity") {
      const body = String(new URLSearchParams({ grant_type: "refresh_token", refresh_token: credentials.token, client_id: "mesarch", ...query }));
      request = { url, method: "POST", headers: { "content-type": "application/x-www-form-urlencoded" }, body };
    } else for (const [name, value] of Object.entries(query)) url.searchParams.set(name, value);
    using response = await this.#requestToken(request, signal);
    // OAuth rejects a refresh token with 400.
    if (isDenial(response) || response.status === 400) return { denial: await errorDetail(response) };
    if (response.status !== 200) throw await this.#errorOf(response);
    const { token, access_token: accessToken } = parseObject(await response.readBody(MAX_JSON_BYTES));
    const granted = token || accessToken;
    if (typeof granted === "string" && /^[\x21-\x7e]+$/.test(granted)) return { authorization: `Bearer ${granted}` };
    throw new MesarchError("unavailable", `${this.#nameOf(challenge.url)} sent no valid token in its authentication response`);
  }

  /** Follows redirects. Credentials, which a POST has in its body, stay with the origin that the challenge named. */
  async #requestToken(request: OutgoingRequest, signal: AbortSignal): Promise<Exchange> {
    let response = await this.#begin(request, signal);
    for (let redirects = 0; redirects < MAX_REDIRECTS; redirects += 1) {
      const location = redirectOf(response);
      if (location === undefined) break;
      response[Symbol.dispose]();
      const url = this.#resolve(location, response.url);
      response = await this.#begin(url.origin === request.url.origin ? { ...request, url } : { url, headers: {} }, signal);
    }
    return response;
  }

  async #errorOf(response: Exchange): Promise<MesarchError> {
    const { status, url } = response;
    const { repository, version } = this.endpoint;
    const [name, detail] = [this.#nameOf(url), await errorDetail(response)];
    if (isDenial(response)) return new MesarchError("refused", `${name} denied access to ${repository}${detail}`, { remedy: DENIED_REMEDY });
    if (status === 404)
      return new MesarchError("not_found", `${name} has no ${repository} ${version}${detail}`, { remedy: "Check the image name and tag." });
    const message = status === 429 ? `${name} is rate limiting requests${detail}` : `${name} responded with status ${status}${detail}`;
    if (!isTemporaryStatus(status)) return new MesarchError("unavailable", message);
    return new TemporaryError("unavailable", message, {
      remedy: status === 429 ? "Try again later, pull with credentials, or configure --registry-mirrors." : undefined,
      retryAfterMs: retryAfterMs(response.header("retry-after"), (this.#options.clock ?? systemClock).wall()),
    });
  }

  #nameOf(url: URL): string {
    return this.#isOwn(url) ? this.endpoint.name : `${url.host} (via ${this.endpoint.name})`;
  }
}

function redirectOf(response: Exchange): string | undefined {
  return response.status >= 300 && response.status < 400 ? response.header("location") : undefined;
}

function isDenial({ status }: Exchange): boolean {
  return status === 401 || status === 403;
}

function authorizing(authorization: string | undefined): Record<string, string> {
  return authorization === undefined ? {} : { authorization };
}

/** Returns undefined unless the path ends in `/v2/REPOSITORY/manifests/…` or `/v2/REPOSITORY/blobs/…`. */
function repositoryIn({ pathname }: URL): string | undefined {
  const segments = pathname.split("/");
  const start = segments.indexOf("v2") + 1;
  const isApi = start > 0 && ["manifests", "blobs"].includes(segments.at(-2) ?? "");
  return (isApi && segments.slice(start, -2).join("/")) || undefined;
}

/** Returns undefined if the header has no Bearer challenge. */
function bearerParameters(header: string): Readonly<Record<string, string>> | undefined {
  const bearer = /\bBearer\s+(.*)/is.exec(header)?.[1];
  if (bearer === undefined) return undefined;
  // Another challenge with the same parameters may follow, so the first value of each counts.
  const parameters = [...bearer.matchAll(/\b(\w+)="([^"]*)"/g)].toReversed();
  return Object.fromEntries(parameters.map(([, name, value]) => [name!.toLowerCase(), value!]));
}

/** Returns the registry's own message in parentheses, or an empty string. */
async function errorDetail(response: Exchange): Promise<string> {
  const { errors, details } = parseObject(await response.readBody(MAX_JSON_BYTES).catch(() => new Uint8Array()));
  const message = (Array.isArray(errors) && (errors[0] as { message?: unknown } | null)?.message) || details;
  return typeof message === "string" && message !== "" ? ` (${printable(message).slice(0, 200)})` : "";
}

function parseObject(bytes: Uint8Array): Readonly<Record<string, unknown>> {
  try {
    const value: unknown = JSON.parse(new TextDecoder().decode(bytes));
    return typeof value === "object" && value !== null ? (value as Record<string, unknown>) : {};
  } catch {
    return {};
  }
}
