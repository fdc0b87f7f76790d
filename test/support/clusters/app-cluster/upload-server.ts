/** Stores the bodies of PUT requests in memory and serves them, for `IsolatedHost.load`. */
import { once } from "node:events";
import { createServer } from "node:http";

const files = new Map<string, Buffer>();

export async function start(address: string, port: number): Promise<void> {
  const server = createServer((request, response) => {
    const path = request.url!;
    if (request.method !== "PUT") return void response.writeHead(files.has(path) ? 200 : 404).end(files.get(path));
    void request.toArray().then((chunks) => {
      files.set(path, Buffer.concat(chunks));
      response.writeHead(201).end();
    });
  });
  await once(server.listen(port, address), "listening");
}

export const paths = (): string[] => [...files.keys()];
