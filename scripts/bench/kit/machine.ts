/** The machine the numbers belong to. */
import { availableParallelism, cpus, loadavg, release, totalmem, type } from "node:os";
import { Etcd3 } from "etcd3";
import { findEtcd } from "../../../src/cli/dev/etcd-binary.ts";
import { EtcdCluster } from "../../../src/cli/dev/etcd-cluster.ts";
import { summarize, type Summary } from "./samples.ts";

export interface Machine {
  readonly cpu: string;
  readonly cores: number;
  readonly memory_mb: number;
  readonly os: string;
  readonly node: string;
  readonly etcd: string;
  /** Processes that wanted to run, averaged over the last minute: what else the machine was doing. */
  readonly load_before: number;
  /** One commit of three etcd members at rest, milliseconds: the unit that figures of different machines are compared in. */
  readonly commit_ms: Summary;
}

export async function describeMachine(): Promise<Machine> {
  return {
    cpu: cpus()[0]?.model ?? "unknown",
    cores: availableParallelism(),
    memory_mb: Math.round(totalmem() / 2 ** 20),
    os: `${type()} ${release()}`,
    node: process.versions.node,
    etcd: (await findEtcd()).version,
    load_before: Math.round(loadavg()[0]! * 100) / 100,
    commit_ms: await measureCommits(),
  };
}

const COMMITS = 300;
const WARM_UP = 50;

async function measureCommits(): Promise<Summary> {
  await using etcd = await EtcdCluster.start({ members: 3 });
  const client = new Etcd3({ hosts: [...etcd.endpoints] });
  const samples: number[] = [];
  for (let n = 0; n < WARM_UP + COMMITS; n += 1) {
    const sentAt = performance.now();
    await client.put("unit").value(String(n));
    if (n >= WARM_UP) samples.push(performance.now() - sentAt);
  }
  client.close();
  return summarize(samples);
}
