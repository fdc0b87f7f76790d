/** Builds images, and serves them from memory as an image registry, for `IsolatedHost.load`. It is also the hosts' name server. */
import { once } from "node:events";
import { createServer } from "node:http";
import { serve } from "../../../agent/names/name-servers.ts";
import { buildImage, digestOfBlob, type Layer, makeLayer } from "../../../agent/images/image-world.ts";

/** By the script that builds each. */
const layers = new Map<string, Promise<Layer>>();
/** By digest. Manifests are also stored by `repository:tag`. */
const content = new Map<string, Buffer>();

export async function start(address: string, names: readonly string[]): Promise<void> {
  await serve(address, 53, Object.fromEntries(names.map((name) => [name, address])));
  const server = createServer(({ url = "" }, response) => {
    if (url === "/v2/") return void response.end("{}");
    const [, repository, reference = ""] = /^\/v2\/(?:library\/)?(.+)\/(?:manifests|blobs)\/([^/?]+)/.exec(url) ?? [];
    const body = content.get(reference) ?? content.get(`${repository}:${reference}`);
    const type = url.includes("/manifests/") ? "application/vnd.oci.image.manifest.v1+json" : "application/octet-stream";
    if (body === undefined) response.writeHead(404).end('{"errors": [{"message": "manifest unknown"}]}');
    else response.writeHead(200, { "content-type": type, "docker-content-digest": digestOfBlob(body) }).end(body);
  });
  await once(server.listen(80, address), "listening");
}

export async function push(name: string, scripts: readonly string[], config: object): Promise<void> {
  for (const script of scripts) {
    if (!layers.has(script)) layers.set(script, makeLayer(`umask 022; chmod 755 .\n${script}`, ""));
  }
  const { manifest, blobs } = buildImage(await Promise.all(scripts.map((script) => layers.get(script)!)), config);
  for (const blob of [manifest, ...blobs]) content.set(digestOfBlob(blob), blob);
  content.set(name.includes(":") ? name : `${name}:latest`, manifest);
}
