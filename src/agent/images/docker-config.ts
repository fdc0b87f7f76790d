/** Finds the credentials for a repository in the text of a Docker `config.json` or `.dockercfg`. */
import { MesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import { accept, type Checked, refuse } from "../../core/model/checked.ts";
import { canonicalRegistry, DOCKER_HUB } from "../../core/model/images/image-reference.ts";

export type Credentials =
  | { readonly kind: "password"; readonly username: string; readonly password: string }
  /** An OAuth refresh token, which is exchanged for an access token. */
  | { readonly kind: "identity"; readonly token: string }
  /** An access token, which is sent as it is. */
  | { readonly kind: "bearer"; readonly token: string };

type JsonObject = Readonly<Record<string, unknown>>;

/** The key under which `docker login` stores the credentials of Docker Hub. */
const DOCKER_HUB_KEY = "https://index.docker.io/v1/";
/** The name becomes part of a program's name, so it must not contain a path. */
const HELPER_NAME = /^[\w.-]+$/;

export interface ConfigEntry {
  readonly credentials: Credentials;
  /** The key names a path that contains the repository. */
  readonly isScoped: boolean;
}

/**
 * Returns the entry with the longest path that contains the repository, or else the entry of the registry. Docker ignores paths, so an
 * entry with another path is used if the registry has no other. Throws `invalid` if the text is not a configuration.
 */
export function findEntry(config: string, registry: string, repository: string): ConfigEntry | undefined {
  const ranked = Object.entries(entriesOf(readConfig(config))).flatMap(([key, entry]) => {
    const { host, path } = parseKey(key);
    const credentials = matchesHost(host, canonicalRegistry(registry)) ? credentialsOf(entry) : undefined;
    if (credentials === undefined) return [];
    const isScoped = path !== "" && `${repository}/`.startsWith(`${path}/`);
    const rank = (isScoped ? path.length : path === "" ? 0 : -1) - (host.startsWith("*") ? 0.5 : 0);
    return [{ credentials, isScoped, rank }];
  });
  const best = ranked.toSorted((a, b) => b.rank - a.rank)[0];
  return best && { credentials: best.credentials, isScoped: best.isScoped };
}

export interface HelperCall {
  /** The program is `docker-credential-` followed by this name. */
  readonly name: string;
  /** The key under which the helper stores the credentials. */
  readonly server: string;
}

/** Returns the helper that `credHelpers` or `credsStore` names for a registry. Call it only for the agent's own configuration. */
export function findHelper(config: string, registry: string): HelperCall | undefined {
  const { credHelpers, credsStore, auths } = readConfig(config);
  const keyIn = (map: unknown): string | undefined =>
    Object.keys(isMap(map) ? map : {}).find((key) => parseKey(key).host === canonicalRegistry(registry));
  const helperKey = keyIn(credHelpers);
  // An empty entry in credHelpers exempts its registry from credsStore.
  const name = helperKey === undefined ? credsStore : (credHelpers as JsonObject)[helperKey];
  if (typeof name !== "string" || !HELPER_NAME.test(name)) return undefined;
  const usual = canonicalRegistry(registry) === DOCKER_HUB ? DOCKER_HUB_KEY : registry;
  return { name, server: helperKey === undefined ? (keyIn(auths) ?? usual) : usual };
}

/** Returns the text of a configuration with only the usable entries of `config`, or undefined if it has none. Throws `invalid`. */
export function usableEntries(config: string): string | undefined {
  const usable = Object.entries(entriesOf(readConfig(config))).filter(([, entry]) => credentialsOf(entry) !== undefined);
  return usable.length === 0 ? undefined : JSON.stringify({ auths: Object.fromEntries(usable) });
}

export interface DockerConfig {
  /** Strict JSON, for `findEntry` and `findHelper`. */
  readonly text: string;
  /** Names the credentials that the file refers to but does not provide. */
  readonly warnings: readonly string[];
}

/** Checks the parsed value of the agent's own file. */
export function checkDockerConfig(value: unknown): Checked<DockerConfig> {
  if (!isMap(value) || !isMap(value["auths"] ?? {}))
    return refuse('must have the form {"auths": {"registry:port": {"auth": "…"}}}, as docker login writes it');
  const text = JSON.stringify(value);
  const helpers = [value["credsStore"] ?? "", ...Object.values(value["credHelpers"] ?? {})];
  const invalid = helpers.filter((name) => typeof name !== "string" || (name !== "" && !HELPER_NAME.test(name)));
  const empty = Object.entries(value["auths"] ?? {})
    .filter(([, entry]) => credentialsOf(entry) === undefined)
    .map(([key]) => parseKey(key).host)
    .filter((host) => findHelper(text, host) === undefined);
  const warnings = [
    ...invalid.map((name) => `the credential helper ${printable(JSON.stringify(name))} is not used: write only the part after docker-credential-`),
    ...empty.map((host) => `the entry for ${printable(host.replace(/^.*@/, ""))} has no usable credentials: "auth" must be user:password in base64`),
  ];
  return accept({ text, warnings });
}

function isMap(value: unknown): value is JsonObject {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** A `.dockercfg` has its entries at the top level. */
function entriesOf(config: JsonObject): JsonObject {
  return isMap(config["auths"]) ? config["auths"] : config;
}

function credentialsOf(entry: unknown): Credentials | undefined {
  if (!isMap(entry)) return undefined;
  const { auth, username, password, identitytoken, registrytoken } = entry;
  if (typeof registrytoken === "string" && /^[\x21-\x7e]+$/.test(registrytoken)) return { kind: "bearer", token: registrytoken };
  if (typeof identitytoken === "string" && identitytoken !== "") return { kind: "identity", token: identitytoken };
  if (typeof username === "string" && typeof password === "string" && username + password !== "") return { kind: "password", username, password };
  const [, user, secret] = (typeof auth === "string" && /^([^:]*):(.*)$/s.exec(Buffer.from(auth, "base64").toString())) || [];
  return user === undefined || secret === undefined ? undefined : { kind: "password", username: user, password: secret.replace(/(?<!\0)\0+$/, "") };
}

function readConfig(text: string): JsonObject {
  try {
    // Trimming also removes a byte order mark, which JSON does not allow.
    const config: unknown = JSON.parse(text.trim());
    if (isMap(config)) return config;
  } catch {
    // The parser's message is dropped, because it quotes the secret text.
  }
  throw new MesarchError("invalid", "the registry credentials are not in the format of Docker's config.json", {
    remedy: 'Write them as {"auths": {"registry:port": {"auth": "…"}}}, as docker login does.',
  });
}

/** A key may have a scheme, the version of the API, and the path of a namespace or repository. */
function parseKey(key: string): { readonly host: string; readonly path: string } {
  const [host = "", ...segments] = key.replace(/^https?:\/\//i, "").split("/");
  const path = segments.filter((segment, index) => segment !== "" && !(index === 0 && /^v[12]$/.test(segment)));
  return { host: canonicalRegistry(host.replace(/^(?:registry\.)?hub\.docker\.com$/, DOCKER_HUB)), path: path.join("/") };
}

/** As in Kubernetes, `*.example.com` stands for one label. */
function matchesHost(pattern: string, host: string): boolean {
  return pattern === host || (pattern.startsWith("*.") && host.includes(".") && host.slice(host.indexOf(".")) === pattern.slice(1));
}
