/** A webhook that records its notifications, for `IsolatedHost.load`. */
import { once } from "node:events";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";

const notifications = [];

/** Returns its URL. It ends with its host. */
export async function start(address: string): Promise<string> {
  const server = createServer((request, response) => {
    void text(request).then((body) => {
      notifications.push({ ...JSON.parse(body || "{}"), method: request.method, receivedAt: Date.now() });
      response.end();
    });
  });
  await once(server.listen(0, address), "listening");
  return `http://${address}:${(server.address() as { port: number }).port}/hook`;
}

export function received() {
  return notifications;
}
