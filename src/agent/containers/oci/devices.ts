/** Gives a container its devices. The runtime adds those that every program needs, and a terminal. */
import { resolve } from "node:path";
import type { Device } from "../host/gpus.ts";
import type { Isolator } from "./configuration.ts";
import type { DeviceNode } from "./host-devices.ts";

export const devices: Isolator = ({ linux }, { container, deviceNodes = [], devices: { own, withheld } = { own: [], withheld: [] } }) => {
  const { isPrivileged = false, deviceRules = [], volumes } = container;
  const gpus = own.map(({ name, major, minor }) => ({ path: `/dev/${name}`, type: "c", major, minor, fileMode: 0o666 }));
  const taken = new Set([...gpus.map(({ path }) => path), ...volumes.map(({ target }) => resolve(container.sandbox, target))]);
  const nodes = deviceNodes.filter((node) => !isCovered(node, taken));
  linux.devices = [...gpus, ...nodes.map(({ access: _, ...node }) => node)];
  const allowed = isPrivileged ? [] : [...deviceNodes.map(({ type, major, minor, access }) => ({ type, major, minor, access })), ...deviceRules];
  linux.resources["devices"] = [
    { allow: isPrivileged, access: "rwm" },
    ...allowed.map((device) => ({ allow: true, ...device })),
    ...(isPrivileged ? withheld.map((device) => rule(device, false)) : []),
    ...own.map((device) => rule(device, true)),
  ];
};

/** Whether the node's path is at or below a taken path. The runtime would create such a node inside the volume mounted there. */
function isCovered({ path }: DeviceNode, taken: ReadonlySet<string>): boolean {
  const components = path.split("/");
  return components.some((_, at) => taken.has(components.slice(0, at + 1).join("/")));
}

function rule({ major, minor }: Device, allow: boolean): object {
  return { allow, type: "c", major, minor, access: "rwm" };
}
