/** Instances that record how their requests arrive. */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import http from "node:http";
import { eventually } from "../../support/time/eventually.ts";
import { LOOPBACK } from "./rig.ts";

/** It responds with its name, unless `handle` returns true. `requests` has the path of each, and whether its connection was reused. */
export async function recordingInstance(t, name, handle = (_request, _response, _isReused) => false, address = LOOPBACK) {
  const requests = [];
  const sockets = new Set();
  const server = http.createServer({ keepAliveTimeout: 0 }, (request, response) => {
    const { socket, url } = request;
    const isReused = sockets.has(socket);
    if (!isReused) sockets.add(socket.once("close", () => sockets.delete(socket)));
    requests.push({ url, isReused });
    if (!handle(request, response, isReused)) request.resume().once("end", () => response.end(name));
  });
  await once(server.listen(0, address), "listening");
  t.teardown(() => server.close().closeAllConnections());
  return { backend: { id: randomBytes(16).toString("hex"), address, port: server.address().port }, requests, sockets };
}

/** Each of HAProxy's threads prefers its own connections, and an idle one is soon closed, so the first requests may open new ones. */
export function untilReused(rig, target, { requests }, options = {}) {
  return eventually("a reused connection", async () => {
    await rig.seemBusy();
    for (let count = 0; count < 5; count++) {
      await rig.get(target, options);
      if (requests.at(-1)?.isReused === true) return true;
    }
    return false;
  });
}

/** Treats all instances as if they had passed the probe. */
export async function approveAll(rig) {
  const candidates = await eventually("a busy pool", async () => {
    await rig.seemBusy();
    const found = await rig.ingress.writeCandidates();
    return found.length > 0 && found;
  });
  await rig.ingress.approveForWrites(candidates);
}
