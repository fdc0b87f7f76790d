/** Finds a run's ports on the bridges of the built-in networks, in the results of its CNI plugins. */
import { parseAddress } from "../../../core/model/network/cluster-network.ts";
import type { PortMappingRequest } from "../../../core/interfaces/networks.ts";
import { MesarchError } from "../../../util/base/errors.ts";
import { type Attachment, interfaceInfoOf } from "../plugins.ts";

export const BRIDGES: readonly string[] = ["mesarch0", "mesarch1"];

/** The values enter the rules without escaping. */
export interface BridgePort {
  /** The host's end of the veth pair. */
  readonly device: string;
  readonly mac: string;
  readonly address: string;
  readonly bridgeMac: string;
  readonly published: readonly Pick<PortMappingRequest, "protocol" | "container">[];
}

const MAC_ADDRESS = /^[\da-f]{2}(?::[\da-f]{2}){5}$/;
const DEVICE_NAME = /^\w{1,15}$/;
const MAX_PORT = 65_535;

/** Throws `unavailable` if a result does not describe the port. */
export function bridgePortsOf(attachments: readonly Attachment[]): BridgePort[] {
  return attachments.filter(({ network }) => BRIDGES.includes(String(network.plugins[0]?.["bridge"]))).map(portOf);
}

function portOf(attachment: Attachment): BridgePort {
  const interfaces = attachment.result?.interfaces ?? [];
  const bridgeMac = interfaces.find(({ name, sandbox }) => !sandbox && BRIDGES.includes(name))?.mac ?? "";
  const device = interfaces.find(({ name, sandbox }) => !sandbox && !BRIDGES.includes(name))?.name ?? "";
  const mac = interfaces.find(({ sandbox }) => sandbox)?.mac?.toLowerCase() ?? "";
  const address = interfaceInfoOf(attachment).addresses.find((each) => parseAddress(each) !== undefined);
  if (address === undefined || !DEVICE_NAME.test(device) || !MAC_ADDRESS.test(mac) || !MAC_ADDRESS.test(bridgeMac)) {
    throw new MesarchError("unavailable", "the CNI plugin bridge did not report the container's interface, so it cannot be isolated");
  }
  const published = attachment.wanted.ports.filter(({ container }) => container > 0 && container <= MAX_PORT);
  return { device, mac, address, bridgeMac, published };
}
