/** Decides where the requests for an image go, and with which TLS settings: from the agent's options and the `certs.d` directories. */
import type { TlsSettings } from "../../util/net/send-request.ts";
import { hostOf, isLoopback } from "../../core/model/network/host-port.ts";
import { type HostEntry, readHostDirectory } from "./host-directory.ts";
import { canonicalRegistry, DOCKER_HUB, type RegistryReference } from "../../core/model/images/image-reference.ts";

export interface HostOptions {
  /** Registries without TLS, as `host` or `host:port`. */
  readonly plainRegistries?: readonly string[] | undefined;
  /** Registries whose certificate is not verified, and which may lack TLS. Those on loopback are treated alike. */
  readonly insecureRegistries?: readonly string[] | undefined;
  /** `URL` for a mirror of Docker Hub, or `registry=URL`. */
  readonly mirrors?: readonly string[] | undefined;
  /** Directories with a subdirectory for each registry; see host-directory.ts. */
  readonly configDirectories?: readonly string[] | undefined;
}

export interface HostSettings {
  readonly tls: TlsSettings;
  readonly allowsPlain: boolean;
}

/** One place from which an image can be read. */
export interface Endpoint {
  /** `host` or `host:port`, as it appears in messages and in the keys of credentials. */
  readonly name: string;
  /** The root of the API, such as `https://host/v2`. */
  readonly root: URL;
  /** Used if the host has no TLS at `root`. */
  readonly plainRoot: URL | undefined;
  readonly repository: string;
  /** Used if the host does not have `repository`. */
  readonly fallbackRepository?: string;
  readonly version: string;
  /** The original registry, which a mirror of several registries needs to know. */
  readonly namespace: string | undefined;
  readonly isMirror: boolean;
  /** Set if the operator chose this address, and not the name of the image: for a mirror, a `server` or the default registry. */
  readonly isConfigured?: true;
  /** `resolve` allows requests by tag, and `pull` requests by digest. */
  readonly capabilities: readonly string[];
  readonly headers: Readonly<Record<string, string>>;
  readonly tls: TlsSettings;
}

/** Returns the mirrors of the reference's registry, and then the registry. `scheme` is set if the operator named one for the registry. */
export async function endpointsOf(reference: RegistryReference, scheme: string | undefined, options: HostOptions): Promise<Endpoint[]> {
  const { registry } = reference;
  const { server, mirrors } = await readHostDirectory(options.configDirectories ?? [], registry);
  const listed = (options.mirrors ?? []).flatMap((mirror) => {
    const [address = "", mirrored = DOCKER_HUB] = mirror.split("=", 2).toReversed();
    // A URL that already contains /v2 is the root of the API, as for the proxy projects of Harbor.
    return canonicalRegistry(mirrored) === canonicalRegistry(registry)
      ? [{ address, overridesPath: address.split("/").includes("v2"), tls: {} }]
      : [];
  });
  const host = registry === DOCKER_HUB ? "registry-1.docker.io" : registry;
  const own = { ...server, address: server.address ?? (scheme === undefined ? host : `${scheme}://${host}`) };
  return Promise.all([
    ...[...listed, ...mirrors].map((mirror) => toEndpoint(mirror, true, reference, options)),
    toEndpoint({ ...own, isConfigured: server.address !== undefined }, false, reference, options),
  ]);
}

/** `host` is `host` or `host:port`. */
export async function hostSettings(host: string, options: HostOptions): Promise<HostSettings> {
  const { server } = await readHostDirectory(options.configDirectories ?? [], host);
  const isInsecure = isListed(host, options.insecureRegistries) || isLoopback(hostOf(host));
  const tls = server.address === undefined || addressUrl(server.address).host === host ? server.tls : {};
  return { tls: { ...tls, ...(isInsecure && { skipsVerification: true }) }, allowsPlain: isInsecure || isListed(host, options.plainRegistries) };
}

async function toEndpoint(
  entry: HostEntry & { readonly address: string; readonly isConfigured?: boolean },
  isMirror: boolean,
  { registry, repository, version }: RegistryReference,
  options: HostOptions,
): Promise<Endpoint> {
  const { address, overridesPath = false, capabilities = ["pull", "resolve"], headers = {} } = entry;
  const hasScheme = address.includes("://");
  const rootWith = (scheme: string): URL => {
    const url = addressUrl(address, scheme);
    const path = url.pathname.replace(/(?<!\/)\/+$/, "");
    return new URL(`${url.origin}${path !== "" && (overridesPath || path.endsWith("/v2")) ? path : `${path}/v2`}`);
  };
  const host = hasScheme ? addressUrl(address).host : address.split("/")[0]!;
  const isOther = canonicalRegistry(host) !== canonicalRegistry(registry);
  const { tls: ofHost, allowsPlain } = await hostSettings(host, options);
  // An explicit https:// on loopback asks for verified TLS.
  const isVerified = hasScheme && isLoopback(hostOf(host)) && !isListed(host, options.insecureRegistries);
  const isPlain = !hasScheme && isListed(host, options.plainRegistries);
  return {
    name: isOther ? host : registry,
    root: rootWith(isPlain ? "http" : "https"),
    plainRoot: !hasScheme && !isPlain && allowsPlain ? rootWith("http") : undefined,
    repository,
    version,
    namespace: isOther ? registry : undefined,
    isMirror,
    ...((isMirror || entry.isConfigured === true) && { isConfigured: true }),
    capabilities,
    headers,
    tls: {
      authorities: [...new Set([...(entry.tls.authorities ?? []), ...(ofHost.authorities ?? [])])],
      client: entry.tls.client ?? ofHost.client,
      skipsVerification: entry.tls.skipsVerification === true || (ofHost.skipsVerification === true && !isVerified),
    },
  };
}

function addressUrl(address: string, defaultScheme = "https"): URL {
  return new URL(address.includes("://") ? address : `${defaultScheme}://${address}`);
}

function isListed(host: string, list: readonly string[] = []): boolean {
  return list.some((listed) => canonicalRegistry(listed) === canonicalRegistry(host));
}
