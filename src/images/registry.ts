/** Reads an image from a registry that speaks version 2 of Docker's protocol, which is that of OCI. */
import { MesarchError } from "../base/errors.ts";
import { printable } from "../base/printable.ts";
import type { Credentials } from "./docker-config.ts";
import { Exchange, Interrupted, type Patience, type Request } from "./exchange.ts";
import { type Descriptor, digestOf } from "./manifest.ts";
import { DOCKER_HUB, isDigest, type RegistryReference } from "./reference.ts";
import { MAX_DOCUMENT_BYTES, type Source } from "./source.ts";

export interface RegistryOptions extends Patience {
  readonly reference: RegistryReference;
  /** Without TLS. One that has it never leads to where there is none. */
  readonly isPlain: boolean;
  readonly credentials: Credentials | undefined;
}

const DOCUMENTS = [
  ...["application/vnd.oci.image.index.v1+json", "application/vnd.oci.image.manifest.v1+json"],
  ...["application/vnd.docker.distribution.manifest.list.v2+json", "application/vnd.docker.distribution.manifest.v2+json"],
].join(", ");
const MAX_REDIRECTS = 5;
/** Of what a registry says of a failure. */
const MAX_EXCUSE_BYTES = 64 * 1024;
/** A connection that brought less before it broke is not worth another one. */
const WORTHWHILE_BYTES = 1024 * 1024;

export class RegistrySource implements Source {
  readonly #options: RegistryOptions;
  readonly #base: string;
  #authorization: string | undefined;

  constructor(options: RegistryOptions) {
    const { reference, isPlain } = options;
    this.#options = options;
    const host = reference.registry === DOCKER_HUB ? "registry-1.docker.io" : reference.registry;
    this.#base = `${isPlain ? "http" : "https"}://${host}/v2/${reference.repository}`;
  }

  get name(): string {
    return this.#options.reference.registry;
  }

  async document(digest: string | undefined, signal: AbortSignal): Promise<Uint8Array> {
    const version = digest ?? this.#options.reference.version;
    using answer = await this.#get(`manifests/${version}`, { accept: DOCUMENTS }, signal);
    const bytes = await answer.whole(MAX_DOCUMENT_BYTES);
    if (bytes.length > MAX_DOCUMENT_BYTES) throw this.#lie("a manifest larger than 4 MiB");
    if (isDigest(version) && digestOf(bytes, version) !== version) throw this.#lie(`a manifest that does not match ${version}`);
    return bytes;
  }

  /** Goes on where a connection broke, as long as each brings something. */
  async *read({ digest, size }: Descriptor, offset: number, signal: AbortSignal): AsyncGenerator<Uint8Array, void> {
    for (let at = offset; at < size;) {
      const before = at;
      try {
        using answer = await this.#get(`blobs/${digest}`, at === 0 ? {} : { range: `bytes=${at}-` }, signal);
        // Not every server knows ranges.
        let known = answer.status === 206 ? 0 : at;
        for await (const piece of answer.pieces()) {
          const fresh = piece.subarray(known);
          known -= piece.length - fresh.length;
          at += fresh.length;
          if (at > size) throw this.#lie(`more than the ${size} bytes of ${digest}`);
          if (fresh.length > 0) yield fresh;
        }
        if (at < size) throw new Interrupted("unavailable", `${this.name} sent only ${at} of the ${size} bytes of ${digest}`);
      } catch (error) {
        if (!(error instanceof Interrupted) || at - before < WORTHWHILE_BYTES) throw error;
      }
    }
  }

  /** Nothing is kept open. */
  async [Symbol.asyncDispose](): Promise<void> {}

  async #get(path: string, headers: Readonly<Record<string, string>>, signal: AbortSignal): Promise<Exchange> {
    let answer = await this.#follow(`${this.#base}/${path}`, headers, signal);
    if (answer.status === 401) {
      // Also when what opened the repository is too old by now.
      using refused = answer;
      this.#authorization = await this.#authorize(refused.headers.get("www-authenticate") ?? "", signal);
      if (this.#authorization !== undefined) answer = await this.#follow(`${this.#base}/${path}`, headers, signal);
    }
    if (answer.status === 200 || answer.status === 206) return answer;
    using failed = answer;
    throw this.#refusal(failed.status, await excuseOf(failed));
  }

  /** Only the registry itself learns who we are, not where it keeps its files. */
  async #follow(address: string, headers: Readonly<Record<string, string>>, signal: AbortSignal): Promise<Exchange> {
    const first = this.#checked(address);
    let url = first;
    for (let hops = 0; hops <= MAX_REDIRECTS; hops += 1) {
      const own = url.origin === first.origin ? as(this.#authorization) : {};
      const answer = await this.#ask({ url, headers: { ...headers, ...own } }, signal);
      const location = answer.status >= 300 && answer.status < 400 ? answer.headers.get("location") : null;
      if (location === null && (answer.status !== 401 || url.origin === first.origin)) return answer;
      answer[Symbol.dispose]();
      if (location === null) throw new MesarchError("unavailable", `${this.name} redirects to ${url.host}, which requires authentication`);
      url = this.#checked(location, url);
    }
    throw new MesarchError("unavailable", `${this.name} redirects too many times`);
  }

  /** Twice if need be: a connection kept from before may have been closed meanwhile. */
  async #ask(request: Request, signal: AbortSignal): Promise<Exchange> {
    try {
      return await Exchange.begin(request, this.#options, signal);
    } catch (error) {
      if (!(error instanceof Interrupted) || error.cause === undefined) throw error;
      return await Exchange.begin(request, this.#options, signal);
    }
  }

  #checked(address: string, from?: URL): URL {
    const url = URL.parse(address, from?.href);
    if (url?.protocol === "https:" || (url?.protocol === "http:" && this.#options.isPlain)) return url;
    throw new MesarchError("refused", `${this.name} redirects to ${printable(address).slice(0, 200)}, which is not HTTPS`);
  }

  /** What a challenge asks for; undefined if we have nothing that could meet it. */
  async #authorize(challenge: string, signal: AbortSignal): Promise<string | undefined> {
    const { credentials, reference } = this.#options;
    const basic =
      credentials?.kind === "password" ? `Basic ${Buffer.from(`${credentials.username}:${credentials.password}`).toString("base64")}` : undefined;
    const bearer = /\bBearer\s+(.*)/is.exec(challenge)?.[1];
    if (bearer === undefined) return basic;
    // Another way to prove oneself may follow, in the same words: the first of each counts.
    const words = [...bearer.matchAll(/\b(\w+)="([^"]*)"/g)].toReversed();
    const asked = Object.fromEntries(words.map(([, name, value]) => [name!.toLowerCase(), value!]));
    const url = this.#checked(asked["realm"] ?? "");
    const wanted = { ...(asked["service"] && { service: asked["service"] }), scope: asked["scope"] ?? `repository:${reference.repository}:pull` };
    const form =
      credentials?.kind === "identity"
        ? { grant_type: "refresh_token", refresh_token: credentials.token, client_id: "mesarch", ...wanted }
        : undefined;
    if (form === undefined) for (const [name, value] of Object.entries(wanted)) url.searchParams.set(name, value);
    const request = { url, headers: as(basic), ...(form && { form: new URLSearchParams(form) }) };
    using answer = await this.#ask(request, signal);
    if (answer.status !== 200) throw this.#refusal(answer.status, await excuseOf(answer));
    const { token, access_token: other } = inJson(await answer.whole(MAX_EXCUSE_BYTES));
    const given = token ?? other;
    if (typeof given !== "string" || !/^[\x21-\x7e]+$/.test(given)) throw this.#lie("no valid token in its authentication response");
    return `Bearer ${given}`;
  }

  #refusal(status: number, excuse: string): MesarchError {
    const said = excuse === "" ? "" : ` (${excuse})`;
    const { repository, version } = this.#options.reference;
    if (status === 401 || status === 403) {
      const whose = this.#options.credentials === undefined ? "without credentials" : "with these credentials";
      const remedy =
        "Check the image name, and the credentials in the task's image or in --docker-config. Registries may also deny access to images that do not exist.";
      return new MesarchError("refused", `${this.name} denied access to ${repository} ${whose}${said}`, { remedy });
    }
    if (status === 404)
      return new MesarchError("not_found", `${this.name} has no ${repository} ${version}${said}`, { remedy: "Check the image name and tag." });
    if (status === 429)
      return new MesarchError("unavailable", `${this.name} is rate limiting requests${said}`, {
        remedy: "Try again later, or pull with credentials.",
      });
    return new MesarchError("unavailable", `${this.name} responded with status ${status}${said}`);
  }

  #lie(what: string): MesarchError {
    return new MesarchError("unavailable", `${this.name} sent ${what}`);
  }
}

function as(authorization: string | undefined): Record<string, string> {
  return authorization === undefined ? {} : { authorization };
}

/** What the registry itself says of it, in one line. */
async function excuseOf(answer: Exchange): Promise<string> {
  const { errors, details } = inJson(await answer.whole(MAX_EXCUSE_BYTES).catch(() => new Uint8Array()));
  const message = (Array.isArray(errors) && (errors[0] as { message?: unknown } | null)?.message) || details;
  return typeof message === "string" ? printable(message).slice(0, 200) : "";
}

function inJson(bytes: Uint8Array): Readonly<Record<string, unknown>> {
  try {
    const value: unknown = JSON.parse(new TextDecoder().decode(bytes));
    return typeof value === "object" && value !== null ? (value as Record<string, unknown>) : {};
  } catch {
    return {};
  }
}
