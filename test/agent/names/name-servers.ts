/** Name servers and clients for the modules that run on a private host. */
import { execFile } from "node:child_process";
import { Resolver } from "node:dns/promises";
import { setTimeout } from "node:timers/promises";
import { promisify } from "node:util";
import type { Question } from "dns-packet";
import type { Resolution } from "../../../src/frameworks/services/features/names/dns/answers.ts";
import { addressRecords, soaRecord } from "../../../src/frameworks/services/features/names/dns/records.ts";
import { serveDns } from "../../../src/frameworks/services/features/names/dns/server.ts";

const zones = new Map<string, Record<string, string>>();
/** Like a recursive server, it works on a slow name only once. */
let slowLookUp: Promise<void> | undefined;

/** Starts a server with these A records, or replaces them. With a record named `failure`, it responds with SERVFAIL. */
export async function serve(ip: string, port: number, records: Record<string, string>): Promise<void> {
  const key = `${ip}:${port}`;
  const isRunning = zones.has(key);
  zones.set(key, records);
  const resolve = async ({ name, type }: Question): Promise<Resolution> => {
    if ("failure" in zones.get(key)!) throw new Error("no instance is active");
    if (name.startsWith("slow.")) await (slowLookUp ??= setTimeout(2_100));
    if (name === "services.mesarch" && port !== 53) return { code: "NOERROR", answers: [soaRecord(name, ip)] };
    const address = name.startsWith("192-0-2-1.addr.") && port !== 53 ? "192.0.2.1" : zones.get(key)![name];
    const answers = addressRecords(name, type, address === undefined ? [] : [address]);
    const authorities = answers.length > 0 ? [] : [soaRecord(port === 53 ? "test" : "services.mesarch", ip)];
    return { code: address === undefined ? "NXDOMAIN" : "NOERROR", answers, authorities };
  };
  if (!isRunning) await serveDns({ ip, port, resolve });
}

/** Returns the addresses, or an error code. */
export async function query(server: string, name: string, from?: string): Promise<string> {
  const resolver = new Resolver({ timeout: from === undefined ? 5_000 : 300, tries: 1 });
  resolver.setServers([server]);
  if (from !== undefined) resolver.setLocalAddress(from);
  return resolver.resolve4(name).then(String, ({ code }) => code);
}

export async function sh(script: string): Promise<string> {
  return (await promisify(execFile)("sh", ["-ec", script])).stdout.trim();
}
