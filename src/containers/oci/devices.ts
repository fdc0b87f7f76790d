/** Which devices a container has beside those that every program needs, and a terminal: these the runtime allows by itself. */
import type { Device } from "../host/gpus.ts";
import type { Isolator } from "./configuration.ts";

export const devices: Isolator = ({ linux }, { container, devices: { own, withheld } = { own: [], withheld: [] } }) => {
  const isPrivileged = container.isPrivileged === true;
  linux.devices = own.map(({ name, major, minor }) => ({ path: `/dev/${name}`, type: "c", major, minor, fileMode: 0o666 }));
  linux.resources["devices"] = [
    { allow: isPrivileged, access: "rwm" },
    ...(isPrivileged ? withheld.map((device) => rule(device, false)) : []),
    ...own.map((device) => rule(device, true)),
  ];
};

function rule({ major, minor }: Device, allow: boolean): object {
  return { allow, type: "c", major, minor, access: "rwm" };
}
