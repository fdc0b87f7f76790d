/** A server on loopback that records the requests of notification channels. */
import { once } from "node:events";
import { createServer } from "node:http";
import { createServer as createTlsServer } from "node:https";
import { text } from "node:stream/consumers";

/** Assign `respond` to change the responses. With `tls`, which has a key and a certificate, it serves HTTPS as `localhost`. */
export async function webhookServer(tls?: object) {
  const server = tls === undefined ? createServer() : createTlsServer(tls);
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address();
  const hook = {
    port,
    url: tls === undefined ? `http://127.0.0.1:${port}` : `https://localhost:${port}`,
    requests: [],
    respond: (response, _request) => void response.end("ok"),
    async [Symbol.asyncDispose]() {
      server.closeAllConnections();
      await new Promise((resolve) => server.close(resolve));
    },
  };
  const record = async (request, response) => {
    const body = await text(request);
    hook.requests.push({ method: request.method, path: request.url, headers: request.headers, body: body === "" ? undefined : JSON.parse(body) });
    hook.respond(response, request);
  };
  server.on("request", (request, response) => void record(request, response));
  return hook;
}
