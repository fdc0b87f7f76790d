import { listenError } from "../util/net/ports.ts";
import { ALL_ADDRESSES } from "./settings.ts";

/** On a kernel without IPv6, all addresses are those of IPv4. */
export async function listenAddress(ip: string): Promise<string> {
  return ip === ALL_ADDRESSES && (await listenError({ host: ip, port: 0 })) !== undefined ? "0.0.0.0" : ip;
}
