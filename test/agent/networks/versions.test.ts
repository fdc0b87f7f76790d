import test from "ava";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { chooseVersion } from "../../../src/agent/networks/versions.ts";
import { IsolatedHost, PLUGINS } from "./isolated-host.ts";

const RUN = "a".repeat(32);
const OLD = ["0.1.0", "0.2.0", "0.3.0", "0.3.1", "0.4.0"];
const NEW = [...OLD, "1.0.0", "1.1.0"];

test("the newest listed version that all plugins support is chosen, or else an interchangeable one", (t) => {
  const choose = (versions: object, ...supported: string[][]): string | undefined =>
    chooseVersion({ name: "n", plugins: [], ...versions }, supported);
  t.is(choose({ cniVersion: "0.3.1" }, NEW), "0.3.1");
  t.is(choose({ cniVersion: "0.4.0", cniVersions: ["1.0.0", "1.1.0", "9.0.0"] }, NEW), "1.1.0");
  t.is(choose({ cniVersions: ["0.3.1", "1.0.0"] }, NEW, OLD), "0.3.1");
  t.is(choose({ cniVersion: "1.0.0" }, NEW, OLD), "0.4.0");
  t.is(choose({ cniVersion: "1.0.0" }), "1.0.0", "no plugin reports its versions");
  t.is(choose({ cniVersion: "0.2.0" }, ["1.0.0"]), "0.2.0", "the formats differ");
  t.is(choose({ cniVersion: "9.0.0" }, NEW), "9.0.0");
});

/** Wraps the host's plugins so that they behave like release 0.9, which ends at version 0.4.0 of the specification. */
async function installOldPlugins(host: IsolatedHost): Promise<void> {
  for (const name of ["bridge", "firewall", "portmap"]) {
    await host.plugin(
      name,
      `input=$(cat)
      [ "$CNI_COMMAND" != VERSION ] || { echo ${name} >> queried; echo '${JSON.stringify({ supportedVersions: OLD })}'; exit; }
      case $input in *'"cniVersion":"1.'*) echo '{"code": 1, "msg": "incompatible CNI versions"}'; exit 1 ;; esac
      printf %s "$input" | ${PLUGINS}/${name}`,
    );
  }
}

test.skipIf(IsolatedHost.missing)("the network bridge works with plugins that end at version 0.4.0, and each is queried once", async (t) => {
  await using host = await IsolatedHost.make();
  await installOldPlugins(host);
  const agent = host.agent();
  for (let round = 0; round < 2; round += 1) {
    const joined = await agent.join(RUN, [{ name: "bridge", ports: [{ host: 31000, container: 80, protocol: "tcp" }] }]);
    await host.serve(joined, 80, "hello");
    t.is(await host.readFrom(undefined, "127.0.0.1", 31000), "hello");
    await agent.leave(RUN);
  }
  t.deepEqual((await readFile(join(host.directory, "queried"), "utf8")).trim().split("\n").sort(), ["bridge", "firewall", "portmap"]);
  t.deepEqual(await host.leftovers(), []);
});

test.skipIf(IsolatedHost.missing)("what an earlier release could neither join nor leave with such plugins is removed", async (t) => {
  await using host = await IsolatedHost.make();
  await installOldPlugins(host);
  const network = { name: "bridge", cniVersion: "1.0.0", plugins: [{ type: "firewall" }] };
  const attachments = [{ interface: "eth0", network, wanted: { name: "bridge", ports: [] } }];
  await mkdir(join(host.directory, "networks", RUN), { recursive: true });
  await writeFile(join(host.directory, "networks", RUN, "attachments"), JSON.stringify({ attachments, isJoined: false }));
  await host.agent().leave(RUN);
  t.deepEqual(await host.leftovers(), []);
});
