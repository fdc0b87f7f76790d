/** An admin's calls to a cluster on isolated hosts, for `IsolatedHost.load`. They cost far less than a `mesarch` process each. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { clientUrl } from "../../../../src/cli/host/configs.ts";
import { hostPaths } from "../../../../src/cli/host/layout.ts";
import { hostOf } from "../../../../src/core/model/network/host-port.ts";
import { openEtcd } from "../../../../src/master/etcd/endpoint.ts";
import { ApiClient, OperatorClient } from "../../../../src/sdk/index.ts";
import { callTimeout } from "../../../../src/wire/call-timeout.ts";
import type { Status } from "../../../../src/wire/gen/mesarch/v1/operator.ts";

const TIMEOUT_MS = 30_000;

let operator: OperatorClient;
let services: ApiClient;
let disk: string;

/** Uses the credentials on the disk of the host that ran `mesarch setup`. */
export function connect(masters: readonly string[], firstDisk: string, identity = join(firstDisk, "root/.config/mesarch/identity.pem")): void {
  disk = firstDisk;
  operator = new OperatorClient({ masters, identity, timeoutMs: TIMEOUT_MS });
  services = new ApiClient({ name: "services", operator, identity, timeoutMs: TIMEOUT_MS });
}

export async function status(): Promise<Status> {
  const { answer } = await operator.call({ $case: "getStatus", value: { overview: true } });
  return answer!.value as Status;
}

export const stepDown = (): Promise<unknown> => operator.stepDown();

export async function callServices(method: string, path: string, body?: object): Promise<unknown> {
  return (await services.call({ method, path, body })).body;
}

/** Adds up the matching series in the metrics of all masters. */
export async function sumOfMasters(series: RegExp): Promise<number> {
  let sum = 0;
  for (const { name, httpAddress } of await operator.masters()) {
    const page = await operator.readPage("master", httpAddress!, "/metrics");
    if (page.status !== 200) throw new Error(`${name} returned ${page.status} for its metrics: ${page.text}`);
    for (const line of page.text.split("\n")) if (series.test(line)) sum += Number(line.split(" ").at(-1));
  }
  return sum;
}

/** Adds up the numbers of the latest terms of all frameworks. Each takeover adds one. */
export async function sumOfTerms(): Promise<number> {
  const stores = await operator.stores();
  return stores.reduce((sum, { term }) => sum + term, 0);
}

/** Returns the address of the leader's host. */
export async function leader(): Promise<string> {
  return hostOf((await operator.nextLeader()).address);
}

/** Returns the address of the host with the framework's active instance. */
export async function active(framework: string): Promise<string | undefined> {
  const { url, isConnected } = await operator.findFramework(framework);
  return isConnected ? new URL(url).hostname : undefined;
}

/** Returns the address of the host with etcd's leader. */
export async function etcdLeader(): Promise<string | undefined> {
  const member = (await status()).overview!.etcd.find(({ isLeader }) => isLeader);
  return member && new URL(member.endpoint).hostname;
}

export async function moveEtcdLeader(from: string, to: string): Promise<void> {
  const { etcdCa, masterKey, etcdCertificate } = hostPaths(disk);
  const etcd = openEtcd(clientUrl(from), { ca: readFileSync(etcdCa), key: readFileSync(masterKey), certificate: readFileSync(etcdCertificate) });
  try {
    const { members } = await etcd.cluster.memberList({}, callTimeout(TIMEOUT_MS));
    const target = members.find(({ clientURLs }) => clientURLs.includes(clientUrl(to)))!;
    await etcd.maintenance.moveLeader({ targetID: target.ID }, callTimeout(TIMEOUT_MS));
  } finally {
    etcd.close();
  }
}
