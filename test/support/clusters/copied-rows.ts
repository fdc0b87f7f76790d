/** A service with a copy in Btrfs images, on three real agents of one machine. Each start appends a letter to its volume. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import "../hosts/btrfs.ts";
import { eventually } from "../time/eventually.ts";
import { ProcessCluster } from "./process-cluster.ts";
import { startServices } from "./web-service.ts";

export async function startCopiedRows(t) {
  const cluster = await ProcessCluster.start({ masters: 1, agents: 3, etcd: { members: 1 }, resources: "cpus:1;mem:1024;disk:1024" });
  t.teardown(async () => {
    if (!t.passed) t.log(await cluster.story(), (await cluster.command("service", "status", "db")).out);
    await cluster[Symbol.asyncDispose]();
  });
  const { url } = await startServices(cluster);
  const file = (name: string): string => join(cluster.directory, name);
  const rows = {
    cluster,
    file,

    /** The command must succeed. */
    async run(...args: string[]): Promise<string> {
      const { code, out, err } = await cluster.command(...args);
      assert.equal(code, 0, `${args.join(" ")}: ${err}`);
      return out;
    },

    /** The letter that the next starts append. It is not part of the definition, so a restore of etcd does not change it. */
    setLetter: (letter: string): void => writeFileSync(file("letter"), letter),
    untilRows: (text: string) => eventually(`the rows ${text}`, () => readFileSync(file("report"), "utf8") === text),
    view: async () => (await (await fetch(`${url}/mesarch/v1/copies/db`)).json())[0],
    agentOn: (host: string) => cluster.agents.find(({ name }) => name === host)!,

    /** Resolves with the view when a copy has a snapshot that is newer than this call. */
    async untilCopied(timeoutMs?: number) {
      const since = Date.now();
      const isCopied = ({ copies: [best], doubt }): boolean => doubt === undefined && best?.takenAt > since && best.isUnreachable !== true;
      return eventually("a new snapshot on a copy", () => rows.view().then((view) => isCopied(view) && view), timeoutMs);
    },
  };
  const cmd = `cat ${file("letter")} >> data/rows && sync data/rows && cp data/rows ${file("report")} && exec sleep 3600`;
  const container = { volumes: [{ containerPath: "data", mode: "RW", persistent: { size: 16 } }] };
  const service = { id: "db", cmd, cpus: 0.1, mem: 32, portDefinitions: [], minReadySeconds: 0, container, durability: { everySeconds: 3 } };
  writeFileSync(file("db.json"), JSON.stringify(service));
  rows.setLetter("a");
  await rows.run("service", "apply", file("db.json"));
  await rows.untilRows("a");
  return rows;
}
