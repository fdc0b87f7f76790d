/**
 * Reads the settings for one registry from directories in the layout that Docker, Podman and containerd share:
 *
 *     <directory>
 *     ├── registry.example:5000      or registry.example_5000_, as containerd also accepts
 *     │   ├── *.crt                  additional CAs
 *     │   ├── NAME.cert, NAME.key    a client certificate
 *     │   └── hosts.toml             mirrors and TLS settings, in containerd's format
 *     └── _default                   for registries without a directory of their own
 *
 * They are read for each pull, so changes need no restart.
 */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { readdir, readFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { parse, TomlError } from "smol-toml";
import { MesarchError } from "../../util/base/errors.ts";
import { fileTrouble } from "../../util/base/file-errors.ts";
import { certificatesIn } from "../../util/base/pem.ts";
import type { TlsSettings } from "../../util/net/send-request.ts";
import { canonicalRegistry } from "../../core/model/images/image-reference.ts";

export interface HostEntry {
  /** A URL, or a host with an optional port and path. */
  readonly address?: string | undefined;
  /** The path of the address is the root of the API, so `/v2` is not appended. */
  readonly overridesPath?: boolean;
  readonly capabilities?: readonly string[];
  readonly headers?: Readonly<Record<string, string>>;
  readonly tls: TlsSettings;
}

export interface HostDirectory {
  readonly server: HostEntry;
  readonly mirrors: readonly (HostEntry & { readonly address: string })[];
}

type Table = Readonly<Record<string, unknown>>;

/** Combines the certificates of all directories. The first `hosts.toml` counts. Rejects with `refused` if a file cannot be used. */
export async function readHostDirectory(directories: readonly string[], registry: string): Promise<HostDirectory> {
  const found = (await Promise.all(directories.map((directory) => findSubdirectory(directory, registry)))).filter((path) => path !== undefined);
  const files = (await Promise.all(found.map(async (path) => (await list(path)).map((name) => join(path, name))))).flat();
  const hostsFile = files.find((path) => path.endsWith("/hosts.toml"));
  const { server, mirrors }: HostDirectory = hostsFile === undefined ? { server: { tls: {} }, mirrors: [] } : await readHostsFile(hostsFile);
  const authorities = await Promise.all(files.filter((path) => path.endsWith(".crt")).map(readAuthorities));
  const certificate = files.find((path) => path.endsWith(".cert"));
  const client = server.tls.client ?? (certificate === undefined ? undefined : await readClient(certificate, certificate.replace(/cert$/, "key")));
  return { server: { ...server, tls: { ...server.tls, authorities: [...(server.tls.authorities ?? []), ...authorities.flat()], client } }, mirrors };
}

/** The name of a host comes from a task or a redirect, so it is compared with the entries and never joined to a path. */
async function findSubdirectory(directory: string, registry: string): Promise<string | undefined> {
  const names = await list(directory);
  const own = names.find((name) => canonicalRegistry(name.replace(/_(\d+)_$/, ":$1")) === canonicalRegistry(registry));
  const name = own ?? names.find((other) => other === "_default");
  return name === undefined ? undefined : join(directory, name);
}

async function list(directory: string): Promise<string[]> {
  try {
    return (await readdir(directory)).toSorted();
  } catch (error) {
    if (["ENOENT", "ENOTDIR"].includes((error as NodeJS.ErrnoException).code ?? "")) return [];
    throw unusable(directory, fileTrouble(error));
  }
}

async function readHostsFile(path: string): Promise<HostDirectory> {
  const text = (await read(path)).toString();
  let table: Table;
  try {
    table = parse(text);
  } catch (error) {
    // The parser's message quotes the file, whose headers may be secret.
    throw unusable(path, `it is not valid TOML${error instanceof TomlError ? ` (line ${error.line})` : ""}`);
  }
  const address = (value: unknown): string => {
    const isValid = typeof value === "string" && /^https?:$/.test(URL.parse(value.includes("://") ? value : `https://${value}`)?.protocol ?? "");
    if (!isValid) throw unusable(path, "the server and each host must be an HTTP or HTTPS URL");
    // containerd assumes HTTPS.
    return value.includes("://") ? value : `https://${value}`;
  };
  const mirrors = Object.entries(asTable(table["host"], path)).map(async ([name, entry]) => ({
    ...(await readEntry(asTable(entry, path), path)),
    address: address(name),
  }));
  return {
    mirrors: await Promise.all(mirrors),
    server: { ...(await readEntry(table, path)), address: table["server"] ? address(table["server"]) : undefined },
  };
}

async function readEntry(entry: Table, path: string): Promise<HostEntry> {
  const strings = (value: unknown): string[] => {
    const values: unknown[] = [value ?? []].flat();
    if (values.every((each) => typeof each === "string")) return values;
    throw unusable(path, "ca, client, capabilities and each header must be a string or a list of strings");
  };
  const file = (name: string): string => resolve(path, "..", name);
  // `client` is a file with both parts, or a list of such files or of pairs.
  const [certificate, key] = strings([entry["client"]].flat()[0]);
  const headers = Object.entries(asTable(entry["header"], path)).map(([name, value]) => [name.toLowerCase(), strings(value).join(", ")] as const);
  return {
    overridesPath: entry["override_path"] === true,
    ...(entry["capabilities"] !== undefined && { capabilities: strings(entry["capabilities"]) }),
    headers: Object.fromEntries(headers),
    tls: {
      authorities: (await Promise.all(strings(entry["ca"]).map(file).map(readAuthorities))).flat(),
      client: certificate === undefined ? undefined : await readClient(file(certificate), file(key || certificate)),
      skipsVerification: entry["skip_verify"] === true,
    },
  };
}

function asTable(value: unknown, path: string): Table {
  if (value === undefined) return {};
  if (typeof value === "object" && value !== null && !Array.isArray(value)) return value as Table;
  throw unusable(path, "host, each of its entries and header must be tables");
}

async function readAuthorities(path: string): Promise<readonly string[]> {
  const certificates = certificatesIn(await read(path));
  if (certificates.length === 0) throw unusable(path, "it contains no certificate in PEM format");
  return certificates;
}

async function readClient(certificatePath: string, keyPath: string): Promise<TlsSettings["client"]> {
  const client = { cert: (await read(certificatePath)).toString(), key: (await read(keyPath)).toString() };
  try {
    if (new X509Certificate(client.cert).checkPrivateKey(createPrivateKey(client.key))) return client;
  } catch {
    // OpenSSL's message adds nothing to the one below.
  }
  throw unusable(certificatePath, `it is not a certificate in PEM format whose unencrypted key is in ${keyPath}`);
}

function read(path: string): Promise<Buffer> {
  return readFile(path).catch((error: unknown) => {
    throw unusable(path, fileTrouble(error));
  });
}

function unusable(path: string, reason: string): MesarchError {
  return new MesarchError("refused", `${path} cannot be used: ${reason}`, { remedy: "Correct it on the agent's host; no restart is needed." });
}
