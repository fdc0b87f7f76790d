/** The rig and its instances, for `IsolatedHost.load`. They end with the host. */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import http from "node:http";
import type { AddressInfo } from "node:net";
import "../../support/hosts/host-programs.ts";
import { openRig, service } from "./rig.ts";

const teardowns: (() => unknown)[] = [];
const requests: string[] = [];
let rig: Awaited<ReturnType<typeof openRig>>;

/** Starts an instance that responds with its name. With `holds`, it never responds to `/hold`. */
export async function serve(name: string, address: string, holds: boolean): Promise<object> {
  const server = http.createServer({ keepAliveTimeout: 0 }, ({ method, url }, response) => {
    requests.push(`${method} ${url}`);
    if (!holds || url !== "/hold") response.end(name);
  });
  await once(server.listen(0, address), "listening");
  return { id: randomBytes(16).toString("hex"), address, port: (server.address() as AddressInfo).port };
}

/** Returns the requests since the last call. */
export const takeRequests = (): string[] => requests.splice(0);

export async function open(settings: object): Promise<void> {
  rig = await openRig({ teardown: (step: () => unknown) => teardowns.push(step) }, settings);
}

export async function close(): Promise<void> {
  for (const step of teardowns.splice(0)) await step();
}

export const route = (routes: (string | number)[], backends: object[]): Promise<void> => rig.apply({ web: service(routes, ...backends) });

export const get = (target: string, options: object): Promise<string | number> => rig.get(target, options);

/** The number of attempts that have failed, and were made again. */
export async function retries(): Promise<number> {
  const { wretr, wredis } = (await rig.ingress.traffic()).get("web");
  return wretr + wredis;
}
