/** Parses user-supplied lists of master addresses. */
import { cleanText } from "../../util/base/clean-text.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { defaultPorts, readAddress, readMaster } from "../../core/model/network/host-port.ts";
import type { Checked } from "../../core/model/checked.ts";
import { invalidArgument, stringsOf } from "../arguments.ts";

/** The default port of a master's gRPC API. */
export const DEFAULT_MASTER_PORT = defaultPorts.master;

/** More addresses than this are a mistake: a cluster has three or five masters. */
const MAX_MASTERS = 32;

/**
 * Parses a comma-separated list or an array of `host`, `host:port` or `[ipv6]:port`. Empty entries and duplicates are dropped.
 *
 *     parseMasters("10.0.0.1, 10.0.0.2:6051")   // ["10.0.0.1:6050", "10.0.0.2:6051"]
 *
 * Throws `MesarchError` "invalid" for an empty list or an invalid address.
 */
export function parseMasters(masters: string | readonly string[]): string[] {
  return parse(partsOf(masters), readMaster);
}

export interface HttpMasters {
  readonly addresses: readonly string[];
  readonly isSecure: boolean;
}

/** Parses `http://` or `https://` addresses of the masters' HTTP API. The default port is 5050. Returns undefined if none has such a scheme. */
export function parseHttpMasters(masters: string | readonly string[]): HttpMasters | undefined {
  const parts = partsOf(masters);
  const schemes = new Set(parts.map((part) => /^(https?):/i.exec(part)?.[1]?.toLowerCase()));
  const [scheme] = schemes;
  if (schemes.size === 1 && scheme !== undefined) {
    return { addresses: parse(parts, (text) => readAddress(text, defaultPorts.http, [scheme])), isSecure: scheme === "https" };
  }
  if (schemes.size <= 1) return undefined;
  throw new MesarchError("invalid", `${parts.join(", ")}: the masters' addresses use different schemes`, {
    remedy: "Prefix every address with http:// or https:// to use the HTTP API, or none of them to use gRPC.",
  });
}

function partsOf(masters: string | readonly string[]): string[] {
  if (typeof masters !== "string" && !Array.isArray(masters))
    throw invalidArgument("masters", "a comma-separated list or an array of host:port", masters);
  return (typeof masters === "string" ? masters.split(",") : stringsOf("masters", masters)).map(cleanText).filter((part) => part !== "");
}

function parse(parts: readonly string[], read: (text: string) => Checked<string>): string[] {
  const addresses = [...new Set(parts.map((part) => parseMaster(part, read)))];
  if (addresses.length === 0) {
    throw new MesarchError("invalid", "the list of masters is empty", {
      remedy: `Name at least one master as host:port, for example 127.0.0.1:${DEFAULT_MASTER_PORT}.`,
    });
  }
  if (addresses.length > MAX_MASTERS) {
    throw new MesarchError("invalid", `the list has ${addresses.length} masters, and may have at most ${MAX_MASTERS}`);
  }
  return addresses;
}

function parseMaster(text: string, read: (text: string) => Checked<string>): string {
  const address = read(text);
  if (!address.ok) throw new MesarchError("invalid", `the address of a master: ${address.error}`, { remedy: "Write host:port, or [ipv6]:port." });
  return address.value;
}
