/** A server that answers like an image registry, or sends its clients to another one. */
import { once } from "node:events";
import { createServer } from "node:http";

export const REGISTRY_PORT = 5000;
const DIGEST = `sha256:${"1".repeat(64)}`;
let accepted = 0;

/** The paths `/v2/redirect/HOST/…` and `/v2/realm/HOST/…` send the client to that host's registry. All others succeed. */
export async function serveRegistry(): Promise<void> {
  const server = createServer(({ url = "", headers }, response) => {
    const [, , kind, host] = url.split("/");
    const target = `http://${host === "mapped" ? `[::ffff:${url.split("/")[4]}]` : host}:${REGISTRY_PORT}`;
    if (kind === "redirect") response.writeHead(307, { location: `${target}/v2/app/manifests/1` });
    else if (kind === "realm" && !headers.authorization) response.writeHead(401, { "www-authenticate": `Bearer realm="${target}/token"` });
    else response.writeHead(200, { "docker-content-digest": DIGEST });
    response.end('{"token":"t"}');
  });
  await once(server.on("connection", () => (accepted += 1)).listen(REGISTRY_PORT, "0.0.0.0"), "listening");
}

/** Counts the connections since the last call. */
export function takeAccepted(): number {
  const count = accepted;
  accepted = 0;
  return count;
}
